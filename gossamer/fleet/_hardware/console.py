"""Read the log of a fleet's board; the ESP-IDF port writes the lines that are recognized here."""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet._config.config import class_crc
from gossamer.fleet._twin.log_lines import name_ordinals
from gossamer.hil import Port, restart_chip
from gossamer.hil.usb import UsbBench

START_S: float = 30.0  # for a board to say that it runs; the trial of a release comes first
RUNS: Final = re.compile(r"gossamer: board (\d+) runs")
_AFTER_S: Final = 2.0  # for a sensor to fail; a camera's driver probes for its sensor first
# A board says that it runs, and again after 4 s for a USB port that returns late. By then the first complaint about
# its sensor has passed unheard, and the next comes 10 s after the first.
_REPEAT_MS: Final = 4000
_AFTER_REPEAT_S: Final = 6.0 + _AFTER_S
_TIME_MS: Final = re.compile(r"I \((\d+)\) ")
_JOIN_S: Final = 20.0  # for a board that runs to join the Wi-Fi network and reach its broker
_JOINED: Final = "gossamer: broker: connected"
_HAS_ADDRESS: Final = "gossamer: address "
_JOIN_ATTEMPTS: Final = 6  # A node that has failed so often for one reason is not waited for any longer.
# The numbers are ESP-IDF's wifi_err_reason_t.
_NOT_JOINED: Final = {
    r"Wi-Fi: not joined, reason (15|202|204|210|211);": "check the Wi-Fi password, and give --wifi again",
    r"Wi-Fi: not joined, reason 201;": "check that --wifi names a 2.4 GHz network within its range",
    r"Wi-Fi: not joined": "check that the access point is near and admits new devices",
    r"broker: connection refused": "check the broker's user and password, and give --broker again",
    r"broker: cannot be reached": "check that the broker runs and listens on the network, and its address in --broker",
}
_REFUSAL: Final = re.compile(r"^E \(\d+\) gossamer: (?!broker)(.*)")
_CRASH: Final = re.compile(r"Guru Meditation|abort\(\)|assert failed|\*\*\*ERROR\*\*\* A stack overflow|Brownout")
_COMPLAINT: Final = re.compile(rf"^(?:[EW] \(\d+\) |(?={_CRASH.pattern}))(.*)")
# The firmware reports a sensor that it reads itself. An application that feeds sound or pictures has its own tag.
_NO_SENSOR: Final = re.compile(
    r"^(?:W \(\d+\) gossamer: (?=the sensor cannot be opened)"
    r"|E \(\d+\) [^:]+: (?=the .+ does not (?:start|answer|read)))(.*)"
)
_IN_LOADER: Final = "waiting for download"  # this line and the next are the ROM's
_LEAVES_ROM: Final = "entry 0x"
_LOGGED: Final = re.compile(r"([IWE]) \(\d+\) (?:(?:gossamer|controls): )?")
_LEVELS: Final = {"I": "", "W": "warning: ", "E": "error: "}
_OF_SYSTEM: Final = re.compile(r"I \(\d+\) (?!gossamer:)")
_CLASS: Final = re.compile(r"class \d+ \[([0-9a-f]{8})\]")
_NOT_TEXT: Final = re.compile(r"\x1b\[[0-9;]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f-\x9f\ufffd]")
_POLL_S: Final = 0.02


class SensorError(RunError):
    """Raised if a board's program runs, but gets nothing from its sensor."""


def plain(line: str) -> str:
    """Return a line without colours and noise."""
    return _NOT_TEXT.sub("", line).strip()


def for_owner(line: str, classes: Sequence[str]) -> str:
    """Return a line without ESP-IDF's prefix, and with the names of classes, which boards know only by their CRCs."""
    line = name_ordinals(line, classes)
    if prefix := _LOGGED.match(line):
        line = _LEVELS[prefix[1]] + line[prefix.end() :]
    line = re.sub(r"^board \d+ runs$", "is running", line)  # the caller puts the board's number in front
    names = {f"{class_crc(name):08x}": name for name in classes}
    return _CLASS.sub(lambda found: names.get(found[1], found[0]), line)


def lines_after_restart(bench: UsbBench, port: Port, is_over: Callable[[], bool]) -> Iterator[str]:
    """Restart a board and yield its lines. A port that goes away is opened again. Raises RunError."""
    is_first = True
    while not is_over():
        with suppress(OSError), closing(bench.open(port, reset=is_first)) as stream:
            is_first, rest = False, b""
            while not is_over():
                try:
                    data = stream.recv(4096)
                except BlockingIOError:
                    time.sleep(_POLL_S)
                    continue
                if not data:
                    break
                *lines, rest = (rest + data).split(b"\n")
                yield from filter(None, (plain(line.decode(errors="replace")) for line in lines))
        time.sleep(_POLL_S)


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


def await_broker(bench: UsbBench, port: Port, where: str) -> None:
    """Restart an experiment's node, and wait until it has reached its broker. Raises RunError with the reason."""
    watch = "press its RESET button, and watch it with `gossamer board monitor`"
    failures: Counter[str] = Counter()
    for line in _lines_of_program(bench, port):
        if _JOINED in line:
            return
        if refusal := _REFUSAL.match(line):
            raise RunError(f"does not start: {refusal[1]}", where)
        if _CRASH.match(line):
            raise RunError(f"is flashed, but stops right after its start: {line}", where, watch)
        if _HAS_ADDRESS in line:
            failures.clear()
        elif _broker_advice(line):
            failures[_LOGGED.sub("", line)] += 1
            if max(failures.values()) >= _JOIN_ATTEMPTS:
                break
    for pattern, fix in _NOT_JOINED.items():  # Access points give vague reasons between the telling ones.
        if reasons := [line for line in failures if re.search(pattern, line)]:
            raise RunError(f"is flashed, but does not reach the broker ({reasons[0].partition(';')[0]})", where, fix)
    raise RunError("is flashed, but has not said that it reached the broker", where, watch)


def _lines_of_program(bench: UsbBench, port: Port) -> Iterator[str]:
    """Restart a board, also out of a download mode that was entered by hand, and yield its lines for a while."""
    end_s = time.monotonic() + START_S + _JOIN_S
    for line in lines_after_restart(bench, port, lambda: time.monotonic() > end_s):
        if line == _IN_LOADER:
            break
        yield line
    else:
        return
    restart_chip(port)
    yield from lines_after_restart(bench, port, lambda: time.monotonic() > end_s)


def _broker_advice(line: str) -> str | None:
    return next((fix for pattern, fix in _NOT_JOINED.items() if re.search(pattern, line)), None)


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
        more_s = _JOIN_S if self.runs and self.awaits_broker else 0
        return self.is_in_loader or time.monotonic() > self.end_s + more_s

    def hear(self, line: str) -> None:
        """Take in a line, and show it if it concerns the owner. Raises RunError if the board gives up."""
        if _LOGGED.match(line) or _COMPLAINT.match(line):
            self.has_logged = True
            if not _OF_SYSTEM.match(line) and (text := for_owner(line, ())) not in self.shown:
                self.shown.add(text)
                self.show(text)
        if refusal := _REFUSAL.match(line):
            raise RunError(f"does not start: {refusal[1]}", f"board {self.number}")
        if self.runs and _CRASH.match(line):
            fix = "watch it with `gossamer board monitor`"
            raise RunError(f"is flashed, but stops right after its start: {line}", f"board {self.number}", fix)
        if complaint := _COMPLAINT.match(line):
            self.last_warning = complaint[1]
        if fault := _NO_SENSOR.match(line):
            self.sensor_fault = fault[1]
        self.is_in_loader |= line == _IN_LOADER
        self.has_left_rom |= line.startswith(_LEAVES_ROM)
        self.awaits_broker &= _JOINED not in line
        self.broker_advice = _broker_advice(line) or self.broker_advice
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
