"""A limited test set is a random sample, however the user's samples are ordered."""

from __future__ import annotations

import contextlib
import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer import models, record
from gossamer.experiment import TESTS_DRAWN, _data, dump, load_experiment
from gossamer.models import partition
from gossamer.runs import running, studying
from tests.messages import mentions
from tests.study.small_study import Here

EARLIER = TESTS_DRAWN - 1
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
    monkeypatch.setattr(studying, "_workers", lambda *_: contextlib.nullcontext(Here()))
    random = np.random.default_rng(1)
    for name in ("train.csv", "test.csv"):
        rows = (f"{random.random():.3f},{random.random():.3f},{row // 50}\n" for row in range(200))
        Path(name).write_text("a,b,label\n" + "".join(rows))
    Path("e.toml").write_text(dump(TABLES))


def labels(*overrides: str, reading: int = TESTS_DRAWN) -> list[int]:
    return list(models.prepare(load_experiment(Path("e.toml"), overrides), reading=reading).test_y)


def test_the_sample_has_every_class_and_depends_only_on_the_seed() -> None:
    drawn = labels()
    assert len(drawn) == 40 and min(np.bincount(drawn, minlength=4)) >= 4
    assert drawn == labels("policy.name=local", "experiment.nodes=3") != labels("experiment.seed=2")
    assert labels(reading=EARLIER) == [0] * 40
    assert labels("data.test_max=200") == [row // 50 for row in range(200)]


def test_the_automatic_limit_draws_too(monkeypatch: pytest.MonkeyPatch) -> None:
    drawn = labels()
    monkeypatch.setattr(_data, "_TESTS_MAX", 80)
    Path("e.toml").write_text(dump(TABLES).replace("test_max = 40", ""))
    assert labels() == drawn


def test_an_earlier_run_keeps_its_samples_and_warns(monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as earlier:
        for module in (record, running):
            earlier.setattr(module, "READING", EARLIER)
        gs.run("e.toml", out="old", show=False)
    old = gs.run("e.toml", out="old", resume=True, show=False)
    assert json.loads(Path("old/run.json").read_text())["references"]["constant"] == 1.0
    assert any(mentions(text, "first test samples", "new run") for text in old.warnings)
    assert not any("first test samples" in text for text in gs.run("e.toml", show=False).warnings)


@pytest.mark.parametrize(("most", "is_repeated"), [(40, True), (200, False)])
def test_a_study_repeats_the_trials_that_took_the_first_samples(most: int, is_repeated: bool) -> None:
    lines = ['name = "s"', 'experiment = "e.toml"', "seeds = 1", "references = false"]
    Path("s.toml").write_text("\n".join(["[study]", *lines, f'set = {{ "data.test_max" = {most} }}']))
    gs.study("s.toml", out="out", show=False)
    (path,) = Path("out/trials").iterdir()
    with np.load(path) as arrays:
        older = dict(arrays) | {"reading": np.array(EARLIER)}
    np.savez(path, **older)
    ((_, outcome),) = gs.study("s.toml", out="out", show=False).ending.found
    assert (outcome.reading != EARLIER) == is_repeated


def test_a_node_draws_the_samples_with_the_lowest_keys_also_where_keys_tie(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(partition.rng, "draws", lambda *_: np.array([7, 3, 5, 3, 5, 1], np.uint32))
    assert partition.draw(1, 0, [np.arange(10, 16)], [4]).tolist() == [15, 11, 13, 12]
