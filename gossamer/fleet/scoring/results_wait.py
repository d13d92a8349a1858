"""Tell whether the boards of a trial have the result of their last burst, for which the test rows wait."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.fleet.traces.board import Trace
from gossamer.fleet.traces.by_row import SETTLE_MS
from gossamer.fleet.traces.rows import NOBODY
from gossamer.spec.constants import BurstEvent

NO_RESULT: Final = "tested without the result of all lessons"
_CALM_MS: Final = 3000  # Within this time of a result, a board may still replace it with a neighbour's.
_CALL_MS: Final = 30_000  # By then, boards have called the burst for the lessons that the last one came too early for.
_STALLED_MS: Final = 120_000  # If no board has trained or got a result for so long, none will.


def postponed(trace: Trace, by_ms: int) -> Trace:
    """Return a trace whose test rows come later."""
    assert trace.tested_from_ms is not None
    ms = np.where(trace.ms >= trace.tested_from_ms, trace.ms + np.uint32(by_ms), trace.ms)
    return replace(trace, ms=ms, tested_from_ms=trace.tested_from_ms + by_ms)


def after_lessons(traces: Sequence[Trace]) -> list[Trace] | None:
    """Let the traces without lessons begin after those of the others. Return None unless there are both kinds."""
    lessons_ms = [trace.ms[trace.said != NOBODY] for trace in traces]
    taught_ms = [int(times[-1]) for times in lessons_ms if len(times)]
    if len(taught_ms) in (0, len(traces)) or any(trace.tested_from_ms is not None for trace in traces):
        return None
    from_ms = max(taught_ms) // 1000 * 1000 + SETTLE_MS
    return [
        replace(trace, tested_from_ms=from_ms) if len(times) else postponed(replace(trace, tested_from_ms=0), from_ms)
        for trace, times in zip(traces, lessons_ms, strict=True)
    ]


class Results:
    """Follow which boards have the newest result of their group, which is all boards that can reach each other."""

    def __init__(self, traces: Sequence[Trace], groups: Sequence[Sequence[int]]) -> None:
        self._groups = groups
        self._taught_ms = [int(trace.ms[trace.said != NOBODY].max(initial=0)) for trace in traces]
        self._is_taught = [bool((trace.said != NOBODY).any()) for trace in traces]
        self._training: set[int] = set()
        self._numbers: dict[int, int] = {}  # By board, the newest burst that it has joined or has the result of.
        self._joined_ms = [0] * len(traces)
        self._changed_ms = [0] * len(traces)

    def see(self, board: int, ms: int, event: int, number: int) -> None:
        """Take a board's note BURST."""
        if event == BurstEvent.JOINED:
            self._training.add(board)
            self._joined_ms[board] = ms
        elif event in (BurstEvent.FINISHED, BurstEvent.ADOPTED):
            self._training.discard(board)
        else:
            return
        self._numbers[board] = number
        self._changed_ms[board] = ms

    def are_awaited(self, ms: int) -> bool:
        """Tell whether waiting longer may give a board a newer result."""
        return any(self._is_awaited(group, ms) for group in self._groups if self._has_lessons(group))

    def missing(self) -> dict[int, str]:
        """Say for each board that lacks the newest result why that is, and what helps."""
        return {
            board: f"{NO_RESULT}, because {cause}" for group in self._groups for board, cause in self._missing_in(group)
        }

    def _has_lessons(self, group: Sequence[int]) -> bool:
        """Lessons come from the traces, or from an application, whose bursts show them."""
        return any(self._is_taught[board] or board in self._numbers for board in group)

    def _is_awaited(self, group: Sequence[int], ms: int) -> bool:
        if self._training.intersection(group):
            return True
        taught_ms = max(self._taught_ms[board] for board in group)
        quiet_ms = ms - max(taught_ms, *(self._changed_ms[board] for board in group))
        if any(self._missing_in(group)):
            return quiet_ms < _STALLED_MS
        has_all_lessons = max(self._joined_ms[board] for board in group) > taught_ms
        return quiet_ms < (_CALM_MS if has_all_lessons else _CALL_MS)

    def _missing_in(self, group: Sequence[int]) -> Iterator[tuple[int, str]]:
        newest = max((self._numbers[board] for board in group if board in self._numbers), default=None)
        for board in group:
            if newest is None and self._has_lessons(group):
                yield board, "no burst began; teach rows of at least two classes"
            elif newest is None and any(self._is_taught):
                yield board, "no teacher is in reach, even through other boards; add a pair to fleet.trial.reach"
            elif board in self._training:
                yield board, "the bursts did not end; teach fewer boards, or choose a smaller model"
            elif self._numbers.get(board) != newest:
                yield board, "the result did not arrive; lower the radio's losses or its load, or add boards in between"
