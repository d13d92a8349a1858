"""Compare the answers of boards before and after lessons, and decide whether they got clearly worse.

The scores before the lessons are those of a further board, which plays the same tests alone and is taught nothing. The
warning needs a loss of two points or a rise of the false alarms, beyond chance. If the tests include an added class,
the old classes get a row of their own.

While `scored_from_s` is 0, traces without labels wait until the boards have learned. Nothing is compared if scoring
begins before that. By default, a fleet with `means` is scored from its last label on, and another network on the second
half of the run.
"""

from __future__ import annotations

import math
from collections.abc import Container, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

import numpy as np

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.guess_file import confusion_of
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.scoring import Answers, has_events

_CHANCE_MAX: Final = 0.05
_LOSS_PERCENT_MIN: Final = 2
_ALARM_FACTOR_MIN: Final = 1.5
_ALARMS_PER_HOUR_MIN: Final = 1  # A smaller rise is not worth a warning.


class Judged(NamedTuple):
    """A board's answers to a trace, and their score."""

    answers: Answers
    score: Score


class Share(NamedTuple):
    """How many of the scored rows, windows or events were answered correctly."""

    right: int
    scored: int


class Alarms(NamedTuple):
    """The false alarms, and the time without events in which they were counted."""

    alarms: int
    quiet_h: float


@dataclass(frozen=True)
class ShareChange:
    """The right answers before and after lessons. `lost` were right only before them, and `gained` only after."""

    before: Share
    after: Share
    lost: int
    gained: int
    overlap: float = 1  # So many windows share each reading, so they count as one answer against chance.

    @property
    def has_fallen(self) -> bool:
        """Whether the share fell by at least two points."""
        before, after = self.before, self.after
        loss = before.right * after.scored - after.right * before.scored
        return 100 * loss >= _LOSS_PERCENT_MIN * before.scored * after.scored

    @property
    def is_worse(self) -> bool:
        """Whether it also fell by more than chance."""
        if not self.has_fallen:
            return False
        return chance_of_split(round(self.lost / self.overlap), round(self.gained / self.overlap)) < _CHANCE_MAX


@dataclass(frozen=True)
class AlarmChange:
    """The false alarms before and after lessons, on the same recordings."""

    before: Alarms
    after: Alarms

    @property
    def is_worse(self) -> bool:
        """Whether the rate rose by at least half, by at least one per hour, and by more than chance."""
        before, after = (alarms / quiet_h for alarms, quiet_h in (self.before, self.after))
        if after < max(_ALARM_FACTOR_MIN * before, before + _ALARMS_PER_HOUR_MIN):
            return False
        return chance_of_split(self.after.alarms, self.before.alarms) < _CHANCE_MAX


@dataclass(frozen=True)
class LessonEffect:
    """What lessons did to some boards. A part that was not measured is None.

    `old` and `added` divide `total` by the true class, if classes that the starting weights lack were scored.
    """

    boards: tuple[int, ...]
    total: ShareChange | None
    old: ShareChange | None
    added: ShareChange | None
    alarms: AlarmChange | None

    @property
    def is_worse(self) -> bool:
        """Whether any part got clearly worse."""
        return any(change is not None and change.is_worse for change in (self.total, self.old, self.alarms))


def chance_of_split(more: int, fewer: int) -> float:
    """Return the probability that `more + fewer` fair coins show at least `more` heads.

    This is the one-sided exact test both of paired answers (McNemar) and of two Poisson counts in equal times.
    """
    tosses = more + fewer
    log_all = math.lgamma(tosses + 1) - tosses * math.log(2)
    return sum(
        math.exp(log_all - math.lgamma(tails + 1) - math.lgamma(tosses - tails + 1)) for tails in range(fewer + 1)
    )


def compare_answers(
    fleet: Fleet, boards: Sequence[int], before: Sequence[Judged], after: Sequence[Judged], added: Sequence[int]
) -> LessonEffect:
    """Compare two runs of each board on its trace. `added` are the classes that the starting weights lack."""
    labels = set(range(len(fleet.own.classes)))
    of_added = _share_change(fleet, before, after, added)
    of_old = _share_change(fleet, before, after, labels.difference(added)) if of_added else None
    first, second = _count_alarms(before), _count_alarms(after)
    alarms = AlarmChange(first, second) if has_events(fleet) and first.quiet_h and second.quiet_h else None
    return LessonEffect(tuple(boards), _share_change(fleet, before, after, labels), of_old, of_added, alarms)


def _count_alarms(boards: Sequence[Judged]) -> Alarms:
    return Alarms(sum(score.alarms for _, score in boards), sum(score.quiet_h for _, score in boards))


def _share_change(
    fleet: Fleet, before: Sequence[Judged], after: Sequence[Judged], labels: Container[int]
) -> ShareChange | None:
    first, second = _count_right(fleet, before, labels), _count_right(fleet, after, labels)
    if not (first.scored and second.scored):
        return None
    lost = gained = 0
    for earlier, later in zip(before, after, strict=True):
        wrong_before, wrong_after = _wrong_times(fleet, earlier, labels), _wrong_times(fleet, later, labels)
        lost += len(wrong_after - wrong_before)
        gained += len(wrong_before - wrong_after)
    front = fleet.own.front
    return ShareChange(first, second, lost, gained, 1 if has_events(fleet) else max(1, front.span / front.step))


def _count_right(fleet: Fleet, boards: Sequence[Judged], labels: Container[int]) -> Share:
    counts = [
        (truth == guess, count)
        for _, score in boards
        for (truth, guess), count in confusion_of(fleet, score).items()
        if truth in labels
    ]
    return Share(sum(count for is_right, count in counts if is_right), sum(count for _, count in counts))


def _wrong_times(fleet: Fleet, board: Judged, labels: Container[int]) -> set[int]:
    """Return the times of the missed events or wrong windows.

    If a gap has shifted one run's windows, none of them pair up, which only makes the test more cautious.
    """
    confusion = board.score.confusion
    if has_events(fleet):
        return {mistake.first_ms for mistake in confusion.wrong_events if mistake.truth in labels}
    ends_ms = np.asarray(board.answers.ms, np.int64)
    times: set[int] = set()
    for mistake in confusion.wrong_windows:
        if mistake.truth in labels:
            first, end = np.searchsorted(ends_ms, [mistake.first_ms, mistake.last_ms + 1])
            times.update(ends_ms[first:end].tolist())
    return times
