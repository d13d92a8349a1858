"""Stated ranges that have no effect get a warning, and no message advises them in that case."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.image.image import build_fleet_image, scaling_of
from gossamer.fleet.image.recordings import read_recordings
from gossamer.fleet.image.row_tables import overruled_ranges
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.traces.playing import idle_trace
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.fleet.weights.starting import image_of
from tests.fleet.runtime.test_rows import APP, WITH_RANGES, write_fleet
from tests.messages import mentions

FILE = 'name = "n"\n[fleet]\ntarget = "lux"\nfeatures = ["a", "b"]\n'
RANGES, TARGET_RANGE = "fleet.ranges=[[0, 6], [100, 112]]", "fleet.target_range=[-90, 102]"
SCALING = np.float32([[3, 106, 6, 6], [32, 16, 1, 1]])  # Each of those ranges spans 192 steps.
WEIGHTS = 'model.weights="weights.npz"'


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("fleet.toml").write_text(FILE)
    write_weights(load_fleet("fleet.toml"), SCALING)


def write_weights(fleet, scaling):
    given = Given.of_fleet(fleet, scaling, np.zeros(fleet.rules.network.parameters, np.float32))
    Path("weights.npz").write_bytes(given.dumps())


def write_table(factor=1):
    Path("traces").mkdir()
    rows = (f"{factor * (2 + n % 3)},{factor * (104 + n % 5)},{n}\n" for n in range(30))
    Path("traces/0.csv").write_text("a,b,lux\n" + "".join(rows))


def without_effect(*overrides):
    fleet = load_fleet("fleet.toml", overrides)
    image = image_of(fleet, {})
    assert np.array_equal(scaling_of(image), SCALING)
    warnings = [line for line in cautions(fleet, image, 2) if "has no effect" in line]
    assert all(mentions(line, "weights.npz", "remove", "gossamer new") for line in warnings)
    return [line.split()[1] for line in warnings]


@pytest.mark.parametrize("has_tables", [False, True])
@pytest.mark.parametrize(
    ("overrides", "named"),
    [
        ([], []),
        ([RANGES, TARGET_RANGE], []),
        (["fleet.ranges=[[0, 6.02], [100, 112]]"], []),
        (["fleet.ranges=[[0, 6], [100, 112.1]]", TARGET_RANGE], ["fleet.ranges"]),
        ([RANGES, "fleet.target_range=[-95, 102]"], ["fleet.target_range"]),
        (["fleet.ranges=[[-5000, 5000]]", "fleet.target_range=[0, 1e6]"], ["fleet.ranges", "fleet.target_range"]),
    ],
)
def test_beside_weights_other_ranges_are_accepted_with_a_warning(has_tables, overrides, named):
    if has_tables:
        write_table()
    assert without_effect(WEIGHTS, *overrides) == named


def test_ranges_that_apply_get_no_warning():
    assert without_effect(RANGES, TARGET_RANGE) == []


def test_a_narrow_range_far_from_zero_may_be_rounded_to_seven_digits():
    scaling = np.float32([[1_000_000.25, 106, 6, 6], [32, 16, 1, 1]])
    assert not overruled_ranges(load_fleet("fleet.toml", ["fleet.ranges=[[999997, 1000003], [100, 112]]"]), scaling)


def test_tables_that_are_clipped_are_refused_unless_the_ranges_of_the_weights_are_stated():
    write_table(factor=100)
    for overrides in [], ["fleet.ranges=[[1, 5], [101, 111]]"]:
        with pytest.raises(RunError, match="features of traces are clipped"):
            without_effect(WEIGHTS, *overrides)
    assert without_effect(WEIGHTS, RANGES) == []


def test_weights_need_neither_tables_nor_ranges_and_a_missing_folder_does_not_ask_for_ranges():
    said = []
    assert read_recordings(load_fleet("fleet.toml", [WEIGHTS]), None, said.append) and mentions(said, "no tables")
    with pytest.raises(RunError, match="does not exist") as refusal:
        read_recordings(load_fleet("fleet.toml", [WEIGHTS, 'fleet.scaling="data"']), None, said.append)
    assert "range" not in refusal.value.mend


def test_a_target_range_that_a_kept_scaling_overrules_gets_a_warning(capsys):
    write_table()
    for options, warns in ([], False), ([f"--set={TARGET_RANGE}"], True):
        assert main(["fleet", "build", "fleet.toml", *options]) == 0
        assert mentions(capsys.readouterr().out, "fleet.target_range has no effect", "--rescale") == warns
    assert main(["fleet", "build", "fleet.toml", f"--set={TARGET_RANGE}", "--rescale", "--replace"]) == 0
    assert "no effect" not in capsys.readouterr().out
    assert scaling_of(Path("out/experiment.bin").read_bytes())[:, 2].tolist() == [6, 1]


@pytest.mark.parametrize(
    ("has_weights", "advice"), [(False, "set fleet.ranges"), (True, "`gossamer new` on such rows")]
)
def test_a_board_advises_ranges_only_without_weights(has_weights, advice, tmp_path):
    fleet = write_fleet(tmp_path, WITH_RANGES.replace("[0, 6]", "[0, 0.01]"))
    if has_weights:
        write_weights(fleet, scaling_of(build_fleet_image(fleet)))
        fleet = load_fleet(fleet.path, [WEIGHTS])
    with Air(build_board(APP), image_of(fleet, {}), bytes(32), [idle_trace("0", fleet)], tmp_path / "run") as air:
        lines = [event.text for event in air.run(3000) if event.kind == Line.TEXT and "clipped" in event.text]
    assert lines and all(line.endswith(advice) for line in lines)
