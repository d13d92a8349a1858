"""Advance a fleet's virtual time for a test."""

from __future__ import annotations

import heapq
import math
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, Protocol

from gossamer.errors import GossamerError, RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.twin.boards import Air, Event
from gossamer.fleet.twin.radio.load import Strain
from gossamer.testing.history import History

_RUN_OUT_MS: Final = 10_000  # A task that hangs within 5 s of the end is noticed after another 5 s.


class Boards(Protocol):
    """A started fleet, such as `gossamer.fleet.trial.trial.Trying`."""

    @property
    def fleet(self) -> Fleet:
        """The fleet file."""

    @property
    def air(self) -> Air:
        """What runs the boards."""

    @property
    def folder(self) -> Path:
        """The run folder."""

    @property
    def is_synthetic(self) -> bool:
        """Whether the boards hear synthetic voices."""

    def run(self, until_ms: int) -> Iterator[Event]:
        """Go on until a time, and yield what the boards do. Raises RunError."""

    def check_drivers(self) -> None:
        """Judge how the readings were delivered, at the end of a run. Raises RunError."""

    def strain(self) -> Strain:
        """Return the load of the channel and the gaps in the readings so far."""


class Clock:
    """Runs the boards, passes their events to `histories`, and works their buttons on the way."""

    def __init__(self, trying: Boards) -> None:
        self.trying = trying
        self.histories = [History(trying.fleet) for _ in trying.air.boards]
        self.doubts: list[str] = []  # These are the reasons why the test is not evidence if it passes.
        self._edges: list[tuple[int, int, int, bool]] = []  # A heap of the time, the board, the pin and "is pressed".
        self._error: RunError | None = None

    @property
    def ms(self) -> int:
        """The time since the fleet's start."""
        return self.trying.air.ms

    def skip(self) -> None:
        """Let later expectations ignore what has happened so far."""
        for history in self.histories:
            history.skip(self.ms)

    def catch_up(self) -> None:
        """Go on to the present, before the test acts. Virtual time is there already."""

    def require_device(self) -> None:
        """Raise GossamerError unless the boards have a simulated device."""
        __tracebackhide__ = True
        if not self.trying.fleet.own.device.is_simulated:
            fix = "set fleet.device (docs/fleets/devices.md)"
            raise GossamerError("has no simulated device", str(self.trying.fleet.path), fix)

    def require_model(self) -> None:
        """Skip the test unless its radio and flash are simulated, as they are here."""

    def press(self, board: int, pin: int, from_ms: int, until_ms: int) -> None:
        """Plan to hold an input low for a time."""
        heapq.heappush(self._edges, (from_ms, board, pin, True))
        heapq.heappush(self._edges, (until_ms, board, pin, False))

    def run(self, until_ms: int, found_ms: Callable[[], int | None] = lambda: None) -> int | None:
        """Go on until a time, or until `found_ms` returns one, which is then the result. Raises RunError."""
        __tracebackhide__ = True
        while (found := found_ms()) is None and self.ms < until_ms:
            self.step(until_ms)
        return found

    def step(self, until_ms: int) -> None:
        """Go on by one step, but not beyond a time. Raises RunError."""
        __tracebackhide__ = True
        air = self.trying.air
        while self._edges and self._edges[0][0] <= air.ms:
            _, board, pin, is_pressed = heapq.heappop(self._edges)
            air.hold_pin(air.boards[board], pin, False if is_pressed else None)
        next_edge_ms = self._edges[0][0] if self._edges else until_ms
        end_ms = min(until_ms, next_edge_ms, air.ms + max(air.step_ms, air.idle_step_ms))
        self._follow(self.trying.run(end_ms))

    def _follow(self, events: Iterator[Event]) -> None:
        __tracebackhide__ = True
        try:
            for event in events if self._error is None else ():
                self.histories[event.board].see(event)
        except RunError as error:
            self._error = error
        if self._error is not None:  # The traceback within Gossamer would only bury the message.
            raise self._error.with_traceback(None)

    def run_out(self) -> None:
        """Run on after a test's end, to see whether its last steps crash or hang a board. Raises RunError."""
        if self._error is not None:  # The test has seen this error, and has passed, so it expected it.
            return
        self.catch_up()
        for history in self.histories:
            history.note(self.ms, "(the test ends)")
        self.run(self.ms + _RUN_OUT_MS)
        self.trying.check_drivers()
        self.doubts += self.trying.strain().warnings()
        for board in self.trying.air.boards:
            board.await_callbacks(self.ms)


def milliseconds(seconds: float, name: str) -> int:
    """Convert an argument. Raises GossamerError unless it is a finite time from 0."""
    __tracebackhide__ = True
    if not 0 <= seconds < math.inf:
        raise GossamerError(f"is {seconds!r}", name, "give a number of seconds from 0")
    return round(1000 * seconds)
