"""Follow the boards of `gossamer fleet try`, of which the PC knows more than of real ones: traces and labels."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from gossamer.fleet.broker.watch import Watcher
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.scoring.scoring import Answers, count_lessons
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.trial.narration import BURST_EVENT
from gossamer.fleet.twin.boards import Air, Event
from gossamer.report import TRACE_ENDED

_MARGIN_MS: Final = 2000  # for a trace's last window; a board reports a silent sensor only after a minute
_SILENT: Final = "gossamer: the sensor has been silent"  # in the log of firmware/fleet/board/gs_owner.c
_RECOVERED: Final = "gossamer: the sensor works again"


class Follower:
    """Collect each board's `answers`, and keep the watcher informed."""

    def __init__(self, fleet: Fleet, air: Air, watcher: Watcher) -> None:
        self.answers = [Answers() for _ in air.boards]
        self.ignoring_region: set[int] = set()  # The boards whose program does not crop its pictures.
        self._refused_ms: dict[int, int] = {}  # When each of those last had a picture refused.
        self._fleet, self._air, self._watcher = fleet, air, watcher
        self._ends = self._trace_ends()
        # A note arrives before the events of its step, which may hold the label that it is about.
        self._notes: deque[tuple[int, int, int, int]] = deque()
        watcher.statuses.is_tried = True
        watcher.on_lesson = lambda board, outcome, label: self._notes.append((air.ms, board, outcome, label))
        self._burst_events: deque[Event] = deque()
        watcher.on_burst = lambda board, text: self._burst_events.append(Event(board, BURST_EVENT, air.ms, (text,)))

    def play(self, traces: Sequence[Trace]) -> None:
        """Let the boards sense other traces from now on, before theirs have ended."""
        for board, trace in zip(self._air.boards, traces, strict=True):
            self._air.play(board, trace)
        self._ends = self._trace_ends()

    def _trace_ends(self) -> deque[tuple[int, int]]:
        front = self._fleet.own.front
        margin_ms = _MARGIN_MS + 1000 * front.step // front.rate_hz
        ends = [
            (int(board.trace.ms[::-1][board.trace.is_read[::-1].argmax()]) + margin_ms, board.number)
            for board in self._air.boards
            if board.trace.is_read.any()
        ]
        return deque(sorted(ends))

    def hear(self, ms: int, frame: bytes) -> None:
        """Pass a frame to the watcher, which must know by then whose trace has ended."""
        self._catch_up(ms)
        self._watcher.hear(ms, frame)

    def run(self, end_ms: int, speed: float | None) -> Iterator[Event]:
        """Yield the events of `Air.run`. The end of a trace is a broken sensor to a board, but is not shown as one."""
        for event in self._air.run(end_ms, speed):
            if self._burst_events:
                yield from self._bursts_before(event.ms)
            self._catch_up(self._air.ms)
            self.answers[event.board].append(event)
            if event.kind == Line.WINDOW:
                self._watcher.see(event)
                yield event
                continue
            if event.kind == Line.LABEL:
                self._show_lessons()
            if event.kind == Line.UNCROPPED:
                self.ignoring_region.add(event.board)
                self._refused_ms[event.board] = event.ms
            if event.kind == Line.TEXT and self._is_about_refusal(event):
                continue
            if event.kind == Line.TEXT and self._is_about_waiting(event):
                continue
            misleads = event.kind == Line.TEXT and event.board in self._watcher.statuses.ended and _SILENT in event.text
            yield replace(event, values=(TRACE_ENDED,)) if misleads else event
        self._catch_up(end_ms + 1)
        yield from self._bursts_before(end_ms + 1)

    def _is_about_refusal(self, event: Event) -> bool:
        """Tell whether a log line is a program's error about a picture that was refused for want of cropping.

        The program cannot know that cause, so the starter `camera` blames the picture's size.
        """
        is_error = event.text.startswith("E ")
        return is_error and event.ms - self._refused_ms.pop(event.board, -_MARGIN_MS) < _MARGIN_MS

    def _is_about_waiting(self, event: Event) -> bool:
        """Tell whether a log line blames the sensor of a board whose trace waits for the lessons of others."""
        if _SILENT not in event.text and _RECOVERED not in event.text:
            return False
        trace = self._air.boards[event.board].trace
        first_ms = int(trace.ms[0])
        return 0 < (trace.tested_from_ms or 0) <= first_ms and event.ms < first_ms + _MARGIN_MS

    def _bursts_before(self, ms: int) -> Iterator[Event]:
        while self._burst_events and self._burst_events[0].ms < ms:
            yield self._burst_events.popleft()

    def _catch_up(self, ms: int) -> None:
        """Act on what happened before a time."""
        while self._ends and self._ends[0][0] < ms:
            self._watcher.end_trace(self._ends.popleft()[1])
        while self._notes and self._notes[0][0] < ms:
            _, board, outcome, label = self._notes.popleft()
            self.answers[board].lessons.amend(outcome, label)
            self._show_lessons()

    def _show_lessons(self) -> None:
        if not self._fleet.learner.learns_normal:
            self._watcher.statuses.lessons = count_lessons(self.answers)
