"""Replace or delete only files that Gossamer wrote.

Each kind of output has a test, `is_own`. It looks for what every release has written into such a file, or for the
file's name in a folder that is known to be Gossamer's. Links are never its own, since it writes none.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.system import system
from gossamer.util.files import sorted_paths
from gossamer.util.text import counted

IsOwn = Callable[[Path], bool]

_HEAD_BYTES: Final = 1 << 14
_LISTED_MOST: Final = 8


def check_outputs(paths: Iterable[Path], is_own: IsOwn, option: str = "--out") -> None:
    """Raise RunError if a path holds anything but an empty file, or a file of Gossamer's.

    `option` is what chooses their place. Raises OSError if an existing file cannot be read.
    """
    paths = list(paths)
    for path in paths:
        system.refuse_name(path)  # before it is read, since Windows would read the keyboard for con.c
    if foreign := [str(path) for path in paths if os.path.lexists(path) and not _is_replaceable(path, is_own)]:
        them = "it" if len(foreign) == 1 else "them"
        if len(foreign) > _LISTED_MOST:
            foreign[_LISTED_MOST:] = [counted(len(foreign) - _LISTED_MOST, "more file")]
        what = f"gossamer did not generate {them} and will not replace {them}, so nothing was written"
        raise RunError(what, ", ".join(foreign), f"move {them} away, or choose another {option}")


def starting_with(pattern: bytes) -> IsOwn:
    """Return a test of whether a file begins with a regular expression, in which a dot also matches line ends."""

    def is_own(path: Path) -> bool:
        with path.open("rb") as file:
            return re.match(pattern, file.read(_HEAD_BYTES), re.DOTALL) is not None

    return is_own


def files_below(folder: Path) -> list[Path]:
    """Return the files and links in a folder and its subfolders, without following links."""
    if folder.is_symlink():
        return [folder]
    found = []
    for parent, folders, files in os.walk(folder):
        found += [Path(parent, name) for name in files]
        found += [path for name in folders if (path := Path(parent, name)).is_symlink()]
    return sorted_paths(found)


def remove_outputs(folder: Path, is_own: IsOwn) -> None:
    """Delete Gossamer's files below a folder, and the folders that this leaves empty. Raises OSError."""
    if folder.is_symlink():
        return
    for path in [path for path in files_below(folder) if not path.is_symlink() and is_own(path)]:
        path.unlink()
    for parent, _, _ in os.walk(folder, topdown=False):
        with suppress(OSError):  # It has other files.
            os.rmdir(parent)


def _is_replaceable(path: Path, is_own: IsOwn) -> bool:
    return path.is_file() and not path.is_symlink() and (not path.stat().st_size or is_own(path))
