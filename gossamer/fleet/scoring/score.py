"""Judge what boards answered against what their traces say was so."""

from __future__ import annotations

from array import array
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.scoring.errors import Estimates
from gossamer.fleet.scoring.events import Outcome, event_pairs
from gossamer.fleet.scoring.guesses import Mistake
from gossamer.fleet.scoring.machines.anomalies import Faults
from gossamer.fleet.scoring.machines.notices import Notices
from gossamer.fleet.traces.rows import spans
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.traces.trace import has_truth as has_truth
from gossamer.fleet.twin.boards import Event

_HOUR_MS = 3_600_000
_I64 = NDArray[np.int64]


@dataclass
class Confusion:
    """Count pairs of true class and guess from `from_ms` on, by window and by event. `NOBODY` stands for no class."""

    from_ms: int = 0
    windows: Counter[tuple[int, int]] = field(default_factory=Counter)
    events: Counter[tuple[int, int]] = field(default_factory=Counter)  # a false alarm has no true class
    wrong_windows: list[Mistake] = field(default_factory=list)  # where the mistakes of each count were
    wrong_events: list[Mistake] = field(default_factory=list)


@dataclass
class Score:
    """Count what one board did and answered."""

    told: int = 0
    rounds: int = 0
    accuracy: float = -1.0  # as the board has it, of held-out samples; below 0: it has none
    events: int = 0
    found: int = 0
    alarms: int = 0
    quiet_h: float = 0.0
    windows: int = 0
    right: int = 0
    scored: str = "in the second half of the run"
    notes: tuple[str, ...] = ()  # why a figure is missing, or does not mean what it seems to
    named: int | None = None  # events whose best window has their class, even if it was not reported
    mistaken: int | None = None  # reports of another class during an event
    unknown: int | None = None  # windows that were answered with "unknown"
    faults: Faults | None = None  # of a board that learns what is normal
    by_limit: tuple[Outcome, ...] = ()  # for each value of `unknown_below` in steps of 0.01
    confusion: Confusion = field(default_factory=Confusion, compare=False, repr=False)  # for the report
    notices: Notices | None = field(default=None, kw_only=True)  # of a board that follows a slow sensor's states
    is_synthetic: bool = field(default=False, kw_only=True)  # The board heard synthetic voices.
    lacks_result: bool = field(default=False, kw_only=True)  # It was tested without the result of the last burst.
    estimates: Estimates | None = field(default=None, kw_only=True, compare=False, repr=False)  # of a numeric target

    @property
    def rmse(self) -> float | None:
        """The root mean square error of a fleet with `target`, in its units. An unknown row counts as the mean."""
        return None if self.estimates is None else self.estimates.rmse

    @property
    def mae(self) -> float | None:
        """The mean absolute error, likewise."""
        return None if self.estimates is None else self.estimates.mae


def judge(
    trace: Trace,
    events: Iterable[Event],
    window_ms: int,
    background: int | None,
    span_ms: tuple[int, int],
    sure: float,
) -> Score:
    """Judge one board by its events, its answers from one time to another.

    A window is right if its answer is the class of most of its time. With a background class, an event is found if a
    window with a part of it names its class; answers in a row that name an event where there is none are a false alarm.
    Answers of less than the probability `sure` name the background then, and so do rows without a truth. Without a
    background class, a window that mostly has no truth is not counted.
    """
    score = Score(confusion=Confusion(span_ms[0]))
    times, labels = array("q"), array("B")
    for event in events:
        if event.kind == Line.ROUND:
            score.rounds = event.rounds
            score.accuracy = event.accuracy
        elif event.kind == Line.LABEL:
            score.told += event.error == 0
        elif event.kind == Line.WINDOW and event.ms >= span_ms[0]:
            times.append(event.ms)
            labels.append(event.label if background is None or event.probability >= sure else background)
    if not times or not has_truth(trace):
        return score
    ends, answers = np.frombuffer(times, np.int64), np.frombuffer(labels, np.uint8)
    runs = _Runs.of(trace, NOBODY if background is None else background)
    _judge_windows(score, trace, runs, ends, answers, window_ms)
    if background is not None:
        _judge_events(score, runs, ends, answers, window_ms, background, span_ms)
    return score


@dataclass(frozen=True)
class _Runs:
    """Hold the stretches of rows with one truth: first row and one past the last, their times, and the class."""

    first: _I64
    end: _I64
    first_ms: _I64
    last_ms: _I64
    truth: _I64

    @classmethod
    def of(cls, trace: Trace, unknown: int) -> _Runs:
        """Find the runs; rows without a truth are of the class `unknown`."""
        found, before = [], -1
        for span in spans(trace.truth):
            truth = np.where(trace.truth[span] == NOBODY, unknown, trace.truth[span]).astype(np.int64)
            at = np.flatnonzero(np.diff(truth, prepend=before))
            rows = span.start + at
            found.append(np.stack([rows, trace.ms[rows], trace.ms[rows - 1], truth[at]]))
            before = int(truth[-1])
        first, first_ms, before_ms, truth = np.concatenate(found, axis=1)
        return cls(first, np.concatenate([first[1:], [len(trace.ms)]]), first_ms, np.roll(before_ms, -1), truth)


def _rows_until(trace: Trace, times_ms: _I64) -> _I64:
    """Count the rows up to and including each time."""
    order = np.argsort(times_ms, kind="stable")
    rising, counts, done = times_ms[order], np.full(len(times_ms), len(trace.ms)), 0
    for span in spans(trace.ms):
        ms = trace.ms[span].astype(np.int64)
        until = int(np.searchsorted(rising, ms[-1]))
        counts[order[done:until]] = span.start + np.searchsorted(ms, rising[done:until], "right")
        done = until
    return counts


def _judge_windows(
    score: Score, trace: Trace, runs: _Runs, ends: _I64, answers: NDArray[np.uint8], window_ms: int
) -> None:
    first, end = _rows_until(trace, np.maximum(0, ends - window_ms)), _rows_until(trace, ends)
    most, truth = np.zeros(len(ends), np.int64), np.full(len(ends), NOBODY, np.uint8)
    edges = np.concatenate([runs.first, [runs.end[-1]]])
    for label in np.unique(runs.truth):  # in rising order, so that the lowest class wins a tie
        # The number of this label's rows before each edge.
        lengths = (runs.end - runs.first) * (runs.truth == label)
        before = np.concatenate([[0], np.cumsum(lengths)])
        between = np.interp(end, edges, before) - np.interp(first, edges, before)
        rows = np.rint(between).astype(np.int64)
        truth[rows > most] = label
        most = np.maximum(most, rows)
    is_known = truth != NOBODY
    score.windows = int(is_known.sum())
    score.right = int((is_known & (truth == answers)).sum())
    pairs = np.bincount(256 * truth[is_known].astype(np.int64) + answers[is_known])
    score.confusion.windows = Counter({divmod(at, 256): int(pairs[at]) for at in np.flatnonzero(pairs).tolist()})
    score.confusion.wrong_windows = _in_rows(ends, truth, answers, is_known & (truth != answers), window_ms)


def _in_rows(
    ends: _I64, truth: NDArray[np.uint8], answers: NDArray[np.uint8], is_wrong: NDArray[np.bool_], window_ms: int
) -> list[Mistake]:
    """Join wrong windows that follow each other without a gap, and have the same truth and answer."""
    apart_ms = np.diff(ends)
    is_near = apart_ms < window_ms + (np.median(apart_ms) if len(apart_ms) else 0)
    goes_on = is_near & is_wrong[:-1] & is_wrong[1:] & (np.diff(truth) == 0) & (np.diff(answers) == 0)
    is_first, is_last = is_wrong & ~np.concatenate([[False], goes_on]), is_wrong & ~np.concatenate([goes_on, [False]])
    return _mistakes(ends[is_first], ends[is_last], truth[is_first], answers[is_first])


def _mistakes(*columns: NDArray[np.integer]) -> list[Mistake]:
    return [Mistake(*row) for row in zip(*(column.tolist() for column in columns), strict=True)]


def _judge_events(
    score: Score,
    runs: _Runs,
    ends: _I64,
    answers: NDArray[np.uint8],
    window_ms: int,
    background: int,
    span_ms: tuple[int, int],
) -> None:
    from_ms, to_ms = span_ms
    asked = (runs.truth != background) & (from_ms <= runs.first_ms) & (runs.first_ms < to_ms)
    first_ms, last_ms, truth = runs.first_ms[asked], runs.last_ms[asked], runs.truth[asked]
    score.events = len(truth)
    guessed = np.full(len(truth), NOBODY)
    for label in np.unique(truth):
        named, own = np.sort(ends[answers == label]), truth == label
        until = np.searchsorted(named, last_ms[own] + window_ms, "right")
        guessed[own] = np.where(until > np.searchsorted(named, first_ms[own]), label, NOBODY)
    score.found = int((guessed == truth).sum())
    for event in np.flatnonzero(guessed != truth):  # one that was not found may have been taken for another class
        during = answers[slice(*np.searchsorted(ends, [first_ms[event], last_ms[event] + window_ms + 1]))]
        if (others := during[during != background]).size:
            guessed[event] = np.bincount(others).argmax()
    is_event = runs.truth != background  # An event that began before the span is not counted, but is no false alarm.
    begun = np.searchsorted(runs.first_ms[is_event], ends, "right")
    meets = begun > np.searchsorted(runs.last_ms[is_event], ends - window_ms)
    alarming = (answers != background) & ~meets
    begins, is_missed = alarming & ~np.concatenate([[False], alarming[:-1]]), guessed != truth
    alarms = answers[begins].tolist()
    score.confusion.wrong_events = [
        *_mistakes(first_ms[is_missed], last_ms[is_missed], truth[is_missed], guessed[is_missed]),
        *_mistakes(ends[begins], ends[begins], np.full(len(alarms), NOBODY), answers[begins]),
    ]
    score.alarms = len(alarms)
    score.confusion.events = event_pairs(truth.tolist(), guessed.tolist(), alarms)
    busy_ms = int((last_ms - first_ms + window_ms).sum())
    score.quiet_h = max(0, int(ends[-1]) - max(from_ms, int(ends[0]) - window_ms) - busy_ms) / _HOUR_MS
