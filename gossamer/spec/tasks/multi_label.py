"""The task `multi_label` (SPEC.md 3.5)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath
from gossamer.spec.constants import CLASSES_MAX
from gossamer.spec.nn import ordered_sum
from gossamer.spec.tasks import F32, Array, Metric, Strata, TaskDefinition

_ZERO, _ONE = np.float32(0), np.float32(1)


class MultiLabel(TaskDefinition):
    """Give each sample any number of labels: binary cross-entropy of logits, scored by the micro-averaged F1."""

    loss = "binary cross-entropy"
    metric = Metric("f1", "F1", is_fraction=True)
    options: ClassVar[Mapping[str, float | bool]] = {"positive_weight": 1.0}
    """Weight of the positive labels in the loss."""
    takes_logits = True

    def wrong_targets(self, values: NDArray[np.float64]) -> Iterator[tuple[NDArray[np.bool_], str, str]]:
        yield (values != 0) & (values != 1), "neither 0 nor 1", "give each label a column of its own, with 0 or 1"

    def strata(self, targets: Array, names: list[str]) -> Strata | None:
        return by_rarest_label(targets, names)

    def gradient(self, outputs: F32, targets: Array, share: np.float32) -> tuple[F32, F32]:
        count = np.float32(len(outputs))
        wrong = np.where(targets, -outputs, outputs)  # the logit of the wrong answer
        weight = np.where(targets, np.float32(self.constants[0]), _ONE)
        losses = weight * (np.where(wrong > 0, wrong, _ZERO) + fmath.log(_ONE + fmath.exp(-np.abs(wrong))))
        slopes = np.where(targets, -weight, weight) * fmath.sigmoid(wrong)
        return ordered_sum(losses) / count, slopes * (share / count)

    def soft_slopes(self, logits: F32, targets: F32) -> tuple[F32, F32, int]:
        p, weight = fmath.sigmoid(logits), np.float32(self.constants[0])
        return p, (_ONE - targets) * p - (targets * weight) * fmath.sigmoid(-logits), len(logits)

    def evaluate(self, outputs: F32, targets: Array) -> tuple[F32, F32, F32]:
        predicted = self.predict(outputs)
        found, errors = ((terms.sum(axis=0)).astype(np.float32) for terms in (predicted & targets, predicted ^ targets))
        return self.gradient(outputs, targets, _ONE)[0], found, errors

    def score(self, sums: F32, samples: F32) -> F32:
        return f1_of(sums)

    def predict(self, outputs: F32) -> NDArray[np.uint8]:
        return (outputs > 0).astype(np.uint8)

    @property
    def meaning(self) -> str:
        return "the outputs are logits: a label applies if its output is above 0"


def by_rarest_label(labels: Array, names: list[str]) -> Strata | None:
    """Group samples by the rarest of their labels [n, T]; samples without any are a group, too."""
    counts = labels.sum(axis=0, dtype=np.int64)
    rarest = np.where(labels.any(axis=1), np.where(labels, counts, len(labels) + 1).argmin(axis=1), len(names))
    held, groups = np.unique(rarest, return_inverse=True)
    return (groups, [[*names, "none"][label] for label in held]) if len(held) <= CLASSES_MAX else None


def f1_of(sums: F32) -> F32:
    """Return the F1 score from the number of true positives, and that of false positives and negatives."""
    twice = sums[0] + sums[0]
    return np.where(twice > 0, twice / (twice + sums[1]), _ZERO)
