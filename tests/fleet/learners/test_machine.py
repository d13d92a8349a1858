"""A board on a machine: alarms that last, drift and wear, a machine that is off, and a real fan."""

from __future__ import annotations

import json
import re
import runpy
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from numpy.typing import NDArray

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image, fleet_words, scaling_of
from gossamer.fleet.protocol.journal import SAMPLE
from gossamer.fleet.protocol.owner import Owner
from gossamer.fleet.replay.fetch import Fetcher
from gossamer.fleet.replay.replay import replay
from gossamer.spec.constants import Ask
from gossamer.spec.front import to_bytes
from gossamer.spec.holding import hold_alarms
from gossamer.spec.learners import anomaly
from gossamer.spec.learners.anomaly import ANOMALY
from tests.archives import unpack
from tests.compatibility.releases import archive_of
from tests.fleet.broker.test_owner import built_in, carry
from tests.fleet.learners.test_anomaly import windows
from tests.fleet.sensors import APP, open_air, write_files
from tests.fleet.trial.test_commands import needs_emulator
from tests.outside import outside

CHANNELS, LEARNED = 48, 30
LEVELS = f"""
name = "machine"
[fleet]
learn_normal_s = {LEARNED}
front = {{ kind = "raw", channels = {CHANNELS}, rate_hz = 1, window = 1, step = 1 }}
scaling = "traces"
"""
FOLLOWS = ("fleet.hold_s=5", "fleet.follow_drift=0.5")
VIBRATION = """
name = "machine"
[fleet]
learn_normal_s = 18
hold_s = 3
front = { kind = "motion", channels = 2, rate_hz = 64, window = 32, step = 32, mean_of = 4 }
scaling = "traces"
"""


def write_levels(folder: Path, *knots: tuple[int, float]) -> NDArray[np.int16]:
    """Write one reading per second, with a noise of 100 around a level that passes through (second, level)."""
    seconds, levels = zip(*knots, strict=True)
    level = np.interp(np.arange(seconds[-1]), seconds, levels)
    readings = np.random.default_rng(3).normal(level[:, None], 100, (len(level), CHANNELS)).astype(np.int16)
    lines = [f"{1000 * at},{','.join(map(str, row))}\n" for at, row in enumerate(readings)]
    write_files(folder, {"0.csv": f"ms,{','.join(f'c{at}' for at in range(CHANNELS))}\n{''.join(lines)}"}, LEVELS)
    return readings


def features_of(readings: NDArray[np.int16], run: Path) -> NDArray[np.uint8]:
    return to_bytes(readings.astype(np.float32), *scaling_of(FleetFolder.read(run).image))


def try_fleet(folder: Path, capfd: pytest.CaptureFixture[str], *options: str) -> tuple[list[dict[str, Any]], str]:
    places = ["--app", str(APP), "-o", str(folder / "run")]
    assert main(["fleet", "try", str(folder / "fleet.toml"), *places, "--json", *options]) == 0
    told, said = capfd.readouterr()
    return json.loads(told)["boards"], said


def test_drift_worked_by_hand() -> None:
    line = np.array([[0], [10], [20], [30], [40], [50], [60]], np.uint8)  # its limit is 1750
    near, far = np.full((8, 1), 72, np.uint8), np.full((8, 1), 80, np.uint8)  # they score 1652 and 2900
    found = anomaly.distances(line, near, drift_percent=3, calm=2)
    assert (1652 / found).round().tolist() == [1750, 1767, 1767, 1785, 1785, 1802, 1802, 1802]
    assert (2900 / anomaly.distances(line, far, 100, 2)).round().tolist() == [1750] * 8, "an anomaly is not followed"
    found = anomaly.distances(line, np.array([[72], [72], [55], [55], [55]], np.uint8), 100, 1)
    assert (275 / found[2:]).round().tolist() == [1767, 1750, 1750], "the limit returns with the machine"


@pytest.mark.parametrize(
    ("options", "name"),
    [
        (["fleet.follow_drift=2.5"], "follow_drift"),
        (["fleet.follow_drift=-0.1"], "follow_drift"),
        (["fleet.follow_drift=0.1", "fleet.keep=385"], "384"),
    ],
)
def test_drift_that_cannot_be_followed_is_refused(options: list[str], name: str, tmp_path: Path) -> None:
    with pytest.raises(ExperimentError, match=name):
        load_fleet(write_files(tmp_path, {}, LEVELS), options)


def test_a_hold_time_and_drift_keep_the_samples(tmp_path: Path) -> None:
    file, scaling = write_files(tmp_path, {}, LEVELS), np.ones((2, CHANNELS), np.float32)
    old, new = (load_fleet(file, options) for options in (["fleet.hold_s=0"], FOLLOWS))
    plain, follows = (build_fleet_image(fleet, scaling=scaling) for fleet in (old, new))
    assert follows.endswith(b"GDRF\x0c\0\0\0\x32\0\0\0") and b"GDRF" not in plain
    assert fleet_words(plain) == fleet_words(follows)


@pytest.mark.long
def test_warming_up_is_followed_but_wear_is_not_with_the_bits_of_numpy(tmp_path: Path) -> None:
    readings = write_levels(tmp_path, (0, 0), (LEARNED, 0), (100, 50), (500, 115), (600, 115), (1800, 220))
    with open_air(tmp_path / "fleet.toml", tmp_path / "run", *FOLLOWS) as air:
        found = windows(air, len(readings) - 1)[LEARNED:]
    features = features_of(readings, tmp_path / "run")
    samples, later = features[:LEARNED], features[LEARNED : LEARNED + len(found)]
    followed, fixed = (
        anomaly.distances(samples, later, 50, anomaly.calm_windows(1, 1)),
        anomaly.distances(samples, later),
    )
    assert [event.more[0] for event in found] == followed.tolist()
    assert [event.values[0] for event in found] == hold_alarms(followed > 1, 1000, 5000).tolist()
    assert hold_alarms(fixed > 1, 1000, 5000)[: 600 - LEARNED].any(), "without the option, warming up is an alarm"
    assert min(event.ms for event in found if event.more[2] == ANOMALY) > 600_000
    assert np.max(fixed / followed) == pytest.approx(1.5, abs=0.001) and all(event.values[0] for event in found[-300:])
    assert [board.difference for board in replay(FleetFolder.read(tmp_path / "run"))] == [None]


@pytest.mark.long
def test_restarts_keep_the_drift_and_do_not_move_its_bound(tmp_path: Path) -> None:
    readings = write_levels(tmp_path, (0, 0), (LEARNED, 0), (100, 50), (500, 115), (800, 115), (2000, 220))
    with open_air(tmp_path / "fleet.toml", tmp_path / "run", *FOLLOWS) as air:
        found = []
        for until_s in range(600, 2000, 100):
            found += [event for event in windows(air, until_s) if event.values[1]]
            air.stop(air.boards[0])
            air.start(air.boards[0])
    features, seconds = features_of(readings, tmp_path / "run"), np.array([event.ms // 1000 for event in found])
    raised = anomaly.distances(features[:LEARNED], features[seconds]) / [event.more[0] for event in found]
    assert np.median(raised[(seconds > 600) & (seconds < 610)]) > 1.2 and raised.max() < 1.501
    rings = np.array([event.values[0] for event in found])
    assert not rings[seconds < 800].any() and rings[(seconds > 1710) & (seconds % 100 > 10)].all()


@pytest.mark.long
def test_a_board_that_learns_again_has_no_drift_from_before(tmp_path: Path) -> None:
    readings = write_levels(tmp_path, (0, 0), (LEARNED, 0), (100, 80), (300, 100), (400, 100))
    with open_air(tmp_path / "fleet.toml", tmp_path / "run", *FOLLOWS) as air:
        built, key = built_in(tmp_path / "run")
        fetcher = Fetcher(key, {0})
        carry(air, fetcher, 300_000)
        air.boards[0].coming.append(Owner(key).ask(0, fetcher.there[0], Ask.FORGET, bytes(2)))
        windows(air, 302 + LEARNED)
        air.stop(air.boards[0])
        air.start(air.boards[0])
        found = [event for event in windows(air, 340) if event.values[1]][:4]
    samples = np.array([list(note[SAMPLE.size :]) for note in replay(built)[0].samples], np.uint8)
    features = features_of(readings, tmp_path / "run")[[event.ms // 1000 for event in found]]
    assert len(found) == 4 and [event.more[0] for event in found] == anomaly.distances(samples, features).tolist()


@pytest.mark.long
@needs_emulator
def test_an_emulated_board_follows_drift_with_the_same_bits(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """On the emulator `try` fails unless every answer, with its distance, is that of the board on this machine."""
    readings = write_levels(tmp_path, (0, 0), (LEARNED - 1, 0), (LEARNED, 70), (70, 70), (71, 300), (80, 300))
    (board,), said = try_fleet(tmp_path, capfd, "--on=emu", *(f"--set={option}" for option in FOLLOWS))
    assert board["emulated"] and "76.00 s  board 0  anomaly" in said
    features = features_of(readings, tmp_path / "run")
    followed, fixed = (anomaly.distances(features[:LEARNED], features[LEARNED:], most, 5) for most in (50, 0))
    assert (followed < fixed).any()


def write_vibration(*states: tuple[float, int]) -> str:
    """Return the trace of a machine that hums with each amplitude for so many seconds."""
    amplitude = np.repeat([amplitude for amplitude, _ in states], [64 * seconds for _, seconds in states])
    hum = amplitude * np.sin(2 * np.pi * 12 * np.arange(len(amplitude)) / 64)
    readings = np.random.default_rng(4).normal(hum[:, None], 20, (len(hum), 2)).astype(int)
    return "ms,x,y,truth\n" + "".join(f"{1000 * at / 64},{x},{y},normal\n" for at, (x, y) in enumerate(readings))


@pytest.mark.long
def test_a_machine_that_is_switched_off_has_a_defined_result(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    lives = {
        "off while it learns": [(0, 20), (200, 10)],
        "off soon": [(200, 4), (0, 26)],
        "off for a part": [(200, 13), (0, 5), (200, 5), (0, 7)],
        "off later": [(200, 20), (0, 10)],
        "louder later": [(200, 20), (900, 10)],
    }
    traces = {f"{board}.csv": write_vibration(*states) for board, states in enumerate(lives.values())}
    write_files(tmp_path, traces, VIBRATION)
    boards, said = try_fleet(tmp_path, capfd)
    assert [len(board["faults"]["false_alarms_ms"]) for board in boards] == [1, 0, 0, 1, 1]
    assert [any("been off" in note for note in board["notes"]) for board in boards] == [True, True, False, False, False]
    assert re.findall(r"board (\d) .*switched off", said) == ["3"]


@pytest.mark.long
def test_the_starter_of_0_7_on_a_real_fan(tmp_path: Path) -> None:
    """One board is only switched between speeds. The other sees all later seconds, and then a coin at each speed."""
    with np.load(outside("senses/data/fan/fan.npz")) as fan:
        seconds = {name: 4 * fan[name].astype(np.int64) for name in fan}  # that starter has 8,192 counts per g
    with archive_of("91e00c30", "benchmarks/machines.py", "examples/start/machine") as archive:
        unpack(archive, tmp_path)
    starter = tmp_path / "examples/start/machine"
    with pytest.raises(SystemExit, match=r"^0$"):
        runpy.run_path(str(starter / "make_traces.py"), run_name="__main__")
    benchmark = runpy.run_path(str(tmp_path / "benchmarks/machines.py"))
    later = ("low", "high", "off", "med", "low", "off", "high", "med", "off")
    parts = [seconds[name][:60] for name in ("off", "low", "med", "high")]
    parts += [seconds[name][60 + 15 * at : 80 + 15 * at] for at, name in enumerate(later)]
    benchmark["write_trace"](tmp_path / "home/0.csv", [(part.reshape(-1, 3), "normal") for part in parts])
    benchmark["write_trace"](tmp_path / "home/1.csv", benchmark["fan_life"](seconds, 0))
    switched, worn = benchmark["try_starter"](starter, tmp_path / "home", "--app", str(APP))
    assert switched["normal_ms"] > 180_000 and (switched["false_alarms_ms"], switched["false_windows"]) == ([], 0)
    assert worn["normal_ms"] > 600_000 and worn["false_alarms_ms"] == []
    assert worn["faults_found"] == 3 and all(15_000 <= ms <= 60_000 for ms in worn["found_after_ms"])
