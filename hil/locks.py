"""Keep two runs, of whatever user of this machine, off one board."""

from __future__ import annotations

import contextlib
import getpass
import hashlib
import os
import tempfile
import threading
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.hil.bench import Port
from gossamer.system import system

_NAME: Final = "gossamer-boards"
_WORDS_BYTES_MAX: Final = 200


class Locks:
    """Hold boards until `release`, or until this process ends; locks are files that all users share."""

    def __init__(self, folder: Path | None = None) -> None:
        self._folder = folder or _shared_folder()
        self._held: dict[str, contextlib.ExitStack] = {}
        self._taking = threading.Lock()  # Threads reach a board with two cables at the same time.

    def take(self, port: Port) -> None:
        """Take a board. Raises RunError, which says who has it."""
        with self._taking:
            if port.id not in self._held:
                self._take(port)

    def _take(self, port: Port) -> None:
        path = self._folder / hashlib.sha256(port.id.encode()).hexdigest()[:24]
        with contextlib.ExitStack() as stack:
            file = stack.enter_context(open(system.open_for_all(path), "r+b", buffering=0))
            try:
                stack.enter_context(system.locked(path, wait=False))
            except BlockingIOError:
                holder = file.read(_WORDS_BYTES_MAX).decode(errors="replace").strip() or "another process"
                mend = "wait for it to finish, or choose other boards"
                raise RunError(f"in use by {holder}", str(port), mend) from None
            file.truncate(0)
            file.write(
                f"process {os.getpid()} of {_user()}, since {datetime.now(UTC):%Y-%m-%d %H:%M:%S} UTC\n".encode()
            )
            stack.callback(file.truncate, 0)
            self._held[port.id] = stack.pop_all()

    def holds(self, port: Port) -> bool:
        """Tell whether we have a board."""
        return port.id in self._held

    def give_back(self, port: Port) -> None:
        """Give one board back, if we have it."""
        if (lock := self._held.pop(port.id, None)) is not None:
            with contextlib.suppress(OSError):
                lock.close()

    def release(self) -> None:
        """Give all boards back."""
        for lock in self._held.values():
            with contextlib.suppress(OSError):
                lock.close()
        self._held.clear()


def _user() -> str:
    """Return our user's name, or the number where there is no name, as in many containers."""
    try:
        return getpass.getuser()
    except KeyError, OSError:
        return str(os.getuid())


def _shared_folder() -> Path:
    shared = Path("/run/lock")
    return (shared if os.access(shared, os.W_OK) else Path(tempfile.gettempdir())) / _NAME
