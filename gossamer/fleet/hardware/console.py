"""Follow the start of a fleet's board in its log, and word the log for the owner."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.config.config import class_crc
from gossamer.fleet.twin.log_lines import name_ordinals
from gossamer.hil import Port
from gossamer.hil.flash import _restart_chip as restart_chip
from gossamer.hil.idf.console import (
    IN_LOADER,
    JOIN_S,
    JOINED,
    LOGGED,
    REFUSAL,
    START_S,
    advice_on_joining,
    lines_after_restart,
)
from gossamer.hil.last_words import CRASH
from gossamer.hil.usb import UsbBench

RUNS: Final = re.compile(r"gossamer: board (\d+) runs")
_AFTER_S: Final = 2.0  # for a sensor to fail; a camera's driver probes for its sensor first
# A board says that it runs, and again after 4 s for a USB port that returns late. By then the first complaint about
# its sensor has passed unheard, and the next comes 10 s after the first.
_REPEAT_MS: Final = 4000
_AFTER_REPEAT_S: Final = 6.0 + _AFTER_S
_TIME_MS: Final = re.compile(r"I \((\d+)\) ")
_COMPLAINT: Final = re.compile(rf"^(?:[EW] \(\d+\) |(?={CRASH.pattern}))(.*)")
# The firmware reports a sensor that it reads itself. An application that feeds sound or pictures has its own tag.
_NO_SENSOR: Final = re.compile(
    r"^(?:W \(\d+\) gossamer: (?=the sensor cannot be opened)"
    r"|E \(\d+\) [^:]+: (?=the .+ does not (?:start|answer|read)))(.*)"
)
_LEAVES_ROM: Final = "entry 0x"  # The ROM prints this.
_LEVELS: Final = {"I": "", "W": "warning: ", "E": "error: "}
_OF_SYSTEM: Final = re.compile(r"I \(\d+\) (?!gossamer:)")
_CLASS: Final = re.compile(r"class \d+ \[([0-9a-f]{8})\]")


class SensorError(RunError):
    """Raised if a board's program runs, but gets nothing from its sensor."""


def for_owner(line: str, classes: Sequence[str]) -> str:
    """Return a line without ESP-IDF's prefix, and with the names of classes, which boards know only by their CRCs."""
    line = name_ordinals(line, classes)
    if prefix := LOGGED.match(line):
        line = _LEVELS[prefix[1]] + line[prefix.end() :]
    line = re.sub(r"^board \d+ runs$", "is running", line)  # the caller puts the board's number in front
    names = {f"{class_crc(name):08x}": name for name in classes}
    return _CLASS.sub(lambda found: names.get(found[1], found[0]), line)


def await_start(bench: UsbBench, port: Port, number: int, show: Callable[[str], None], *, joins: bool = False) -> None:
    """Restart a board, and show what the fleet logs and all warnings until it runs.

    If it `joins` a broker, wait for that too. A failure is only a warning, since the board may be meant for elsewhere.
    Raises RunError if the board does not run, and SensorError if only its sensor fails.
    """
    start = _listen(bench, port, _Start(number, show, joins))
    if start.is_in_loader:
        restart_chip(port)
        start = _listen(bench, port, _Start(number, show, joins))
    start.conclude()


@dataclass
class _Start:
    """What a board's log has shown since its restart."""

    number: int
    show: Callable[[str], None]
    awaits_broker: bool
    end_s: float = field(default_factory=lambda: time.monotonic() + START_S)
    runs: bool = False
    is_in_loader: bool = False
    has_left_rom: bool = False
    has_logged: bool = False
    last_warning: str = ""
    sensor_fault: str = ""
    broker_advice: str = "watch it with `gossamer board monitor`"
    shown: set[str] = field(default_factory=set)

    def is_over(self) -> bool:
        """Tell whether there is nothing more to wait for."""
        more_s = JOIN_S if self.runs and self.awaits_broker else 0
        return self.is_in_loader or time.monotonic() > self.end_s + more_s

    def hear(self, line: str) -> None:
        """Take in a line, and show it if it concerns the owner. Raises RunError if the board gives up."""
        if LOGGED.match(line) or _COMPLAINT.match(line):
            self.has_logged = True
            if not _OF_SYSTEM.match(line) and (text := for_owner(line, ())) not in self.shown:
                self.shown.add(text)
                self.show(text)
        if refusal := REFUSAL.match(line):
            raise RunError(f"does not start: {refusal[1]}", f"board {self.number}")
        if self.runs and CRASH.match(line):
            fix = "watch it with `gossamer board monitor`"
            raise RunError(f"is flashed, but stops right after its start: {line}", f"board {self.number}", fix)
        if complaint := _COMPLAINT.match(line):
            self.last_warning = complaint[1]
        if fault := _NO_SENSOR.match(line):
            self.sensor_fault = fault[1]
        self.is_in_loader |= line == IN_LOADER
        self.has_left_rom |= line.startswith(_LEAVES_ROM)
        self.awaits_broker &= JOINED not in line
        self.broker_advice = advice_on_joining(line) or self.broker_advice
        if (found := RUNS.search(line)) and int(found[1]) == self.number and not self.runs:
            self.runs = True
            stamp = _TIME_MS.match(line)
            has_missed_start = not self.has_left_rom and stamp is not None and int(stamp[1]) >= _REPEAT_MS
            self.end_s = time.monotonic() + (_AFTER_REPEAT_S if has_missed_start else _AFTER_S)

    def conclude(self) -> None:
        """Raise RunError unless the board runs with its sensor, and warn if it has not reached its broker."""
        where = f"board {self.number}"
        if self.is_in_loader:
            fix = "release BOOT, and press RESET or plug the board in again"
            raise RunError("is flashed, but stays in download mode", where, fix)
        if not self.runs:
            what = "is flashed, but has not said that it runs"
            if self.last_warning:
                what += f"; its last warning was: {self.last_warning}"
            fix = "press its RESET button, and watch it with `gossamer board monitor`"
            if self.has_left_rom and not self.has_logged:
                fix = "its program logs elsewhere, so move the cable to the socket marked USB, not UART or COM"
            raise RunError(what, where, fix)
        if self.awaits_broker:
            what = "has not said that it reached the broker, and learns alone until it does"
            self.show(f"warning: {what}; {self.broker_advice}")
        if self.sensor_fault:
            raise SensorError(f"is flashed, but {self.sensor_fault}", where)


def _listen(bench: UsbBench, port: Port, start: _Start) -> _Start:
    for line in lines_after_restart(bench, port, start.is_over):
        start.hear(line)
    return start
