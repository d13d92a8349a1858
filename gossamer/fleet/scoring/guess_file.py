"""Keep what the page of `gossamer fleet try` shows of the boards' guesses. Its size does not grow with the time."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.score import Score, _Runs
from gossamer.fleet.scoring.score_table import shared_tests, unit_of
from gossamer.fleet.scoring.scoring import Answers, follows_reports, has_events
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.report import BLANK, GUESSES, GUESSES_FORMAT, NO_CLASS, FleetGuesses, Timeline
from gossamer.spec.learners.anomaly import ANOMALY, CHANGED, NORMAL
from gossamer.spec.spotting import UNKNOWN
from gossamer.util.files import write_whole

_SLOTS: Final = 1000  # of a timeline: about one per pixel
_TIMELINES: Final = 24
_I64 = NDArray[np.int64]


def write_guesses(
    folder: Path, fleet: Fleet, boards: Sequence[tuple[Trace, Answers, Score]], end_ms: int, sure: float
) -> None:
    """Write the confusion counts of all boards and the timelines of the first ones. Raises OSError."""
    own, end_ms = fleet.own, max(end_ms, 1)
    if own.target:  # The review has a plot of its answers.
        return
    quiet = NORMAL if fleet.learner.learns_normal else own.classes.index(own.background) if own.background else NO_CLASS
    counts = sum((confusion_of(fleet, score) for _, _, score in boards), Counter[tuple[int, int]]())
    timelines = [
        Timeline(
            trace.name,
            score.confusion.from_ms,
            _labels(answers, end_ms),
            _truth(fleet, trace, quiet, end_ms),
            _guesses(fleet, answers, quiet, end_ms, sure),
        )
        for trace, answers, score in boards[:_TIMELINES]
    ]
    unit = "event" if has_events(fleet) else unit_of(fleet).removesuffix("s")
    confusion = sorted((truth, guess, count) for (truth, guess), count in counts.items())
    remark = "Windows that span a gap or a change in the truth are not scored." * fleet.learner.learns_normal
    if (sharing := shared_tests(fleet, [score for *_, score in boards])) > 1:
        remark = f"These are the answers of {sharing} boards to the same {counts.total() // sharing:,} {unit}s."
    content = FleetGuesses(list(own.truths), quiet, unit, confusion, end_ms, len(boards), timelines, remark)
    write_whole(
        folder / GUESSES, json.dumps({"format": GUESSES_FORMAT, **vars(content)}, separators=(",", ":"), default=vars)
    )


def confusion_of(fleet: Fleet, score: Score) -> Counter[tuple[int, int]]:
    """Return the counts behind the figures that `fleet try` prints for a board."""
    if not fleet.learner.learns_normal:
        return score.confusion.events if has_events(fleet) else score.confusion.windows
    if (faults := score.faults) is None:
        return Counter()
    return Counter(
        {
            (NORMAL, NORMAL): faults.normal_windows - faults.false_windows,
            (NORMAL, ANOMALY): faults.false_windows,
            (ANOMALY, NORMAL): faults.fault_windows - faults.fault_windows_found,
            (ANOMALY, ANOMALY): faults.fault_windows_found,
        }
    )


def _labels(answers: Answers, end_ms: int) -> list[int]:
    slots = [BLANK] * _SLOTS
    for event in answers.told:
        if not event.error:
            slots[min(_SLOTS * event.ms // end_ms, _SLOTS - 1)] = event.label
    return slots


def _truth(fleet: Fleet, trace: Trace, quiet: int, end_ms: int) -> list[int]:
    runs = _Runs.of(trace, NOBODY)
    row_ms = max(1, 1000 * trace.block // fleet.own.front.rate_hz)
    until_ms = np.minimum(runs.last_ms + row_ms, np.concatenate([runs.first_ms[1:], [end_ms]]))
    is_known = runs.truth != NOBODY
    return _slots(runs.first_ms[is_known], until_ms[is_known], runs.truth[is_known], quiet, end_ms)


def _guesses(fleet: Fleet, answers: Answers, quiet: int, end_ms: int, sure: float) -> list[int]:
    """Let each guess stand for the part of its window that is new. Doubtful ones count as they do in the score."""
    front = fleet.own.front
    ms, labels = np.asarray(answers.ms, np.int64), np.array(answers.labels, np.int64)
    probability = np.asarray(answers.probabilities)
    labels[labels == UNKNOWN] = quiet
    if fleet.own.watches_vibration:
        labels[labels == CHANGED] = ANOMALY
    if not follows_reports(fleet) and quiet != NO_CLASS:
        labels[probability < sure] = quiet
    previous_ms = np.concatenate([[0], ms])[:-1]
    from_ms = np.maximum(ms - max(1, 1000 * max(front.span, front.step) // front.rate_hz), previous_ms)
    has_learned = probability > 0
    return _slots(from_ms[has_learned], ms[has_learned], labels[has_learned], quiet, end_ms)


def _slots(from_ms: _I64, until_ms: _I64, labels: _I64, quiet: int, end_ms: int) -> list[int]:
    """Return the class that lasts longest in each slot, given stretches in order that do not overlap.

    Any other class beats `quiet`, so that an event shorter than a slot still shows.
    """
    edges = np.linspace(0, end_ms, _SLOTS + 1)
    slots, longest = np.full(_SLOTS, BLANK), np.zeros(_SLOTS)
    for label in np.unique(labels):
        own = (labels == label) & (until_ms > from_ms)
        knots = np.column_stack([from_ms[own], until_ms[own]]).ravel()
        # The time that has been spent in this class, at each knot.
        elapsed = np.concatenate([[0], np.cumsum(until_ms[own] - from_ms[own]).repeat(2)])[:-1]
        lasts = np.diff(np.interp(edges, knots, elapsed)) if own.any() else np.zeros(_SLOTS)
        rank = np.where(lasts > 1e-3, 1 if label == quiet else 1 + lasts, 0)
        slots[rank > longest] = label
        longest = np.maximum(longest, rank)
    return [int(label) for label in slots]
