"""One event per word, in C and in numpy, and how `fleet try` counts events, false alarms and faults."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path

import numpy as np
import pytest
from scipy.special import gammaincinv

from gossamer.fleet.scoring.events import (
    LIMITS,
    Outcome,
    count_named,
    count_reports,
    quiet_hours,
    rate_bound,
    suggest_limit,
)
from gossamer.fleet.scoring.guesses import Guesses, Truths
from gossamer.fleet.scoring.machines.anomalies import Faults, Watched, judge_faults, list_wrong_alarms
from gossamer.native import FIRMWARE, shared_library
from gossamer.spec.spotting import UNKNOWN, spot_events

SPAN_MS, STEP_MS = 1280, 80
_CDEF = """void spot_all(uint32_t span_ms, uint32_t step_ms, bool is_state, size_t count, const uint32_t *ms,
                         const uint8_t *labels, const float *likeness, uint8_t *events);"""
Peaks = Mapping[int, tuple[int, float]]  # by a window's end: its class and likeness


def reported(
    ms: Sequence[int], labels: Sequence[int], likeness: Sequence[float], step_ms: int = STEP_MS, is_state: bool = False
) -> list[tuple[int, int]]:
    """Return when the firmware reports which class."""
    flags = ("-O2", f"-I{FIRMWARE / 'fleet'}", f"-I{FIRMWARE / 'fleet/include'}")
    ffi, lib = shared_library("spot", [Path(__file__).with_name("spot.c")], _CDEF, flags)
    events = ffi.new("uint8_t[]", len(ms))
    lib.spot_all(SPAN_MS, step_ms, is_state, len(ms), [at % 2**32 for at in ms], list(labels), list(likeness), events)
    return [(at, event) for at, event in zip(ms, events, strict=True) if event != UNKNOWN]


def guesses_of(peaks: Peaks, end_ms: int = 20_000) -> Guesses:
    ms = np.arange(SPAN_MS, end_ms + 1, STEP_MS)
    labels, likeness = zip(*(peaks.get(at, (0, 0.1)) for at in ms.tolist()), strict=True)
    every = np.ones(len(ms), np.bool_)
    return Guesses(ms, np.array(labels, np.uint8), np.array(likeness, np.float32), every, every, SPAN_MS, STEP_MS)


def truths_of(*stretches: tuple[int, int, int]) -> Truths:
    first, last, label = np.array(stretches, np.int64).T
    return Truths(first, last, label, label != 255)


@pytest.mark.parametrize("start_ms", [0, 2**32 - 4000], ids=["start", "overflow"])
def test_a_word_is_reported_once_with_the_class_of_its_best_window(start_ms: int) -> None:
    """The word first resembles class 2, peaks as class 1, and comes back once after a dip. Another word follows."""
    peaks = {3840: (2, 0.71), 3920: (1, 0.8), 4000: (1, 0.9), 4080: (1, 0.8), 4480: (1, 0.95), 5280: (0, 0.75)}
    ms = range(80, 8000, 80)
    labels, likeness = zip(*(peaks.get(at, (UNKNOWN, 0.0)) for at in ms), strict=True)
    found = reported([start_ms + at for at in ms], labels, likeness)
    assert found == [(start_ms + 4320, 1), (start_ms + 5600, 0)]


def test_a_gap_delays_an_event_and_a_long_one_drops_it() -> None:
    assert reported([1000, 3000, 4000, 60_000], [1, UNKNOWN, 2, UNKNOWN], [0.9] * 4) == [(3000, 1)]


def test_windows_that_do_not_overlap_are_an_event_each() -> None:
    assert reported([1280, 2559, 3840], [1, 1, UNKNOWN], [0.9] * 3, SPAN_MS) == [(1280, 1), (2559, 1)]


def test_a_state_is_reported_when_it_begins() -> None:
    ms, labels = [80, 160, 240, 320, 400, 2000, 2080], [1, 1, UNKNOWN, 1, 2, UNKNOWN, 2]
    assert reported(ms, labels, [0.9] * 7, is_state=True) == [(80, 1), (400, 2), (2080, 2)]


@pytest.mark.parametrize("step_ms", [80, 300, 640, 1280])
@pytest.mark.parametrize("share", [0.03, 0.3, 1.0])
def test_numpy_finds_the_events_of_the_firmware(step_ms: int, share: float) -> None:
    draw = np.random.default_rng(step_ms)
    apart = draw.choice([step_ms, 0, 1500, 6279, 6280], 3000, p=[0.94, 0.02, 0.02, 0.01, 0.01])
    ms = np.cumsum(np.concatenate([apart, [step_ms] * 20]))
    names = np.concatenate([draw.random(3000) < share, [False] * 20])
    likeness, labels = draw.integers(8, size=len(ms)).astype(np.float32), np.arange(len(ms)) % 251
    found = reported(ms.tolist(), np.where(names, labels, UNKNOWN).tolist(), likeness.tolist(), step_ms)
    assert [label for _, label in found] == labels[spot_events(ms, names, likeness, SPAN_MS, step_ms)].tolist()
    assert len(found) > 30


def test_reports_are_found_events_wrong_classes_or_false_alarms() -> None:
    events = truths_of((2000, 2500, 1), (5000, 5500, 2), (8000, 8500, 1), (11_000, 14_000, 2))
    peaks = {2880: (1, 0.9), 2960: (1, 0.85), 5920: (1, 0.8), 8880: (1, 0.6), 12_400: (2, 0.9), 14_000: (2, 0.9)}
    guesses = guesses_of({**peaks, 17_040: (2, 0.72), 17_120: (1, 0.71), 19_040: (1, 0.65)})
    outcomes = [count_reports(guesses, events, limit) for limit in (0.5, 0.7, 0.75, 0.85, 0.95)]
    assert outcomes == [Outcome(3, 1, 2), Outcome(2, 1, 1), Outcome(2, 1, 0), Outcome(2, 0, 0), Outcome(0, 0, 0)]
    assert count_named(guesses, events) == 3
    assert 3600 * quiet_hours(guesses, events) == pytest.approx(18.8 - 3 * 1.78 - 4.28, abs=0.3)


def test_talk_that_always_resembles_a_class_is_many_false_alarms() -> None:
    nothing = truths_of((30_000, 31_000, 1))
    assert count_reports(guesses_of({}), nothing, 0.05).alarms == 20_000 // SPAN_MS


def test_the_suggested_limit_is_quiet_and_leaves_a_margin() -> None:
    def outcomes(noisy_to: float, found_to: float) -> list[Outcome]:
        return [Outcome(10 * (limit <= found_to), 0, 2 * (limit <= noisy_to)) for limit in LIMITS]

    assert suggest_limit(outcomes(0.59, 0.8), 1.0) == 70
    assert suggest_limit(outcomes(0.59, 0.8), 2.0) == 40  # two alarms in two hours are allowed
    assert suggest_limit(outcomes(0.8, 0.8), 1.0) is None and suggest_limit(outcomes(-1, 0.8), 0.0) is None


@pytest.mark.parametrize("alarms", [0, 1, 5, 100])
def test_the_bound_of_a_rate_is_that_of_the_poisson_distribution(alarms: int) -> None:
    assert rate_bound(alarms, 0.5) == pytest.approx(2 * gammaincinv(alarms + 1, 0.95), rel=0.01)


def test_faults_are_scored_on_windows_within_one_truth() -> None:
    truths = truths_of((0, 39, 0), (40, 69, 1), (70, 89, 255), (90, 119, 1))
    distance = {20: 0.5, 30: 1.1, 45: 9.0, 50: 1.5, 60: 1.1, 80: 9.0, 100: 0.4, 110: 1.0}
    distances = np.array(list(distance.values()), np.float32)
    found = judge_faults(
        Watched(np.array(list(distance)), distances, distances > 1, np.array([30, 80]), 10, 5, 0), truths
    )
    # The false alarm of 30 ms is still on when each fault begins, so it finds neither.
    assert found == Faults((2 + 1.5 + 0 + 1) / 8, 2, 0, 4, 2, 2, 1, 10, (30,), (40, 90), (None, None), masked=2)


def test_an_alarm_that_outlasts_its_fault_is_not_false_and_finds_no_other() -> None:
    truths = truths_of(
        (1, 100, 0), (101, 200, 1), (201, 300, 0), (301, 400, 1), (401, 449, 0), (450, 470, 1), (471, 550, 0)
    )
    ms = np.arange(10, 551, 10)
    distances = np.where((ms > 100) & (ms <= 200) | (ms > 300) & (ms <= 400), 2, 0.5).astype(np.float32)
    rings = (ms >= 140) & (ms < 240) | (ms >= 340) & (ms < 490) | (ms >= 540)
    watched = Watched(ms, distances, rings, np.array([140, 340, 540]), 10, 10, 30)
    found = judge_faults(watched, truths)
    wrong = [(own.first_ms, own.last_ms, own.truth) for own in list_wrong_alarms(found, watched, truths)]
    assert wrong == [(450, 470, 1), (500, 550, 0)]
    assert (found.found_after_ms, found.too_short) == ((39, 39, None), 1)
    assert (found.false_alarms_ms, found.false_windows) == ((540,), 2)


@pytest.mark.parametrize(
    ("between", "pause_ms", "is_read", "faults"),
    [(255, 2, True, 1), (255, 300, False, 1), (0, 30, True, 1), (0, 300, True, 2), (255, 300, True, 2)],
    ids=["seam", "no readings", "brief calm", "long calm", "long unknown time"],
)
def test_faults_are_one_unless_an_alarm_could_end_between_them(between, pause_ms, is_read, faults) -> None:
    resumed_ms = 201 + pause_ms
    truths = truths_of((1, 100, 0), (101, 200, 1), (201, resumed_ms - 1, between), (resumed_ms, 700, 1))
    ms = np.arange(10, 701, 10)
    ms = ms[is_read | (ms <= 200) | (ms >= resumed_ms)]
    watched = Watched(ms, np.zeros(len(ms), np.float32), ms < 0, ms[:0], 10, 10, 30)
    found = judge_faults(watched, truths)
    missed = [(one.first_ms, one.last_ms) for one in list_wrong_alarms(found, watched, truths)]
    assert found.faults == faults and missed == ([(101, 700)] if faults == 1 else [(101, 200), (resumed_ms, 700)])
