"""Count a board's detected events and false alarms for each `unknown_below` (docs/fleets/fleet-examples.md)."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.scoring.guesses import Guesses, Mistake, Truths
from gossamer.fleet.traces.rows import NOBODY
from gossamer.spec.spotting import spot_events
from gossamer.spec.verdicts import Verdict, heard_awake
from gossamer.util.text import counted

LIMITS: Final = tuple(number / 100 for number in range(100))
_HOUR_MS: Final = 3_600_000
_ALARMS_PER_HOUR: Final = 1.0  # that a suggested limit allows
_REPEAT_LIKENESS: Final = np.float32(0.8)
_COVER: Final = 0.75  # of the greatest overlap with an event: such windows decide its class


@dataclass(frozen=True)
class Outcome:
    """Count the reports at one limit: events found, reports of a wrong class during an event, and false alarms."""

    found: int
    mistaken: int
    alarms: int


def count_reports(guesses: Guesses, events: Truths, limit: float) -> Outcome:
    """Judge each report of a board by the true events that its best window overlaps."""
    found, mistaken, alarms = _match_reports(guesses, events, limit)
    return Outcome(int(events.is_asked[sorted(found)].sum()), len(mistaken), len(alarms))


def count_repeats(guesses: Guesses, events: Truths, limit: float) -> int:
    """Count the reports of any class during events that already have one."""
    first, end = events.overlapped(guesses.ms[_utterances(guesses, limit)[0]], guesses.span_ms)
    reported = first[end == first + 1]
    return len(reported) - len(np.unique(reported))


def count_by_limit(guesses: Guesses, events: Truths) -> tuple[Outcome, ...]:
    """Return `count_reports` for each of `LIMITS`. Limits that leave equally many windows leave the same ones."""
    windows = [np.count_nonzero(_naming(guesses, limit)) for limit in LIMITS]
    limits = dict(zip(windows, LIMITS, strict=True))
    outcomes = {count: count_reports(guesses, events, limit) for count, limit in limits.items()}
    return tuple(outcomes[count] for count in windows)


def _naming(guesses: Guesses, limit: float) -> NDArray[np.bool_]:
    """Tell which windows name a class at a limit."""
    return guesses.names & ~(guesses.likeness < np.float32(limit)) if limit else guesses.names


def confuse_reports(guesses: Guesses, events: Truths, limit: float) -> Counter[tuple[int, int]]:
    """Return the `event_pairs` behind `count_reports`."""
    guessed, alarms = _guess_events(guesses, events, limit)
    asked = events.is_asked
    return event_pairs(events.label[asked].tolist(), guessed[asked].tolist(), guesses.likeliest[alarms].tolist())


def list_mistakes(guesses: Guesses, events: Truths, limit: float) -> list[Mistake]:
    """Return the events that `count_reports` does not find, and its false alarms."""
    guessed, alarms = _guess_events(guesses, events, limit)
    mistakes = []
    for event in np.flatnonzero(events.is_asked & (guessed != events.label)):
        first_ms, last_ms, label = (int(part[event]) for part in (events.first_ms, events.last_ms, events.label))
        near = slice(*np.searchsorted(guesses.ms, [first_ms, last_ms + guesses.span_ms]))
        own = guesses.likeness[near][guesses.names[near] & (guesses.likeliest[near] == label)]
        mistakes.append(Mistake(first_ms, last_ms, label, int(guessed[event]), float(own.max()) if len(own) else None))
    reports = zip(*(part[alarms].tolist() for part in (guesses.ms, guesses.likeliest, guesses.likeness)), strict=True)
    return mistakes + [Mistake(ms, ms, NOBODY, label, likeness) for ms, label, likeness in reports]


def _guess_events(guesses: Guesses, events: Truths, limit: float) -> tuple[NDArray[np.int64], NDArray[np.intp]]:
    """Return the class that was reported for each event, or `NOBODY`, and the windows of the false alarms."""
    found, mistaken, alarms = _match_reports(guesses, events, limit)
    guessed = np.full(len(events.label), NOBODY)
    for event, label in reversed(mistaken):  # the first wrong report stays
        guessed[event] = label
    guessed[sorted(found)] = events.label[sorted(found)]
    return guessed, alarms


def event_pairs(truths: Sequence[int], guessed: Sequence[int], alarms: Sequence[int]) -> Counter[tuple[int, int]]:
    """Count each event by its true and its guessed class, and each false alarm under the true class `NOBODY`."""
    return Counter([*zip(truths, guessed, strict=True), *((NOBODY, label) for label in alarms)])


def _utterances(guesses: Guesses, limit: float) -> tuple[NDArray[np.int64], NDArray[np.uint8], NDArray[np.bool_]]:
    """Return the best window of each scored utterance, its verdict, and whether the board was awake for it."""
    spacing_ms = guesses.spacing_ms or guesses.span_ms
    at = spot_events(guesses.ms, _naming(guesses, limit), guesses.likeness, spacing_ms, guesses.step_ms)
    verdicts = np.zeros(len(at), np.uint8) if guesses.verdicts is None else guesses.verdicts[at]
    is_meant = np.ones(len(at), np.bool_)
    if guesses.has_wake_word:
        is_meant = heard_awake(guesses.ms[at], verdicts, guesses.span_ms)
    is_scored = guesses.is_scored[at]
    if guesses.debounce_ms:
        is_scored &= ~np.isin(at, _bounces(guesses, at[is_meant & (verdicts == Verdict.CLEAR)]))
    return at[is_scored], verdicts[is_scored], is_meant[is_scored]


def _bounces(guesses: Guesses, events: NDArray[np.int64]) -> list[int]:
    """Return the events that `fleet.debounce_s` suppresses, by their best windows (SPEC.md 15.15)."""
    bounces = []
    last = None
    for event in events.tolist():
        if last is not None and _is_bounce(guesses, last, event):
            bounces.append(event)
        else:
            last = event
    return bounces


def _is_bounce(guesses: Guesses, last: int, event: int) -> bool:
    if guesses.ms[event] - guesses.ms[last] >= guesses.debounce_ms:
        return False
    if guesses.spacing_ms:
        return bool(guesses.likeness[event] < _REPEAT_LIKENESS)
    return bool(guesses.likeliest[event] == guesses.likeliest[last])


def explain_ignored(guesses: Guesses, events: Truths, limit: float) -> Iterator[str]:
    """Yield the reasons why a board heard true commands and did not obey them."""
    at, verdicts, is_meant = _utterances(guesses, limit)
    first, end = events.overlapped(guesses.ms[at], guesses.span_ms)
    reasons = {
        "that did not follow the wake word; record it a second before each, or use --set fleet.wake_word=[]": ~is_meant,
        "as unsure; teach the commands, or lower fleet.margin": is_meant & (verdicts == Verdict.UNSURE),
        "that sounded like an opposite; teach the commands": is_meant & (verdicts == Verdict.RIVAL),
    }
    for reason, applies in reasons.items():
        if count := int((applies & (end > first)).sum()):
            yield f"ignored {counted(count, 'command')} {reason}"


def _match_reports(
    guesses: Guesses, events: Truths, limit: float
) -> tuple[set[int], list[tuple[int, int]], NDArray[np.intp]]:
    """Return the events found, the event and class of each wrong report, and the windows of the false alarms."""
    at, verdicts, is_meant = _utterances(guesses, limit)
    at = at[is_meant & (verdicts == Verdict.CLEAR)]
    first, end = events.overlapped(guesses.ms[at], guesses.span_ms)
    found: set[int] = set()
    mistaken = []
    meets, labels = end > first, events.label.tolist()
    for label, low, high in zip(*(part[meets].tolist() for part in (guesses.likeliest[at], first, end)), strict=True):
        own = [number for number in range(low, high) if labels[number] == label]
        found.update([number for number in own if number not in found][:1])
        if not own:
            mistaken.append((low, label))
    return found, mistaken, at[~meets]


def count_named(guesses: Guesses, events: Truths) -> int:
    """Count the events whose class is that of their best window, among those that cover them; no limit applies."""
    right = 0
    asked = events.is_asked
    for first_ms, last_ms, label in zip(
        events.first_ms[asked], events.last_ms[asked], events.label[asked], strict=True
    ):
        near = slice(*np.searchsorted(guesses.ms, [first_ms, last_ms + guesses.span_ms]))
        ends = guesses.ms[near]
        if len(ends):
            overlap = np.minimum(ends, last_ms) - np.maximum(ends - guesses.span_ms + 1, first_ms) + 1
            covers = (overlap >= _COVER * overlap.max()) & guesses.names[near]
            best = np.where(covers, guesses.likeness[near], -np.inf).argmax()
            right += bool(covers[best] and guesses.likeliest[near][best] == label)
    return right


def quiet_hours(guesses: Guesses, events: Truths) -> float:
    """Return the time in which a report would be a false alarm: one step per scored window that overlaps no event."""
    first, end = events.overlapped(guesses.ms[guesses.is_scored], guesses.span_ms)
    return int((end <= first).sum()) * guesses.step_ms / _HOUR_MS


def rate_bound(alarms: float, hours: float) -> float:
    """Return the one-sided 95 % upper confidence limit of a Poisson rate, per hour, to within 1 %.

    Source: the approximation of the chi-squared distribution by Wilson and Hilferty.
    """
    shape = alarms + 1
    return shape * (1 - 1 / (9 * shape) + 1.645 / (3 * math.sqrt(shape))) ** 3 / hours


def suggest_limit(outcomes: Sequence[Outcome], hours: float) -> int | None:
    """Return the position in `LIMITS` of the limit to suggest; None if no limit both finds events and is quiet.

    It finds the most events among the limits from which on there is at most one false alarm per hour. Where several
    do, the middle one leaves a margin on both sides.
    """
    noisy = [at for at, outcome in enumerate(outcomes) if outcome.alarms > _ALARMS_PER_HOUR * hours]
    found: NDArray[np.int64] = np.array([outcome.found for outcome in outcomes])
    found[: max(noisy, default=-1) + 1] = 0
    best = np.flatnonzero(found == found.max())
    return int(best[len(best) // 2]) if found.max() and hours else None
