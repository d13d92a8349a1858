"""Read the log of a board that runs the ESP-IDF port, which writes the lines that are recognized here."""

from __future__ import annotations

import re
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from typing import Final

from gossamer.crashes.reports import plain
from gossamer.errors import RunError
from gossamer.hil import Port
from gossamer.hil.flash import _restart_chip as restart_chip
from gossamer.hil.last_words import CRASH
from gossamer.hil.usb import UsbBench

START_S: float = 30.0  # for a board to say that it runs; the trial of a release comes first
JOIN_S: Final = 20.0  # for a board that runs to join the Wi-Fi network and reach its broker
JOINED: Final = "gossamer: broker: connected"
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
REFUSAL: Final = re.compile(r"^E \(\d+\) gossamer: (?!broker)(.*)")
IN_LOADER: Final = "waiting for download"  # The ROM prints this.
LOGGED: Final = re.compile(r"([IWE]) \(\d+\) (?:(?:gossamer|controls): )?")
_POLL_S: Final = 0.02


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


def await_broker(bench: UsbBench, port: Port, where: str) -> None:
    """Restart an experiment's node, and wait until it has reached its broker. Raises RunError with the reason."""
    watch = "press its RESET button, and watch it with `gossamer board monitor`"
    failures: Counter[str] = Counter()
    for line in _lines_of_program(bench, port):
        if JOINED in line:
            return
        if refusal := REFUSAL.match(line):
            raise RunError(f"does not start: {refusal[1]}", where)
        if CRASH.match(line):
            raise RunError(f"is flashed, but stops right after its start: {line}", where, watch)
        if _HAS_ADDRESS in line:
            failures.clear()
        elif advice_on_joining(line):
            failures[LOGGED.sub("", line)] += 1
            if max(failures.values()) >= _JOIN_ATTEMPTS:
                break
    for pattern, fix in _NOT_JOINED.items():  # Access points give vague reasons between the telling ones.
        if reasons := [line for line in failures if re.search(pattern, line)]:
            raise RunError(f"is flashed, but does not reach the broker ({reasons[0].partition(';')[0]})", where, fix)
    raise RunError("is flashed, but has not said that it reached the broker", where, watch)


def _lines_of_program(bench: UsbBench, port: Port) -> Iterator[str]:
    """Restart a board, also out of a download mode that was entered by hand, and yield its lines for a while."""
    end_s = time.monotonic() + START_S + JOIN_S
    for line in lines_after_restart(bench, port, lambda: time.monotonic() > end_s):
        if line == IN_LOADER:
            break
        yield line
    else:
        return
    restart_chip(port)
    yield from lines_after_restart(bench, port, lambda: time.monotonic() > end_s)


def advice_on_joining(line: str) -> str | None:
    """Return what to check if a line says that the board did not join its network or reach its broker."""
    return next((fix for pattern, fix in _NOT_JOINED.items() if re.search(pattern, line)), None)
