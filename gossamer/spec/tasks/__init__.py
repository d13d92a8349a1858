"""Define what a model is trained for (SPEC.md 3.5). Each member of `constants.Task` has a module here.

Shapes: C outputs, T targets of a sample, K sums, B samples, N nodes. Outputs are [C, B, N]. Targets are stored as
[n, T], and computed with as [T, B, N or 1]; those of classification have no axis T.
"""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any, ClassVar

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.constants import Task
from gossamer.spec.metric import Metric
from gossamer.spec.registry import implementation

__all__ = ["F32", "I64", "Array", "Metric", "Strata", "TaskDefinition", "task_of"]

F32 = NDArray[np.float32]
I64 = NDArray[np.int64]
Array = NDArray[Any]
Strata = tuple[I64, list[str]]  # each sample's group [n], and the groups' names


@dataclass(frozen=True)
class TaskDefinition(ABC):
    """Compute the same bits as a `gs_task_t` of the firmware, for one model.

    `constants` are the values of the options, in order, and then those of `fit`.
    """

    inputs: int
    shape: tuple[int, int, int]  # of the outputs: height, width, channels
    constants: tuple[float, ...] = ()

    loss: ClassVar[str]  # its name in reports
    metric: ClassVar[Metric]
    options: ClassVar[Mapping[str, float | bool]] = {}  # with their defaults; numbers are positive
    target_type: ClassVar[type[np.uint8 | np.float32]] = np.uint8
    has_classes: ClassVar[bool] = False  # a target is one class, which a file may give by name
    has_targets: ClassVar[bool] = True  # if not, the model's input takes their place
    takes_logits: ClassVar[bool] = False  # the loss includes a sigmoid
    has_grid: ClassVar[bool] = False  # a target is the class of the object in a cell, or 0; the data may give boxes

    @property
    def outputs(self) -> int:
        """Count the model's outputs: C."""
        return math.prod(self.shape)

    @property
    def width(self) -> int:
        """Count the targets of a sample: T."""
        return self.outputs if self.has_targets else 0

    def misfits(self) -> Iterator[tuple[str, str]]:
        """Yield what is wrong with the model's layers for this task, and the fix."""
        yield from ()

    def wrong_targets(self, values: NDArray[np.float64]) -> Iterator[tuple[NDArray[np.bool_], str, str]]:
        """Yield which of some finite numbers [n, T] are no targets, what they are instead, and the fix."""
        yield from ()

    def fit(self, targets: Array) -> tuple[float, ...]:
        """Return the constants that come from the nodes' stored targets."""
        return ()

    def strata(self, targets: Array, names: list[str]) -> Strata | None:
        """Put samples into at most 256 groups, which partitions deal as they do classes; `names` are the T targets'."""
        return None

    def columns(self, stored: Array) -> Array:
        """Turn stored targets into those to compute with, [T, n]."""
        return np.ascontiguousarray(stored.T)

    @abstractmethod
    def gradient(self, outputs: F32, targets: Array, share: np.float32) -> tuple[F32, F32]:
        """Return each sample's loss [B, N], and its gradient by the outputs times `share` [C, B, N]."""

    def soft_targets(self, targets: Array) -> F32:
        """Return the targets in the units that the loss sees, one for each output, [C, B, N] (SPEC.md 14.5)."""
        return targets.astype(np.float32)

    def soft_slopes(self, logits: F32, targets: F32) -> tuple[F32, F32, int]:
        """Return what rules see as outputs, the derivatives of the loss's terms, and the divisor of their sum.

        The default is for a mean squared error.
        """
        errors = logits - targets
        return logits, errors + errors, len(logits)

    @abstractmethod
    def evaluate(self, outputs: F32, targets: Array) -> tuple[F32, ...]:
        """Return each sample's loss, and its term of each of up to four sums; all [B, N]."""

    @abstractmethod
    def score(self, sums: F32, samples: F32) -> F32:
        """Return the metric [N] from the sums [K, N] over so many samples [N]."""

    @abstractmethod
    def predict(self, outputs: F32) -> Array:
        """Return what the outputs predict, in the form and the units of the targets."""

    @property
    def meaning(self) -> str:
        """Tell how a program reads the outputs of an exported model; nothing if that is obvious."""
        return ""


@cache
def task_of(task: Task) -> type[TaskDefinition]:
    """Return the class that defines a task; `Model.objective` is its instance for a model."""
    return implementation(TaskDefinition, task)
