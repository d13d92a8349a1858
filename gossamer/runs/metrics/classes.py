"""Find out which classes the nodes' last weights recognize. Nodes report only how many of their answers were right."""

from __future__ import annotations

from typing import Final

import numpy as np

from gossamer.job import Job
from gossamer.models.core_inference import products_per_sample
from gossamer.models.inference import Inference
from gossamer.results.classes import ClassScores
from gossamer.spec.nn import F32

_NODES_MAX: Final = 16
_PRODUCTS_MAX: Final = 200_000_000  # Half a second in numpy. Both engines have this limit, so they record the same.


def class_scores(job: Job, weights: F32 | None, engine: str | None = None) -> ClassScores | None:
    """Score weights [P, N] on the common test samples: those of all honest nodes, or of some if that takes long."""
    model = job.experiment.network
    honest = np.flatnonzero(job.experiment.honest_mask)
    if weights is None or not model.objective.has_classes:
        return None
    y = job.test_y
    products = len(y) * (job.learner.products_per_sample if model.is_foreign else products_per_sample(model))
    count = int(np.clip(_PRODUCTS_MAX // max(1, products), 1, min(_NODES_MAX, len(honest))))
    nodes = honest[np.arange(count) * len(honest) // count].tolist()
    guesses = Inference(job, engine).predict_test(weights[:, nodes], nodes)
    names = job.interface().classes or tuple(map(str, range(model.classes)))
    return ClassScores.of_answers(y.tolist() * count, guesses.ravel().tolist(), names, count)
