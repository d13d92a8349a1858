"""`gossamer new` stores fewer samples where that fits a project into a classic ESP32, and else names the chips."""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.image.memory import board_sizes
from gossamer.fleet.new.chips import fit_chips
from gossamer.fleet.scoring.score import Confusion, Score
from gossamer.fleet.weights.starting import image_of
from gossamer.spec.nn import F32

pytestmark = pytest.mark.long

CLASSIC_BLOCK_BYTES = 110_580
NOTE = r"boards store (\d+) samples.*classic ESP32.*keep = (\d+)"


def size_of(file: Path) -> tuple[int, int]:
    fleet = load_fleet(file)
    return fleet.own.keep, board_sizes(image_of(fleet, {}))[0]


def write_fleet(folder: Path, classes: int, hidden: int, keep: int) -> Path:
    names = [f"c{label}" for label in range(classes)]
    fleet = f"[fleet]\nclasses = {names}\nfeatures = 64\nranges = [[0, 1]]\nkeep = {keep}\n"
    (folder / "k.toml").write_text(f'name = "k"\n{fleet}[model]\nlayers = [64, {hidden}, {classes}]\n')
    return folder / "k.toml"


def test_keep_is_lowered_to_the_most_that_fits_one_block(tmp_path: Path) -> None:
    file = write_fleet(tmp_path, 4, 32, 600)
    (note,) = fit_chips(file)
    keep, needed = size_of(file)
    assert re.findall(NOTE, note) == [(str(keep), "600")] and CLASSIC_BLOCK_BYTES - 1500 < needed <= CLASSIC_BLOCK_BYTES
    assert fit_chips(file) == [] and size_of(file)[0] == keep


def test_lessons_that_must_stay_are_kept_in_two_blocks_or_the_remedy_is_named(tmp_path: Path) -> None:
    file = write_fleet(tmp_path, 4, 32, 600)
    (note,) = fit_chips(file, 500)
    assert size_of(file)[0] == 600 and "fits an ESP32-S3 and a C3" in note
    fit_chips(file, 401)
    keep, needed = size_of(file)
    assert f"set keep = {keep} " in note and keep > 401 and needed > CLASSIC_BLOCK_BYTES


@pytest.mark.parametrize(("classes", "hidden", "advised"), [(10, 40, range(50, 100)), (2, 54, range(10, 50))])
def test_too_few_samples_are_only_advised(classes: int, hidden: int, advised: range, tmp_path: Path) -> None:
    file = write_fleet(tmp_path, classes, hidden, 200)
    (note,) = fit_chips(file)
    assert size_of(file)[0] == 200 and int(re.findall(r"set keep = (\d+)", note)[0]) in advised


def test_a_project_of_the_demos_run_fits_and_a_blank_one_keeps_its_lessons(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    demo = str(Path(__file__).parents[2] / "examples/demo.toml")
    assert main(["run", demo, "--set=experiment.rounds=1", "--engine=numpy", f"--out={tmp_path / 'run'}"]) == 0

    def notes(name: str, *options: str) -> str:
        assert main(["new", str(tmp_path / name), "--from=arduino", str(tmp_path / "run"), *options]) == 0
        return "\n".join(line for line in capsys.readouterr().out.splitlines() if line.startswith("note:"))

    ((kept, wanted),) = re.findall(NOTE, notes("given"))
    keep, needed = size_of(tmp_path / "given/fleet.toml")
    assert int(wanted) == 394 * 6 // 5  # The largest shard fills five sixths of the places.
    assert 100 <= keep == int(kept) < 200 and needed <= CLASSIC_BLOCK_BYTES
    assert len((tmp_path / "given/data/board_0.csv").read_text().splitlines()) < keep
    assert "too much for a" in notes("blank", "--blank", "--verbose")
    assert "too much for a" not in notes("short", "--blank")  # `fleet build` says that.
    assert size_of(tmp_path / "blank/fleet.toml")[0] == int(wanted)


@pytest.mark.parametrize("is_blank", [False, True])
def test_a_tables_weights_are_learned_before_keep_is_lowered_and_blank_boards_hold_their_rows(
    is_blank: bool, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    keeps = []

    def simulate(fleet_file: Path, *overrides: str) -> tuple[list[Score], F32]:
        fleet = load_fleet(fleet_file)
        keeps.append(fleet.own.keep)
        right = Confusion(windows=Counter({(label, label): 30 for label in range(10)}))
        return [Score(confusion=right)], np.zeros(fleet.rules.network.parameters, np.float32)

    monkeypatch.setattr("gossamer.fleet.new.table_preview.try_project", simulate)
    labels = np.arange(1500) % 10
    table = np.c_[np.random.default_rng(0).normal(size=(1500, 64)) + 9 * np.eye(64)[labels], labels]
    header = ",".join([*(f"f{column}" for column in range(64)), "label"])
    np.savetxt(tmp_path / "t.csv", table, "%.4g", ",", header=header, comments="")
    assert (
        main(["new", str(tmp_path / "p"), "--from=arduino", str(tmp_path / "t.csv"), *["--blank", "-v"] * is_blank])
        == 0
    )
    said = capsys.readouterr().out
    keep, needed = size_of(tmp_path / "p/fleet.toml")
    if is_blank:  # Each of three boards has 400 rows, and room for a fifth more.
        assert keeps == [480, 480] and keep == 480 and "too much for a C3 or a classic" in said
    else:
        assert keeps == [480, 480, keep] and needed <= CLASSIC_BLOCK_BYTES and re.search(NOTE, said)
