"""Score the best answer that ignores the input. A model that does no better has learned nothing useful."""

from __future__ import annotations

from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.job import Job
from gossamer.spec.constants import Task


def constant_score(job: Job, x: NDArray[Any], y: NDArray[Any]) -> float | None:
    """Return the score of the best constant answer on stored samples; None if the task defines none."""
    match job.experiment.network.task:
        case Task.CLASSIFICATION:
            return int(np.bincount(y).max()) / len(y)
        case Task.REGRESSION:
            return _deviation(y, 1.0)
        case Task.AUTOENCODER:
            return _deviation(x, float(job.config["feature_scale"]))
        case Task.MULTI_LABEL:
            return _best_f1(y)
        case Task.DETECTION:
            return 0.0  # The most frequent class of a cell is the background, which finds no object.
    return None


def _deviation(targets: NDArray[Any], scale: float) -> float:
    """Return the RMSE of answering with the mean of each column of targets [n, T]."""
    variance = targets.var(axis=0, dtype=np.float64).mean()
    return float(np.float32(abs(scale) * np.sqrt(variance)))  # Rounding hides a machine's order of summing.


def _best_f1(labels: NDArray[Any]) -> float:
    """Return the highest micro-averaged F1 of always answering with the k most frequent of the labels [n, T]."""
    found = np.sort(labels.sum(axis=0, dtype=np.int64))[::-1].cumsum()
    answered = len(labels) * np.arange(1, len(found) + 1)
    return float((2 * found / (answered + found[-1])).max())
