"""The front end `vibration` with `learn_normal_s`: following, "changed" and "louder", bad sensors, and the scores."""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import groupby
from pathlib import Path

import jinja2
import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.fleet.broker.home_assistant import discovery
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.build import table_of
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.scoring.machines.clipping import clipping_notes
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.spec.constants import Note
from gossamer.spec.front import to_bytes
from gossamer.spec.watching import Watch
from tests.fleet.fronts import assert_forms_agree
from tests.fleet.sensors import APP, KEY, notes_of, write_files
from tests.hil.idf.nodes import Board
from tests.hil.idf.project import build
from tests.link.test_mqtt import until
from tests.messages import mentions
from tests.outside import outside

ROOT = Path(__file__).parents[3]
FLEET = 'name = "machine"\n[fleet]\nlearn_normal_s = 60\nfront = { kind = "vibration" }\nscaling = "traces"\n'
MOTION = 'fleet.front={ kind = "motion", channels = 3, rate_hz = 1000, window = 512, step = 512, mean_of = 8 }'
NORMAL, LOUDER, CHANGED = 0, 1, 2
ONE_G = 2048
FORGETS_AFTER_460_S = """
#include "freertos/task.h"
#include "gossamer.h"
void app_main(void)
{
    static const gossamer_app_t app = {0};
    gossamer_start(&app);
    vTaskDelay(pdMS_TO_TICKS(460000));
    gossamer_forget(0);
}
"""


def seconds(count, rate_hz=1000):
    return np.arange(count * rate_hz) / rate_hz


def motor(time_s, gain=1.0, turns_hz=23.0):
    """Return the readings of a motor with three harmonics, whose gain and speed may vary."""
    draw = np.random.default_rng(1)
    angle = 2 * np.pi * np.cumsum(turns_hz + 0 * time_s) * time_s[1]
    tones = sum(g * np.sin(order * angle + draw.uniform(0, 6, (3, 1))) for order, g in enumerate((0.05, 0.03, 0.02), 1))
    return ONE_G * ((gain * (tones + 0.02 * draw.standard_normal(tones.shape, np.float32))).T + np.array([0, 0, 1]))


def during(time_s, from_s, to_s):
    return (time_s >= from_s) & (time_s < to_s)


def trace_of(readings, pressed_s=()):
    rows = len(readings)
    said = np.full(rows, NOBODY, np.uint8)
    truth = said.copy()
    said[[1000 * at_s for at_s in pressed_s]] = NORMAL
    counts = np.rint(readings).clip(-32768, 32767).astype(np.int16)
    pins = np.full(rows, 2**64 - 1, np.uint64)
    return Trace("0", np.arange(rows, dtype=np.uint32), counts, np.ones(rows, np.bool_), pins, said, truth)


@contextmanager
def board(folder, readings, pressed_s=(), options=()) -> Iterator[Air]:
    fleet = load_fleet(write_files(folder, {}, FLEET), options)
    (folder / "run").mkdir()
    image = FleetFolder.write(folder / "run", fleet, build_fleet_image(fleet), 1).image
    with Air(build_board(APP), image, KEY, [trace_of(readings, pressed_s)], folder / "run") as air:
        air.step_ms = 10_000
        yield air


def play(folder, readings, pressed_s=(), options=()):
    with board(folder, readings, pressed_s, options) as air:
        return list(air.run(len(readings) - 1))


def watched(events):
    return [event for event in events if event.kind == "W" and event.values[1] > 0]


def states(events):
    """Return each state that the board went through, with the second in which it began."""
    return [(state, next(run).ms // 1000) for state, run in groupby(watched(events), lambda event: event.values[0])]


def log(events):
    return "\n".join(event.values[0] for event in events if event.kind == "T")


def assert_numpy_agrees(folder, readings, events, sensitivity_percent=100):
    front = load_fleet(folder / "fleet.toml").own.front.definition
    single = to_bytes(front.read(trace_of(readings).windows(1000, 512, 512))[0], *front.scaling()).astype(int)
    features = ((np.lib.stride_tricks.sliding_window_view(single, 8, axis=0).sum(-1) + 4) // 8).astype(np.uint8)
    found = watched(events)
    watch = Watch(front, 8, 15_000, features[: 14 * 8 : 8], sensitivity_percent)
    expected = [watch.take(row) for row in features[-len(found) :]]
    assert [(event.values[0], event.more[0]) for event in found] == [(one.state, one.distance) for one in expected]
    return watch


def write_csv(folder, time_s, readings, is_faulty):
    rows = zip(np.rint(1000 * time_s).astype(int).tolist(), readings.astype(int).tolist(), is_faulty, strict=True)
    lines = "".join(f"{ms},{x},{y},{z},{'anomaly' if faulty else 'normal'}\n" for ms, (x, y, z), faulty in rows)
    return write_files(folder, {"0.csv": f"ms,x,y,z,truth\n{lines}"}, FLEET)


def test_features_are_half_decibels_at_any_loudness(tmp_path):
    front = load_fleet(write_files(tmp_path, {}, FLEET)).own.front.definition
    tone = np.sin(2 * np.pi * 14 * np.arange(512) / 512)  # This is 27 Hz, in the middle of the fifth band.
    windows = np.array([np.outer(amplitude * tone, [1, 0, 0]) for amplitude in (30, 300, 30_000)])
    features = to_bytes(front.read(np.rint(windows).astype(np.int16))[0], *front.scaling())
    assert features[:, 0].tolist() == [89, 129, 209], "20 log10(64 * amplitude^2 / 2)"
    assert features[:, 1:25].argmax(axis=1).tolist() == [4, 4, 4]


@pytest.mark.long
@pytest.mark.parametrize("rate_hz", [1000, 200, 50])
def test_the_front_end_has_the_bits_of_numpy(rate_hz, tmp_path):
    fleet = load_fleet(write_files(tmp_path, {}, FLEET), [f"fleet.front.rate_hz={rate_hz}"])
    window = fleet.own.front.window
    spread = np.array([0, 1, 30, 1000, 100_000])[:, None, None]
    windows = spread * np.random.default_rng(2).normal(size=(5, window, 3)) + (-700, 0, 2000)
    assert_forms_agree(fleet, windows.clip(-32768, 32767).astype(np.int16))


def test_an_older_fleet_keeps_its_classes_and_gets_one_hint(tmp_path):
    file = write_files(tmp_path, {}, FLEET)
    old, new = load_fleet(file, [MOTION]), load_fleet(file)
    assert (old.own.classes, old.own.hold_ms) == (("normal", "anomaly"), 15_000)
    assert (new.own.classes, new.own.hold_ms) == (("normal", "louder", "changed"), 15_000)
    (hint,) = cautions(old, build_fleet_image(old, scaling=np.ones((2, 51), np.float32)), 1)
    assert mentions(hint, "vibration") and not list(cautions(new, build_fleet_image(new), 1))
    with pytest.raises(ExperimentError, match="follow_drift"):
        load_fleet(file, ["fleet.follow_drift=0.12"])


def test_home_assistant_gets_the_level_and_the_band(tmp_path):
    _, message = discovery(load_fleet(write_files(tmp_path, {}, FLEET)), "machine", 0, 60_000)
    components = message["components"]
    state = {"guess": CHANGED, "level": -35, "band": [26, 32]}
    keys = ("anomaly", "changed", "level", "band")
    shown = [jinja2.Template(components[key]["value_template"]).render(value_json=state) for key in keys]
    assert shown == ["OFF", "ON", "-3.5", "26 to 32 Hz"] and components["level"]["state_class"] == "measurement"


@pytest.mark.long
def test_warming_up_is_followed_and_wear_is_louder_with_the_bits_of_numpy(tmp_path):
    time_s = seconds(1000)
    decibels = np.interp(time_s, [60, 300, 420, 1000], [0, -4, -4, 8])
    readings = motor(time_s, 10 ** (decibels / 20), np.interp(time_s, [60, 300], [23, 24]))
    readings[:, 0] += 800 * np.sin(2 * np.pi * 140 * time_s) * during(time_s, 330, 370)
    events = play(tmp_path, readings)
    went = states(events)
    assert [state for state, _ in went] == [NORMAL, LOUDER, NORMAL, LOUDER]
    assert 345 <= went[1][1] <= 352 and 850 < went[3][1] < 950, "the wear reaches 6 dB at 903 s"
    assert mentions(log(events), "differs most between", "Hz")

    watch = assert_numpy_agrees(tmp_path, readings, events)
    saved = len(notes_of(tmp_path / "run/0", Note.SAMPLE)) - 14
    assert 0 < saved <= 940 // 60 + 1 and saved < len(watch.followed), "flash gets at most one sample per minute"
    assert [each.difference for each in replay(FleetFolder.read(tmp_path / "run"))] == [None]


@pytest.mark.slow
def test_a_fast_drift_is_followed_only_in_the_first_hour(tmp_path):
    """The motor loses 5 dB within four minutes twice, and then gains the second 5 dB back."""
    time_s = seconds(4200)
    readings = motor(
        time_s, 10 ** (np.interp(time_s, [100, 340, 3700, 3940, 4050, 4060], [0, -5, -5, -10, -10, -5]) / 20)
    )
    events = play(tmp_path, readings)
    went = states(events)
    assert [state for state, _ in went] == [NORMAL, CHANGED, NORMAL] and 3800 < went[1][1] < 3960
    assert_numpy_agrees(tmp_path, readings, events)


@pytest.mark.long
def test_a_level_that_wavers_around_its_limit_is_one_alarm(tmp_path):
    time_s = seconds(600)
    decibels = np.interp(time_s, [60, 240, 540, 545], [0, 6.2, 6.2, 0])
    readings = motor(time_s, 10 ** ((decibels + during(time_s, 240, 540) * np.sin(2 * np.pi * time_s / 100)) / 20))
    events = play(tmp_path, readings)
    went = states(events)
    assert [state for state, _ in went] == [NORMAL, LOUDER, NORMAL] and went[2][1] > 540
    assert_numpy_agrees(tmp_path, readings, events)


@pytest.mark.long
def test_a_change_stays_until_it_goes_away_or_is_accepted(tmp_path):
    time_s = seconds(620)
    has_changed = during(time_s, 80, 380) | (time_s > 440)
    went = states(play(tmp_path, motor(time_s, np.where(has_changed, 0.6, 1)), pressed_s=[500]))
    assert [state for state, _ in went] == [NORMAL, CHANGED, NORMAL, CHANGED, NORMAL]
    assert 95 <= went[1][1] <= 102 and 395 <= went[2][1] <= 402 and went[4][1] > 500


@pytest.mark.long
def test_bursts_are_one_alarm_but_a_bump_is_none(tmp_path):
    time_s = seconds(560)
    is_loud = during(time_s, 70, 75) | (during(time_s, 210, 450) & (time_s % 30 < 4))
    went = states(play(tmp_path, motor(time_s, np.where(is_loud, 10, 1))))
    assert [state for state, _ in went] == [NORMAL, LOUDER, NORMAL]
    assert 270 < went[1][1] < 370 and went[2][1] > 424


@pytest.mark.long
@pytest.mark.parametrize(("kept", "state"), [(0, CHANGED), (1, LOUDER)], ids=["moves", "is added"])
def test_a_tone_is_louder_only_if_it_is_added(kept, state, tmp_path):
    """An added tone raises the level by only 3 dB, so the bands decide."""
    time_s = seconds(130)
    first, second = (np.sin(2 * np.pi * hz * time_s) for hz in (40, 80))
    readings = motor(time_s, 0.2) + 400 * np.where(time_s < 80, first, kept * first + second)[:, None]
    events = play(tmp_path, readings)
    assert [each for each, _ in states(events)] == [NORMAL, state]
    assert_numpy_agrees(tmp_path, readings, events)


@pytest.mark.long
@pytest.mark.parametrize(
    ("percent", "decibels", "state"),
    [(100, 3, CHANGED), (25, 3, NORMAL), (25, 8, LOUDER), (100, 1.5, NORMAL), (200, 1.5, CHANGED)],
)
def test_the_sensitivity_moves_the_notice_but_not_the_alarm(percent, decibels, state, tmp_path):
    time_s = seconds(130)
    readings = motor(time_s, np.where(time_s < 80, 1, 10 ** (decibels / 20)))
    events = play(tmp_path, readings, options=[f"fleet.sensitivity={percent / 100}"])
    last_state, since_s = states(events)[-1]
    assert last_state == state and (since_s > 80) == (state != NORMAL)
    assert_numpy_agrees(tmp_path, readings, events, percent)


@pytest.mark.parametrize("options", [["fleet.sensitivity=0"], ["fleet.sensitivity=3"], ["fleet.sensitivity=2", MOTION]])
def test_a_sensitivity_that_cannot_work_is_refused(options, tmp_path):
    with pytest.raises(ExperimentError, match="sensitivity"):
        load_fleet(write_files(tmp_path, {}, FLEET), options)


@pytest.mark.long
def test_forgetting_drops_the_followed_samples(tmp_path):
    """The board follows the motor down by 5 dB and up again. Once it has learned anew, a jump to there is a change."""
    time_s = seconds(660)
    readings = motor(time_s, 10 ** (np.interp(time_s, [60, 400, 440, 441, 600, 601], [0, -5, -5, 0, 0, -5]) / 20))
    app = tmp_path / "forgets.c"
    app.write_text(FORGETS_AFTER_460_S)
    image = build_fleet_image(load_fleet(write_files(tmp_path, {}, FLEET)))
    with Air(build_board(app), image, KEY, [trace_of(readings)], tmp_path) as air:
        air.step_ms = 10_000
        events = list(air.run(659_000))
    went = states(events)
    assert "relearns" in log(events) and [state for state, _ in went] == [NORMAL, CHANGED] and went[1][1] > 600


def saturate(readings):
    return readings * (400, 1, 1)


def stick(readings):
    return readings * (1, 0, 1) + (0, 77, 0)


def fall_off(readings):
    return readings[:, ::-1]


@pytest.mark.long
@pytest.mark.parametrize(("spoil", "word"), [(saturate, "saturates"), (stick, "stuck"), (fall_off, "fallen off")])
def test_a_bad_sensor_has_its_message_and_is_never_learned(spoil, word, tmp_path):
    time_s = seconds(300)
    readings = motor(time_s)
    is_bad = during(time_s, 20, 60) | (time_s >= 160)
    readings[is_bad] = spoil(readings[is_bad])
    events = play(tmp_path, readings, pressed_s=[200])
    warnings = {line for line in log(events).splitlines() if "nothing is learned" in line}
    assert len(warnings) == 1 and word in warnings.pop()
    went = states(events)
    assert went[0][0] == NORMAL and 95 < went[0][1] < 110, "the learning time waits for the sensor"
    assert went[-1][0] != NORMAL and went[-1][1] < 190 and "this is not learned as normal" in log(events)


@pytest.mark.long
def test_a_board_waits_for_a_machine_that_is_off(tmp_path):
    time_s = seconds(300)
    noise = np.random.default_rng(5).normal(0, 14, (len(time_s), 3))
    events = play(tmp_path, motor(time_s, during(time_s, 100, 250)) + noise)
    went = states(events)
    assert "seems to be off" in log(events) and "vibrates far less" in log(events)
    assert [state for state, _ in went] == [NORMAL, CHANGED] and 160 < went[0][1] < 190 and went[1][1] > 250


@pytest.mark.long
@pytest.mark.parametrize(("gain", "state"), [(4, LOUDER), (0.6, CHANGED)])
def test_a_report_outlasts_a_restart(gain, state, tmp_path):
    time_s = seconds(240)
    with board(tmp_path, motor(time_s, np.where(during(time_s, 80, 200), gain, 1))) as air:
        assert states(air.run(120_000))[-1][0] == state
        air.stop(air.boards[0])
        air.start(air.boards[0])
        events = list(air.run(239_000))
    went = states(events)
    assert [each for each, _ in went] == [state, NORMAL] and went[0][1] < 127 and went[1][1] > 200
    assert "restarted" in log(events)


@pytest.mark.long
@pytest.mark.realtime
def test_a_fifo_is_drained_and_no_window_spans_lost_readings(tmp_path):
    image = build_fleet_image(load_fleet(write_files(tmp_path, {}, FLEET), ["fleet.front.mean_of=1"]))
    node = Board(tmp_path, build(tmp_path, {}, Path(__file__).with_name("fifo_app.c")), 0, image, KEY, table_of(4))
    try:
        node.start({})
        until(lambda: re.search(r"step 5: \d+ windows", node.said), 30)
    finally:
        node.cut()
    assert re.findall(r"step \d: (\d+) windows", node.said) == ["2", "3", "3", "4", "4", "5"]


def test_clipped_features_get_a_warning(tmp_path):
    fleet = load_fleet(write_files(tmp_path, {}, FLEET), [MOTION])
    scaling = np.repeat(np.array([[12], [16]], np.float32), 51, axis=1)
    quiet, loud = (trace_of(motor(seconds(3), gain)) for gain in (0.2, 30))
    assert not list(clipping_notes(fleet, quiet, scaling))
    assert mentions(next(clipping_notes(fleet, loud, scaling)), "clipped", "fleet.scaling")


@pytest.mark.long
def test_a_fault_during_a_false_alarm_is_not_found(tmp_path, capfd):
    """The recording has 200 Hz, which is resampled."""
    time_s = seconds(200, 200)
    file = write_csv(tmp_path, time_s, motor(time_s, np.where(time_s > 100, 0.5, 1)), time_s > 160)
    command = ["fleet", "try", str(file), "--app", str(APP), "-o", str(tmp_path / "run")]
    assert main([*command, "--json"]) == 0
    printed = capfd.readouterr()
    faults = json.loads(printed.out)["boards"][0]["faults"]
    assert (len(faults["false_alarms_ms"]), faults["louder_alarms_ms"]) == (1, [])
    assert (faults["faults"], faults["faults_found"], faults["masked"]) == (1, 0, 1)
    assert faults["false_windows"] / faults["normal_windows"] == pytest.approx(42 / 102, abs=0.04)
    assert "above 100 Hz" in printed.err
    assert main(command) == 0
    assert "healthy time in alarm" in capfd.readouterr().out


@pytest.mark.slow
def test_a_fault_that_is_stored_as_many_files_counts_once(tmp_path, capfd, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_files(tmp_path, {}, FLEET)
    for name, gain, files in ("normal", 1, 30), ("anomaly", 4, 12):
        Path("recorded", name).mkdir(parents=True)
        for number, readings in enumerate(np.split(motor(seconds(5 * files), gain), files)):
            rows = np.column_stack([np.arange(5000), readings])
            np.savetxt(f"recorded/{name}/{number:02}.csv", rows, "%d", ",", header="ms,x,y,z", comments="")
    assert main(["fleet", "traces", "recorded"]) == 0
    capfd.readouterr()
    assert main(["fleet", "try", "fleet.toml", "--app", str(APP), "--json"]) == 0
    faults = json.loads(capfd.readouterr().out)["boards"][0]["faults"]
    assert (faults["faults"], faults["faults_found"]) == (1, 1) and 15_000 < faults["found_after_ms"][0] < 25_000
    assert faults["normal_ms"] > 45_000, "windows that span two healthy files count as healthy time"


@pytest.mark.long
def test_the_cold_start_of_a_real_fan_that_was_taught_warm_is_not_louder(tmp_path, capfd):
    file = write_files(tmp_path, {"0.csv.gz": outside("unseen/cold_start/0.csv.gz").read_bytes()}, FLEET)
    options = ["--app", str(APP), "-o", str(tmp_path / "run"), "--set", "fleet.learn_normal_s=240", "--json"]
    assert main(["fleet", "try", str(file), *options]) == 0
    faults = json.loads(capfd.readouterr().out)["boards"][0]["faults"]
    assert faults["normal_ms"] > 30_000 and faults["louder_windows"] == 0


@pytest.fixture
def real_fan(monkeypatch):
    """The fan changes its speed every 20 s, and at last gets a coin on a blade at each speed."""
    with np.load(outside("senses/data/fan/fan.npz")) as fan:
        recorded = {name: fan[name] / ONE_G for name in fan}
    monkeypatch.syspath_prepend(ROOT / "benchmarks")
    monkeypatch.delitem(sys.modules, "machines", raising=False)
    import machine_recordings
    import machines

    healthy = {speed: recorded[speed] for speed in ("off", "low", "med", "high")}
    faulty = {speed: recorded[f"{speed}_coin"] for speed in ("high", "med", "low")}
    trace = machines.trace_of(machine_recordings.switched_life("fan", healthy, faulty))
    return machines.run_board(load_fleet(machines.STARTER), trace)


@pytest.mark.long
def test_the_starter_on_a_real_fan(real_fan):
    assert real_fan.normal_ms > 600_000 and (real_fan.false_alarms_ms, real_fan.false_windows) == ((), 0)
    _, at_medium_speed, at_low_speed = real_fan.found_after_ms
    assert 15_000 <= at_medium_speed <= 60_000 and 15_000 <= at_low_speed <= 60_000


@pytest.mark.long
@pytest.mark.xfail(reason="it resembles healthy drift (docs/results/senses.md)", raises=AssertionError, strict=False)
def test_the_starter_finds_the_coin_at_high_speed(real_fan):
    assert real_fan.found_after_ms[0] is not None
