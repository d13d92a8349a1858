"""The front end `impact` does not depend on how a sensor is mounted (SPEC.md 15.2)."""

from __future__ import annotations

import runpy
from pathlib import Path

import numpy as np
import pytest

from gossamer.errors import GossamerError
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.spec.constants import Front
from gossamer.spec.front import features
from gossamer.starters import begin
from tests.fleet.front_ends.test_front import windows
from tests.fleet.fronts import assert_forms_agree
from tests.outside import outside

# Three times a rotation that mixes all axes. Its entries are integers, so rotated readings need no rounding.
TRIPLE_ROTATION = np.array([[2, -1, 2], [2, 2, -1], [-1, 2, 2]], np.int16)


def fleet_of(folder: Path, channels: int, window: int) -> Fleet:
    front = f'kind = "impact", channels = {channels}, rate_hz = 100, window = {window}, step = {window}'
    file = folder / "door.toml"
    file.write_text(
        f'name = "door"\n[model]\nkind = "examples"\n[fleet]\nclasses = ["a", "b"]\nfront = {{ {front} }}\n'
    )
    return load_fleet(file)


@pytest.mark.long
@pytest.mark.parametrize(("channels", "window"), [(3, 128), (1, 32), (2, 1024)])
def test_c_gives_the_same_bytes(channels: int, window: int, tmp_path: Path) -> None:
    readings = windows(30, window, channels)
    for part in range(8):  # Each part is the quietest one in some window.
        readings[10 + part, part * window // 8 : (part + 1) * window // 8] //= 2 + part
    rows = np.column_stack([10 * np.arange(30 * window), readings.reshape(-1, channels)])
    (tmp_path / "traces").mkdir()
    np.savetxt(tmp_path / "traces/0.csv", rows, "%d", ",", header=",".join(["ms", *"xyz"[:channels]]), comments="")
    assert_forms_agree(fleet_of(tmp_path, channels, window), readings)


def test_the_features_agree_with_numpys_transform_in_double_precision() -> None:
    readings = windows(30, 64, 3)[2:]
    readings[::2, :20] //= 10
    centred = readings - readings.mean(axis=1, keepdims=True)
    hann = np.hanning(65)[:-1]
    bands = (np.abs(np.fft.rfft(centred * hann[:, None], axis=1)[:, 1:]) ** 2).reshape(-1, 16, 6).sum(axis=2)
    parts = (centred**2).sum(axis=2).reshape(-1, 8, 8).mean(axis=2)
    energy = parts.mean(axis=1, keepdims=True)
    shares = bands @ np.tri(16) / (energy * 32 * (hann**2).sum())  # By Parseval's theorem, for half of the 64 bins.
    burst = 1 - parts.min(axis=1, keepdims=True) / energy
    found, lively = features(Front.IMPACT, readings)
    assert found == pytest.approx(np.hstack([np.log(energy), np.log(bands), 32 * burst * np.sqrt(shares)]), abs=1e-3)
    assert lively == pytest.approx(bands.sum(axis=1), rel=1e-5)


def test_a_sensor_at_rest_gives_zeros_whatever_its_gravity() -> None:
    assert not features(Front.IMPACT, np.tile(np.array([9000, -32768, 5], np.int16), (1, 128, 1)))[0].any()


@pytest.mark.parametrize("name", ["fan/fan.npz", "exercises/person01.npz"])
def test_rotating_a_real_recording_changes_motion_but_not_impact(name: str) -> None:
    with np.load(outside(f"senses/data/{name}")) as recordings:
        readings = np.stack([rows.reshape(-1, rows.shape[-1])[:128, :3] for rows in recordings.values()])

    def change(kind: Front) -> float:
        return float(np.abs(features(kind, readings @ TRIPLE_ROTATION)[0] - features(kind, 3 * readings)[0]).max())

    assert change(Front.IMPACT) < 1e-3
    assert change(Front.MOTION) > 1


@pytest.mark.parametrize(("channels", "window", "says"), [(6, 128, "channels.*motion"), (3, 100, "window.*128")])
def test_a_second_sensor_or_an_odd_window_is_refused(channels: int, window: int, says: str, tmp_path: Path) -> None:
    with pytest.raises(GossamerError, match=says):
        fleet_of(tmp_path, channels, window)


@pytest.mark.long
@pytest.mark.slow(after=1)
@pytest.mark.parametrize("trial", range(3))
def test_one_teacher_of_the_starter_teaches_a_door_that_is_mounted_differently(trial: int, tmp_path: Path) -> None:
    benchmark = runpy.run_path(str(Path(__file__).parents[3] / "benchmarks/knocks.py"))
    begin(tmp_path / "doors", "sensor")
    score = benchmark["measure"](tmp_path / "doors", trial)
    assert benchmark["meets_target"](score), (score.found, score.events, score.alarms)
