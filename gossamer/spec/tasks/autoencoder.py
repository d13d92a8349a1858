"""The task `autoencoder` (SPEC.md 3.5)."""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np

from gossamer.spec import fmath
from gossamer.spec.tasks import F32, Metric, TaskDefinition
from gossamer.spec.tasks.regression import mean_square


class Autoencoder(TaskDefinition):
    """Reconstruct the model's input: mean squared error, scored by its root."""

    loss = "squared error"
    metric = Metric("rmse", "RMSE", is_fraction=False)
    has_targets = False

    def misfits(self) -> Iterator[tuple[str, str]]:
        if self.outputs != self.inputs:
            what = (
                f"end in an output of size {self.outputs}, but an autoencoder reconstructs its input of {self.inputs}"
            )
            yield what, f"end with {self.inputs}"

    def gradient(self, outputs: F32, targets: F32, share: np.float32) -> tuple[F32, F32]:
        errors = outputs - targets
        return mean_square(errors), (errors + errors) * (share / np.float32(len(errors)))

    def evaluate(self, outputs: F32, targets: F32) -> tuple[F32, F32]:
        losses = mean_square(outputs - targets)
        return losses, losses

    def score(self, sums: F32, samples: F32) -> F32:
        root: F32 = fmath.sqrt(sums[0] / samples)
        return root

    def predict(self, outputs: F32) -> F32:
        return outputs
