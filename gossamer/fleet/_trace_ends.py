"""Tell the end of a trace from a broken sensor, which is the same to a board on this PC."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from gossamer.experiment import Fleet
from gossamer.fleet.boards import Event
from gossamer.fleet.trace import Trace

_MARGIN_MS: Final = 2000  # for the last window; a board reports a silent sensor only after a minute
_SILENT: Final = "the sensor has been silent"  # in the log of firmware/fleet/gs_owner.c


class TraceEnds:
    """Call `on_end` once for each board whose last reading has passed."""

    def __init__(self, fleet: Fleet, traces: Sequence[Trace], on_end: Callable[[int], None]) -> None:
        self._on_end, self._ended = on_end, set[int]()
        margin_ms = _MARGIN_MS + 1000 * fleet.own.front.step // fleet.own.front.rate_hz
        self._due = sorted(
            (int(trace.ms[::-1][trace.is_read[::-1].argmax()]) + margin_ms, board)
            for board, trace in enumerate(traces)
            if trace.is_read.any()
        )

    def follow(self, events: Iterable[Event]) -> Iterator[Event]:
        """Pass events on. After its end, a board's advice to check the sensor's wiring is replaced."""
        for event in events:
            while self._due and self._due[0][0] < event.ms:
                _, board = self._due.pop(0)
                self._ended.add(board)
                self._on_end(board)
            misleads = event.kind == "T" and event.board in self._ended and _SILENT in event.values[0]
            yield replace(event, values=("its trace has ended",)) if misleads else event
