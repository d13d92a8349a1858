"""Recognize arrays that a folder has stored already.

Runs and trials identify their data by a file's bytes, but the zip headers of an .npz file depend on the version of
Python that wrote it.
"""

import io
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from zipfile import BadZipFile, ZipFile


def as_stored(content: bytes, candidates: Iterable[Path]) -> bytes:
    """Return the bytes of the first candidate with the same arrays as the .npz file `content`, or else `content`."""
    return next((path.read_bytes() for path in with_same_arrays(content, candidates)), content)


def with_same_arrays(content: bytes, candidates: Iterable[Path]) -> Iterator[Path]:
    """Yield the candidates that have the same arrays as the .npz file `content`."""
    with ZipFile(io.BytesIO(content)) as new:
        for path in candidates:
            with suppress(OSError, BadZipFile), ZipFile(path) as old:
                if _listing(old) == _listing(new) and all(old.read(name) == new.read(name) for name in new.namelist()):
                    yield path


def _listing(archive: ZipFile) -> list[tuple[str, int]]:
    return [(member.filename, member.CRC) for member in archive.infolist()]
