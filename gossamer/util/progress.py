"""Let slow work report how far it is, and let the command line show that."""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Final

_EVERY_S: Final = 5.0
_FEW_LINES: Final = 100_000


class _Printer:
    """Prints a report now and then. The time counts from the first one, so quick work prints nothing."""

    def __init__(self, every_s: float) -> None:
        self._every_s = every_s
        self._due_s: float | None = None

    def offer(self, line: str) -> None:
        now_s = time.monotonic()
        if self._due_s is None:
            self._due_s = now_s + self._every_s
        if now_s >= self._due_s:
            self._due_s = now_s + self._every_s
            print(line, file=sys.stderr, flush=True)


_printers: list[_Printer] = []  # The newest one prints. The blocks of several threads may end in any order.


@contextmanager
def showing_progress(every_s: float = _EVERY_S) -> Iterator[None]:
    """Print one of the reports to standard error every few seconds. Outside this block, they are dropped."""
    _printers.append(printer := _Printer(every_s))
    try:
        yield
    finally:
        _printers.remove(printer)


def report_progress(verb: str, done: int, total: int, unit: str) -> None:
    """Report a line such as "compiled 3 of 200 files", unless the work has only one part."""
    for printer in _printers[-1:] if total > 1 else ():
        printer.offer(f"{verb} {done:,} of {total:,} {unit}")


def report_lines(done: int, total: int) -> None:
    """Report how much of a file has been read, if that takes more than a moment."""
    if total > _FEW_LINES:
        report_progress("read", done, total, "lines")


def with_progress[Item](items: Sequence[Item], verb: str, unit: str) -> Iterator[Item]:
    """Yield the items, and report how many of them the caller has finished."""
    for done, item in enumerate(items, 1):
        yield item
        report_progress(verb, done, len(items), unit)
