"""Hidden folders for unfinished work. Their owner locks them, so that those of a killed process can be swept."""

from __future__ import annotations

import os
import re
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Final

from gossamer.system import system
from gossamer.util.interrupts import unwinding_on_termination

JOURNAL: Final = "journal"  # A scratch folder with this file is needed to undo something, and is not removed.
_PREFIX: Final = ".gossamer-tmp-"
_NAME: Final = re.compile(rf"{re.escape(_PREFIX)}[0-9a-f]{{8}}")
_LOCK: Final = "lock"
_ABANDONED_S: Final = 24 * 3600  # Without locks, only its age tells that a folder has no owner.


def is_scratch(name: str) -> bool:
    """Tell whether a name is that of a scratch folder."""
    return _NAME.fullmatch(name) is not None


@contextmanager
def scratch_folder(parent: Path) -> Iterator[Path]:
    """Yield a new folder, and remove it afterwards, also after Ctrl-C or SIGTERM. Raises OSError."""
    with unwinding_on_termination():
        while True:
            scratch = parent / f"{_PREFIX}{os.urandom(4).hex()}"
            with ExitStack() as stack:
                stack.callback(_remove, scratch)  # This comes after the unlocking, since NFS keeps files that are open.
                scratch.mkdir()
                with suppress(FileNotFoundError):
                    stack.enter_context(system.locked(scratch / _LOCK, wait=True))
                if (scratch / _LOCK).exists():  # Otherwise, another process has swept it before it was locked.
                    yield scratch
                    return


def sweep(parent: Path, undo: Callable[[Path], None] = lambda scratch: None) -> bool:
    """Remove the scratch folders whose owners have ended, and tell whether there were any.

    `undo` first gets each of them, and may remove its journal.
    """
    try:
        names = list(filter(is_scratch, os.listdir(parent)))
    except OSError:
        return False
    has_swept = False
    for scratch in (parent / name for name in names):
        with suppress(OSError):  # It is in use, gone, or another user's.
            if scratch.is_symlink():
                continue
            is_old = scratch.stat().st_mtime < time.time() - _ABANDONED_S
            with system.locked(scratch / _LOCK, wait=False):
                if not (is_old or _is_locked(scratch / _LOCK)):
                    continue
                undo(scratch)
                _remove(scratch)
            _remove(scratch)
            has_swept = True
    return has_swept


def _is_locked(path: Path) -> bool:
    try:
        with system.locked(path, wait=False):
            return False
    except BlockingIOError:
        return True


def _remove(scratch: Path) -> None:
    if not os.path.lexists(scratch / JOURNAL):
        shutil.rmtree(scratch, ignore_errors=True)
