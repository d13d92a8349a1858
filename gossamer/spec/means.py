"""Train one dense layer from the classes' means (SPEC.md 16.3); the C is gs_coach.c."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cached_property
from typing import Final, cast

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.learners import F32, U8
from gossamer.spec.nn import ordered_sum

_PRIOR: Final = np.float32(50)  # made-up samples
_SPREAD: Final = np.float32(32)  # of a feature, in steps of its byte
_MARGIN: Final = np.float32(32)  # by which a class without samples loses


def _dots(a: F32, b: F32) -> F32:
    """Return the sums of the products along the last axis, in order."""
    return ordered_sum(np.moveaxis(a * b, -1, 0))


@dataclass(frozen=True)
class Means:
    """The weight [classes] and the mean [classes, features] of each class over the whole fleet."""

    counts: NDArray[np.uint32]
    means: U8

    @cached_property
    def _samples(self) -> np.float32:
        return np.float32(max(1, sum(self.counts.tolist())))

    @cached_property
    def _centre(self) -> F32:
        weighted = self.counts.astype(np.float32)[:, None] * self.means.astype(np.float32)
        return np.asarray(ordered_sum(weighted) / self._samples, np.float32)

    def anchors(self) -> F32:
        """Return the rows [classes, features] that choose the nearest mean, from which training starts."""
        return np.where(self.counts[:, None] > 0, (self.means - self._centre) / _SPREAD, np.float32(0))

    def gradient(self, rows: F32, x: F32, labels: U8, attendance: float) -> tuple[np.float32, F32]:
        """Return the loss of a batch x [samples, features], and its gradient by the rows."""
        prior = _PRIOR * np.float32(len(x)) / self._samples
        curvature, loss, gradient = prior, np.float32(0), np.zeros_like(rows)
        for sample, label in zip(x, labels, strict=True):
            mean = (self.means[label].astype(np.float32) - np.float32(128)) / _SPREAD
            residual = sample - mean if self.counts[label] else np.zeros_like(sample)
            curvature = curvature + cast(np.float32, np.float32(_dots(residual, residual)))
            scores = _dots(rows, residual)
            gradient = gradient + scores[:, None] * residual
            for score in scores:
                loss = loss + score * score
        apart = rows - self.anchors()
        for term in (prior * apart * apart).ravel():
            loss = loss + term
        factor = np.float32(attendance) / curvature
        return loss / np.float32(len(x) * rows.size), (gradient + prior * apart) * factor

    def classifier(self, rows: F32 | None) -> tuple[F32, F32]:
        """Return the rows and biases that answer: from trained rows, or without them as the nearest mean."""
        layer = self.anchors() if rows is None else (self._samples + _PRIOR) / _PRIOR * rows
        biases = _dots(layer, (self.means.astype(np.float32) - np.float32(256)) + self._centre) / np.float32(-64)
        last = np.flatnonzero(self.counts).max(initial=0)
        absent = (self.counts == 0) & (np.arange(len(self.counts)) != last)
        layer[absent] = layer[last]
        biases[absent] = biases[last] - _MARGIN
        return layer, biases
