"""Tuning settings on journals, spreading labels, and choosing what to label next."""

from __future__ import annotations

import json
import pickle
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import RunError
from gossamer.fitting.settings import Tuned, tune_settings
from gossamer.fitting.spreading import label_next, spread_labels
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image
from gossamer.models import load
from gossamer.runs.watching import Watcher
from gossamer.util.statistics import Interval
from tests.fleet.sensors import APP, write_files, write_fleet
from tests.messages import mentions

NONE = 255
DIGITS = """name = "digits"
[model]
layers = [64, 8, 10]
[fleet]
classes = ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"]
front = { kind = "raw", channels = 64, rate_hz = 10, window = 1, step = 1 }
scaling = "traces"
held_out = 0.3
"""


class InProcess:
    """Work here, backwards, on copies such as another process would get."""

    def map(self, function: Callable[..., Any], calls: Sequence[tuple[Any, ...]]) -> Iterator[tuple[int, Any]]:
        for at in reversed(range(len(calls))):
            yield at, function(*pickle.loads(pickle.dumps(calls[at])))


def test_labels_follow_the_data_and_not_the_straight_line() -> None:
    # Two parallel lines, 20 apart, with their labels at opposite ends; and a cluster that no path reaches.
    lines = [(along, across) for across in (0, 20) for along in range(0, 200, 2)]
    x = np.array([*lines, *[(250, 250)] * 6], np.uint8)
    y = np.full(len(x), NONE, np.uint8)
    y[0], y[199] = 3, 7
    assert spread_labels(x, y).tolist() == [3] * 100 + [7] * 100 + [NONE] * 6
    twins = np.zeros((3, 2), np.uint8)
    assert spread_labels(twins, np.array([1, 0, NONE], np.uint8))[:2].tolist() == [1, 0], "given labels stay"
    assert spread_labels(twins, np.full(3, NONE, np.uint8)).tolist() == [NONE] * 3


def test_the_largest_unlabelled_cluster_comes_first() -> None:
    x = np.array([[9], [10], [11], [99], [100], [101], *[[value] for value in range(198, 203)]], np.uint8)
    y = np.full(len(x), NONE, np.uint8)
    y[1] = 0
    assert x[label_next(x, y, 2), 0].tolist() == [200, 100]
    assert x[label_next(x[6:], y[6:], 1) + 6, 0].tolist() == [200]
    assert sorted(label_next(x, y, 99)) == [0, *range(2, 11)]
    assert not len(label_next(x[[1, 1]], y[[1, 0]], 5)), "a copy of a labelled window teaches nothing"


def test_a_gain_within_either_interval_is_no_reason_to_change() -> None:
    clear = Tuned({"train.lr": 0.2}, 0.8, Interval(0.05, 0.01), Interval(0.05, 0.03), 70, 11)
    assert mentions(str(clear), "gains 5.0 ± 1.0", "10 paired seeds", "± 3.0", "--set train.lr=0.2")
    for unclear in ({"by_seed": Interval(0.05, 0.06)}, {"by_sample": Interval(0.05, 0.06)}, {"best": {}}):
        tuned = replace(clear, **unclear)
        assert "keep your settings" in str(tuned) and tuned.values()["set"] == {}


@pytest.mark.parametrize("option", ["policy.merge_momentum=0.4", "policy.name=dpsgd"])
def test_one_option_of_the_policy_leaves_its_other_defaults_alone(option: str, tmp_path: Path) -> None:
    policy = load_fleet(write_files(tmp_path, {}), [option]).rules.policy
    assert (policy.name, policy.bits) == ("dpsgd", 8)


def test_folders_with_nothing_to_tune_are_refused(tmp_path: Path) -> None:
    file = write_fleet(tmp_path / "fleet", 5, ())
    for says in "has no journals", "the learner 'examples' has no training settings":
        fleet = load_fleet(file)
        FleetFolder.write(tmp_path, fleet, build_fleet_image(fleet), 2)
        with pytest.raises(RunError, match=says):
            tune_settings(tmp_path, 1, InProcess(), Watcher())
        file.write_text(DIGITS.replace("layers = [64, 8, 10]", 'kind = "examples"').replace("64", "1").split("held")[0])


@pytest.mark.long
def test_a_rate_that_is_too_low_is_raised_and_the_gain_is_real(
    tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    digits, files = load("digits"), {}
    for board in range(2):
        lines = ["ms," + ",".join(f"c{at}" for at in range(64)) + ",label,truth"]
        for number, row in enumerate(range(board, 300, 2)):  # 75 with a label, and then 75 to be scored on
            lines.append(f"{4000 * number},{','.join(map(str, digits.x[row]))},,{digits.y[row]}")
            lines.append(f"{4000 * number + 2000},{',' * 64}{digits.y[row] if number < 75 else ''},")
        files[f"{board}.csv"] = "\n".join(lines) + "\n"
    file, run = write_files(tmp_path, files, DIGITS), tmp_path / "run"

    def right(settings: dict[str, float]) -> float:
        sets = [f"--set={key}={value}" for key, value in settings.items()]
        assert main(["fleet", "try", str(file), "--app", str(APP), "-o", str(run), "--json", *sets]) == 0
        boards = json.loads(capfd.readouterr().out)["boards"]
        return sum(board["right"] for board in boards) / sum(board["windows"] for board in boards)

    before = right({"train.lr": 0.005})
    tuned = tune_settings(run, 1, InProcess(), Watcher())
    assert tuned.settings["train.lr"] >= 0.02 and tuned.by_seed.mean > 0.1
    assert tuned == tune_settings(run, 1, InProcess(), Watcher())
    assert right(tuned.values()["set"]) > before + 0.1
    assert "keep your settings" in str(tune_settings(run, 1, InProcess(), Watcher()))
