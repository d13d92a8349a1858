"""Find a module's tensors in the vector `w` that a node holds."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np

from gossamer.experiment.module_layout import HeldLayer
from gossamer.spec.constants import STATISTIC_WORDS
from gossamer.spec.nn import F32


class Slot(NamedTuple):
    """Where one tensor lies in `w`."""

    name: str
    at: int
    shape: tuple[int, ...]
    strides: tuple[int, ...]  # in numbers
    role: str  # "weight" for what is trained, or "mean" or "variance" for what a forward pass updates

    def view(self, vectors: F32) -> F32:
        """Return a view [n, ...] of this tensor in contiguous vectors [n, P]."""
        strides = (vectors.strides[0], *(vectors.itemsize * stride for stride in self.strides))
        return np.ndarray((len(vectors), *self.shape), np.float32, vectors, vectors.itemsize * self.at, strides)


def slots_of(layers: Sequence[tuple[int, HeldLayer]], shapes: Mapping[str, Sequence[int]]) -> list[Slot]:
    """Place the tensors with these shapes. Raises ValueError, which names one that is missing or has another size."""
    slots = []
    for at, layer in layers:
        outputs, taps, inputs = layer.shape
        names = layer.tensors[:-1] if layer.has_bias else layer.tensors
        if layer.momentum is None:
            slots.append(_slot(names[0], shapes, at, outputs * taps * inputs, kernel_first=taps > 1))
        else:
            roles = zip(names, ("weight", *STATISTIC_WORDS[1:]), strict=True)
            step = len(STATISTIC_WORDS)
            slots += [_slot(name, shapes, at + k, outputs, step, role) for k, (name, role) in enumerate(roles) if name]
        if layer.has_bias:
            slots.append(_slot(layer.tensors[-1], shapes, at + outputs * taps * inputs, outputs))
    return slots


def _slot(
    name: str,
    shapes: Mapping[str, Sequence[int]],
    at: int,
    count: int,
    step: int = 1,
    role: str = "weight",
    *,
    kernel_first: bool = False,
) -> Slot:
    """With `kernel_first`, the inputs of a convolution come after the kernel's axes, as on nodes."""
    if name not in shapes:
        raise ValueError(f"it has no tensor {name!r}")
    shape = tuple(shapes[name])
    if math.prod(shape) != count:
        raise ValueError(f"its tensor {name!r} has {math.prod(shape):,} numbers instead of {count:,}")
    axes = [0, *range(2, len(shape)), 1] if kernel_first else list(range(len(shape)))
    strides = {axis: step * math.prod(shape[later] for later in axes[k + 1 :]) for k, axis in enumerate(axes)}
    return Slot(name, at, shape, tuple(strides[axis] for axis in range(len(shape))), role)
