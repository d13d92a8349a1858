"""Score the answers of all boards of a fleet, and explain the figures that are missing.

Boards of `examples` are scored from 5 s after the last label, or from the middle of the run if that label comes later.
A trace that ends before then is scored on its own second half, but never on its own lessons.
"""

from __future__ import annotations

import math
from array import array
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import numpy as np

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.scoring.errors import Estimates
from gossamer.fleet.scoring.events import (
    confuse_reports,
    count_by_limit,
    count_named,
    count_repeats,
    count_reports,
    explain_ignored,
    list_mistakes,
    quiet_hours,
)
from gossamer.fleet.scoring.guesses import Guesses, Truths
from gossamer.fleet.scoring.lesson_book import LessonBook
from gossamer.fleet.scoring.machines.anomalies import Watched, explain_faults, judge_faults, list_wrong_alarms
from gossamer.fleet.scoring.machines.clipping import clipping_notes
from gossamer.fleet.scoring.machines.notices import has_notices, judge_notices, notice_advice
from gossamer.fleet.scoring.score import Score, _Runs, has_truth, judge
from gossamer.fleet.traces.targets import TARGET
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.twin.boards import Event
from gossamer.fleet.twin.radio.espnow import RadioReport
from gossamer.spec.constants import Trouble
from gossamer.spec.fronts import F32
from gossamer.spec.learners.anomaly import ANOMALY, CHANGED
from gossamer.spec.spotting import UNKNOWN
from gossamer.spec.verdicts import Verdict
from gossamer.util.details import Detail
from gossamer.util.text import counted

SHORT_TRACE: Final = "towards the end of the trace"  # when a board is scored whose trace ends before the others are
_SETTLE_MS: Final = 5000  # from the last label until all boards are expected to know it


class Answers:
    """Keep what the score needs of one board's events: 15 bytes per window, the labels, and the last round."""

    def __init__(self) -> None:
        self.ms, self.labels, self.probabilities = array("I"), array("B"), array("f")
        self.distances, self.likeliest = array("f"), array("B")
        self.verdicts = array("B")
        self.told: list[Event] = []
        self.lessons = LessonBook()
        self.learned_ms = math.inf  # of the first window that was answered after learning
        self.reported_ms = array("I")  # of the windows with `guess->event`
        self.rounds_ms = array("I")  # When the board ended a round, or got the result of a burst.
        self._round: list[Event] = []
        self._board = 0

    def append(self, event: Event) -> None:
        """Take the board's next event."""
        self._board = event.board
        if event.kind == Line.WINDOW:
            self.ms.append(event.ms)
            label, probability, rounds, distance, likeliest, reported = event.values + event.more
            if rounds and event.ms < self.learned_ms:
                self.learned_ms = event.ms
            self.labels.append(label)
            self.probabilities.append(probability)
            self.distances.append(distance)
            self.likeliest.append(likeliest)
            self.verdicts.append(Verdict.CLEAR)
            if reported != UNKNOWN:
                self.reported_ms.append(event.ms)
        elif event.kind == Line.VERDICT:
            self.verdicts[-1] = event.verdict
        elif event.kind == Line.LABEL:
            self.told.append(event)
            self.lessons.add(event)
        elif event.kind == Line.ROUND:
            self._round = [event]
            self.rounds_ms.append(event.ms)

    def __iter__(self) -> Iterator[Event]:
        yield from (*self.told, *self._round)
        for ms, label, probability in zip(self.ms, self.labels, self.probabilities, strict=True):
            yield Event(self._board, Line.WINDOW, ms, (label, probability, 0))


def count_lessons(boards: Iterable[Answers]) -> Counter[int]:
    """Return the lessons of all boards by class. A label is one lesson, however many samples a board makes of it."""
    return sum((answers.lessons.counts for answers in boards), Counter[int]())


def count_unknown(score: Score) -> int:
    """Count the windows with a true class that a board answered with "unknown"."""
    return sum(count for (_, guess), count in score.confusion.windows.items() if guess == UNKNOWN)


def has_events(fleet: Fleet) -> bool:
    """Tell whether a fleet is scored by its events. The others are scored by their windows, or pictures."""
    own = fleet.own
    if fleet.learner.learns_normal or not follows_reports(fleet):
        return own.background is not None
    return own.labels == "event" and own.front.picture is None


def follows_reports(fleet: Fleet) -> bool:
    """Tell whether the score counts what `guess->event` reports. A plain network is judged by `--sure` instead."""
    return fleet.has_distance or fleet.own.unknown_below > 0


def judge_boards(
    fleet: Fleet,
    traces: Sequence[Trace],
    events: Sequence[Answers],
    end_ms: int,
    sure: float,
    scaling: F32 | None = None,
) -> list[Score]:
    """Return each board's score on its test recordings if it has such, and otherwise once the boards have learned."""
    scores = []
    labels_ms = [event.ms for answers in events for event in answers.told]
    taught_ms = 0 if fleet.own.commands.names and not labels_ms else _SETTLE_MS + max(labels_ms, default=0)
    is_only_given = fleet.rules.model.weights is not None and not labels_ms  # There is nothing to learn.
    for trace, answers in zip(traces, events, strict=True):
        from_ms, scored, notes = _scored_time(fleet, trace, answers, taught_ms, end_ms)
        score = judge_board(fleet, trace, answers, (from_ms, end_ms), sure, scaling)
        score.scored = scored
        score.notes = (*notes, *score.notes, *_reasons(fleet, trace, answers, score, (from_ms, end_ms), is_only_given))
        if scaling is not None:
            score.notes += tuple(clipping_notes(fleet, trace, scaling))
        if has_notices(fleet) and score.rounds:
            lessons_ms = [event.ms for event in answers.told] or [taught_ms]
            states = np.where(np.asarray(answers.probabilities) > 0, answers.labels, UNKNOWN).astype(np.uint8)
            score.notices = judge_notices(fleet, trace, np.asarray(answers.ms, np.int64), states, lessons_ms, end_ms)
            score.notes += tuple(notice_advice(fleet, score.notices))
        scores.append(score)
    was_answered = fleet.own.ask is not None and any(score.rounds for score in scores)
    needs_labels = not (fleet.learner.learns_normal or was_answered or fleet.own.commands.names or is_only_given)
    if needs_labels and not any(score.told for score in scores):
        fix = "add a column label, or gpio0 for the button"
        if fleet.own.features:
            call = "gossamer_add_value" if fleet.own.target else "gossamer_add_row"
            fix = f"put tables into the folder fleet.scaling, or call {call} in main/"
        for score in scores:
            score.notes += (f"got no label, so nothing was learned; {fix}",)
    return scores


def explain_troubles(fleet: Fleet, troubles: int, radio: RadioReport | None = None) -> tuple[str, ...]:
    """Return a note for each trouble that lowers a board's score. Its line in the log has long scrolled away."""
    unmerged = "; bring the teachers into reach"
    if radio is not None and radio.is_jammed:
        unmerged = f", because the radio's buffers were full; {radio.fix}"
    notes = {
        Trouble.FULL: f"the store was full, so examples were dropped; raise fleet.keep, which is {fleet.own.keep}",
        Trouble.CROWDED: "too many boards taught, so the examples of some were dropped; teach fewer boards",
        Trouble.CLIPPED: "the audio was clipped, which makes answers worse; record with less gain",
        Trouble.DARK: "some pictures were too dark, so their answers are unknown; record with more light",
        Trouble.NEW_LIGHT: "no lesson had the light of some pictures, so they are unknown; teach every class in it",
        Trouble.BLOCKED: "some views were blocked or unlike every lesson, so they are unknown; teach those that count",
        Trouble.AT_REST: "the machine seems to have been off while it learned; let it run from the start of the trace",
        Trouble.WAITING: "the machine seemed to be off, so the board waited for it to run before it learned",
        Trouble.SATURATED: "the sensor saturated, and nothing was learned from that time; record with a wider range",
        Trouble.STUCK: "the sensor was stuck at one value, and nothing was learned from that time; check the recording",
        Trouble.MOVED: "the sensor turned or fell off, and nothing was learned from that time; keep it in one position",
        Trouble.UNMERGED: f"its weights could not be merged with those of all teachers{unmerged}",
        Trouble.RULES: "its rules failed, so it stopped learning; its log names the file and line",
    }
    return tuple(note for trouble, note in notes.items() if troubles & trouble)


def _scored_time(
    fleet: Fleet, trace: Trace, answers: Answers, taught_ms: int, end_ms: int
) -> tuple[int, str, list[str]]:
    """Return from when a board is scored, the same in words, and a note if that is earlier than for the others."""
    last_ms = int(trace.ms[-1])
    if fleet.learner.learns_normal:
        return 0, "outside the learning times", []
    if (from_s := fleet.own.traces.scored_from_s) is not None:
        return 1000 * from_s or trace.tested_from_ms or 0, "on the recordings that no board was taught", []
    if taught_ms == 0:
        return 0, "with typed commands alone, as no board is taught", []
    if trace.tested_from_ms:
        return (
            trace.tested_from_ms,
            f"on the {'rows' if fleet.own.features else 'recordings'} that no board was taught",
            [],
        )
    if fleet.has_distance and taught_ms < end_ms // 2 and (taught_ms < last_ms or not has_truth(trace)):
        return taught_ms, f"after the last label, from {taught_ms / 1000:.0f} s on", []
    if trace.tested_from_ms is None and last_ms <= end_ms // 2:
        return _short_time(fleet, trace, answers)
    return end_ms // 2, Score.scored, []


def _short_time(fleet: Fleet, trace: Trace, answers: Answers) -> tuple[int, str, list[str]]:
    """Return the same for a trace that ends early. A board that learns at once is not scored on its own lessons."""
    last_ms = int(trace.ms[-1])
    from_ms, ends = last_ms // 2, f"its trace ends after {last_ms / 1000:.0f} s"
    if answers.told and fleet.has_distance:
        from_ms = max(from_ms, answers.told[-1].ms + _SETTLE_MS)
    if from_ms >= last_ms:
        return from_ms, SHORT_TRACE, [f"{ends}, with its lessons, so it is not scored; record more after them"]
    is_scored = has_truth(trace) or _is_talk(fleet, answers)
    return from_ms, SHORT_TRACE, [f"{ends}, so it is scored from {from_ms / 1000:.0f} s on"] if is_scored else []


def _is_talk(fleet: Fleet, answers: Answers) -> bool:
    """Tell whether a trace is scored even without a truth, which makes each report a false alarm."""
    return follows_reports(fleet) and has_events(fleet) and not answers.told


def judge_board(
    fleet: Fleet, trace: Trace, answers: Answers, span_ms: tuple[int, int], sure: float, scaling: F32 | None = None
) -> Score:
    """Score the answers of one board from one time to another. A fleet with a numeric target needs its `scaling`."""
    own, front = fleet.own, fleet.own.front
    if own.target:
        assert scaling is not None
        return _judge_estimates(trace, answers, span_ms, float(scaling[0, TARGET]))
    window_ms, step_ms = (max(1, 1000 * readings // front.rate_hz) for readings in (front.span, front.step))
    background = own.classes.index(own.background) if own.background else None
    by_reports = follows_reports(fleet)
    windows: Iterable[Event]
    windows = (_as_background(event, background) for event in answers) if by_reports else answers
    score = judge(trace, windows, window_ms, background, span_ms, 0.0 if by_reports else sure)
    ms = np.asarray(answers.ms, np.int64)
    is_scored = ms >= span_ms[0]
    if own.features or (own.hold_ms and not by_reports):
        score.unknown = count_unknown(score)
    elif by_reports:
        score.unknown = int((np.asarray(answers.labels)[is_scored] == UNKNOWN).sum())
    if not is_scored.any() or not (has_truth(trace) or _is_talk(fleet, answers)):
        return score
    runs = _Runs.of(trace, NOBODY)
    probability, distance = np.asarray(answers.probabilities), np.asarray(answers.distances)
    if fleet.learner.learns_normal:
        truths = Truths(runs.first_ms, runs.last_ms, runs.truth, runs.truth != NOBODY)
        watches, alarms_ms = probability > 0, np.asarray(answers.reported_ms, np.int64)
        states = np.asarray(answers.labels)[watches]
        rings = np.isin(states, (ANOMALY, CHANGED))
        is_louder = states == ANOMALY if own.watches_vibration else None
        watched = Watched(ms[watches], distance[watches], rings, alarms_ms, window_ms, step_ms, own.hold_ms, is_louder)
        score.faults = judge_faults(watched, truths)
        score.confusion.wrong_events = list_wrong_alarms(score.faults, watched, truths)
    elif by_reports and has_events(fleet):
        is_event = (runs.truth != NOBODY) & (runs.truth != background)
        first_ms, last_ms = runs.first_ms[is_event], runs.last_ms[is_event]
        events = Truths(first_ms, last_ms, runs.truth[is_event], (span_ms[0] <= first_ms) & (first_ms < span_ms[1]))
        likeliest = np.asarray(answers.likeliest)
        likeness = np.float32(1) - distance if fleet.has_distance else probability
        verdicts = np.asarray(answers.verdicts)
        names = (probability > 0) & ((likeliest != background) | (verdicts == Verdict.WAKE))
        guesses = Guesses(
            ms,
            likeliest,
            likeness,
            names,
            is_scored,
            window_ms,
            step_ms,
            verdicts,
            bool(own.wake_word),
            own.debounce_ms,
            own.spacing_ms,
        )
        _count_events(score, guesses, events, own.unknown_below)
        if own.traces.scored_from_s is not None and (repeats := count_repeats(guesses, events, own.unknown_below)):
            option = "spacing_s" if own.spacing_ms else "debounce_s"
            score.notes += (f"gave {counted(repeats, 'answer')} to events that had one; raise fleet.{option}",)
    return score


def _judge_estimates(trace: Trace, answers: Answers, span_ms: tuple[int, int], mean: float) -> Score:
    score = judge(trace, (event for event in answers if event.kind != Line.WINDOW), 0, None, span_ms, 0.0)
    estimates = Estimates.of_trace(trace, answers.ms, answers.distances, span_ms[0], mean)
    if len(estimates.answers):
        score.windows, score.unknown, score.estimates = len(estimates.answers), estimates.unknown, estimates
    return score


def _as_background(event: Event, background: int | None) -> Event:
    """Count "unknown" as the background class, if there is one."""
    if event.kind != Line.WINDOW or event.label != UNKNOWN or background is None:
        return event
    return Event(event.board, Line.WINDOW, event.ms, (background, event.probability, event.rounds))


def _count_events(score: Score, guesses: Guesses, events: Truths, limit: float) -> None:
    outcome = count_reports(guesses, events, limit)
    score.found, score.mistaken, score.alarms = outcome.found, outcome.mistaken, outcome.alarms
    score.events, score.named = int(events.is_asked.sum()), count_named(guesses, events)
    score.confusion.events = confuse_reports(guesses, events, limit)
    score.confusion.wrong_events = list_mistakes(guesses, events, limit)
    score.notes += tuple(explain_ignored(guesses, events, limit))
    score.quiet_h = quiet_hours(guesses, events)
    score.by_limit = count_by_limit(guesses, events)


def _has_learned(fleet: Fleet, answers: Answers, score: Score) -> bool:
    """Tell whether a board can answer. With means, it needs no round for that."""
    return score.rounds > 0 or (fleet.has_means and math.isfinite(answers.learned_ms))


def _has_later_events(fleet: Fleet, trace: Trace, end_ms: int) -> bool:
    own = fleet.own
    no_events = [NOBODY, own.classes.index(own.background)] if own.background else [NOBODY]
    return not np.isin(trace.truth[trace.ms > end_ms], no_events).all()


def _reasons(
    fleet: Fleet, trace: Trace, answers: Answers, score: Score, span_ms: tuple[int, int], is_only_given: bool
) -> Iterator[str]:
    """Say why a board has dashes in the table, and which labels it could not use."""
    refused = [event.error for event in answers.told if event.error]
    fixes = {
        1: "arrived faster than it can store samples; label less often, or raise fleet.front.step",
        2: "arrived without a recent complete window; label after the readings",
        3: "named no class of fleet.classes",
        5: "had no effect: this board only takes the label normal",
    }
    for error, fix in fixes.items():
        if error in refused:
            yield f"{counted(refused.count(error), 'label')} {fix}"
    own = fleet.own
    if fleet.learner.learns_normal and not score.rounds:
        yield "was still learning what is normal at the end; lower fleet.learn_normal_s, or record for longer"
        return
    has_learned = _has_learned(fleet, answers, score) or (is_only_given and fleet.bursts is not None)
    if fleet.bursts and not fleet.has_means and not has_learned:
        condition = "" if own.target else ", once two classes have samples"
        yield f"no burst has reached it; one begins 10 s after the last lesson{condition}"
    elif not fleet.has_distance and not has_learned:
        yield f"no round was completed; one begins after {own.round_new} new samples or {own.round_every_s} s"
    elif fleet.learner.trains and own.held_out and score.accuracy < 0:
        yield Detail('"held-out" is missing, as none of its own samples is held out')
    elif not has_learned:
        needed = "a sample" if own.unknown_below else "samples of two classes"
        yield f"learned nothing: it needs {needed}, its own or its neighbours'"
    if score.scored == SHORT_TRACE and span_ms[0] >= trace.ms[-1]:
        return  # `_short_time` has said why
    if score.told and trace.tested_from_ms and trace.ms[-1] < trace.tested_from_ms:
        yield "is not scored, as its trace only teaches"
    elif not has_truth(trace) and score.by_limit:
        yield "the trace has neither truth nor labels, so every event that it reports counts as a false alarm"
    elif not has_truth(trace) and own.features:
        yield "answers are not scored without a table; name one as fleet.traces.test_file, or set fleet.held_out"
    elif not has_truth(trace):
        yield "answers are not scored, as the trace has no truth; add a column truth"
    elif span_ms[0] >= span_ms[1]:
        yield f"answers are not scored, as the test recordings begin after {span_ms[0] // 1000} s; run longer"
    elif score.faults is not None:
        yield from explain_faults(score.faults, follows=own.watches_vibration)
    elif has_events(fleet) and not score.events and _has_later_events(fleet, trace, span_ms[1]):
        yield f"no event lies in the scored time, from {span_ms[0] // 1000} to {span_ms[1] // 1000} s; run longer"
    elif not score.windows and not score.by_limit and own.front.picture:
        yield f"answers are not scored: no picture from {span_ms[0] // 1000} to {span_ms[1] // 1000} s has a truth"
    elif not score.windows and not score.by_limit:
        window = own.front.window
        yield f"answers are not scored: from {span_ms[0] / 1000:.0f} s on, no {window} readings in a row have a truth"
    elif has_events(fleet) and not score.quiet_h:
        yield "false alarms are not counted, as events fill all of the scored time"
