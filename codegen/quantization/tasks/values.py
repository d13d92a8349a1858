"""Judge a regression by its error against the labels, and a reconstruction by its error against the input."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.codegen.ir import Array
from gossamer.codegen.quantization.tasks.task import Answers, TaskLoss, finite, is_sure

_GROWTH_MOST: Final = 0.1  # Of the float32 model's mean error.
# Of that error too. Independent errors of this size raise it by 3 to 5 %, depending on its distribution.
_DIFFERENCE_GOAL: Final = 0.25
_DIFFERENCE_HARMLESS: Final = 0.5  # For each single value, since a sum can hide one of a small unit.
_EXACT: Final = 1e-6  # Of the labels' magnitude. Such labels are the model's own outputs, and set no scale for errors.


@dataclass(frozen=True, eq=False)
class Values:
    """A task that predicts real numbers.

    `labels` are [all samples, places, channels], with NaN where they are unknown. Channels may have different units,
    so the worst one counts. A reconstruction has one channel, since an anomaly score adds all errors up.
    """

    output: int
    labels: Array
    is_reconstruction: bool = False

    @property
    def outputs(self) -> tuple[int, ...]:
        """Return the number of the output."""
        return (self.output,)

    def noise(self, answers: Answers) -> float:
        """Return the squared ratio of the models' difference to the float32 model's error, relative to the goal."""
        before, _, difference = self._errors(answers)
        can_judge = self._can_judge(before)
        ratios = difference.sum(0)[can_judge] / before.sum(0)[can_judge]
        return float(ratios.max(initial=0) / _DIFFERENCE_GOAL) ** 2

    def loss(self, answers: Answers, count: str) -> TaskLoss:
        """Compare the mean absolute errors of both models."""
        before, after, _ = self._errors(answers)
        known = np.maximum(np.isfinite(self.labels[answers.rows]).sum((0, 1)), 1)
        name = "mean error of the reconstruction" if self.is_reconstruction else "mean error"
        first = float(before.sum() / known.sum())
        last = float(after.sum() / known.sum())
        kind = "reconstruction" if self.is_reconstruction else "regression"
        figures: dict[str, str | float] = {"kind": kind, "float32_error": first, "error": last}

        can_judge = self._can_judge(before)
        growth = np.divide((after - before).sum(0), before.sum(0), out=np.zeros(len(known)), where=can_judge)
        grown = [at for at in np.argsort(-growth) if growth[at] > _GROWTH_MOST and is_sure((after - before)[:, at])]
        symptom = None
        if grown:
            channel = grown[0]
            where = f" of channel {channel}" if len(known) > 1 else ""
            old, new = (errors[:, channel].sum() / known[channel] for errors in (before, after))
            symptom = f"the {name}{where} grows by {growth[channel]:,.0%}, from {old:.4g} to {new:.4g}, over {count}"
        is_harmless = bool(can_judge.all()) and self.noise(answers) <= 1 and self._keeps_every_value(answers)
        return TaskLoss(f"{name} {first:.4g} -> {last:.4g} over {count}", symptom, is_harmless, figures)

    def _keeps_every_value(self, answers: Answers) -> bool:
        before, _, difference = (gaps.sum(0) for gaps in self._gaps(answers))
        return bool((difference < _DIFFERENCE_HARMLESS * before).all())

    def _errors(self, answers: Answers) -> list[Array]:
        """Return the gaps as sums [samples, channels]."""
        return [gaps.sum(1) for gaps in self._gaps(answers)]

    def _gaps(self, answers: Answers) -> list[Array]:
        """Return the absolute errors of both models and their absolute difference, or 0 where a label is unknown."""
        labels = self.labels[answers.rows]
        exact, found = (finite(batch[self.output]).reshape(labels.shape) for batch in (answers.exact, answers.found))
        gaps = (exact - labels, found - labels, found - exact)
        return [np.where(np.isfinite(labels), np.abs(gap), 0) for gap in gaps]

    def _can_judge(self, errors: Array) -> Array:
        magnitudes = np.where(np.isfinite(self.labels), np.abs(self.labels), 0).sum(1).mean(0)
        return np.asarray(errors.mean(0) > _EXACT * magnitudes)
