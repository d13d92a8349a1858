"""Remember which boards need the low baud rate, and warn about the requests that had to be repeated.

Requests come from many places and threads, so a command's `CableLog` is in a context variable, which `side_by_side`
passes on to its threads.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Final

from gossamer.hil.bench import Port
from gossamer.hil.state import mark_of, set_mark
from gossamer.util.text import counted

FLASH_BAUD: Final = 460800
ROM_BAUD: Final = 115200
CABLE_HINT: Final = "use a shorter or better cable, or a powered hub"

_SLOW: Final = "slow"
_REMEMBER_S: Final = 24 * 3600


def print_warning(port: Port, text: str) -> None:
    """Write a warning about a board to standard error."""
    print(f"warning: {port}: {text}", file=sys.stderr, flush=True)


@dataclass(frozen=True)
class CableLog:
    """What a command knows about its boards' cables. Unless it `recalls`, every board first gets the high rate."""

    warn: Callable[[Port, str], object] = print_warning
    recalls: bool = True
    slow: dict[str, str] = field(default_factory=dict)  # The MAC address of the board at each slow port, by its id.

    def slow_board(self, port: Port) -> str:
        """Return the MAC address of the board that needs the low rate at this port, or an empty string."""
        if self.recalls and port.id not in self.slow:
            mark = mark_of(port, _SLOW)
            with suppress(OSError):
                if abs(time.time() - mark.stat().st_mtime) < _REMEMBER_S:
                    return mark.read_text("ascii", "replace").strip()
        return self.slow.get(port.id, "")

    def note_rate(self, port: Port, mac: str, *, is_slow: bool) -> None:
        """Note that a request which asked for the high rate has succeeded, at that rate or at the low one."""
        expected = self.slow_board(port)
        if not is_slow or expected not in ("", mac):  # Another board may have brought its own cable.
            self.slow.pop(port.id, None)
            set_mark(port, _SLOW, None)
            return
        is_told = port.id in self.slow
        self.slow[port.id] = mac
        if not expected:
            set_mark(port, _SLOW, mac)
            why = f"{FLASH_BAUD:,} baud fails on its cable, so it is now flashed at {ROM_BAUD:,} baud"
            self.warn(port, f"{why}; {CABLE_HINT}")
        elif not is_told:
            why = f"it is flashed at {ROM_BAUD:,} baud, because {FLASH_BAUD:,} failed within the last 24 hours"
            self.warn(port, f"{why}; after changing the cable, run `gossamer board list --check` to try that again")

    def note_repeats(self, port: Port, count: int, cause: str) -> None:
        """Warn that a request has succeeded only after so many failures."""
        self.warn(port, f"a request to its bootloader was repeated after {counted(count, 'failure')} ({cause})")


_current: Final[ContextVar[CableLog]] = ContextVar("cable_log")
_of_process: Final = CableLog()


def cable_log() -> CableLog:
    """Return the log of the current command."""
    return _current.get(_of_process)


@contextmanager
def logging_cables(log: CableLog) -> Iterator[None]:
    """Use a log for the requests that are made within this context."""
    with _current.set(log):
        yield
