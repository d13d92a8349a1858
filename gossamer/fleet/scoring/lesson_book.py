"""Follow what becomes of the labels that a board on this PC is given (SPEC.md 15.19)."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass
from typing import Final

from gossamer.fleet.twin.boards import Event
from gossamer.spec.constants import Lesson

_WITHDRAWN: Final[dict[int, str]] = {
    Lesson.SILENT: "refused: silent",
    Lesson.DARK: "refused: too dark",
    Lesson.RATE: "refused: wrong sample rate",
    Lesson.UNDONE: "undone",
}
_DOUBTED: Final[dict[int, str]] = {
    Lesson.CLIPPED: "clipped",
    Lesson.CLOSE: "close to another class",
    Lesson.UNLIKE: "unlike its text",
}
_ERRORS: Final = {1: "refused: too soon", 2: "refused: no readings"}  # by `gossamer_err_t`


@dataclass
class Label:
    """Hold a label that was given at `ms`, and reaches `reach_ms` back from there."""

    ms: int
    label: int
    reach_ms: int
    is_used: bool
    remark: str


class LessonBook:
    """Hold a board's labels in order, and count by class those that it still uses."""

    def __init__(self) -> None:
        self.labels: list[Label] = []
        self.counts = Counter[int]()

    def add(self, event: Event) -> None:
        """Take the event of a label."""
        remark = _ERRORS.get(event.error, "refused") if event.error else ""
        self.labels.append(Label(event.ms, event.label, event.reach_ms, not event.error, remark))
        self.counts[event.label] += not event.error

    def amend(self, outcome: int, label: int) -> None:
        """Take a note LESSON. A board can refuse a label after accepting it, when it has heard the rest of the word."""
        if not (remark := (_WITHDRAWN | _DOUBTED).get(outcome)):
            return
        is_refusal = outcome in _WITHDRAWN and outcome != Lesson.UNDONE
        for own in reversed(self.labels):
            if own.label == label and (own.is_used or is_refusal):
                if own.is_used and outcome in _WITHDRAWN:
                    own.is_used = False
                    self.counts[label] -= 1
                own.remark = remark
                return
