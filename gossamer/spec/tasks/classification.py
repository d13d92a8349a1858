"""The task `classification` (SPEC.md 3.5, 3.6)."""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np

from gossamer.spec import fmath
from gossamer.spec.constants import CLASSES_MAX
from gossamer.spec.metric import ACCURACY
from gossamer.spec.tasks import F32, I64, Array, TaskDefinition


class Classification(TaskDefinition):
    """Give each sample one class: softmax and cross-entropy, scored by accuracy."""

    loss = "cross-entropy"
    metric = ACCURACY
    has_classes = True

    @property
    def width(self) -> int:
        return 1

    def misfits(self) -> Iterator[tuple[str, str]]:
        if self.outputs > CLASSES_MAX:
            yield f"end in {self.outputs} classes", f"allowed up to {CLASSES_MAX}: a label is a byte"

    def columns(self, stored: Array) -> I64:
        return stored.astype(np.int64)

    def gradient(self, outputs: F32, targets: I64, share: np.float32) -> tuple[F32, F32]:
        losses, _, exps, total = softmax_loss(outputs, targets)
        p = exps / total
        is_label = np.arange(len(p))[:, None, None] == targets
        return losses, np.where(is_label, p - np.float32(1), p) * share

    def soft_targets(self, targets: I64) -> F32:
        return np.asarray(np.arange(self.outputs)[:, None, None] == targets, np.float32)

    def soft_slopes(self, logits: F32, targets: F32) -> tuple[F32, F32, int]:
        _, _, exps, total = softmax_loss(logits, np.zeros((1, 1), np.int64))
        p = exps / total
        return p, p - targets, 1

    def evaluate(self, outputs: F32, targets: I64) -> tuple[F32, F32]:
        losses, best, _, _ = softmax_loss(outputs, targets)
        return losses, (best == targets).astype(np.float32)

    def score(self, sums: F32, samples: F32) -> F32:
        accuracy: F32 = sums[0] / samples
        return accuracy

    def predict(self, outputs: F32) -> I64:
        return softmax_loss(outputs, np.zeros((1, 1), np.int64))[1]


def softmax_loss(logits: F32, labels: I64) -> tuple[F32, I64, F32, F32]:
    """Return loss [B, N], predicted class [B, N], exponentials [C, B, N] and their sum [B, N] (SPEC.md 3.5).

    `labels` is [B, N or 1].
    """
    top = logits[0].copy()
    best = np.zeros(top.shape, np.int64)
    for number in range(1, len(logits)):
        greater = logits[number] > top
        top = np.where(greater, logits[number], top)
        best[greater] = number
    exps = fmath.exp(logits - top)
    total = np.zeros_like(top)
    for row in exps:
        total = total + row
    own = np.broadcast_to(labels, top.shape)
    chosen = np.take_along_axis(logits, own[None], axis=0)[0]
    return fmath.log(total) - (chosen - top), best, exps, total
