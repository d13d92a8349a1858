"""Store equal inputs of neighbouring runs once, as hard links to one read-only file.

There is no central store, so the data is gone when its last run is deleted. Only copies that were made here are
linked, never their sources, and a linked file is only ever replaced.
"""

from __future__ import annotations

import os
import shutil
import stat
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.system import IS_WINDOWS
from gossamer.util.cache import in_turn
from gossamer.util.files import whole_file

_SHARED_BYTES_LEAST: Final = 128 << 10
_BLOCK_BYTES: Final = 1 << 20
_WRITABLE: Final = stat.S_IWUSR | stat.S_IWGRP | stat.S_IWOTH


def store_copy(source: Path, target: Path, run: Path, draft: Path | None = None) -> None:
    """Copy a file to `target` in the folder `run`, or link an equal copy in a run beside that. Raises OSError.

    If that folder has a `draft`, `target` lies in that.
    """
    size_bytes = source.stat().st_size
    target.parent.mkdir(parents=True, exist_ok=True)
    # Windows refuses to delete or replace a read-only file, so a shared one could not be protected there.
    if size_bytes < _SHARED_BYTES_LEAST or IS_WINDOWS:
        with whole_file(target) as partial:
            shutil.copyfile(source, partial)
        return
    with in_turn("run-inputs"), whole_file(target) as partial:  # Of parallel runs, only the first copies it.
        for other in _copies(run.resolve(), target.relative_to(draft or run), size_bytes):
            with suppress(OSError):  # It was deleted meanwhile, or the file system has no hard links.
                partial.hardlink_to(other)
                if _are_equal(source, partial):
                    return
            partial.unlink(missing_ok=True)
        shutil.copyfile(source, partial)
        with suppress(OSError):  # Some file systems have no permissions.
            partial.chmod(partial.stat().st_mode & ~_WRITABLE)


def _copies(run: Path, name: Path, size_bytes: int) -> Iterator[Path]:
    """Yield the distinct read-only files of this name and size in the run folders beside `run`."""
    seen = set()
    with suppress(OSError):
        for folder in run.parent.iterdir():
            with suppress(OSError):
                found = (path := folder / name).lstat()
                is_copy = found.st_size == size_bytes and not found.st_mode & _WRITABLE
                if is_copy and found.st_ino not in seen and path.resolve() == path and (folder / "lock").is_file():
                    seen.add(found.st_ino)
                    yield path


def _are_equal(first: Path, second: Path) -> bool:
    """Compare two files. Their ends come first, because an archive lists the CRCs of its members there."""
    with first.open("rb") as one, second.open("rb") as other:
        end = max(0, one.seek(0, os.SEEK_END) - _BLOCK_BYTES)
        for start in (end, *range(0, end, _BLOCK_BYTES)):
            one.seek(start)
            other.seek(start)
            if one.read(_BLOCK_BYTES) != other.read(_BLOCK_BYTES):
                return False
    return True
