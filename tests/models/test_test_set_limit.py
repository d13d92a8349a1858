"""A limited test set is a random sample, however the user's samples are ordered."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.experiment import data, dump, load_experiment
from gossamer.models import partition
from gossamer.preparing import prepare

TABLES: dict[str, Any] = {
    "experiment": {"name": "sorted", "seed": 1, "nodes": 2, "rounds": 2},
    "data": {"file": "train.csv", "test_file": "test.csv", "test_max": 40},
    "model": {"layers": [2, 4]},
    "train": {"batch": 4, "local_steps": 1, "lr": 0.1},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "full"},
}


@pytest.fixture(autouse=True)
def sorted_tables(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Write two tables, each with 50 rows of one class, then 50 of the next, and so on."""
    monkeypatch.chdir(tmp_path)
    random = np.random.default_rng(1)
    for name in ("train.csv", "test.csv"):
        rows = (f"{random.random():.3f},{random.random():.3f},{row // 50}\n" for row in range(200))
        Path(name).write_text("a,b,label\n" + "".join(rows))
    Path("e.toml").write_text(dump(TABLES))


def labels(*overrides: str) -> list[int]:
    return list(prepare(load_experiment(Path("e.toml"), overrides)).test_y)


def test_the_sample_has_every_class_and_depends_only_on_the_seed() -> None:
    drawn = labels()
    assert len(drawn) == 40 and min(np.bincount(drawn, minlength=4)) >= 4
    assert drawn == labels("policy.name=local", "experiment.nodes=3") != labels("experiment.seed=2")
    assert labels("data.test_max=200") == [row // 50 for row in range(200)]


def test_the_automatic_limit_draws_too(monkeypatch: pytest.MonkeyPatch) -> None:
    drawn = labels()
    monkeypatch.setattr(data, "_TESTS_MAX", 80)
    Path("e.toml").write_text(dump(TABLES).replace("test_max = 40", ""))
    assert labels() == drawn


def test_a_node_draws_the_samples_with_the_lowest_keys_also_where_keys_tie(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(partition.rng, "draws", lambda *_: np.array([7, 3, 5, 3, 5, 1], np.uint32))
    assert partition.draw(1, 0, [np.arange(10, 16)], [4]).tolist() == [15, 11, 13, 12]
