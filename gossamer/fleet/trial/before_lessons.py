"""Score the starting weights of a trial: a board that hears nobody plays the scored traces without their lessons."""

from __future__ import annotations

import hashlib
import math
import tempfile
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.image import scaling_of
from gossamer.fleet.scoring.error_table import all_estimates
from gossamer.fleet.scoring.guess_file import confusion_of
from gossamer.fleet.scoring.lesson_effect import Judged, compare_answers
from gossamer.fleet.scoring.lesson_summary import LessonSummary, describe_untested, summarize_errors, summarize_lessons
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.scoring import Answers, count_lessons, judge_board
from gossamer.fleet.traces.by_row import SETTLE_MS
from gossamer.fleet.traces.rows import NOBODY, RELEASED, spans
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.boards import Air
from gossamer.fleet.twin.devices.setup import pack_device
from gossamer.fleet.weights.starting import read_given
from gossamer.spec.constants import KEY_BYTES, Block
from gossamer.spec.image import parse_image

_KEY: Final = bytes(KEY_BYTES)  # The frames of this board never leave this process.
_STEP_MS: Final = 60_000  # A lone board waits for no frames, so it can take long steps.
_NOT_COMPARED: Final = "is not compared with the starting weights"

Boards = Sequence[tuple[Trace, Answers, Score]]


def weigh_lessons(
    fleet: Fleet, program: Path, image: bytes, boards: Boards, end_ms: int, sure: float
) -> LessonSummary | None:
    """Compare boards with their starting weights. `program` must take only the traces' lessons. Raises RunError.

    Returns None without lessons, or if nothing can be compared. A board that was scored too early gets a note.
    """
    lessons = count_lessons(answers for _, answers, _ in boards)
    if not lessons or fleet.own.ask is not None or (given := read_given(fleet)) is None:
        return None
    chosen = []
    witnesses = _witnesses(boards)
    for number in sorted(set(witnesses.values())):
        _, answers, score = boards[number]
        if score.lacks_result or not score.rounds:
            continue  # Its notes say so already.
        if obstacle := _obstacle(fleet, boards, answers, score):
            score.notes += (f"{_NOT_COMPARED}, because {obstacle}",)
        else:
            chosen.append(number)
    if not chosen:
        return None
    before, after = [], []
    for trace, answers, score in (boards[number] for number in chosen):
        alone = _play_alone(fleet, program, image, trace, end_ms)
        span_ms = score.confusion.from_ms, end_ms
        before.append(Judged(alone, judge_board(fleet, trace, alone, span_ms, sure, scaling_of(image))))
        after.append(Judged(answers, score))
    if fleet.own.target:
        then, now = (all_estimates([one.score for one in judged]) for judged in (before, after))
        return summarize_errors(chosen, then, now, lessons.total()) if then and now else None
    added = [fleet.own.classes.index(name) for name in given.added]
    effect = compare_answers(fleet, chosen, before, after, added)
    if effect.total is None and effect.alarms is None:
        return None
    tested = {truth for *_, score in boards for truth, _ in +confusion_of(fleet, score)}
    untested = [fleet.own.classes[label] for label in added if lessons[label] and label not in tested]
    played = {number: one.score for number, one in zip(chosen, before, strict=True)}
    return replace(
        summarize_lessons(fleet, effect, lessons, Block.SAMPLES in parse_image(image).blocks),
        untested=describe_untested(fleet, untested),
        before={number: played[witness] for number, witness in witnesses.items() if witness in played},
    )


def _witnesses(boards: Boards) -> dict[int, int]:
    """Map each scored board to the one that stands for all with its tests, which is untaught if possible.

    A repeated test is no further evidence.
    """
    tests: dict[int, bytes] = {}
    for number in sorted(range(len(boards)), key=lambda number: not boards[number][2].told):
        trace, _, score = boards[number]
        if score.windows or score.events or score.quiet_h:
            tests[number] = _digest(trace, score.confusion.from_ms)
    last_with = {test: number for number, test in tests.items()}
    return {number: last_with[test] for number, test in tests.items()}


def _digest(trace: Trace, from_ms: int) -> bytes:
    digest = hashlib.sha256()
    first = int(np.searchsorted(trace.ms, from_ms))
    for column in trace.readings[first:], trace.truth[first:]:
        for span in spans(column):
            digest.update(column[span].tobytes())
    return digest.digest()


def _obstacle(fleet: Fleet, boards: Boards, answers: Answers, score: Score) -> str | None:
    """Say why a board's score mixes answers from before and after lessons, if it does."""
    last_ms = max(label.ms for _, others, _ in boards for label in others.lessons.labels if label.is_used)
    fix = "let the tests begin later in the traces, and name that time in fleet.traces.scored_from_s"
    if last_ms >= score.confusion.from_ms:
        return f"lessons went on until {last_ms / 1000:.0f} s, when it was already scored; {fix}"
    # Later bursts learn only the background, as they do throughout a fleet's life.
    later_ms = [ms for ms in answers.rounds_ms if ms > last_ms]
    learned_ms = max(later_ms[:1] + [ms for ms in later_ms if ms <= last_ms + SETTLE_MS], default=math.inf)
    if fleet.bursts and learned_ms > score.confusion.from_ms:
        return f"it had not learned the last lesson when scoring began; {fix}"
    return None


def _play_alone(fleet: Fleet, program: Path, image: bytes, trace: Trace, end_ms: int) -> Answers:
    rows = len(trace.ms)
    said, pins = np.broadcast_to(np.uint8(NOBODY), rows), np.broadcast_to(np.uint64(RELEASED), rows)
    answers = Answers()
    with tempfile.TemporaryDirectory(prefix="gossamer-") as scratch:
        air = Air(program, image, _KEY, [replace(trace, said=said, pins=pins)], Path(scratch))
        air.attach_device(pack_device(fleet))
        air.step_ms = _STEP_MS
        with air:
            for event in air.run(end_ms):
                answers.append(event)
    return answers
