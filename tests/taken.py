"""Run a framework's model as nodes would."""

from __future__ import annotations

from typing import Any

import numpy as np

from gossamer.api.given import as_files, written
from gossamer.runs.jobs import prepare
from gossamer.spec.nn import Network, forward
from gossamer.spec.settings import Settings

OTHERS: dict[str, Any] = {
    "experiment": {"nodes": 2, "rounds": 1},
    "train": {"batch": 2, "local_steps": 1, "lr": 0.1},
    "policy": {"name": "epidemic"},
    "topology": {"kind": "ring"},
}


def computed(model: Any, x: np.ndarray, classes: int, **declared: Any) -> np.ndarray:
    """Return what nodes compute of x at the start, [samples, classes], without softmax."""
    data = {"x": x, "y": np.arange(len(x)) % classes}
    with written(as_files({**OTHERS, "data": data, "model": {"layers": model, **declared}})) as (path, _):
        job = prepare(path, (), lambda text: None)
    settings = Settings.from_words(job.config)
    flat, frozen = settings.model.start(settings.seed, settings.init, job.given)
    seen = np.concatenate([job.test_x, *(x for x, _ in job.shards)])
    sorted_seen, rows = np.sort(seen), np.sort(x.reshape(len(x), -1))  # to know a sample in any layout
    order = [int(np.flatnonzero((sorted_seen == row).all(axis=1))[0]) for row in rows]
    result: np.ndarray = forward(Network(settings.model, frozen), flat[:, None], seen.T[:, :, None])[..., 0].T[order]
    return result
