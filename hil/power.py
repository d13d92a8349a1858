"""Switch a board's power off and on with the command that boards.toml names."""

from __future__ import annotations

import shlex
import subprocess
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.errors import RunError

_COMMAND_S: Final = 60.0
_RETURN_S: Final = 15.0  # A board's port is there within this time after the power returns.
_POLL_S: Final = 0.2


@dataclass(frozen=True)
class PowerSwitch:
    """A program and its arguments, which run without a shell in the folder of boards.toml."""

    command: tuple[str, ...]
    folder: Path

    def __str__(self) -> str:
        return shlex.join(self.command)

    def cycle[Found](self, board: str, say: Callable[[str], None], find: Callable[[], Found | None]) -> Found | None:
        """Run the command, and wait until `find` returns the board. Raises RunError if the command fails."""
        say(f"{board}: switching its power off and on with `{self}`")
        hint = "correct `power` in boards.toml; it runs without a shell, so put several commands into a script"
        try:
            done = subprocess.run(
                self.command, cwd=self.folder, stdin=subprocess.DEVNULL, capture_output=True, timeout=_COMMAND_S
            )
        except OSError as error:
            raise RunError(f"`{self}` cannot be run: {error.strerror or error}", board, hint) from error
        except subprocess.TimeoutExpired as error:
            raise RunError(f"`{self}` took more than {_COMMAND_S:g} s", board, hint) from error
        if done.returncode:
            last = (done.stderr or done.stdout).decode(errors="replace").strip().rpartition("\n")[2]
            raise RunError(f"`{self}` ended with status {done.returncode}{': ' if last else ''}{last}", board, hint)
        deadline_s = time.monotonic() + _RETURN_S
        while (found := find()) is None and time.monotonic() < deadline_s:
            time.sleep(_POLL_S)
        return found
