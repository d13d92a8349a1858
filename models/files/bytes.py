"""Read files whole, within bounds, and check that they are the known ones."""

from __future__ import annotations

import gzip
import hashlib
import io
import os
import zlib
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO, Final, cast

from gossamer.errors import RunError
from gossamer.experiment import has_digest
from gossamer.models.files.findings import Findings, UnreadableError
from gossamer.util.memory import check_memory
from gossamer.util.packed import FEWER, FILE_BYTES_MAX, GZIP_START, stated_bytes, unpacked_bytes

BYTES_MAX: Final = FILE_BYTES_MAX
_PIECE_BYTES: Final = 1 << 20
_HELD_BYTES: Final = 1 << 27  # A longer stream is measured before it is kept in memory.


def read_bytes(files: Sequence[str], sha256: str | None, findings: Findings) -> list[bytes]:
    """Return the files' contents, unpacked where they are gzipped.

    `sha256` is of the bytes of all files, one after the other. Raises: UnreadableError.
    """
    contents, total = [], hashlib.sha256()
    for file in files:
        try:
            content = _bounded(file, findings)
        except OSError as error:
            findings.say(
                f"{Path(file).name} cannot be read: {error.strerror}",
                f"{findings.remedies.option('file')} is relative to the experiment file",
            )
            continue
        total.update(content)
        contents.append(_unpacked(file, content, findings))
    if findings:
        raise UnreadableError
    if sha256 and sha256 != total.hexdigest() and not has_digest(tuple(files), sha256):
        what = f"its SHA-256 is {total.hexdigest()}, not data.sha256, {sha256}"
        findings.say(what, "restore the file, or start a new run without data.sha256")
        raise UnreadableError
    return contents


def open_unpacked(path: Path) -> IO[bytes]:
    """Open a file as a stream, unpacked if it is gzipped. Raises: OSError; reading also EOFError, zlib.error."""
    with path.open("rb") as stream:
        is_packed = stream.read(len(GZIP_START)) == GZIP_START
    return cast("IO[bytes]", gzip.open(path)) if is_packed else path.open("rb")


def check_size(path: Path) -> int:
    """Return a file's unpacked size without holding it in memory. Raises: RunError if it exceeds the limit."""
    size = path.stat().st_size
    with suppress(OSError, EOFError, zlib.error), open_unpacked(path) as stream:  # Its reader reports any damage.
        if isinstance(stream, gzip.GzipFile) and size <= BYTES_MAX:
            size = stream.seek(_HELD_BYTES)
            if size == _HELD_BYTES:  # A short file that was cut states a random size, so only a long one is believed.
                stated = unpacked_bytes(path)
                size = stated if stated > BYTES_MAX else stream.seek(BYTES_MAX + 1)
    if size > BYTES_MAX:
        raise RunError(f"exceeds the limit of {BYTES_MAX:,} bytes", str(path), FEWER)
    return size


def _bounded(file: str, findings: Findings) -> bytes:
    """Return a file's bytes, or nothing if they are too many. Raises: OSError."""
    with Path(file).open("rb") as stream:
        size = os.fstat(stream.fileno()).st_size
        check_memory(size if size <= BYTES_MAX else 0)
        return _too_large(file, findings) if size > BYTES_MAX else stream.read(size)


def _unpacked(file: str, content: bytes, findings: Findings) -> bytes:
    if content[:2] != GZIP_START:
        return content
    stated = stated_bytes(io.BytesIO(content))
    try:
        with gzip.GzipFile(fileobj=io.BytesIO(content)) as stream:
            pieces, size = [], 0
            while piece := stream.read(_PIECE_BYTES):
                size += len(piece)
                if size <= _HELD_BYTES:
                    pieces.append(piece)
                if size > BYTES_MAX or (size > _HELD_BYTES and stated > BYTES_MAX):
                    return _too_large(file, findings)
                if size - len(piece) <= _HELD_BYTES < size:
                    pieces.clear()
                    check_memory(stated)
            if size <= _HELD_BYTES:
                return b"".join(pieces)
            check_memory(size)
            stream.rewind()
            return stream.read(size)
    except (OSError, EOFError, zlib.error) as error:
        findings.say(f"{Path(file).name} is damaged: {error}", "unpack it by hand, or download it again")
        return content


def _too_large(file: str, findings: Findings) -> bytes:
    findings.say(f"{Path(file).name} has over {BYTES_MAX:,} bytes", FEWER)
    return b""
