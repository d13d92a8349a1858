"""List the files of a folder or an archive, in bounded time and memory, and without unpacking it to disk."""

from __future__ import annotations

import importlib
import io
import os
import re
import tarfile
import zipfile
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from typing import IO, Final

HEAD_BYTES: Final = 1 << 13
_ENTRIES_MOST: Final = 20_000
_ZIP_BYTES_MOST: Final = 16 << 20  # zipfile keeps about ten times as much for a directory of this size.
_TAR_BYTES_MOST: Final = 64 << 20  # A tar file has no directory, so it must be decompressed to be listed.
_NAME_LENGTH_MOST: Final = 500
_SKIPPED: Final = re.compile(r"(^|/)(\.[^/]+|__MACOSX|node_modules|site-packages|edge-impulse-sdk)(/|$)")
# The compressions have the names of their modules, which some builds of Python lack.
_FORMATS: Final = {
    "zip": rb"PK(\x03\x04|\x05\x06)",
    "gzip": rb"\x1f\x8b\x08",
    "bz2": rb"BZh\d1AY",
    "lzma": rb"\xfd7zXZ\0",
    "tar": rb".{257}ustar(\x0000|  \0)",
    "other": rb"7z\xbc\xaf|Rar!\x1a|\x28\xb5\x2f\xfd",
}

_Wanted = Callable[[str], bool]
_Entries = Iterator[tuple[str, bytes | None]]  # Each has a name, and the first bytes if it is a file.


@dataclass
class Listing:
    """The files that were found, each with its first bytes if those were asked for."""

    files: dict[PurePosixPath, bytes] = field(default_factory=dict)
    is_partial: bool = False
    is_unreadable: bool = False


class _TooLargeError(Exception):
    """A limit has ended the listing."""


class _Limited(io.RawIOBase):
    """A file that refuses to read more than a number of bytes in all."""

    def __init__(self, file: IO[bytes], limit_bytes: int) -> None:
        self._file = file
        self._left_bytes = limit_bytes

    def read(self, size: int = -1) -> bytes:
        if size > self._left_bytes:
            raise _TooLargeError
        data = self._file.read(size)  # zipfile gives no size only for the last 64 KiB.
        self._left_bytes -= len(data)
        return data

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        return self._file.seek(offset, whence)


def head_of(path: Path) -> bytes:
    """Return the first bytes of a regular file, or nothing if it cannot be read."""
    with suppress(OSError):
        if path.is_file():
            with path.open("rb") as file:
                return file.read(HEAD_BYTES)
    return b""


def list_files(path: Path, suffixes: tuple[str, ...]) -> Listing | None:
    """List a folder or an archive, with the first bytes of the files that have these suffixes; None for another file.

    Hidden files and the folders of libraries are left out.
    """
    entries = _entries(path, lambda name: name.lower().endswith(suffixes) and not _SKIPPED.search(name))
    if entries is None:
        return None
    listing = Listing()
    try:
        for count, (name, head) in enumerate(entries):
            if count == _ENTRIES_MOST:
                raise _TooLargeError
            if head is not None and len(name) <= _NAME_LENGTH_MOST and name.isprintable() and not _SKIPPED.search(name):
                listing.files[PurePosixPath(name)] = head
    except _TooLargeError:
        listing.is_partial = True
    except Exception:  # Damage raises many types, from zipfile, tarfile and each decompressor.
        listing.is_unreadable = True
    return listing


def _entries(path: Path, wants_head: _Wanted) -> _Entries | None:
    if os.path.isdir(path):
        return _in_folder(path, wants_head)
    head = head_of(path)
    for name, beginning in _FORMATS.items():
        if re.match(beginning, head, re.DOTALL):
            return _in_zip(path, wants_head) if name == "zip" else _in_tar(path, name, wants_head)
    return None


def _in_folder(root: Path, wants_head: _Wanted) -> _Entries:
    """Go level by level, so that a folder of pictures does not hide the model beside it."""
    folders = deque([root])
    while folders:
        with suppress(OSError), os.scandir(folders.popleft()) as entries:
            for entry in entries:
                path = Path(entry)
                name = path.relative_to(root).as_posix()
                if entry.is_dir(follow_symlinks=False):
                    if not _SKIPPED.search(name):
                        folders.append(path)
                    yield name, None
                else:
                    yield name, head_of(path) if wants_head(name) else b""


def _in_zip(path: Path, wants_head: _Wanted) -> _Entries:
    with path.open("rb") as file, zipfile.ZipFile(_Limited(file, _ZIP_BYTES_MOST)) as archive:
        for member in archive.infolist():
            name = member.filename.replace("\\", "/")
            head = None if name.endswith("/") else b""
            # zipfile does not bound what its other methods decompress at once.
            if wants_head(name) and member.compress_type in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED):
                with suppress(RuntimeError), archive.open(member) as content:  # It may need a password.
                    head = content.read(HEAD_BYTES)
            yield name, head


def _in_tar(path: Path, compression: str, wants_head: _Wanted) -> _Entries:
    opener = open if compression in ("tar", "other") else importlib.import_module(compression).open
    with opener(path, "rb") as file, tarfile.open(fileobj=_Limited(file, _TAR_BYTES_MOST), mode="r|") as archive:
        for member in archive:
            content = archive.extractfile(member) if member.isfile() else None
            yield member.name, content.read(HEAD_BYTES if wants_head(member.name) else 0) if content else None
            if archive.offset > _TAR_BYTES_MOST:  # tarfile would go on skipping, even beyond the end of the file.
                raise _TooLargeError
