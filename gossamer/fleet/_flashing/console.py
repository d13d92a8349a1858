"""Read the log of a fleet's board; the ESP-IDF port writes the lines that are recognized here."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from typing import Final

from gossamer.errors import RunError
from gossamer.experiment import class_crc
from gossamer.hil import Port
from gossamer.hil.usb import UsbBench

START_S: float = 30.0  # for a board to say that it runs; the trial of a release comes first
RUNS: Final = re.compile(r"gossamer: board (\d+) runs")
_AFTER_S: Final = 0.5  # in which a sensor that does not answer is reported
_JOIN_S: Final = 20.0  # for a board that runs to join the Wi-Fi network and reach its broker
_JOINED: Final = "gossamer: broker: connected"
# The numbers are ESP-IDF's wifi_err_reason_t.
_NOT_JOINED: Final = {
    r"Wi-Fi: not joined, reason (15|202|204|210|211);": "check the Wi-Fi password, and give --wifi again",
    r"Wi-Fi: not joined, reason 201;": "check that --wifi names a 2.4 GHz network within its range",
    r"Wi-Fi: not joined": "check that the access point is near and admits new devices",
    r"broker: connection refused": "check the broker's user and password, and give --broker again",
    r"broker: cannot be reached": "check that the broker runs and listens on the network, and its address in --broker",
}
_REFUSAL: Final = re.compile(r"^E \(\d+\) gossamer: (?!broker)(.*)")
_COMPLAINT: Final = re.compile(r"^(?:[EW] \(\d+\) |(?=Guru Meditation|abort\(\)|Brownout))(.*)")
_LOGGED: Final = re.compile(r"([IWE]) \(\d+\) (?:(?:gossamer|controls): )?")
_LEVELS: Final = {"I": "", "W": "warning: ", "E": "error: "}
_OF_SYSTEM: Final = re.compile(r"I \(\d+\) (?!gossamer:)")
_CLASS: Final = re.compile(r"class \d+ \[([0-9a-f]{8})\]")
_ORDINAL: Final = re.compile(r"the (\d+)(?:st|nd|rd|th) class")  # as gs_lesson.c counts
_NOT_TEXT: Final = re.compile(r"\x1b\[[0-9;]*[A-Za-z]|[\x00-\x08\x0b-\x1f\x7f-\x9f\ufffd]")
_POLL_S: Final = 0.02


def plain(line: str) -> str:
    """Return a line without colours and noise."""
    return _NOT_TEXT.sub("", line).strip()


def for_owner(line: str, classes: Sequence[str]) -> str:
    """Return a line without ESP-IDF's prefix, and with the names of classes, which boards know only by their CRCs."""
    if prefix := _LOGGED.match(line):
        line = _LEVELS[prefix[1]] + line[prefix.end() :]
    line = re.sub(r"^board \d+ runs$", "is running", line)  # the caller puts the board's number in front
    names = {f"{class_crc(name):08x}": name for name in classes}
    line = _ORDINAL.sub(lambda found: _nth(classes, int(found[1])) or found[0], line)
    return _CLASS.sub(lambda found: names.get(found[1], found[0]), line)


def _nth(classes: Sequence[str], ordinal: int) -> str:
    return repr(classes[ordinal - 1]) if 0 < ordinal <= len(classes) else ""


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
    """Restart a board, and show what the fleet logs and all warnings until it runs. Raises RunError if it does not.

    If it `joins` a broker, wait for that too. A failure is only a warning, since the board may be meant for elsewhere.
    """
    end_s, runs, shown, last = time.monotonic() + START_S, False, set(), ""
    advice = "watch it with `gossamer board monitor`"

    def is_over() -> bool:
        return time.monotonic() > end_s + (_JOIN_S if runs and joins else 0)

    for line in lines_after_restart(bench, port, is_over):
        if (_LOGGED.match(line) or _COMPLAINT.match(line)) and not _OF_SYSTEM.match(line):
            if (text := for_owner(line, ())) not in shown:
                shown.add(text)
                show(text)
        if refusal := _REFUSAL.match(line):
            raise RunError(f"does not start: {refusal[1]}", f"board {number}")
        if complaint := _COMPLAINT.match(line):
            last = complaint[1]
        joins = joins and _JOINED not in line
        advice = next((mend for pattern, mend in _NOT_JOINED.items() if re.search(pattern, line)), advice)
        if (found := RUNS.search(line)) and int(found[1]) == number and not runs:
            end_s, runs = time.monotonic() + _AFTER_S, True
    if not runs:
        what = "is flashed, but has not said that it runs" + (f"; its last warning was: {last}" if last else "")
        raise RunError(what, f"board {number}", "press its RESET button, and watch it with `gossamer board monitor`")
    if joins:
        show(f"warning: has not said that it reached the broker, and learns alone until it does; {advice}")
