"""Run a job's model on any samples with any weights, in the arithmetic of its nodes."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from typing import Any, Final

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossamer.job import Job
from gossamer.models.core_inference import CoreInference, CoreUnavailableError
from gossamer.spec import nn
from gossamer.spec.nn import F32, blocks
from gossamer.spec.settings import Settings

Node = int | Sequence[int] | None  # Whose weights these are. It matters if nodes have their own modules or `predict`.
Samples = tuple[F32, NDArray[Any]]  # features [n, d] as the model sees them, and labels or targets

_MODELS_AT_ONCE: Final = 128
_GRADIENT_BATCH: Final = 1024


class Inference:
    """Runs a job's model with its frozen layers. Weights are [P] or [P, M]; wrong shapes raise ValueError.

    The firmware core computes wherever it can, unless `engine` is "numpy". Both give the same bits. PyTorch computes
    what only it can.
    """

    def __init__(self, job: Job, engine: str | None = None) -> None:
        self.job = job
        self._settings = Settings.from_words(job.config)
        self._model, self._task = self._settings.model, self._settings.model.objective
        self._needs_torch = job.experiment.model.needs_torch
        self._core = None if engine == "numpy" or self._needs_torch else CoreInference(job, self._model)

    @cached_property
    def network(self) -> nn.Network:
        """The model with the values of its frozen layers."""
        return nn.Network(self._model, self._model.start(self._settings.seed, self._settings.init, self.job.given)[1])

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

    def outputs(self, x: ArrayLike, weights: ArrayLike, node: Node = None) -> F32:
        """Return the last layer's outputs, [n, C] or [M, n, C]."""
        found = self._outputs(self._features(x), self._flat(weights), node)
        return found if np.ndim(weights) == 2 else found[0]

    def predict(self, x: ArrayLike, weights: ArrayLike, node: Node = None) -> NDArray[Any]:
        """Return what the task predicts: classes [n] or targets [n, T]; for several models, [M, n] or [M, n, T]."""
        return self._predict(self._features(x), weights, node)

    def predict_test(self, weights: ArrayLike, node: Node = None) -> NDArray[Any]:
        """Return the same for the common test samples, without converting them all to floats."""
        x = self.job.test_x
        return self._predict(
            np.ascontiguousarray(x) if x.dtype == np.uint8 else self._features(self.test[0]), weights, node
        )

    def evaluate(self, x: ArrayLike, y: ArrayLike, weights: ArrayLike, node: Node = None) -> tuple[Any, Any]:
        """Return the mean loss and the task's metric, numbers or [M]; NaN without samples."""
        features, flat = self._features(x), self._flat(weights)
        counts = np.full(flat.shape[1], len(features))
        with np.errstate(all="ignore"):
            found = self._measure(features, self._targets(y, len(features)), flat, node)
            losses = np.where(counts > 0, found.loss.astype(np.float64), np.nan)
            scores = found.correct / counts if self._task.has_classes else found.score.astype(np.float64)
        return (losses, scores) if np.ndim(weights) == 2 else (float(losses[0]), float(scores[0]))

    def gradient(self, x: ArrayLike, y: ArrayLike, weights: ArrayLike, node: Node = None) -> F32:
        """Return the gradient of the mean loss, [P] or [P, M]."""
        features, flat = self._features(x), self._flat(weights)
        targets = self._targets(y, len(features))
        total = np.zeros(flat.shape)
        with np.errstate(all="ignore"):
            for first in range(0, len(features), _GRADIENT_BATCH):
                at = slice(first, first + _GRADIENT_BATCH)
                total += self._gradient(features[at], targets[at], flat, node).astype(np.float64) * len(features[at])
            return np.asarray(total / len(features), np.float32).reshape(np.shape(weights))

    def _predict(self, x: NDArray[Any], weights: ArrayLike, node: Node) -> NDArray[Any]:
        with np.errstate(all="ignore"):
            predicted: NDArray[Any] = self._task.predict(self._outputs(x, self._flat(weights), node).T).T
        return predicted if np.ndim(weights) == 2 else predicted[0]

    def _outputs(self, x: NDArray[Any], flat: F32, node: Node) -> F32:
        """Return the outputs [M, n, C] for features as the model sees them, or for stored bytes."""
        if self._needs_torch:
            from gossamer.models.modules.inference import outputs

            return outputs(self.job, self.as_seen(x) if x.dtype == np.uint8 else x, flat, self._nodes(node, flat))
        if self._core is not None:
            with suppress(CoreUnavailableError):
                return self._core.outputs(x, flat)
        features = _columns(self.as_seen(x) if x.dtype == np.uint8 else x)
        found = np.empty((flat.shape[1], len(x), self._model.shapes[-1].numbers), np.float32)
        widest = max(shape.numbers for shape in self._model.shapes[1:])
        with np.errstate(all="ignore"):
            for first in range(0, flat.shape[1], _MODELS_AT_ONCE):
                models = slice(first, first + _MODELS_AT_ONCE)
                some = np.ascontiguousarray(flat[:, models])
                for place in blocks(len(x), widest * some.shape[1]):
                    found[models, place] = nn.forward(self.network, some, features[:, place]).T
        return found

    def _measure(self, x: F32, y: NDArray[Any], flat: F32, node: Node) -> nn.Measured:
        if self._needs_torch and len(x):
            targets = self._task.columns(y)[..., None] if self._task.has_targets else _columns(x)
            terms = np.stack(self._task.evaluate(self._outputs(x, flat, node).T, targets), axis=1)
            return nn.Measured.of_totals(self._model, nn.ordered_sum(terms), np.full(flat.shape[1], len(x)))
        if self._core is not None and len(x):
            with suppress(CoreUnavailableError):
                return self._core.measure(x, y, flat)
        features, targets = _columns(x), self._task.columns(y)[..., None]
        counts = np.full(flat.shape[1], len(x))
        return nn.measure(self.network, flat, lambda at: (features[:, at], targets[..., at, :]), counts)

    def _gradient(self, x: F32, y: NDArray[Any], flat: F32, node: Node) -> F32:
        if self._needs_torch:
            from gossamer.models.modules.inference import gradient

            return gradient(self.job, x, y, flat, self._nodes(node, flat))
        if self._core is not None:
            with suppress(CoreUnavailableError):
                return self._core.gradient(x, y, flat)
        batch = np.broadcast_to(_columns(x), (*x.T.shape, flat.shape[1]))
        return nn.gradient(self.network, flat, batch, self._task.columns(y)[..., None])[1]

    def _nodes(self, node: Node, flat: F32) -> list[int | None]:
        """Return the node of each model."""
        nodes: list[int | None] = np.broadcast_to(np.asarray(node), flat.shape[1]).tolist()
        if any(one is not None and one not in range(self._settings.nodes) for one in nodes):
            raise ValueError(f"node is {node}, but the nodes are 0 to {self._settings.nodes - 1}")
        return nodes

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
        """Return samples [n, ...] as a contiguous [n, d]."""
        values, width = np.asarray(x, np.float32), self._model.input.numbers
        if values.ndim < 2 or np.prod(values.shape[1:]) != width:
            raise ValueError(f"x has shape {list(values.shape)}; the model takes [samples, {width}]")
        return np.ascontiguousarray(values.reshape(len(values), width))

    def _targets(self, y: ArrayLike, count: int) -> NDArray[Any]:
        """Return labels or targets as nodes store them: [n] or [n, T]."""
        task, values = self._task, np.asarray(y if self._task.has_targets else np.zeros((count, 0)))
        if task.has_classes and (values.shape != (count,) or not np.isin(values, np.arange(task.outputs)).all()):
            raise ValueError(f"y must be {count} class numbers from 0 to {task.outputs - 1}, one for each sample")
        if not task.has_classes:
            values = values[:, None] if values.ndim == 1 else values
            if values.shape != (count, task.width):
                raise ValueError(f"y has shape {list(np.shape(y))}, not [{count}, {task.width}]")
        return np.ascontiguousarray(values.astype(task.target_type))

    def _flat(self, weights: ArrayLike) -> F32:
        flat, count = np.asarray(weights, np.float32), self._model.parameters
        if flat.ndim not in (1, 2) or len(flat) != count:
            raise ValueError(f"weights have shape {list(flat.shape)}; the model takes [{count}] or [{count}, models]")
        return np.ascontiguousarray(flat.reshape(count, -1))


def _columns(x: F32) -> F32:
    """Return features [n, d] as numpy's layers take them, [d, n, 1]."""
    return np.ascontiguousarray(x.T)[:, :, None]
