"""Start Renode, and speak with its monitor."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import time
import zlib
from collections.abc import Sequence
from pathlib import Path
from typing import Final, Protocol

from gossamer.errors import RunError
from gossamer.toolchain import cache_folder
from gossamer.twin_emu.renode import OPTIONS

CONFIG: Final = "renode/config"  # within the home of settings
SETTINGS: Final = "[general]\ncompiler-cache-enabled = True\n"
# None of it is needed, and without it Renode starts in less time.
_LEFT_OUT: Final = {
    "DOTNET_SYSTEM_GLOBALIZATION_INVARIANT": "1",
    "DOTNET_TieredPGO": "0",
    "DOTNET_EnableDiagnostics": "0",
}
RESUME: Final = "--resume continues from the last committed round"
_SIGNALS: Final = {number.value: number.name for number in signal.Signals}
_END_S: Final = 5.0
_POLL_S: Final = 0.01
_LINES: Final = 3  # of its last words, in an error
_REFUSED: Final = re.compile(rb"There was an error executing command.*\n((?:.+\n)*)")
# Renode ends with its input, whatever became of us; the shell then removes its folder.
_LAUNCHER: Final = 'folder=$1; shift; "$@"; status=$?; rm -rf "$folder"; exit $status'


class Engine(Protocol):
    """Be what runs a Renode: a process, a container."""

    @property
    def pid(self) -> int:
        """Return the number of its process on this machine; 0 if it has none here."""
        ...

    def write(self, data: bytes) -> None:
        """Type something into its monitor. Raises OSError: it has ended."""
        ...

    def ending(self) -> str | None:
        """Say how it ended, such as `ended with status 1`; None while it runs."""
        ...

    def close(self) -> None:
        """End it, and leave nothing of it."""
        ...


class RenodeProcess:
    """Run Renode in a folder, whose parent goes with it (`Engine`)."""

    def __init__(self, renode: Sequence[str], folder: Path, log: Path) -> None:
        command = ["sh", "-c", _LAUNCHER, "sh", str(folder.parent), *renode, *OPTIONS, "--plain"]
        with log.open("wb") as words:
            self._process = subprocess.Popen(
                command,
                cwd=folder,
                env=os.environ | environment(renode, folder),
                stdin=subprocess.PIPE,
                stdout=words,
                stderr=subprocess.STDOUT,
                start_new_session=True,  # Ctrl-C on the terminal is for us alone
            )
        self.pid = self._process.pid

    def write(self, data: bytes) -> None:
        """Type something into its monitor."""
        assert self._process.stdin is not None
        self._process.stdin.write(data)
        self._process.stdin.flush()

    def ending(self) -> str | None:
        """Say how it ended."""
        status = self._process.poll()
        if status is None:
            return None
        # The shell itself was ended, or tells of Renode's end, or passes on the negative status of renode-run.
        number = next((number for number in (-status, status - 128, 256 - status) if number in _SIGNALS), None)
        return f"was ended by {_SIGNALS[number]}" if number else f"ended with status {status}"

    def close(self) -> None:
        """End it: nothing of it is needed any more."""
        if self._process.poll() is None:
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.communicate()


class Renode:
    """Speak with the monitor of a Renode, whose words are in a log; one that hangs is given so much patience."""

    def __init__(self, engine: Engine, log: Path, patience_s: float) -> None:
        self._engine = engine
        self._log = log
        self._patience_s = patience_s
        self.pid = engine.pid
        self.close = engine.close

    def say(self, *commands: str) -> None:
        """Give commands, and wait until they are done. Raises RunError: it ended, hangs, or refuses one."""
        at = self._log.stat().st_size
        mark = f"gossamer {time.monotonic_ns()}"
        try:
            self._engine.write("\n".join([*commands, f'log "{mark}"', ""]).encode())
        except OSError:
            pass  # which is seen below
        deadline_s = time.monotonic() + self._patience_s
        while True:
            with self._log.open("rb") as log:
                log.seek(at)
                said = log.read()
            if refused := _REFUSED.search(said):
                raise RunError(f"Renode refuses: {_in_line(refused[1])}", str(self._log))
            if f"Script: {mark}".encode() in said:
                return
            if how := self._engine.ending():
                raise RunError(f"Renode {how}{self._last_words()}", str(self._log), RESUME)
            if time.monotonic() > deadline_s:
                what = f"Renode has not answered for {self._patience_s:g} s{self._last_words()}"
                raise RunError(what, str(self._log), RESUME)
            time.sleep(_POLL_S)

    def ending(self) -> str | None:
        """Say how it ended, with its last words."""
        how = self._engine.ending()
        return None if how is None else f"{how}{self._last_words()}"

    def _last_words(self) -> str:
        said = _in_line(self._log.read_bytes())
        return f"; it said: {said}" if said else ""


def _in_line(said: bytes) -> str:
    """Return the last lines of what was said, in one, without what was typed, and without where in Renode it was."""
    lines = [line.strip() for line in said.decode("utf-8", "replace").splitlines()]
    told = [line for line in lines if line and not line.startswith(("(", "at ")) and "gossamer " not in line]
    return " / ".join(told[-_LINES:])


def environment(renode: Sequence[str], folder: Path) -> dict[str, str]:
    """Return the variables that Renode is to have besides its own, with a folder for what it needs meanwhile."""
    return {"TMPDIR": str(folder), "XDG_CONFIG_HOME": str(_settings(renode)), **_LEFT_OUT}


def _settings(renode: Sequence[str]) -> Path:
    """Return a home of settings in which this very Renode keeps what it compiled: that takes half of its start."""
    program = Path(renode[-1])
    version = zlib.crc32(f"{program} {program.stat().st_mtime_ns if program.exists() else 0}".encode())
    home = cache_folder().parents[1] / "renode-settings" / f"{version:08x}"
    config = home / CONFIG
    if not config.exists():
        config.parent.mkdir(parents=True, exist_ok=True)
        config.write_text(SETTINGS, "utf-8", newline="\n")
    return home
