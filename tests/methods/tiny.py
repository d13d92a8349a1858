"""A tiny experiment whose gradients can be worked out in float64, without any of Gossamer's arithmetic.

Every batch is a node's whole shard, so its order does not matter. Matrices have one row per node.
"""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np

from gossamer import models, twin_sim
from gossamer.experiment import Experiment, load_experiment
from gossamer.job import Job
from gossamer.place import Row
from gossamer.preparing import prepare
from tests.conformance.random_experiments import to_toml

FEATURES, CLASSES, SAMPLES, RATE = 3, 3, 10, 0.25
KITE = [(0, 1), (1, 2), (2, 3), (3, 0), (0, 2), (3, 4)]  # degrees from 1 to 3


def experiment(folder: Path, name: str, **sections: dict[str, Any]) -> Experiment:
    tables: dict[str, Any] = {
        "experiment": {"name": "tiny", "seed": 1, "nodes": 5, "rounds": 6},
        "data": {"set": "blobs", "validation": 0.0},
        "model": {"layers": [FEATURES, CLASSES]},
        "train": {"batch": SAMPLES, "local_steps": 1, "lr": RATE},
        "policy": {"name": name},
        "topology": sections.pop("topology", {"kind": "file", "links": [list(link) for link in KITE]}),
    }
    path = folder / "tiny.toml"
    path.write_text(to_toml({key: tables.get(key, {}) | sections.get(key, {}) for key in tables | sections}))
    return load_experiment(path)


def skewed_shards(nodes: int) -> list[tuple[np.ndarray, np.ndarray]]:
    """Give each node mostly one class. The classes overlap, so the loss has a minimum."""
    random = np.random.default_rng(7)
    labels = [np.r_[np.arange(CLASSES), np.full(SAMPLES - CLASSES, node % CLASSES)] for node in range(nodes)]
    return [((random.normal(size=(SAMPLES, FEATURES)) + 0.5 * np.eye(CLASSES)[y]).astype("f4"), y) for y in labels]


def job_of(settings: Experiment, shards: list[tuple[np.ndarray, np.ndarray]] | None = None) -> Job:
    nodes = settings.experiment.nodes
    shards = shards or skewed_shards(nodes)
    x, y = map(np.concatenate, zip(*shards, shards[0], strict=True))
    owners = np.repeat(np.arange(nodes + 1), [len(labels) for _, labels in (*shards, shards[0])])
    dataset = models.Dataset("tiny", x, y.astype("u1"), CLASSES, 1.0, 0.0, "", "", owners == nodes, owners % nodes)
    data = settings.data.model_copy(update={"partition": "nodes"})
    return prepare(settings.model_copy(update={"data": data}), dataset)


@dataclass
class Trace:
    """A run on the numpy engine: `x[t]` are all weights before round t, [N, P]."""

    job: Job
    x: np.ndarray
    rows: list[list[Row]]
    kept: dict[str, np.ndarray]  # the rules' fields after each round, [T, N, ...]

    def gradient(self, x: np.ndarray) -> np.ndarray:
        """Return each node's gradient at its row of x, for a model of dense layers with relu between them."""
        widths = self.job.experiment.model.layers
        of_loss = np.array([_gradient(widths, w, *shard) for w, shard in zip(x, self.job.shards, strict=True)])
        return of_loss + self.job.experiment.train.weight_decay * x

    def step(self, x: np.ndarray) -> np.ndarray:
        return x - RATE * self.gradient(x)

    def column(self, name: str) -> np.ndarray:
        return np.array([[row[name] for row in rows] for rows in self.rows])  # type: ignore[literal-required]


def run(folder: Path, name: str, shards: Any = None, **sections: dict[str, Any]) -> Trace:
    job = job_of(experiment(folder, name, **sections), shards)
    with twin_sim.open_place(job, "sim", "numpy", folder / "run", threads=1) as place:
        place.start(0)
        weights, rows, states = [place.weights()], [], []
        for number in range(job.experiment.experiment.rounds):
            rows.append(place.round(number))
            weights.append(place.weights())
            arrays = getattr(place, "_place", place)._arrays()  # An attack of the user's has a place around the engine.
            states.append({key: value.copy() for key, value in arrays.items() if key.startswith("rules0_")})
    kept = {key.removeprefix("rules0_"): np.array([state[key] for state in states]) for key in states[0]}
    return Trace(job, np.array(weights, np.float64).transpose(0, 2, 1), rows, kept)


def adjacency(links: list[tuple[int, int]]) -> np.ndarray:
    linked = np.zeros((np.max(links) + 1,) * 2)
    linked[tuple(np.transpose(links))] = 1
    return linked + linked.T


def metropolis(links: list[tuple[int, int]]) -> np.ndarray:
    linked = adjacency(links)
    degrees = linked.sum(axis=1)
    mixing = linked / (1 + np.maximum.outer(degrees, degrees))
    return mixing + np.diag(1 - mixing.sum(axis=1))


def assert_close(found: np.ndarray, wanted: Any, tolerance: float = 1e-5) -> None:
    np.testing.assert_allclose(found, wanted, rtol=0, atol=tolerance)


def _gradient(widths: Any, w: np.ndarray, x: np.ndarray, y: np.ndarray) -> np.ndarray:
    inputs, matrices, z = [], [], x.astype(np.float64)
    for before, after in zip(widths, widths[1:], strict=False):
        matrix, bias, w = np.split(w, [before * after, before * after + after])
        inputs.append(np.maximum(z, 0) if inputs else z)
        matrices.append(matrix.reshape(after, before))
        z = inputs[-1] @ matrices[-1].T + bias
    error = (np.exp(z) / np.exp(z).sum(axis=1, keepdims=True) - np.eye(CLASSES)[y]) / len(y)
    pieces: list[np.ndarray] = []
    for matrix, given in zip(matrices[::-1], inputs[::-1], strict=True):
        pieces = [(error.T @ given).ravel(), error.sum(axis=0), *pieces]
        error = error @ matrix * (given > 0)
    return np.concatenate(pieces)
