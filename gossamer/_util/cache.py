"""Choose the folder for what can be made again: compiled C, the ESP32-S3's compiler, the emulator."""

from __future__ import annotations

import os
import re
import shutil
import stat
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from gossamer._system import system
from gossamer.errors import GossamerError

_VARIABLE: Final = "XDG_CACHE_HOME"
_LITTLE_BYTES: Final = 1 << 20  # a disk with less free counts as full
_KEPT_S: Final = 14 * 24 * 3600
_BUILT: Final = re.compile("[0-9a-f]{24}")  # the name of a build begins with a hash of its parts
_LOCKS: Final = "locks"


def cache_folder() -> Path:
    """Return the folder, which may not exist yet.

    It is `gossamer` in $XDG_CACHE_HOME, else in ~/.cache or %LOCALAPPDATA%. Where no program can be kept there, as in
    a container whose user has no home, it is a folder of this user's beside the temporary files.
    """
    chosen = os.environ.get(_VARIABLE)
    if chosen:
        return Path(os.path.abspath(chosen)) / "gossamer"
    try:
        usual = system.cache_home() / "gossamer"
    except RuntimeError:  # no $HOME, and the system does not know this user
        return system.temporary_cache()
    return system.temporary_cache() if _fault(usual) and not _fault(system.temporary_cache()) else usual


def make_cache_folder(error: type[GossamerError]) -> Path:
    """Make the folder if it is missing, and return it. Raises `error` if programs cannot be kept and run there."""
    folder = cache_folder()
    fault = _fault(folder)
    if not fault:
        try:
            folder.mkdir(mode=0o700 if folder == system.temporary_cache() else 0o777, parents=True, exist_ok=True)
        except OSError as refused:
            fault = refused.strerror
        else:
            fault = _fault(folder)  # another user may have been faster
    if fault:
        mend = f"set {_VARIABLE} to a folder that you can write to and run programs in"
        raise error(f"cannot keep builds here: {fault}", str(folder), mend)
    return folder


def full_disk(folder: Path) -> str | None:
    """Return `folder`, or the one of temporary files, if its disk is full: what a failed build may not say."""
    for place in (folder, system.temporary_cache().parent):
        if place.exists() and shutil.disk_usage(place).free < _LITTLE_BYTES:
            return str(place)
    return None


def reuse(path: Path) -> bool:
    """Tell whether a build is in the cache, and note that it is still in use."""
    with suppress(OSError):  # it is missing, or the cache is read-only
        os.utime(path, ns=(time.time_ns(), path.stat().st_mtime_ns))
    return path.exists()


@contextmanager
def building(path: Path) -> Iterator[None]:
    """Wait until no other process builds `path`, so that parallel workers compile it once.

    This only saves work: where the file system has no locks, each process builds by itself.
    """
    locks = path.parent / _LOCKS
    with ExitStack() as stack:
        with suppress(OSError):
            locks.mkdir(exist_ok=True)
            stack.enter_context(system.locked(locks / path.name, wait=True))
        yield


def forget_unused(folder: Path) -> None:
    """Delete the builds in a folder of the cache that were neither made nor used in the last two weeks.

    Old locks go with them. This reads the whole folder, so call it once after a build and not for each file.
    """
    oldest_s = time.time() - _KEPT_S
    for path in (*_builds_in(folder), *_builds_in(folder / _LOCKS)):
        with suppress(OSError):  # another process may be as tidy
            found = os.stat(path)
            if max(found.st_atime, found.st_mtime) >= oldest_s:
                continue
            if stat.S_ISDIR(found.st_mode):
                shutil.rmtree(path)
            else:
                os.unlink(path)


def _builds_in(folder: Path) -> list[str]:
    """List the builds as strings, because making thousands of `Path` objects takes longer than linking a program."""
    try:
        return [os.path.join(folder, name) for name in os.listdir(folder) if _BUILT.match(name)]
    except OSError:
        return []


def _fault(folder: Path) -> str | None:
    """Tell why programs cannot be kept in a folder, which may not exist yet."""
    there = next(path for path in (folder, *folder.parents) if os.path.lexists(path))
    if not there.is_dir():
        return f"{there} is not a folder"
    if not os.access(there, os.W_OK | os.X_OK):
        return f"{there} cannot be written to"
    return system.program_fault(there)
