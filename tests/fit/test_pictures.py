"""`gossamer fit` on a folder of pictures."""

from __future__ import annotations

import json
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from gossamer.cli import main
from gossamer.errors import GossamerError
from gossamer.fitting.from_pictures import picture_problem
from gossamer.runs.watching import Terminal
from tests.fit.conftest import Backwards


def write_pictures(folder: Path, shades: range) -> None:
    for name, colour in ("red", [1, 0, 0]), ("blue", [0, 0, 1]):
        (folder / name).mkdir(parents=True)
        for shade in shades:
            Image.fromarray(np.full((6, 9, 3), shade * np.array(colour), np.uint8)).save(folder / name / f"{shade}.png")


def test_a_fixed_split_is_kept_without_copies_and_damaged_files(tmp_path: Path, capsys: pytest.CaptureFixture) -> None:
    write_pictures(tmp_path / "train", range(200, 210))
    write_pictures(tmp_path / "test", range(209, 212))
    (tmp_path / "train/red/empty.jpg").touch()
    problem = picture_problem(tmp_path, ["model.input=[4,2,3]"], 1, Terminal())
    assert problem.linear.input == (4, 2, 3) and problem.classes == ("blue", "red")
    assert set(problem.test.x.max(axis=1)) == {209, 210, 211}
    assert {*problem.train.x.max(axis=1), *problem.validation.x.max(axis=1)} == set(range(200, 209))
    assert np.array_equal(problem.train.x[:, 0] > 0, problem.train.y == 1)
    assert "empty.jpg: is skipped" in "".join(capsys.readouterr())
    with pytest.raises(GossamerError, match="1 or 3 colours"):
        picture_problem(tmp_path, ["model.input=[4,4,2]"], 1, Terminal())
    (tmp_path / "train/red/pictures.csv").touch()
    with pytest.raises(GossamerError, match="has a trace per board"):
        picture_problem(tmp_path / "train", [], 1, Terminal())


@pytest.mark.long
def test_the_result_names_the_class_of_each_output(
    tmp_path: Path, capsys: pytest.CaptureFixture, here: Backwards
) -> None:
    write_pictures(tmp_path / "things", range(200, 220))
    options = ["-o", str(tmp_path / "out"), "--effort=0.01", "--flash=300", "--set=model.input=[2,2,3]"]
    assert main(["fit", str(tmp_path / "things"), *options]) == 0
    assert "order: blue, red" in capsys.readouterr().out
    assert json.loads((tmp_path / "out/fit.json").read_text())["classes"] == ["blue", "red"]
