"""Every task has the same bits in every place, with both ways through a model: by batches, and sample by sample."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.experiment import load_experiment
from gossamer.experiment._dump import dump
from gossamer.job import Job
from gossamer.preparing import prepare
from gossamer.spec.image import parse_image
from gossamer.twin_emu import EmuPlace
from tests.conformance.test_equal import first_difference, run

ROUNDS = 3
DRAW = np.random.default_rng(5)
WIDE = DRAW.integers(0, 256, (90, 270), np.uint8) * (DRAW.random((90, 270)) < 0.2)  # tuned code skips the zeros
X = DRAW.normal(size=(90, 6))
TANH, SIGMOID = {"kind": "tanh"}, {"kind": "sigmoid"}


def dense(width: int, **options: str) -> dict[str, Any]:
    return {"kind": "dense", "width": width, **options}


SQUASHED = [
    *(dense(7, name="first"), TANH, {"kind": "dropout", "rate": 0.2}),
    *(dense(7, activation="relu"), SIGMOID, {"kind": "add", "from": "first"}),
]
GRID = [
    {"kind": "conv", "filters": 3, "kernel": 2, "padding": "same"},
    TANH,
    {"kind": "conv", "filters": 1, "kernel": 1},
]
NUMBERS = np.column_stack([300 + 50 * X[:, 0], X[:, 1] * X[:, 2], X[:, 3] / 1000])
CELLS = DRAW.integers(1, 3, (90, 5, 6)) * (DRAW.random((90, 5, 6)) < 0.3)
DETECTOR = {"input": [5, 6, 2], "layers": [{"kind": "conv", "filters": 3, "kernel": 2, "padding": "same"}]}
SCENES = 4 * (CELLS[..., None] == [1, 2]) + DRAW.normal(size=(90, 5, 6, 2))
# The task, its options, features, targets, and the model.
CASES: dict[str, tuple[str, dict[str, Any], Any, Any, dict[str, Any]]] = {
    "classes": ("classification", {}, X, X[:, 0] > 0, {"input": [1, 1, 6], "layers": [*SQUASHED, dense(2)]}),
    "one number": ("regression", {}, WIDE, WIDE[:, :9].sum(axis=1), {"layers": [270, 9, 1]}),
    "numbers": ("regression", {}, X, NUMBERS, {"input": [1, 1, 6], "layers": [*SQUASHED, dense(3)]}),
    "overflow": ("regression", {"standardize": False}, X, NUMBERS * 1e9, {"layers": [6, 5, 3]}),
    "labels": ("multi_label", {"positive_weight": 1.5}, WIDE, WIDE[:, :19] > 0, {"layers": [270, 9, 19]}),
    "grid": ("multi_label", {}, X, (X > 0).reshape(-1, 2, 3), {"input": [2, 3, 1], "layers": GRID}),
    "objects": ("detection", {"object_weight": 3, "tolerance": 1.5}, SCENES, CELLS, DETECTOR),
    "wide": ("autoencoder", {}, WIDE, X[:, 0], {"layers": [270, 5, 270]}),
    "bounded": ("autoencoder", {}, X, X[:, 0], {"input": [1, 1, 6], "layers": [dense(3), dense(6), TANH]}),
}


def data_of(name: str) -> dict[str, str]:
    return {"file": "data.npz"} | ({"scaling": "range"} if name == "bounded" else {})


def job_of(name: str, folder: Path) -> Job:
    task, options, x, y, model = CASES[name]
    np.savez(folder / "data.npz", x=x, y=y)
    sections = {
        "experiment": {"name": "task", "seed": 1, "nodes": 3, "rounds": ROUNDS, "eval_every": 2},
        "data": data_of(name),
        "model": model,
        "train": {"batch": 19, "local_steps": 2, "lr": 0.05, "task": task, "task_options": options},
        "policy": {"name": "gist", "threshold": 1},  # which weighs by success
        "topology": {"kind": "full"},
        "churn": {"leave": [{"node": 1, "from": 1, "to": 2}]},
    }
    (folder / "experiment.toml").write_text(dump(sections))
    return prepare(load_experiment(folder / "experiment.toml"))


@pytest.mark.long(after=4)
@pytest.mark.parametrize("name", CASES)
def test_numpy_native_and_host_agree(name: str, tmp_path: Path) -> None:
    job = job_of(name, tmp_path)
    expected = run(job, "numpy", tmp_path)
    for place in ("native", "host"):
        assert first_difference(expected, run(job, place, tmp_path)) is None
    assert ("test_score" in expected[-1][0]) == (name != "classes")
    assert name == "overflow" or sum(row["messages_merged"] for row in expected[-1])
    image = parse_image(job.image)
    assert image.config == job.config and np.array_equal(image.test_y, job.test_y)


@pytest.mark.long
@pytest.mark.slow(after=3)
@pytest.mark.parametrize("wide_loads", [False, True])  # with them, the training code that is tuned for the chip
@pytest.mark.parametrize("name", CASES)
def test_emulated_nodes_agree(name: str, wide_loads: bool, tmp_path: Path) -> None:
    job = job_of(name, tmp_path)
    with EmuPlace(job, tmp_path, wide_loads=wide_loads) as place:
        place.start(0)
        rounds = [place.round(number) for number in range(ROUNDS)]
    assert first_difference(run(job, "numpy", tmp_path), rounds) is None
