"""Train one dense layer towards the discriminant of the classes' means (SPEC.md 16.3).

C is the number of classes, F that of features, and B that of the samples in a batch.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property, reduce
from typing import Any, Final, Self

import numpy as np
from numpy.typing import NDArray

_F32 = NDArray[np.float32]
_PRIOR: Final = np.float32(50)  # The rows are drawn to their anchors as if by so many samples.
_STEP: Final = np.float32(1 / 32)  # One step of a feature's byte is this share of its spread.
_MARGIN: Final = np.float32(32)  # A class without samples loses by this much.


def _add_up(terms: Iterable[Any], start: float = 0) -> Any:
    """Add scalars or arrays in their order, in binary32."""
    return reduce(np.add, terms, np.float32(start))


@dataclass(frozen=True)
class ClassMeans:
    """The weight [C] and the mean [C, F] of each class, over the samples of all boards."""

    counts: NDArray[np.int64]
    means: NDArray[np.int64]

    @classmethod
    def pool(cls, classes: int, features: int, tallies: Iterable[tuple[int, int, bytes]]) -> Self:
        """Combine tallies, each given as its label, its weight and its mean."""
        counts = np.zeros((classes, 1), np.int64)
        totals = np.zeros((classes, features), np.int64)
        for label, weight, mean in tallies:
            counts[label] += weight
            totals[label] += weight * np.frombuffer(mean, np.uint8).astype(np.int64)
        return cls(counts[:, 0], np.where(counts > 0, (counts // 2 + totals) // np.maximum(counts, 1), 128))

    @cached_property
    def _samples(self) -> np.float32:
        return np.float32(max(reduce(np.add, self.counts), 1))

    @cached_property
    def _centre(self) -> _F32:
        weighted = self.counts.astype(np.float32)[:, None] * self.means.astype(np.float32)
        return np.asarray(_add_up(weighted) / self._samples)

    @cached_property
    def anchors(self) -> _F32:
        """The rows [C, F] of the classifier that chooses the nearest mean. Training starts from them."""
        apart = (self.means.astype(np.float32) - self._centre) * _STEP
        return np.where(self.counts[:, None] > 0, apart, np.float32(0))

    def objective(self, rows: _F32, x: _F32, labels: NDArray[np.uint8], attendance: float) -> tuple[np.float32, _F32]:
        """Return the loss and the gradient [C, F] of rows [C, F], for samples [B, F]. The biases have no gradient."""
        prior = _PRIOR * np.float32(len(x)) / self._samples
        centred = x - (self.means[labels] - 128).astype(np.float32) * _STEP
        residuals = np.where(self.counts[labels, None] > 0, centred, np.float32(0))
        curvature = _add_up(_add_up((residuals * residuals).T), float(prior))
        scores = _add_up(residuals.T[:, :, None] * rows.T[:, None, :])  # [B, C]
        apart = rows - self.anchors
        gradient = _add_up(scores[:, :, None] * residuals[:, None, :]) + prior * apart
        loss = _add_up([*(scores * scores).ravel(), *(prior * apart * apart).ravel()])
        return loss / np.float32(len(x) * rows.size), gradient * (np.float32(attendance) / curvature)

    def classifier(self, rows: _F32 | None) -> _F32:
        """Return the weights [C * F + C] that answer: from trained rows [C, F], or the nearest mean without them."""
        layer = self.anchors.copy() if rows is None else (self._samples + _PRIOR) / _PRIOR * rows
        biases = _add_up((layer * ((self.means - 256).astype(np.float32) + self._centre)).T) / np.float32(-64)
        last = max(np.flatnonzero(self.counts), default=0)
        is_absent = (self.counts == 0) & (np.arange(len(layer)) != last)
        layer[is_absent] = layer[last]
        biases[is_absent] = biases[last] - _MARGIN
        return np.concatenate([layer.ravel(), biases])
