"""Keep the answers that the page of `gossamer fleet try` gives an owner: scores, the limit, and what to teach next."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.error_table import all_estimates, error_headlines, scatter_of
from gossamer.fleet.scoring.errors import error_warnings
from gossamer.fleet.scoring.guess_file import confusion_of
from gossamer.fleet.scoring.headlines import headlines_of
from gossamer.fleet.scoring.lesson_summary import LessonSummary
from gossamer.fleet.scoring.limits import Limits, limit_in_use, weigh_limits
from gossamer.fleet.scoring.machines.notices import Notices, notice_rows
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.score_table import (
    board_notes,
    has_only_start,
    mean_text,
    score_notes,
    score_rows,
    scored_time,
    share_text,
    shared_tests,
    start_notes,
    unit_of,
)
from gossamer.fleet.scoring.scoring import Answers, count_lessons, has_events
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.trial.clip_choice import choose_clips, count_dark
from gossamer.fleet.trial.cutting import frame_url
from gossamer.report import REVIEW, REVIEW_FORMAT, Headline, Review, ScoreTable, Spread, SpreadBoard
from gossamer.report.region import RegionView
from gossamer.util.files import write_whole
from gossamer.util.text import counted

_FRAMES_SHOWN: Final = 4

Pairs = Counter[tuple[int, int]]  # by true class and guess


def write_review(
    folder: Path,
    fleet: Fleet,
    boards: Sequence[tuple[Trace, Answers, Score]],
    sure: float,
    caveat: str = "",
    summary: LessonSummary | None = None,
) -> None:
    """Write the file. A `caveat` says why the scores mean little, and replaces headlines and advice. Raises OSError."""
    review = (
        _of_quantity(fleet, boards, summary) if fleet.own.target else _of_classes(fleet, boards, sure, caveat, summary)
    )
    write_whole(
        folder / REVIEW, json.dumps({"format": REVIEW_FORMAT, **vars(review)}, separators=(",", ":"), default=vars)
    )


def _of_quantity(fleet: Fleet, boards: Sequence[tuple[Trace, Answers, Score]], summary: LessonSummary | None) -> Review:
    scores = [score for *_, score in boards]
    rows = score_rows(fleet, [trace.name for trace, *_ in boards], scores)
    estimates = all_estimates(scores)
    notes = [*start_notes(fleet, scores), *(error_warnings(estimates) if estimates else ()), *board_notes(scores)]
    table = ScoreTable(rows, f"Answers are scored {scored_time(scores)}.", notes)
    lessons, harm = (_lesson_table(summary), summary.warning) if summary else (None, "")
    headlines, scatter = error_headlines(fleet, scores) + _start_headlines(fleet, scores), scatter_of(fleet, scores)
    return Review(headlines, "", "", table, None, None, [], lessons=lessons, harm=harm, scatter=scatter)


def _of_classes(
    fleet: Fleet,
    boards: Sequence[tuple[Trace, Answers, Score]],
    sure: float,
    caveat: str,
    summary: LessonSummary | None,
) -> Review:
    scores = [score for *_, score in boards]
    pairs = sum((confusion_of(fleet, score) for score in scores), Pairs())
    lessons = count_lessons(answers for _, answers, _ in boards)
    sharing = shared_tests(fleet, scores)
    limits = weigh_limits(scores, fleet.own.unknown_below)
    rows = score_rows(fleet, [trace.name for trace, *_ in boards], scores)
    notices = {board: score.notices for board, score in enumerate(scores) if score.notices}
    if caveat:
        advice = "", ""
    elif fleet.learner.learns_normal:
        advice = _normal_next(scores)
    elif any(own.later for own in notices.values()):
        advice = _state_next(fleet, list(notices.values()))
    else:
        dark = sum((count_dark(fleet, answers, score) for _, answers, score in boards), Pairs())
        advice = _class_next(fleet, pairs - dark, lessons, sharing, has_dark=bool(dark))
    notes = [note for note in score_notes(fleet, scores) if not (caveat and note.endswith(caveat))]
    return Review(
        [] if caveat else [*headlines_of(fleet, scores), *_start_headlines(fleet, scores), limit_in_use(fleet, sure)],
        *advice,
        ScoreTable(rows, f"Predictions are scored {scored_time(scores)}.", notes),
        None if fleet.learner.learns_normal else _class_table(fleet, pairs, lessons, sharing),
        None if limits is None else _limit_table(limits),
        choose_clips(fleet, boards),
        _notice_table(fleet, notices),
        _spread(fleet, scores, summary.before if summary else {}),
        f"{caveat[0].upper()}{caveat[1:]}." if caveat else "",
        _region_view(fleet, [trace for trace, *_ in boards]),
        _lesson_table(summary) if summary else None,
        summary.warning if summary else "",
    )


def _start_headlines(fleet: Fleet, scores: Sequence[Score]) -> list[Headline]:
    return [("lessons", "none", "only the starting weights are tested")] if has_only_start(fleet, scores) else []


def _region_view(fleet: Fleet, traces: Sequence[Trace]) -> RegionView | None:
    if not fleet.own.front.region:
        return None
    left, top, width, height = fleet.own.front.region
    shown = enumerate(traces[:_FRAMES_SHOWN])
    frames = {board: frame_url(trace.frame) for board, trace in shown if trace.frame is not None}
    return RegionView((left, top, width, height), frames)


def _lesson_table(summary: LessonSummary) -> ScoreTable:
    notes = [summary.untested] if summary.untested else []
    return ScoreTable(summary.rows, f"This is {summary.title}, on the same tests.", notes)


def _spread(fleet: Fleet, scores: Sequence[Score], before: Mapping[int, Score]) -> Spread | None:
    """Return who was taught and how the others did, or None if no lesson could pass from one board to another.

    `before` has the scores of the starting weights by board, as far as they were measured.
    """
    works_alone = fleet.learner.learns_normal or (fleet.learner.trains and fleet.rules.policy.name == "local")
    if works_alone or len(scores) < 2 or not any(score.told for score in scores):
        return None
    boards = [SpreadBoard(number, score.told, _achieved(fleet, [score])) for number, score in enumerate(scores)]
    untaught = [board.number for board in boards if not board.lessons]
    if not untaught:
        return Spread(f"All {len(boards)} boards were taught", boards)
    who = f"Board {untaught[0]} was" if len(untaught) == 1 else f"{len(untaught)} boards were"
    achieved = _achieved(fleet, [scores[number] for number in untaught])
    if achieved and fleet.rules.model.weights is not None:
        achieved += f", {_beside_start(fleet, {number: scores[number] for number in untaught}, before)}"
    return Spread(f"{who} never taught, and {achieved}" if achieved else f"{who} never taught", boards)


def _beside_start(fleet: Fleet, after: Mapping[int, Score], before: Mapping[int, Score]) -> str:
    """Tell what sharing added to the starting weights from what those knew, in words that follow `_achieved`."""
    scored = [number for number, score in after.items() if score.windows or score.events]
    if any(number not in before or after[number].notices for number in scored):
        return "including what the starting weights already knew"
    then, now = (
        sum(scores[number].found if has_events(fleet) else scores[number].right for number in scored)
        for scores in (before, after)
    )
    if now == then:
        return "as many as with the starting weights alone"
    sharing = shared_tests(fleet, list(after.values()))
    change = f"{mean_text(abs(now - then), sharing)} {'more' if now > then else 'fewer'}"
    return f"{change} than the {mean_text(then, sharing)} of the starting weights"


def _achieved(fleet: Fleet, scores: Sequence[Score]) -> str:
    """Say what some boards got right, in words that follow their name; nothing if they were not scored."""
    notices = [score.notices for score in scores if score.notices]
    if runs := sum(board.later for board in notices):
        return f"gave one right notice in {sum(board.right for board in notices):,} of {counted(runs, 'run')}"
    if has_events(fleet):
        events = sum(score.events for score in scores)
        return f"found {sum(score.found for score in scores):,} of {counted(events, 'event')}" if events else ""
    windows = sum(score.windows for score in scores)
    sharing = shared_tests(fleet, scores)
    counts = f"{mean_text(sum(score.right for score in scores), sharing)} of {mean_text(windows, sharing)}"
    return f"got {counts} {unit_of(fleet)} right{' on average' if sharing > 1 else ''}" if windows else ""


def _tested(pairs: Pairs, label: int) -> int:
    return sum(count for (truth, _), count in pairs.items() if truth == label)


def _class_table(fleet: Fleet, pairs: Pairs, lessons: Counter[int], sharing: int) -> ScoreTable:
    """`sharing` boards were tested on the same rows."""
    by_events = has_events(fleet)
    rows = [["class", "lessons", "events found" if by_events else f"{unit_of(fleet)} right"]]
    rows[0].append("false alarms" if by_events else "share")
    for label, name in enumerate(fleet.own.classes):
        right, tested = pairs[label, label], _tested(pairs, label)
        last = str(pairs[NOBODY, label]) if by_events else share_text(right, tested)
        counts = f"{mean_text(right, sharing)} of {mean_text(tested, sharing)}" if tested else "-"
        rows.append([name, str(lessons[label]), counts, last])
    background = fleet.own.background
    notes = [f'boards learn the background "{background}" without lessons'] if background else []
    whose = f"Lessons of all boards, and the mean score of {sharing}" if sharing > 1 else "All boards together"
    if fleet.rules.model.weights is not None:
        notes.append("the samples that the starting weights were trained on do not count as lessons")
    return ScoreTable(rows, f"{whose}. A lesson is one label that a board accepted.", notes)


def _limit_table(limits: Limits) -> ScoreTable:
    (_, *head, _), *listed = limits.rows()
    rows = [["threshold", *head], *([f"{limit} {mark}".rstrip(), *figures] for limit, *figures, mark in listed)]
    marked = next((at for at, row in enumerate(listed, 1) if float(row[0]) == limits.own), None)
    return ScoreTable(rows, f"{limits.basis}.", limits.advice.splitlines(), marked)


def _notice_table(fleet: Fleet, notices: Mapping[int, Notices]) -> ScoreTable | None:
    tables = {board: notice_rows(own) for board, own in notices.items()}
    if not (rows := [[str(board), *row] for board, table in tables.items() for row in table[1:]]):
        return None
    head = ["board", *next(iter(tables.values()))[0]]
    return ScoreTable([head, *rows], f'A notice is a change of the state to "{fleet.own.classes[-1]}".', [])


def _state_next(fleet: Fleet, notices: Sequence[Notices]) -> tuple[str, str]:
    """Choose by the notices, as single wrong windows do no harm within the hold time."""
    outcomes = Counter(run.outcome for own in notices for run in own.runs)
    *_, running, finished = fleet.own.classes
    early, missed = outcomes["early"], outcomes["missed"]
    if early and early >= missed:
        return running, f"A notice came early in {counted(early, 'run')}. Teach it in the pauses shown below."
    if missed:
        return finished, f"No notice followed {counted(missed, 'run')}. Teach it in each idle state of the machine."
    if outcomes["repeated"] or any(own.strays_ms for own in notices):
        return finished, "Some notices were not due. If the machine was idle before them, teach it in that state."
    return "", "Every run after the lessons ended with exactly one notice."


def _class_next(fleet: Fleet, pairs: Pairs, lessons: Counter[int], sharing: int, has_dark: bool) -> tuple[str, str]:
    """Choose a class without lessons, or else the one that goes wrong most often; of equals, the least taught."""
    names = fleet.own.classes
    labels = [label for label, name in enumerate(names) if name != fleet.own.background]
    tested = {label: _tested(pairs, label) for label in labels}
    wrong = {label: tested[label] - pairs[label, label] for label in labels}
    # Given weights or a teacher's answers can stand in for lessons.
    if untaught := [label for label in labels if not lessons[label] and not pairs[label, label]]:
        label = max(untaught, key=tested.__getitem__)
        others = f", and neither have {len(untaught) - 1} more classes" if len(untaught) > 2 else ""
        return names[label], f"It has no lessons yet{others}."
    label = min(labels, key=lambda label: (-wrong[label] / max(1, tested[label]), lessons[label]))
    has = counted(lessons[label], "lesson")
    if fleet.rules.model.weights is not None:
        has = f"{has if lessons[label] else 'no lessons'} beyond what the starting weights know"
    if wrong[label]:
        unit = "events" if has_events(fleet) else unit_of(fleet)
        guesses = Counter({guess: count for (truth, guess), count in pairs.items() if truth == label != guess})
        guess, count = guesses.most_common(1)[0]
        share = f"{mean_text(wrong[label], sharing)} of its {mean_text(tested[label], sharing)} {unit}"
        reason = f"It has {has}, and the boards missed {share}{' on average' if sharing > 1 else ''}."
        if guess < len(names):
            reason += f' They took {mean_text(count, sharing)} for "{names[guess]}".'
        return names[label], reason
    if has_dark:
        return "", "The boards missed only pictures that were too dark. They need light, not lessons."
    if not any(tested.values()):
        is_fewest = any(lessons[other] > lessons[label] for other in labels)
        only = counted(lessons[label], "lesson")
        return (names[label], f"Nothing was scored, and it has only {only}.") if is_fewest else ("", "")
    untested = ", ".join(f'"{names[label]}"' for label in labels if not tested[label])
    return "", "The boards missed nothing in these traces" + (f", which do not test {untested}." if untested else ".")


def _normal_next(scores: Sequence[Score]) -> tuple[str, str]:
    faults = [score.faults for score in scores if score.faults]
    if any(own.false_alarms_ms for own in faults):
        return "normal", "Label the states of the false alarms below as normal, or include them in the learning time."
    if any(own.faults_found < own.faults for own in faults):
        return "", "There was no false alarm, and lessons cannot help with a missed fault."
    return "", "There was no false alarm in these traces." if any(own.normal_ms for own in faults) else ""
