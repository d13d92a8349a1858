"""Read the log of a fleet's board; gs_os_idf.c writes the lines that are recognized here."""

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


def await_start(bench: UsbBench, port: Port, number: int, show: Callable[[str], None]) -> None:
    """Restart a board, and show what the fleet logs and all warnings until it runs. Raises RunError if it does not."""
    end_s, runs, shown, last = time.monotonic() + START_S, False, set(), ""

    def is_over() -> bool:
        return time.monotonic() > end_s

    for line in lines_after_restart(bench, port, is_over):
        if (_LOGGED.match(line) or _COMPLAINT.match(line)) and not _OF_SYSTEM.match(line):
            if (text := for_owner(line, ())) not in shown:
                shown.add(text)
                show(text)
        if refusal := _REFUSAL.match(line):
            raise RunError(f"does not start: {refusal[1]}", f"board {number}")
        if complaint := _COMPLAINT.match(line):
            last = complaint[1]
        if (found := RUNS.search(line)) and int(found[1]) == number and not runs:
            end_s, runs = time.monotonic() + _AFTER_S, True
    if not runs:
        what = "is flashed, but has not said that it runs" + (f"; its last warning was: {last}" if last else "")
        raise RunError(what, f"board {number}", "press its RESET button, and watch it with `gossamer board monitor`")
