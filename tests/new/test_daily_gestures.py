"""Gesture projects in daily use: everyday movement, repeats, logs as recorded, and the narrow network."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.cli.new_signals import _choose_network, _false_alarms, _repeats, _rest_notes
from gossamer.errors import ExperimentError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.image.memory import board_sizes
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.new.signals import (
    Plan,
    Preview,
    Request,
    Stretch,
    Trial,
    make_plan,
    validation,
    windows,
    write_trace,
)
from gossamer.fleet.new.signals.logs import held_out_passages, training_passages
from gossamer.fleet.new.signals.movement import _periodic, _turned, movements
from gossamer.fleet.new.signals.recordings import Signals
from gossamer.fleet.new.signals.sensor import Sensor
from gossamer.fleet.new.signals.spacing import movement_in, quickest_repeat, spacing_of
from gossamer.fleet.new.signals.splitting import hold_out_events
from gossamer.fleet.new.signals.traces import as_trace, held_out_events
from gossamer.fleet.new.signals.writing import write_fleet_file
from gossamer.fleet.new.tables import write_weights
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.scoring.guesses import Mistake
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.fleet.twin.boards import Event
from gossamer.fleet.weights.starting import image_of
from gossamer.models.files import Recording
from gossamer.results.classes import ClassScores
from gossamer.spec.spotting import UNKNOWN
from tests.messages import mentions
from tests.new.signals import HEADER, gesture, lines, write, write_blocks
from tests.new.test_signals import plan_of, write_log


def plan_with(*movements: int, margin: int = 0) -> Plan:
    """Return a plan at 100 Hz whose classes move for so many readings, between still margins."""
    recordings = [
        Recording(np.pad((9 + take) * (-1.0) ** np.arange(length), margin)[:, None], f"g{length}", rate_hz=100)
        for length in movements
        for take in range(4)
    ]
    return make_plan(Signals(recordings, ("x",)), Request("events"))


def play(fleet: Path, stretches: list[Stretch], *overrides: str) -> tuple[Score, list[int]]:
    """Return a board's score, and when its firmware gave answers."""
    folder = fleet.parent / "played"
    folder.mkdir(exist_ok=True)
    write_trace(folder / "0.csv", HEADER.split(","), 100, 3, stretches)
    events: list[Event] = []
    request = TryRequest(fleet, overrides, None, folder, None, None, fleet.parent / "run", 0.8)
    (score,) = try_boards(request, print, lambda event, _: events.append(event)).scores
    return score, [event.ms for event in events if event.kind == Line.WINDOW and event.more[-1] != UNKNOWN]


def test_a_log_is_tested_as_recorded_and_its_pauses_are_not_learned(tmp_path: Path) -> None:
    write_log(tmp_path, "ms", 20)
    plan = plan_of(tmp_path)
    before, *played, after = held_out_events(plan, np.random.default_rng(0))
    recorded = np.concatenate([gesture("poke", 3), gesture("", 3, 200), gesture("wave", 3)])
    assert np.array_equal(np.concatenate([one.readings for one in played]), recorded)
    assert [(one.truth, one.gap_s) for one in played] == [("poke", 0), ("rest", 0), ("wave", 0)]
    assert (before.truth, after.truth, after.gap_s) == ("", "", 1) and len(after.readings) >= 96

    (log,) = plan.logs
    plan = replace(plan, split=replace(plan.split, training=[*log[:3], *log[4:]], tests=[log[3]]))
    assert held_out_passages(plan) == [log[3:5]] and training_passages(plan) == [log[:3], log[5:]]


def test_a_trace_in_memory_has_its_gaps_and_truths() -> None:
    trace = as_trace(plan_with(30, 40), [Stretch(np.ones((2, 1)), "g40", gap_s=2), Stretch(np.ones((1, 1)))])
    assert (trace.ms.tolist(), trace.truth.tolist()) == ([0, 10, 2020], [1, 1, 255])


def test_every_long_rest_is_learned_but_for_its_end() -> None:
    pokes = [Recording(gesture("poke", take), "poke") for take in range(4)]
    walk, chores = (Recording(gesture("", 0, length), "rest") for length in (512, 1000))
    split = hold_out_events([*pokes, walk, chores], 64, "rest")
    assert [len(one.readings) for one in split.training] == [60, 60, 60, 384, 750]
    assert [len(one.readings) for one in split.tests] == [60, 128, 250]
    assert np.array_equal(split.tests[-1].readings, chores.readings[750:])
    for mark in {"is_test": True}, {"person": "bob"}:
        others = [replace(one, **mark) for one in (pokes[0], chores)]
        own = [replace(one, person="ann") for one in (*pokes, walk)]
        assert hold_out_events([*own, *others], 64, "rest").tests == others


@pytest.mark.parametrize(
    ("lengths", "margin", "quickest", "spacing"),
    [
        ((82, 90), 20, 7.5 * 16, 7.5 * 16),  # Margins do not delay a repeat.
        ((20, 90), 0, 3.5 * 16, 3.5 * 16),  # Nor does a long gesture, beyond the recording of the short one.
        ((20, 90), 30, 3.5 * 16, 87 + 25),
        ((20, 30), 0, 16.5 * 4, 1.3 * 32),
    ],
)
def test_the_spacing_follows_the_movements(lengths: tuple[int, int], margin: int, quickest: int, spacing: int) -> None:
    plan = plan_with(*lengths, margin=margin)
    assert (quickest_repeat(plan), spacing_of(plan)) == pytest.approx((quickest, spacing))
    assert [mentions(line, "1.1 s", "spacing_s", "0.6") for line in _repeats(plan)] == ([True] if margin == 30 else [])


def test_a_tremor_after_a_brief_gesture_is_no_part_of_it() -> None:
    readings = np.concatenate([[0, 0, 9, -9, 9], 0.1 * (-1.0) ** np.arange(100)])[:, None]
    assert movement_in(plan_with(30, 40), readings) == range(2, 5)


def test_made_up_movement_is_faint_or_strong_and_swings_and_turns(tmp_path: Path) -> None:
    rng = np.random.default_rng(0)
    made = movements(plan_of(write_blocks(tmp_path)), 400, 64, rng)
    faint, strong = np.quantile(made.std(axis=1).max(axis=1), [0.05, 0.95])
    assert 0.01 < faint < 0.1 and 0.5 < strong < 1.5  # The gestures have about 0.9.
    assert 0.15 < np.mean(made[..., 2].mean(axis=1) < 0) < 0.35  # Half are in any pose, and half of those upside down.
    assert np.quantile(np.abs(np.linalg.norm(made.mean(axis=1), axis=1) - 1), 0.8) < 0.25  # Gravity stays.
    swings = _periodic((50, 3, 1000), 100, rng)
    power = np.square(np.abs(np.fft.rfft(swings * np.hanning(1000)))).sum(axis=1)
    assert (np.sort(power)[:, -12:].sum(axis=1) > 0.95 * power.sum(axis=1)).all()
    assert 0.8 < np.median(power.argmax(axis=1)) / 10 < 1.6
    gravity = _turned(np.tile([0.0, 3.0, 4.0], (50, 1, 1)), swings, rng)
    assert np.allclose(np.linalg.norm(gravity, axis=2), 5) and gravity.std(axis=1).mean() > 0.3


def test_a_false_alarm_is_no_missed_event() -> None:
    score = Score(events=8, alarms=1)
    score.confusion.wrong_events = [Mistake(10, 20, 0, 1), Mistake(30, 30, 255, 1), Mistake(40, 50, 1, 255)]
    assert Trial.of(score) == Trial(8, frozenset({10, 40}), 1)


@pytest.mark.parametrize(
    ("missed", "alarms", "is_taken"), [({1, 2, 3, 8, 9}, 5, True), ({7, 8, 9}, 0, False), (set(), 6, False)]
)
def test_the_narrow_network_must_be_as_good(missed: set[int], alarms: int, is_taken: bool) -> None:
    is_narrow, said = _choose_network((Trial(200, frozenset(missed), alarms), Trial(200, frozenset({1, 2, 3}), 3)))
    assert is_narrow == is_taken and mentions(" ".join(said), f"--network {'wide' if is_taken else 'narrow'}", "98.5%")
    assert not _choose_network(None)[0]


def test_a_narrow_network_without_a_rival_is_taken() -> None:
    is_narrow, said = _choose_network((Trial(200, frozenset({1}), 2), None))
    assert is_narrow and said[1].endswith("99.5% with 2 false alarms")


@pytest.mark.parametrize(("missed", "alarms", "trials"), [({1, 2}, 2, 1), ({1, 2, 3}, 0, 2), (set(), 3, 2)])
def test_the_wide_network_is_trained_only_if_it_could_win(
    missed: set[int], alarms: int, trials: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    narrow = Trial(200, frozenset(missed), alarms)
    hidden = []
    monkeypatch.setattr(validation, "_VARIATIONS", 20)
    monkeypatch.setattr(validation, "_MOVEMENTS", 20)
    for name in "event_samples", "board_score":
        monkeypatch.setattr(validation, name, lambda *_: None)
    monkeypatch.setattr(validation, "train_events", lambda fleet, *_: hidden.append(fleet.rules.network.parameters))
    monkeypatch.setattr(Trial, "of", lambda score: narrow)
    found = validation.compare_networks(plan_of(write_blocks(tmp_path)), None, seed=0)
    assert found == (narrow, narrow if trials == 2 else None)
    assert len(set(hidden)) == trials and hidden == sorted(hidden)


def test_few_recordings_are_varied_until_there_are_enough(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    plan = plan_of(write_blocks(tmp_path))
    monkeypatch.setattr(windows, "_SCENES", 120)
    assert len(plan.split.training) < 120
    assert sum(1 for _ in windows.recorded_windows(plan, np.random.default_rng(0))) == 120 * 12


def test_the_tremor_at_rest_runs_straight_between_random_knots() -> None:
    sensor = Sensor(np.ones(2), np.zeros(2), np.array([2.0, 3.0]), [], 0.0)
    rng = np.random.default_rng(5)
    white, tremor = np.exp(rng.uniform(np.log(0.001), np.log(0.1), (2, 1)) + rng.normal(0, 0.4, (2, 2)))
    knots = rng.normal(size=(2, 100 // rng.integers(4, 32) + 2))
    slow = np.array([np.interp(np.linspace(0, len(row) - 1, 100), range(len(row)), row) for row in knots]).T
    expected = [7, -1] + sensor.spread * (white * rng.normal(size=(100, 2)) + tremor * slow)
    assert np.allclose(sensor.rest(np.array([7.0, -1.0]), 100, np.random.default_rng(5)), expected, rtol=1e-14, atol=0)


@pytest.mark.parametrize(
    ("alarms", "everyday", "is_doubted", "rate"),
    [(5, None, True, ""), (6, None, True, "12"), (2, (2, 0.05), False, "40"), (0, (0, 0.01), True, "")],
)
def test_the_preview_warns_of_false_alarms(
    alarms: int, everyday: tuple[int, float] | None, is_doubted: bool, rate: str
) -> None:
    own = Score(alarms=everyday[0], quiet_h=everyday[1]) if everyday else None
    none = ClassScores(())
    found = Preview(9, 1, 1, 0.5, Score(alarms=alarms, quiet_h=0.5), own, none, none)
    said = " ".join([*_rest_notes(found), *_false_alarms(found)])
    assert ("rest.csv" in said) == is_doubted and ("warning" in said) == bool(rate) and rate in said


@pytest.mark.long
@pytest.mark.parametrize("window", [32, 64, 256, 1024])
@pytest.mark.parametrize("gestures", [1, 5, 19])
def test_six_channels_fit_into_100_kb(tmp_path: Path, window: int, gestures: int) -> None:
    classes = (*(f"g{number}" for number in range(gestures)), "rest")
    plan = plan_with(30, 40)
    sensor = replace(plan.sensor, counts_per_unit=np.ones(6))
    plan = replace(plan, channels=tuple("abcdef"), classes=classes, window=window, sensor=sensor)
    write_fleet_file(tmp_path / "fleet.toml", plan, is_blank=False, is_narrow=True)
    fleet = load_fleet(tmp_path / "fleet.toml")
    weights = np.zeros(fleet.rules.network.parameters, np.float32)
    write_weights(fleet.path, Given.of_fleet(fleet, np.ones((2, 219), np.float32), weights).dumps())
    image = image_of(load_fleet(fleet.path), {})
    assert 80_000 < board_sizes(image)[0] <= 100_000


def test_the_spacing_is_an_optional_block_for_events(tmp_path: Path) -> None:
    file = tmp_path / "fleet.toml"
    write_fleet_file(file, plan_with(30, 40), is_blank=True, is_narrow=False)
    scaling = np.ones((2, 34), np.float32)
    assert b"GSPC" not in build_fleet_image(load_fleet(file), scaling=scaling)
    assert b"GSPC\x0c\0\0\0\xf4\x01\0\0" in build_fleet_image(
        load_fleet(file, ["fleet.spacing_s=0.5"]), scaling=scaling
    )
    with pytest.raises(ExperimentError, match="spacing_s"):
        load_fleet(file, ["fleet.spacing_s=0.5", 'fleet.labels="state"'])


@pytest.mark.long
def test_a_board_counts_repeats_and_ignores_most_swings(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """Wide margins give a window of 1.28 s, and the gesture is repeated every 1.1 s."""
    for name in "poke", "wave":
        for take in range(8):
            readings = np.concatenate([gesture("", take, 30), gesture(name, take), gesture("", 9 + take, 30)])
            write(tmp_path / f"in/{name}/{take}.csv", lines(readings))
    write(tmp_path / "in/rest/0.csv", lines(gesture("lift", 0, 2000)))
    fleet = tmp_path / "p/fleet.toml"
    assert main(["new", str(fleet.parent), "--from", "arduino", str(tmp_path / "in"), "--verbose"]) == 0
    assert mentions(capsys.readouterr().out, "network: narrow", "rest.csv", "0 false alarms in 4 s")
    assert load_fleet(fleet).own.keep == 50

    def repeats(strengths: np.ndarray) -> list[Stretch]:
        pokes = (Stretch(gesture("poke", 20) * [strength, 1, 1], "poke") for strength in strengths)
        rest = Stretch(gesture("", 0, 200))
        return [rest, *(one for poke in pokes for one in (poke, Stretch(gesture("", 1, 50)))), rest]

    swings = [np.sin(2 * np.pi * hz * np.arange(1000) / 100)[:, None] for hz in (0.8, 1.3, 2)]
    walk = [Stretch(gesture("", 2, 1000) + swing * [0.6, 0.2, 0.1], gap_s=1) for swing in swings]
    score, answers = play(fleet, [*walk, *repeats(np.ones(20))])
    assert score.found == len(answers) - score.alarms == 20
    assert score.alarms <= 6  # This is a known limit: of 41 pure swings along the gesture's axis, a few fire.
    assert len(play(fleet, repeats(np.ones(20)), "fleet.spacing_s=0")[1]) < 15
    # Of fading gestures, the debounce time drops the unclear ones, in the firmware as in the score.
    fading = repeats(np.geomspace(1, 0.1, 80))
    score, answers = play(fleet, fading, "fleet.debounce_s=100")
    assert 1 < score.found == len(answers) < len(play(fleet, fading, "fleet.debounce_s=0")[1])


@pytest.mark.long
def test_a_blank_board_that_is_taught_at_once_falls_silent_on_a_desk(tmp_path: Path) -> None:
    fleet = tmp_path / "p/fleet.toml"
    assert main(["new", str(fleet.parent), "--from", "arduino", str(write_blocks(tmp_path / "in")), "--blank"]) == 0
    stretches = []
    for take, name in enumerate(["poke", "wave"] * 3):
        stretches += [Stretch(gesture(name, take)), Stretch(gesture("", take, 50), lesson=name)]
        stretches.append(Stretch(gesture("", take, 10), gap_s=3))
    stretches += [Stretch(gesture("", 7, 12000)), Stretch(gesture("wave", 9), "wave"), Stretch(gesture("", 8, 200))]
    score, answers = play(fleet, stretches, "fleet.traces.scored_from_s=55")
    assert (score.found, score.alarms) == (1, 0) and not [ms for ms in answers if 55_000 < ms < 145_000]
