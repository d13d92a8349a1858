"""Join recordings into the traces that `fleet try` plays."""

from __future__ import annotations

import csv
import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import zip_longest
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.fleet.new.signals.logs import held_out_passages
from gossamer.fleet.new.signals.planning import Plan
from gossamer.fleet.new.signals.windows import between_rests
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.models.files import F64, Recording, by_class
from gossamer.util.text import as_cell

UNTAUGHT: Final = "untaught.csv"
_TAUGHT: Final = "taught.csv"
_POSES: Final = 30
_POSE_S: Final = 20
_POSE_READINGS_MAX: Final = 2500
_LESSONS: Final = 20  # of each class
_LESSON_S: Final = 3  # A label in a trace reaches back so far.
_BURST_S: Final = 50


@dataclass(frozen=True, eq=False)
class Stretch:
    """Readings with one true class. The board is taught `lesson` at the last one, and a gap may follow that."""

    readings: F64
    truth: str = ""
    lesson: str = ""
    gap_s: int = 0


def write_traces(folder: Path, plan: Plan, is_blank: bool) -> int:
    """Write an untaught board's trace and, for blank boards, a teacher's. Return when the tests begin, in s."""
    rng = np.random.default_rng(1)
    folder.mkdir()
    tests = list(_tests(plan, rng))
    if not is_blank:
        _write(folder / UNTAUGHT, plan, tests)
        return 0
    lessons = list(_lessons(plan, rng))
    _write(folder / _TAUGHT, plan, [*lessons, *tests])
    unlabelled = [Stretch(_rest(plan, len(one.readings), rng), gap_s=one.gap_s) for one in lessons]
    return _write(folder / UNTAUGHT, plan, [*unlabelled, *tests])[len(lessons)] // plan.rate_hz


def _rest(plan: Plan, count: int, rng: np.random.Generator) -> F64:
    return plan.sensor.rest(plan.sensor.pose_near(plan.split.training[0].readings), count, rng)


def _in_turns(recordings: Sequence[Recording], most: int | None = None) -> Iterator[Recording]:
    for turn in zip_longest(*(group[:most] for group in by_class(recordings).values())):
        yield from filter(None, turn)


def _taught_event(plan: Plan, recording: Recording, rng: np.random.Generator) -> Iterator[Stretch]:
    margin = 3 * plan.window // 2 + int(rng.integers(plan.step))
    scene = between_rests(plan, recording.readings, [plan.sensor.pose_near(recording.readings)] * 2, margin, rng)
    soon = plan.window // 2 - margin
    yield Stretch(scene[:margin])
    yield Stretch(recording.readings, recording.label)
    yield Stretch(scene[-margin:soon], lesson=recording.label)
    yield Stretch(scene[soon:], gap_s=_LESSON_S)


def _tests(plan: Plan, rng: np.random.Generator) -> Iterator[Stretch]:
    if not plan.has_events:
        yield from (Stretch(one.readings, one.label, gap_s=1) for one in _in_turns(plan.split.tests))
        return
    yield from held_out_events(plan, rng)
    count = min(_POSE_S * plan.rate_hz, _POSE_READINGS_MAX)
    for _ in range(_POSES):
        yield Stretch(plan.sensor.rest(plan.sensor.any_pose(rng), count, rng))


def held_out_events(plan: Plan, rng: np.random.Generator) -> Iterator[Stretch]:
    """Yield the held-out parts of logs as they were recorded, and single events between made-up rests.

    Recorded rest has its class as the truth, and made-up rest has none.
    """
    passages = {passage[0]: passage for passage in held_out_passages(plan)}
    for first in _in_turns(list(passages)):
        passage = [one for one in passages[first] if len(one.readings)]
        readings = np.concatenate([one.readings for one in passage])
        margin = 3 * plan.window // 2 + int(rng.integers(plan.step))
        scene = between_rests(plan, readings, [plan.sensor.pose_near(readings)] * 2, margin, rng)
        stretches = [Stretch(one.readings, one.label) for one in passage]
        if any(one.label != plan.rest for one in passage):
            stretches = [Stretch(scene[:margin]), *stretches, Stretch(scene[-margin:])]
        yield from stretches[:-1]
        yield replace(stretches[-1], gap_s=1)  # Without a gap, the seam would look like a movement.


def _lessons(plan: Plan, rng: np.random.Generator) -> Iterator[Stretch]:
    for recording in _in_turns(plan.split.training, _LESSONS):
        if plan.has_events:
            yield from _taught_event(plan, recording, rng)
        else:
            readings = recording.readings[: plan.window + _LESSON_S * plan.rate_hz]
            yield Stretch(readings, recording.label, recording.label, _LESSON_S)
    if plan.rest:
        for _ in range(_LESSONS):
            readings = plan.sensor.rest(plan.sensor.any_pose(rng), plan.window + plan.step, rng)
            yield Stretch(readings, plan.rest, plan.rest, _LESSON_S)
    yield Stretch(_rest(plan, plan.window, rng), gap_s=_BURST_S)


def as_trace(plan: Plan, stretches: Sequence[Stretch]) -> Trace:
    """Return stretches without lessons as a board gets them."""
    lengths = [len(stretch.readings) for stretch in stretches]
    gaps_s = np.repeat(np.cumsum([0, *(stretch.gap_s for stretch in stretches[:-1])]), lengths)
    count = sum(lengths)
    truths = [plan.classes.index(stretch.truth) if stretch.truth else NOBODY for stretch in stretches]
    return Trace(
        name=UNTAUGHT,
        ms=(1000 * np.arange(count) // plan.rate_hz + 1000 * gaps_s).astype(np.uint32),
        readings=plan.sensor.counts(np.concatenate([stretch.readings for stretch in stretches])),
        is_read=np.ones(count, np.bool_),
        pins=np.zeros(count, np.uint64),
        said=np.full(count, NOBODY, np.uint8),
        truth=np.repeat(truths, lengths).astype(np.uint8),
    )


def _write(path: Path, plan: Plan, stretches: Sequence[Stretch]) -> list[int]:
    """Write a trace in the units of the recordings. Return when each stretch begins, in sample periods."""
    decimals = max(0, math.ceil(math.log10(plan.sensor.counts_per_unit.max())))
    return write_trace(path, plan.channels, plan.rate_hz, decimals, stretches)


def write_trace(
    path: Path, channels: Sequence[str], rate_hz: int, decimals: int, stretches: Sequence[Stretch]
) -> list[int]:
    """Write stretches one after the other. Return when each begins, in sample periods. Raises OSError."""
    starts = [0]
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.writer(file, lineterminator="\n")
        writer.writerow(["ms", *map(as_cell, channels), "truth", "label"])
        for stretch in stretches:
            truth = as_cell(stretch.truth)
            readings = enumerate(stretch.readings.round(decimals).tolist(), starts[-1])
            rows = [[1000 * index // rate_hz, *reading, truth, ""] for index, reading in readings]
            end = starts[-1] + len(rows)
            if stretch.gap_s:
                rows.append([1000 * end // rate_hz, *[""] * len(channels), "", ""])
            rows[-1][-1] = as_cell(stretch.lesson)
            writer.writerows(rows)
            starts.append(end + stretch.gap_s * rate_hz)
    return starts
