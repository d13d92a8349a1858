"""Carry and measure the questions of `gossamer fleet try`."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from gossamer.errors import RunError
from gossamer.fleet.broker.questions import Answerer, Counts, Teacher
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.esp_idf.sdkconfig import RadioOptions
from gossamer.fleet.image.voters import leave_radio
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.protocol.numbers import by_position
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.scoring import Answers, judge_boards
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.boards import Air, Event
from gossamer.spec.constants import MessageType
from gossamer.spec.wire import Header

_STEPS_PER_WAIT: Final = 8  # a frame is under way for up to a step, which must be short beside `wait_ms`
_STEP_MS_MIN: Final = 5


@dataclass(frozen=True)
class Asked:
    """Hold what one board asked: in the whole run, and from `scored` on in the time that is scored."""

    questions: int
    in_time: int  # with at least one answer
    mean_ms: float | None  # from the window to `on_answer`, of those that were answered in time
    longest_ms: int | None  # of all
    bytes: int  # of its questions and their answers, in frames with header and tag
    withheld: int  # unsure windows beyond `most_a_minute`, as the board last reported
    scored: int  # windows
    scored_asked: int
    with_answers: Score  # as if each answer had been the window's guess


def load_teacher(
    path: Path | None, fleet: Fleet, image: bytes, radio: RadioOptions
) -> tuple[Teacher | None, list[str]]:
    """Return the teacher that a file holds, and what to say about it. Raises GossamerError."""
    if path is None:
        return None, []
    from gossamer.fleet.trial.teacher import ModelTeacher, require_asking

    require_asking(fleet, "--teacher")
    if radio.is_on:
        what = "a teacher answers at an MQTT broker, but this project uses ESP-NOW"
        raise RunError(what, "--teacher", leave_radio(radio))
    teacher = ModelTeacher(path, fleet, image)
    return teacher, [f"{path} {teacher.role}"]


class Questions:
    """Wrap the `owner` and `fate` of `air`, which must be set. Without `fleet.ask` it does nothing."""

    def __init__(self, fleet: Fleet, air: Air, answerer: Answerer) -> None:
        self._fleet, self._answerer = fleet, answerer
        self._owner, self._fate = air.owner, air.fate
        self._head_of = by_position(air.ids)
        self._closed: list[list[Event]] = [[] for _ in air.boards]
        self._bytes: Counter[int] = Counter()  # by the board that asked
        self._counted: Counter[int] = Counter()  # the last sequence number, by sender
        if fleet.own.ask is not None:
            air.step_ms = min(air.step_ms, max(_STEP_MS_MIN, fleet.own.ask.wait_ms // _STEPS_PER_WAIT))
            air.owner, air.fate, air.replies = self._hear, self._carry, self._replies

    def see(self, event: Event) -> None:
        """Take an event of a board."""
        if event.kind == Line.ANSWER:
            self._closed[event.board].append(event)

    def judge(
        self, traces: Sequence[Trace], own: Sequence[Answers], end_ms: int, sure: float, counts: Mapping[int, Counts]
    ) -> list[Asked]:
        """Return the figures of each board, given its own guesses and what it has reported."""
        if self._fleet.own.ask is None:
            return []
        helped = [_with_answers(guesses, closed) for guesses, closed in zip(own, self._closed, strict=True)]
        found = []
        for board, score in enumerate(judge_boards(self._fleet, traces, helped, end_ms, sure)):
            closed, from_ms = self._closed[board], score.confusion.from_ms
            waits = [event.waited_ms for event in closed if event.answers]
            found.append(
                Asked(
                    questions=len(closed),
                    in_time=len(waits),
                    mean_ms=sum(waits) / len(waits) if waits else None,
                    longest_ms=max((event.waited_ms for event in closed), default=None),
                    bytes=self._bytes[board],
                    withheld=counts.get(board, Counts()).withheld,
                    scored=len(own[board].ms) - bisect_left(own[board].ms, from_ms),
                    scored_asked=sum(_window_ms(event) >= from_ms for event in closed),
                    with_answers=score,
                )
            )
        return found

    def _hear(self, ms: int, frame: bytes) -> None:
        if Header.of(frame).type != MessageType.QUESTION:
            self._owner(ms, frame)
            return
        for copy in self._fate(frame):
            self._answerer.hear(ms, copy)

    def _carry(self, frame: bytes) -> list[bytes]:
        head = self._head_of(frame)
        is_new = head.seq > self._counted[head.src]  # an emulated double repeats each frame
        if head.type in (MessageType.QUESTION, MessageType.ANSWER) and is_new:
            self._counted[head.src] = head.seq
            self._bytes[head.src if head.type == MessageType.QUESTION else head.dst] += len(frame)
        return self._fate(frame)

    def _replies(self, ms: int) -> Iterator[tuple[int, bytes]]:
        for _, frame in self._answerer.tick(ms):
            yield from ((self._head_of(frame).dst, copy) for copy in self._carry(frame))


def _window_ms(closed: Event) -> int:
    return closed.ms - closed.waited_ms


def _with_answers(own: Answers, closed: Sequence[Event]) -> Answers:
    helped = deepcopy(own)
    for event in closed:
        at = bisect_left(helped.ms, _window_ms(event))
        helped.labels[at] = event.label
        helped.probabilities[at] = event.probability
        helped.likeliest[at] = event.likeliest
    return helped
