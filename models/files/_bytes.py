"""Read files whole, within bounds, and check that they are the known ones."""

from __future__ import annotations

import gzip
import hashlib
import io
import zlib
from collections.abc import Sequence
from pathlib import Path
from typing import IO, Final, cast

from gossamer.experiment import has_digest
from gossamer.models.files._findings import Findings, UnreadableError

BYTES_MAX: Final = 1 << 31  # of a file, unpacked
_GZIP: Final = b"\x1f\x8b"


def read_bytes(files: Sequence[str], sha256: str | None, findings: Findings) -> list[bytes]:
    """Return the files' contents, unpacked where they are gzipped.

    `sha256` is of the bytes of all files, one after the other. Raises: UnreadableError.
    """
    contents, total = [], hashlib.sha256()
    for file in files:
        try:
            with Path(file).open("rb") as stream:
                content = stream.read(BYTES_MAX + 1)
        except OSError as error:
            findings.say(
                f"{Path(file).name} cannot be read: {error.strerror}", "data.file is relative to the experiment file"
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
        is_packed = stream.read(len(_GZIP)) == _GZIP
    return cast("IO[bytes]", gzip.open(path)) if is_packed else path.open("rb")


def _unpacked(file: str, content: bytes, findings: Findings) -> bytes:
    if content[:2] == _GZIP:
        try:
            content = gzip.GzipFile(fileobj=io.BytesIO(content)).read(BYTES_MAX + 1)
        except (OSError, EOFError, zlib.error) as error:
            findings.say(f"{Path(file).name} is damaged: {error}", "unpack it by hand, or download it again")
    if len(content) > BYTES_MAX:
        findings.say(f"{Path(file).name} has over {BYTES_MAX:,} bytes", "use fewer samples")
    return content
