"""Keep what can be made again: compiled C, the ESP32-S3's compiler, the emulator.

A build is reused only if it has a *seal*, an empty file whose name is a hash of the build's name and checksum. So a
build that was cut or overwritten has none, and is made again. A seal has no content that could be damaged.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import stat
import time
import zlib
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from pathlib import Path
from typing import Final

from gossamer.errors import GossamerError
from gossamer.system import system
from gossamer.util.interrupts import POLL_S, raise_if_cancelled
from gossamer.util.scratch import scratch_folder, sweep

_VARIABLE: Final = "XDG_CACHE_HOME"
_LITTLE_BYTES: Final = 1 << 20  # a disk with less free counts as full
_KEPT_S: Final = 14 * 24 * 3600
# The name of a build begins with a hash of its parts. `whole_file` puts two numbers before that until it is finished.
_BUILT: Final = re.compile(r"[0-9a-f]{24}|\.\d+-\d+-")
_LOCKS: Final = "locks"
_SEALS: Final = "seals"
_BLOCK_BYTES: Final = 1 << 18
_END_BYTES: Final = 1 << 12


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


def cached(path: Path, write: Callable[[Path], object], *, is_shared: bool = True) -> Path:
    """Return `path` with an intact build, for which `write` is given another place if need be. Raises OSError.

    `write` may leave further files beside that place. Of a build that `is_shared`, parallel workers make only one.
    """
    if reuse(path):
        return path
    path.parent.mkdir(parents=True, exist_ok=True)
    with building(path) if is_shared else nullcontext():
        if not reuse(path):
            with scratch_folder(path.parent) as scratch:
                write(made := scratch / path.name)
                seal(made)
                system.replace(made, path)  # Another process may be loading it.
    return path


def reuse(path: Path) -> bool:
    """Tell whether a file or folder in the cache is as it was when it was sealed, and note that it is still in use."""
    try:
        proof = _seal_of(path)
    except OSError:
        return False
    note_use(path)
    note_use(proof)
    return os.path.exists(proof)


def seal(path: Path) -> None:
    """Declare a file or folder intact as it is now. Raises OSError."""
    proof = _seal_of(path)
    proof.parent.mkdir(parents=True, exist_ok=True)
    proof.touch()


def checksum(path: Path, *, is_thorough: bool = False) -> int:
    """Return a CRC of a file's bytes and of whether it may be run, or of all files in a folder. Raises OSError.

    Folders can have hundreds of megabytes. Unless this `is_thorough`, it reads only the sizes and ends of their files,
    which change if a file is cut or filled with zeros.
    """
    if not path.is_dir():
        return _crc(path, 0, None)
    crc = 0
    for file in sorted(os.path.join(parent, name) for parent, _, names in os.walk(path) for name in names):
        if not os.path.islink(file):
            crc = _crc(file, crc, None if is_thorough else _END_BYTES)
    return crc


def _crc(path: Path | str, crc: int, last_bytes: int | None) -> int:
    with open(path, "rb", buffering=0) as file:
        found = os.fstat(file.fileno())
        crc = zlib.crc32(f"{found.st_size} {found.st_mode & stat.S_IXUSR}".encode(), crc)
        if last_bytes is not None:
            file.seek(max(0, found.st_size - last_bytes))
        while block := file.read(_BLOCK_BYTES):
            crc = zlib.crc32(block, crc)
    return crc


def _seal_of(path: Path) -> Path:
    digest = hashlib.sha256(os.fsencode(f"{path.name} {checksum(path)}"))
    return cache_folder() / _SEALS / digest.hexdigest()[:24]


def note_use(path: Path) -> None:
    """Keep `forget_unused` from deleting a build for another two weeks."""
    with suppress(OSError):  # it is missing, or the cache is read-only
        os.utime(path, ns=(time.time_ns(), path.stat().st_mtime_ns))


@contextmanager
def building(path: Path) -> Iterator[None]:
    """Wait until no other process builds `path`, so that parallel workers compile it once.

    This only saves work: where the file system has no locks, each process builds by itself.
    """
    locks = path.parent / _LOCKS
    with ExitStack() as stack:
        with suppress(OSError):
            locks.mkdir(exist_ok=True)
            while True:
                with suppress(BlockingIOError):
                    stack.enter_context(system.locked(locks / path.name, wait=False))
                    break
                raise_if_cancelled()
                time.sleep(POLL_S)
        yield


@contextmanager
def in_turn(name: str) -> Iterator[None]:
    """Wait until no other process of this user is in a block of the same name. Without a cache, do not wait."""
    with ExitStack() as stack:
        with suppress(GossamerError):
            stack.enter_context(building(make_cache_folder(GossamerError) / name))
        yield


def forget_unused(folder: Path) -> None:
    """Delete the builds in a folder of the cache that were neither made nor used in the last two weeks.

    Old locks and seals go with them, and what killed builds have left. This reads the whole folder, so call it once
    after a build and not for each file.
    """
    sweep(folder)
    oldest_s = time.time() - _KEPT_S
    for path in (*_builds_in(folder), *_builds_in(folder / _LOCKS), *_builds_in(folder / _SEALS)):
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
