"""Run a job's model on any samples with any weights, in the arithmetic of its nodes."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from typing import Any, Final

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossamer.job import Job
from gossamer.spec import nn
from gossamer.spec.nn import F32, blocks
from gossamer.spec.settings import Settings

Samples = tuple[F32, NDArray[Any]]  # features [n, d] as the model sees them, and labels or targets

_MODELS_AT_ONCE: Final = 128
_GRADIENT_BATCH: Final = 1024


class Inference:
    """Hold a job's model with its frozen layers. Weights are [P] or [P, M]; wrong shapes raise ValueError."""

    def __init__(self, job: Job) -> None:
        self.job = job
        settings = Settings.from_words(job.config)
        self._model, self._task = settings.model, settings.model.objective
        self.network = nn.Network(settings.model, settings.model.start(settings.seed, settings.init, job.given)[1])

    @cached_property
    def test(self) -> Samples:
        """The common test samples."""
        return self._seen(self.job.test_x, self.job.test_y)

    @cached_property
    def shards(self) -> Sequence[Samples]:
        """Each node's samples."""
        return [self._seen(x, y) for x, y in self.job.shards]

    @cached_property
    def local_tests(self) -> Sequence[Samples]:
        """Each node's own test samples."""
        return [self._seen(x, y) for x, y in self.job.local_tests()]

    def with_frozen(self, weights: F32) -> F32:
        """Return the values of all layers' parameters, given the P that are not frozen."""
        return self._model.joined(weights, self.network.frozen)

    def outputs(self, x: ArrayLike, weights: ArrayLike) -> F32:
        """Return the last layer's outputs, [n, C] or [M, n, C]."""
        features, flat = self._features(x), self._flat(weights)
        found = np.empty((flat.shape[1], features.shape[1], self._model.shapes[-1].numbers), np.float32)
        widest = max(shape.numbers for shape in self._model.shapes[1:])
        with np.errstate(all="ignore"):
            for first in range(0, flat.shape[1], _MODELS_AT_ONCE):
                models = slice(first, first + _MODELS_AT_ONCE)
                some = np.ascontiguousarray(flat[:, models])
                for place in blocks(features.shape[1], widest * some.shape[1]):
                    found[models, place] = nn.forward(self.network, some, features[:, place]).T
        return found if np.ndim(weights) == 2 else found[0]

    def predict(self, x: ArrayLike, weights: ArrayLike) -> NDArray[Any]:
        """Return what the task predicts: classes [n] or targets [n, T]; for several models, [M, n] or [M, n, T]."""
        with np.errstate(all="ignore"):
            predicted: NDArray[Any] = self._task.predict(self.outputs(x, self._flat(weights)).T).T
        return predicted if np.ndim(weights) == 2 else predicted[0]

    def evaluate(self, x: ArrayLike, y: ArrayLike, weights: ArrayLike) -> tuple[Any, Any]:
        """Return the mean loss and the task's metric, numbers or [M]; NaN without samples."""
        features, flat = self._features(x), self._flat(weights)
        targets, counts = self._targets(y, features.shape[1]), np.full(flat.shape[1], features.shape[1])
        with np.errstate(all="ignore"):
            found = nn.measure(self.network, flat, lambda at: (features[:, at], targets[..., at, :]), counts)
            losses = np.where(counts > 0, found.loss.astype(np.float64), np.nan)
            scores = found.correct / counts if self._task.has_classes else found.score.astype(np.float64)
        return (losses, scores) if np.ndim(weights) == 2 else (float(losses[0]), float(scores[0]))

    def gradient(self, x: ArrayLike, y: ArrayLike, weights: ArrayLike) -> F32:
        """Return the gradient of the mean loss, [P] or [P, M]."""
        features, flat = self._features(x), self._flat(weights)
        targets, count = self._targets(y, features.shape[1]), features.shape[1]
        total = np.zeros(flat.shape)
        with np.errstate(all="ignore"):
            for first in range(0, count, _GRADIENT_BATCH):
                at = slice(first, first + _GRADIENT_BATCH)
                batch = features[:, at]
                batch = np.broadcast_to(batch, (*batch.shape[:2], flat.shape[1]))
                _, gradient = nn.gradient(self.network, flat, batch, targets[..., at, :])
                total += gradient.astype(np.float64) * batch.shape[1]
            return np.asarray(total / count, np.float32).reshape(np.shape(weights))

    def as_seen(self, stored: NDArray[Any]) -> F32:
        """Turn features as nodes store them into what the model reads (SPEC.md 3.3)."""
        scale, offset = (np.float32(self.job.config[name]) for name in ("feature_scale", "feature_offset"))
        seen: F32 = stored.astype(np.float32) * scale + offset
        return seen

    def _seen(self, x: NDArray[Any], y: NDArray[Any]) -> Samples:
        samples = self.as_seen(x), y.astype(np.int64 if self._task.has_classes else y.dtype)
        for array in samples:
            array.setflags(write=False)
        return samples

    def _features(self, x: ArrayLike) -> F32:
        """Return samples [n, ...] as [d, n, 1]."""
        values, width = np.asarray(x, np.float32), self._model.input.numbers
        if values.ndim < 2 or np.prod(values.shape[1:]) != width:
            raise ValueError(f"x has shape {list(values.shape)}; the model takes [samples, {width}]")
        return np.ascontiguousarray(values.reshape(len(values), width).T)[:, :, None]

    def _targets(self, y: ArrayLike, count: int) -> NDArray[Any]:
        """Return labels or targets with the axes of samples and nodes last: [n, 1] or [T, n, 1]."""
        task, values = self._task, np.asarray(y if self._task.has_targets else np.zeros((count, 0)))
        if task.has_classes and (values.shape != (count,) or not np.isin(values, np.arange(task.outputs)).all()):
            raise ValueError(f"y must be {count} class numbers from 0 to {task.outputs - 1}, one for each sample")
        if not task.has_classes:
            values = values[:, None] if values.ndim == 1 else values
            if values.shape != (count, task.width):
                raise ValueError(f"y has shape {list(np.shape(y))}, not [{count}, {task.width}]")
        return task.columns(values.astype(task.target_type))[..., None]

    def _flat(self, weights: ArrayLike) -> F32:
        flat, count = np.asarray(weights, np.float32), self._model.parameters
        if flat.ndim not in (1, 2) or len(flat) != count:
            raise ValueError(f"weights have shape {list(flat.shape)}; the model takes [{count}] or [{count}, models]")
        return np.ascontiguousarray(flat.reshape(count, -1))
