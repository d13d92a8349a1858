"""Choose the lessons and mistakes that the page of `gossamer fleet try` has room for."""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import zip_longest
from typing import Final

import numpy as np

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.guesses import Mistake
from gossamer.fleet.scoring.limits import duration_text
from gossamer.fleet.scoring.machines.anomalies import Faults
from gossamer.fleet.scoring.machines.notices import Notices
from gossamer.fleet.scoring.score import Score, _Runs
from gossamer.fleet.scoring.scoring import Answers, has_events
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.trial.cutting import cut_clip
from gossamer.report import Clip, ClipGroup, ClipKind
from gossamer.spec.learners.anomaly import ANOMALY, NORMAL
from gossamer.spec.spotting import UNKNOWN

CLIPS_MAX, CLIPS_BYTES = 400, 3_000_000  # with these, a page stays below 5 MB
_AROUND_MS: Final = 200  # of a missed event, whose label may cut a word short


@dataclass(frozen=True)
class _Moment:
    """Hold a time that is worth a clip. Within a group, a lower `rank` gets one first."""

    kind: ClipKind
    label: int
    board: int
    first_ms: int
    last_ms: int
    remark: str = ""
    rank: float = 0.0


def choose_clips(fleet: Fleet, boards: Sequence[tuple[Trace, Answers, Score]]) -> list[ClipGroup]:
    """Return a group per kind and class. They take turns, so that many false alarms do not crowd out the lessons."""
    if fleet.own.features:  # The trace of a row holds the bits of its values, which are no signal.
        return []
    moments: dict[tuple[ClipKind, int], list[_Moment]] = defaultdict(list)
    for board, (trace, answers, score) in enumerate(boards):
        for moment in *_lessons(fleet, board, answers), *_mistakes(fleet, board, trace, answers, score):
            moments[moment.kind, moment.label].append(moment)
    clips: dict[tuple[ClipKind, int], dict[str, Clip]] = {key: {} for key in sorted(moments)}
    queues = [sorted(moments[key], key=lambda moment: (moment.rank, moment.first_ms)) for key in clips]
    count, size_bytes = 0, 0
    for moment in filter(None, (moment for turn in zip_longest(*queues) for moment in turn)):
        clip = replace(cut_clip(fleet, boards[moment.board][0], moment.first_ms, moment.last_ms), remark=moment.remark)
        text, own = json.dumps(clip, separators=(",", ":"), default=vars), clips[moment.kind, moment.label]
        if text not in own:  # boards that sensed the same share a clip
            count, size_bytes = count + 1, size_bytes + len(text)
            if count > CLIPS_MAX or size_bytes > CLIPS_BYTES:
                break
        own.setdefault(text, clip).boards.append(moment.board)
    names = fleet.own.truths
    return [
        ClipGroup(kind, names[label], len(moments[kind, label]), list(own.values()))
        for (kind, label), own in clips.items()
    ]


def _span_ms(fleet: Fleet) -> int:
    return 1000 * fleet.own.front.span // fleet.own.front.rate_hz


def _lessons(fleet: Fleet, board: int, answers: Answers) -> Iterator[_Moment]:
    """Yield what each label was about. What is normal is labelled in advance, and first learned without a label."""
    if learn_s := fleet.own.learn_normal_s:
        yield _Moment("lesson", NORMAL, board, 0, 1000 * learn_s, f"its first {duration_text(learn_s / 3600)}")
    for own in answers.lessons.labels:
        first_ms = own.ms if learn_s else own.ms - own.reach_ms - _span_ms(fleet)
        last_ms = own.ms + own.reach_ms if learn_s else own.ms
        if own.label < len(fleet.own.classes):
            yield _Moment("lesson" if own.is_used else "unused lesson", own.label, board, first_ms, last_ms, own.remark)


def _mistakes(fleet: Fleet, board: int, trace: Trace, answers: Answers, score: Score) -> Iterator[_Moment]:
    own = fleet.own
    if score.notices:
        yield from _wrong_notices(fleet, board, score.notices)
        return
    if fleet.learner.learns_normal:
        yield from _wrong_alarms(fleet, board, trace, score.faults) if score.faults else ()
        return
    if has_events(fleet):
        yield from (_wrong_event(fleet, board, mistake) for mistake in score.confusion.wrong_events)
        return
    ends_ms = np.asarray(answers.ms, np.int64)
    for mistake in score.confusion.wrong_windows:
        is_alarm = own.classes[mistake.truth] == own.background and mistake.guess < len(own.classes)
        kind: ClipKind = "false alarm" if is_alarm else "miss"
        label, taken = (mistake.guess, "") if is_alarm else (mistake.truth, _taken(fleet, mistake.guess) or "unknown")
        first, end = np.searchsorted(ends_ms, [mistake.first_ms, mistake.last_ms + 1])
        if own.front.picture:
            for at in range(first, end):
                remark = "too dark" if _is_dark(answers, at) else taken
                yield _Moment(kind, label, board, answers.ms[at], answers.ms[at], remark)
        else:
            lasts = duration_text((end - first) * own.front.step / own.front.rate_hz / 3600)
            from_ms = mistake.first_ms - _span_ms(fleet)
            remark = f"{taken}, {lasts}" if taken else lasts
            yield _Moment(kind, label, board, from_ms, mistake.last_ms, remark, int(first - end))


def count_dark(fleet: Fleet, answers: Answers, score: Score) -> Counter[tuple[int, int]]:
    """Count by truth and guess the wrong pictures that were too dark to be judged, which no lesson would change."""
    counts, ends_ms = Counter[tuple[int, int]](), np.asarray(answers.ms, np.int64)
    for mistake in score.confusion.wrong_windows if fleet.own.front.picture else ():
        windows = range(*np.searchsorted(ends_ms, [mistake.first_ms, mistake.last_ms + 1]))
        counts[mistake.truth, mistake.guess] += sum(_is_dark(answers, at) for at in windows)
    return +counts


def _is_dark(answers: Answers, at: int) -> bool:
    """Tell a dark picture from one below the limit, and from one of a board that has learned nothing."""
    return answers.labels[at] == UNKNOWN and not answers.probabilities[at] and answers.ms[at] >= answers.learned_ms


def _wrong_notices(fleet: Fleet, board: int, notices: Notices) -> Iterator[_Moment]:
    """Yield each run without a notice, and the readings that led to each notice that was not due."""
    finished, led_ms = len(fleet.own.classes) - 1, _span_ms(fleet) + fleet.own.hold_ms
    wrong = dict.fromkeys(notices.strays_ms, "no run has just ended")
    for number, run in enumerate(notices.runs, 1):
        if run.outcome == "missed":
            yield _Moment("miss", finished, board, run.began_ms, run.ended_ms, f"no notice after run {number}")
        elif run.outcome in ("early", "repeated"):
            wrong |= {at: f"early, in run {number}" for at in run.notices_ms if at < run.ended_ms}
            wrong |= dict.fromkeys([at for at in run.notices_ms if at >= run.ended_ms][1:], f"again after run {number}")
    yield from (_Moment("false alarm", finished, board, at - led_ms, at, remark) for at, remark in wrong.items())


def _wrong_alarms(fleet: Fleet, board: int, trace: Trace, faults: Faults) -> Iterator[_Moment]:
    """Yield each fault without an alarm, and the readings that led to each false alarm."""
    runs = _Runs.of(trace, NOBODY)
    for began_ms, after_ms in zip(faults.began_ms, faults.found_after_ms, strict=True):
        if after_ms is None:
            last_ms = int(runs.last_ms[np.searchsorted(runs.first_ms, began_ms, "right") - 1])
            lasted = duration_text((last_ms - began_ms) / 3_600_000)
            yield _Moment("miss", ANOMALY, board, began_ms, last_ms, f"lasted {lasted}")
    for ms in faults.false_alarms_ms:
        yield _Moment("false alarm", ANOMALY, board, ms - _span_ms(fleet) - fleet.own.hold_ms, ms)


def _taken(fleet: Fleet, guess: int) -> str:
    return f'as "{fleet.own.classes[guess]}"' if guess < len(fleet.own.classes) else ""


def _wrong_event(fleet: Fleet, board: int, mistake: Mistake) -> _Moment:
    """Rank the most confident false alarms first, because a higher limit removes them last."""
    first_ms, last_ms, likeness = mistake.first_ms, mistake.last_ms, mistake.likeness
    confidence = "" if likeness is None else f"confidence {likeness:.2f}"
    if mistake.truth == NOBODY:
        rank = -(likeness or 0.0)
        return _Moment("false alarm", mistake.guess, board, first_ms - _span_ms(fleet), last_ms, confidence, rank)
    remark = _taken(fleet, mistake.guess) or confidence
    return _Moment("miss", mistake.truth, board, first_ms - _AROUND_MS, last_ms + _AROUND_MS, remark)
