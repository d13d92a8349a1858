"""Say what quantization changes in the terms of the model's task: accuracy, a mean error, or only the outputs."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.codegen._quantization._fidelity import differences
from gossamer.codegen._quantization._samples import SAVE
from gossamer.codegen.ir import Array, ModelError, shape_text

_ACCURACY_LOST: Final = 0.02  # a smaller loss gets no warning, however sure it is
_DEVIATIONS: Final = 2.5  # chance gives such a loss less than once in 100 times


@dataclass(frozen=True)
class TaskLoss:
    """Hold the comparison of one output in words."""

    text: str
    is_serious: bool = False  # labels show a loss of accuracy that is not chance


def task_loss(before: Array, after: Array, labels: Array | None, count: str, path: Path) -> TaskLoss:
    """Compare an output [samples, *shape] of the float model with the quantized one's; `count` names the samples.

    Raises ModelError for labels that do not fit the output.
    """
    is_vector = sum(length > 1 for length in before.shape[1:]) == 1
    before, after = (outputs.reshape(len(outputs), -1) for outputs in (before, after))
    if labels is None and not is_vector:
        return output_loss(before, after, count)
    if labels is None:
        same = np.mean(before.argmax(axis=1) == after.argmax(axis=1))
        return TaskLoss(f"the greatest output is the same for {same:.2%} of {count} (y=labels for accuracy)")
    if _are_classes(labels):
        if labels.size == before.size and before.shape[1] > 1:
            labels = labels.reshape(before.shape).argmax(axis=1)  # one-hot
        if labels.size == len(before):
            first, last = (_classes(outputs) == labels.reshape(-1) for outputs in (before, after))
            return TaskLoss(f"accuracy {first.mean():.2%} -> {last.mean():.2%} of {count}", _is_serious(first, last))
    elif labels.size == before.size:
        is_known = np.isfinite(labels := labels.reshape(before.shape))
        if not is_known.any():
            return output_loss(before, after, count)
        first, last = (np.abs(outputs - labels)[is_known].mean() for outputs in (before, after))
        return TaskLoss(f"mean error {first:.4g} -> {last:.4g} over {count}")
    what = f"y has {shape_text(labels.shape[1:] or (1,))} for each sample, and the output has {before.shape[1]:,}"
    raise ModelError(what, str(path), SAVE)


def output_loss(before: Array, after: Array, count: str) -> TaskLoss:
    """Compare an output whose meaning is not known."""
    errors = differences(before, after)
    return TaskLoss(f"outputs differ by {errors.mean():.3g} on average, {errors.max():.3g} at most, over {count}")


def stray_labels(labels: Array | None, outputs: int) -> str:
    """Point out labels that no output stands for, as when they count from 1."""
    if labels is None or not _are_classes(labels):
        return ""
    least, most, classes = int(labels.min()), int(labels.max()), max(outputs, 2)
    if least >= 0 and most < classes:
        return ""
    return f", but y has labels from {least} to {most}, and the model's classes are 0 to {classes - 1}"


def _is_serious(was_right: Array, is_right: Array) -> bool:
    """Tell whether accuracy fell, by McNemar's test on the samples that only one of the models gets right."""
    lost = int(was_right.sum()) - int(is_right.sum())
    return lost > _ACCURACY_LOST * len(was_right) and lost**2 > _DEVIATIONS**2 * int((was_right != is_right).sum())


def _are_classes(labels: Array) -> bool:
    return np.issubdtype(labels.dtype, np.integer) or labels.dtype == np.bool_


def _classes(outputs: Array) -> Array:
    return outputs.argmax(axis=1) if outputs.shape[1] > 1 else (outputs[:, 0] >= 0.5).astype(np.int64)
