"""Judge a packed file by its unpacked size, before anything is unpacked."""

from __future__ import annotations

import os
import zipfile
from contextlib import suppress
from pathlib import Path
from typing import IO, Final

from gossamer.errors import RunError
from gossamer.util.memory import check_memory

FILE_BYTES_MAX: Final = 1 << 31  # A data file may have this size, also after unpacking.
FEWER: Final = "keep fewer of its samples"
GZIP_START: Final = b"\x1f\x8b"
_ZIP_START: Final = b"PK\x03\x04"


def stated_bytes(stream: IO[bytes]) -> int:
    """Return the unpacked size that a zip or gzip file states, and the size of any other. Rewinds the stream.

    zipfile unpacks no more than a member states. The size of a gzip file is modulo 4 GiB, and wrong if the file is cut.
    """
    start = stream.read(len(_ZIP_START))
    size = stream.seek(0, os.SEEK_END)
    if start == _ZIP_START:
        with suppress(zipfile.BadZipFile, NotImplementedError, ValueError), zipfile.ZipFile(stream) as archive:
            size = sum(member.file_size for member in archive.infolist())
    elif start.startswith(GZIP_START) and size >= len(_ZIP_START):
        stream.seek(-4, os.SEEK_END)
        size = int.from_bytes(stream.read(4), "little")
    stream.seek(0)
    return size


def unpacked_bytes(path: str | Path) -> int:
    """Return `stated_bytes` of a file, or 0 if it cannot be read."""
    with suppress(OSError), Path(path).open("rb") as stream:
        return stated_bytes(stream)
    return 0


def check_unpacked(size_bytes: int, where: object) -> None:
    """Raise RunError unless a file of this unpacked size may be read into memory, and fits there."""
    if size_bytes > FILE_BYTES_MAX:
        raise RunError(beyond_limit(size_bytes), str(where), FEWER)
    try:
        check_memory(size_bytes)
    except MemoryError as error:
        what, fix = too_large(error)
        raise RunError(what, str(where), fix) from error


def beyond_limit(size_bytes: int) -> str:
    """Say that a file's unpacked size exceeds the limit."""
    return f"has {size_bytes:,} bytes when unpacked, but the limit is {FILE_BYTES_MAX:,}"


def too_large(error: MemoryError) -> tuple[str, str]:
    """Return the problem and its fix for data that do not fit the memory."""
    amount = f" ({error})" if str(error).startswith("about") else ""
    return f"reading it needs more memory than is free{amount}", f"{FEWER}, or use a computer with more"
