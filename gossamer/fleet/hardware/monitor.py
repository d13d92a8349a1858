"""Show a fleet's logs by board and class name, and pass typed lessons on, for `gossamer board monitor`."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final, Self

from gossamer.crashes.explaining import CrashWatcher
from gossamer.crashes.reports import plain
from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.cmake import OUT, linked_folder
from gossamer.fleet.folder.folder import FleetFolder, is_fleet_folder
from gossamer.fleet.folder.register import Register
from gossamer.fleet.hardware.console import RUNS, for_owner
from gossamer.fleet.twin.log_lines import in_plain_words
from gossamer.hil import Port
from gossamer.link.lines import Stream
from gossamer.util.suggestions import did_you_mean, similar_names

_LINE_BYTES_MAX: Final = 4096


class Keyboard:
    """Translate between the owner and the boards. A board is sent a class's name, and finds its number itself."""

    def __init__(self, fleet: Fleet, register: Register, project: Path = Path()) -> None:
        self._classes, self._register = () if fleet.own.target else fleet.own.classes, register
        self._lessons = self._classes[:1] if fleet.learner.learns_normal else self._classes
        self._can_undo = "undo" in fleet.learner.requests
        self._can_forget = fleet.can_forget_others or fleet.learner.learns_normal
        self._numbers: dict[Port, int] = {}  # as boards have announced them
        self._unfinished: dict[Port, bytes] = {}
        self._crashes: defaultdict[Port, CrashWatcher] = defaultdict(lambda: CrashWatcher([project]))
        self._chosen: str | None = None
        self._sent = ""

    @classmethod
    def for_fleet(cls, path: Path | None) -> Self | None:
        """Read the folder of a fleet file, a project or `fleet build`; without a path, that here if there is one.

        Raises GossamerError, OSError.
        """
        folder = Path() if path is None else path.parent if path.is_file() else path
        out = next(filter(is_fleet_folder, [folder / OUT, linked_folder(folder)]), None)
        if out is None and path is None:
            return None
        if out is None and not is_fleet_folder(folder) and (folder / "CMakeLists.txt").is_file():
            fix = "run `gossamer fleet flash` first; if you did so with --out, name that folder here"
            raise RunError("no board has been flashed from this project yet", str(folder), fix)
        out = out or folder
        return cls(FleetFolder.read(out).fleet, Register.read(out), folder)

    @property
    def help(self) -> str:
        """Return what can be typed."""
        choices = {" | ".join(self._lessons): "teach it"}
        if self._can_undo:
            choices["undo"] = "withdraw the board's last lesson"
        if self._can_forget:
            choices["forget N"] = "withdraw everything that board N was taught"
        choices["board N"] = "choose the board that you teach"
        width = max(map(len, choices))
        lines = [f"  {typed:{width}}  {effect}" for typed, effect in choices.items()]
        return "\n".join(["type one of these and Enter; Ctrl-C ends the monitor:", *lines])

    def hear(self, port: Port, data: bytes) -> Iterator[str]:
        """Yield the lines that a board has completed."""
        *lines, rest = (self._unfinished.get(port, b"") + data).split(b"\n")
        self._unfinished[port] = rest[-_LINE_BYTES_MAX:]
        text = self._crashes[port].annotate("".join(f"{line.decode(errors='replace')}\n" for line in lines))
        for line in map(plain, text.split("\n")):
            if runs := RUNS.search(line):
                self._numbers[port] = int(runs[1])
            if line and line != self._sent:  # the starters echo what they are sent
                yield f"board {self._name(port)}  {in_plain_words(for_owner(line, self._classes), self._classes)}"

    def forget(self, port: Port) -> None:
        """Forget which build a board runs, since it may be flashed while its port is away."""
        self._crashes.pop(port, None)

    def type(self, line: str, streams: Mapping[Port, Stream]) -> str:
        """Carry out a typed line, and return what to tell the owner."""
        boards = {self._name(port): stream for port, stream in streams.items()}
        line = line.strip()
        if line not in self._lessons:
            if chosen := re.fullmatch(r"board (\S+)", line):
                self._chosen = chosen[1]
                return f"teaching board {self._chosen}" if self._chosen in boards else self._absent(boards)
            if not ((self._can_undo and line == "undo") or (self._can_forget and re.fullmatch(r"forget \d+", line))):
                close = similar_names(line, self._lessons)
                return f"{line!r} is not a class; {did_you_mean(close)}" if close else self.help
        # Without a choice the only board is meant. Once it was taught, another one never silently takes its place.
        self._chosen = self._chosen or (next(iter(boards)) if len(boards) == 1 else None)
        if self._chosen not in boards:
            return self._absent(boards)
        try:
            boards[self._chosen].send(bytearray(f"{line}\n".encode()))
        except OSError:
            return f"board {self._chosen} does not read its keyboard; use the chip's own USB socket"
        self._sent = line
        return f"sent to board {self._chosen}: {line}"

    def _name(self, port: Port) -> str:
        number = self._numbers.get(port, self._register.number_of(port.mac) if port.mac else None)
        return port.path if number is None else str(number)

    def _absent(self, boards: Mapping[str, Stream]) -> str:
        if not boards:
            return "no board is connected"
        what = "choose a board first" if self._chosen is None else f"board {self._chosen} is not connected"
        return f"{what}; type {' or '.join(f'`board {name}`' for name in sorted(boards))}"
