"""Write a folder so that it is whole or absent, wherever the process is killed.

The files are written into a scratch folder. If the target does not exist, one rename then puts them in its place.

An existing folder is never replaced, since it may be a mount point or a shell's working folder, or hold the user's
files. There, the outdated files are first moved out and the new ones then moved in, so that the two never mix. A
journal lets this process, or the next one after a kill, undo an unfinished exchange.
"""

from __future__ import annotations

import errno
import json
import os
import shutil
from collections.abc import Callable, Collection, Container, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Final

from gossamer.errors import GossamerError
from gossamer.system import system
from gossamer.util.cache import in_turn
from gossamer.util.files import write_whole
from gossamer.util.outputs import files_below
from gossamer.util.scratch import JOURNAL, is_scratch, scratch_folder, sweep

# Git and file managers put these into a folder that its user regards as empty. They stay when it is filled.
UNRELATED: Final = frozenset({".git", ".DS_Store", "Thumbs.db", "desktop.ini"})
_NEW: Final = "new"
_OLD: Final = "old"
_TURN: Final = "folders"  # Exchanges are brief, so all share one lock. Callers may hold that of the folder itself.


@contextmanager
def whole_folder(
    folder: Path, check: Callable[[], object], *, last: str = "", obsolete: Collection[str] = ()
) -> Iterator[Path]:
    """Yield an empty folder of the same name, whose files then become those of `folder`. An error changes nothing.

    `check` raises if `folder` must not be written. It is called before the block, and again before any file is
    replaced. In an existing folder, the file `last` arrives last, the files `obsolete` are deleted, and others stay.
    Raises OSError. Errors name `folder` in place of the yielded one.
    """
    system.refuse_name(folder)
    target = folder.resolve()
    with _between_exchanges(target):
        _recover(target)
        check()
    home = target if target.is_dir() else target.parent
    home.mkdir(parents=True, exist_ok=True)
    with _naming(folder), _private_scratch(home) as scratch:
        draft = scratch / _NEW / target.name
        try:
            draft.mkdir(parents=True)
            yield draft
        except GossamerError as error:
            error.what = error.what.replace(str(draft), str(folder))
            error.where = error.where and error.where.replace(str(draft), str(folder))
            error.mend = error.mend and error.mend.replace(str(draft), str(folder))
            raise
        if not _is_renamed(draft, target):
            with in_turn(_TURN):
                _recover(target)
                check()
                _exchange(draft, target, last, obsolete)


def copy_files(source: Path, target: Path, without: Container[str] = ()) -> None:
    """Copy a folder's files into another. Unlike `shutil.copytree`, raise the first OSError as it is."""
    target.mkdir(parents=True, exist_ok=True)
    for path in source.iterdir():
        if path.name in without:
            continue
        if path.is_dir():
            copy_files(path, target / path.name, without)
        else:
            shutil.copyfile(path, target / path.name)


def recover(folder: Path) -> bool:
    """Undo what a killed `whole_folder` left in and beside a folder. Tell whether it had left anything inside."""
    with _between_exchanges(folder):
        return _recover(folder.resolve())


def entries(folder: Path) -> list[Path]:
    """List what keeps a folder from counting as empty: all but scratch folders and `UNRELATED`. Raises OSError."""
    return [path for path in folder.iterdir() if not is_scratch(path.name) and path.name not in UNRELATED]


def is_inside(name: str) -> bool:
    """Tell whether a relative path from a stored list stays inside its folder, on every system."""
    path = PurePosixPath(name)
    return not path.is_absolute() and ".." not in path.parts and not {":", "\\"} & set(name)


def _between_exchanges(folder: Path) -> AbstractContextManager[None]:
    """Wait for an exchange in a folder, if there may be one."""
    with suppress(OSError):
        if any(map(is_scratch, os.listdir(folder))):
            return in_turn(_TURN)
    return nullcontext()


def _recover(target: Path) -> bool:
    sweep(target.parent)
    return sweep(target, partial(_undo, target))


@contextmanager
def _private_scratch(parent: Path) -> Iterator[Path]:
    """Yield a scratch folder that git ignores, since it may get keys or samples."""
    with scratch_folder(parent) as scratch:
        (scratch / ".gitignore").write_bytes(b"*\n")
        yield scratch


@contextmanager
def _naming(folder: Path) -> Iterator[None]:
    """Let an OSError about a path in a scratch folder name the corresponding one in `folder`."""
    try:
        yield
    except OSError as error:
        for name in error.filename2, error.filename:  # A copy's error has its target as the second name.
            parts = Path(name).parts if isinstance(name, str | Path) else ()
            if found := [at for at, part in enumerate(parts) if is_scratch(part)]:
                raise OSError(error.errno, error.strerror, str(folder.joinpath(*parts[found[-1] + 3 :]))) from error
        if error.filename is None and error.errno == errno.ENOSPC:  # A failed write names no file.
            raise OSError(error.errno, error.strerror, str(folder)) from error
        raise


def _is_renamed(draft: Path, target: Path) -> bool:
    if os.path.lexists(target):
        return False
    try:
        system.replace(draft, target)
    except OSError:
        if not os.path.lexists(target):  # Otherwise, another command was faster.
            raise
        return False
    return True


def _exchange(draft: Path, target: Path, last: str, obsolete: Collection[str]) -> None:
    """Move the files of a draft into an existing folder."""
    folders = [_name(path, draft) for path in sorted(draft.rglob("*")) if path.is_dir()]
    names = sorted((_name(path, draft) for path in files_below(draft)), key=lambda name: name == last)
    equal = [name for name in names if _are_equal(draft / name, target / name)]
    names = [name for name in names if name not in equal]  # A parallel build may be reading those.
    outdated = [name for name in (*reversed(names), *obsolete) if os.path.lexists(target / name)]
    for name in outdated:
        if (target / name).is_dir():
            raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), str(target / name))
        system.wait_until_closed(target / name)
    journal = {
        "folders": [name for name in folders if not (target / name).is_dir()],
        "files": {name: _stamp(draft / name) for name in names},
    }
    with _private_scratch(target) as scratch:
        _move(draft, scratch / _NEW)
        try:
            write_whole(scratch / JOURNAL, json.dumps(journal))
            for name in outdated:
                _move(target / name, scratch / _OLD / name)
            for name in journal["folders"]:
                (target / name).mkdir()
            for name in names:
                _move(scratch / _NEW / name, target / name)
            (scratch / JOURNAL).unlink()
        except BaseException:
            _undo(target, scratch)
            raise
    for name in equal:
        with suppress(OSError):
            os.utime(target / name)  # Make must see that it is up to date.


def _undo(target: Path, scratch: Path) -> None:
    """Reverse an exchange unless all its files have arrived. Files that were changed since then stay."""
    if not (scratch / JOURNAL).exists():
        return
    try:
        journal = json.loads((scratch / JOURNAL).read_bytes())
        folders, stamps = list(filter(is_inside, journal["folders"])), dict(journal["files"])
    except ValueError, KeyError, TypeError:  # A power cut has damaged it.
        folders, stamps = [], {}
    arrived = [name for name in stamps if is_inside(name) and not os.path.lexists(scratch / _NEW / name)]
    if not stamps or len(arrived) < len(stamps):
        for name in reversed(arrived):
            if os.path.lexists(target / name) and _stamp(target / name) == stamps[name]:
                _move(target / name, scratch / _NEW / name)
        for name in reversed(folders):
            with suppress(OSError):  # It has other files, or was not made.
                (target / name).rmdir()
        for path in files_below(scratch / _OLD):
            if not os.path.lexists(place := target / _name(path, scratch / _OLD)):
                _move(path, place)
    (scratch / JOURNAL).unlink()


def _move(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.move(source, target)  # A subfolder may be a link to another disk.


def _name(path: Path, folder: Path) -> str:
    return path.relative_to(folder).as_posix()


def _stamp(path: Path) -> list[int]:
    found = path.lstat()
    return [found.st_size, found.st_mtime_ns]


def _are_equal(new: Path, old: Path) -> bool:
    """Tell whether replacing a file would change neither its bytes nor make it more private."""
    if not old.is_file() or old.is_symlink():
        return False
    new_stat, old_stat = new.stat(), old.stat()
    is_as_private = bool(new_stat.st_mode & 0o077) or not old_stat.st_mode & 0o077
    return new_stat.st_size == old_stat.st_size and is_as_private and new.read_bytes() == old.read_bytes()
