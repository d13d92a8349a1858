"""AdaLoss says so when it cannot lower the learning rate, and the setting that it recommends does lower it."""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.experiment import dump, load_experiment

BASE: dict[str, dict[str, Any]] = {
    "experiment": {"name": "t", "seed": 1, "nodes": 4, "rounds": 40, "eval_every": 40},
    "data": {"set": "digits", "test_fraction": 0.02},
    "model": {"layers": [64, 10]},
    "train": {"batch": 8, "local_steps": 2, "lr": 0.5},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "full"},
}


def written(folder: Path, schedule: dict[str, Any], **sections: dict[str, Any]) -> Path:
    tables = {name: options | sections.get(name, {}) for name, options in BASE.items()}
    (folder / "t.toml").write_text(dump({**tables, "schedule": {"policy": "adaloss", **schedule}}))
    return folder / "t.toml"


def last_rates(run: gs.Run) -> list[float]:
    return np.reshape(run.metrics["lr"], (run.rounds, run.nodes))[-1].tolist()


@pytest.mark.parametrize(
    ("schedule", "said"),
    [
        ({}, "schedule.reference: with 'mean', AdaLoss waits for 13 rounds in a row"),  # more than 0.3 * 40
        ({"policy": "adastair+adaloss"}, "schedule.reference"),
        ({"reference": "best", "patience": [1.0]}, "schedule.patience: the loss must stall for 41 rounds"),
        ({"reference": "best", "patience": []}, "schedule.patience: is empty"),
        ({"reference": "best", "loss_factor": 1.0}, "schedule.loss_factor: is 1"),
        ({"reference": "best", "floor": 0.5}, "schedule.floor: equals train.lr"),
        ({"reference": "best"}, None),
        ({"policy": "adastair"}, None),
    ],
)
def test_warnings(schedule: dict[str, Any], said: str | None, tmp_path: Path) -> None:
    found = load_experiment(written(tmp_path, schedule)).warnings()
    assert [text.startswith(said or "") for text in found] == [True] * (said is not None)


@pytest.mark.parametrize(("rounds", "lowers"), [(3, False), (4, True)])
def test_the_shortest_run_in_which_the_rate_can_fall(rounds: int, lowers: bool, tmp_path: Path) -> None:
    """A node with one training sample and a rate that moves no weight has the same loss in every round."""
    np.savez(tmp_path / "few.npz", x=np.eye(4, 64, dtype=np.float32), y=np.arange(4) % 2)
    tables = {
        **BASE,
        "experiment": BASE["experiment"] | {"nodes": 1, "rounds": rounds},
        "data": {"file": "few.npz", "test_fraction": 0.5, "validation": 0.5},
        "model": {"layers": [64, 2]},
        "train": {"batch": 1, "local_steps": 1, "lr": 1e-30},
        "schedule": {"policy": "adaloss", "reference": "best", "patience": [0.01], "floor": 1e-35},
        "policy": {"name": "local"},
    }
    (tmp_path / "t.toml").write_text(dump(tables))
    run = gs.run(tmp_path / "t.toml", engine="numpy", out=tmp_path / "run", show=False)
    assert (last_rates(run)[0] < 0.9e-30) == lowers
    assert any("cannot lower" in text for text in run.warnings) != lowers


@pytest.mark.long
def test_the_defaults_keep_the_rate_and_the_recommended_setting_lowers_it(tmp_path: Path) -> None:
    default = gs.run(written(tmp_path, {}), engine="numpy", out=tmp_path / "default", show=False)
    assert last_rates(default) == [0.5] * 4
    (warning,) = default.warnings
    recommended = tomllib.loads(warning.partition("; set ")[2].replace(" and ", "\n"))
    changed = gs.run(written(tmp_path, recommended), engine="numpy", out=tmp_path / "changed", show=False)
    assert max(last_rates(changed)) < 0.5 and not changed.warnings
