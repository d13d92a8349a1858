"""Define what each kind of task reports to the verdict and to the search for precision."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple, Protocol

import numpy as np

from gossamer.codegen.ir import Array
from gossamer.codegen.quantization.simulator import Batch

DEVIATIONS: Final = 2.5  # Chance gives such a loss less than once in 100 times.
ENOUGH: Final = 100  # Fewer samples cannot show a loss of a few points.


class Answers(NamedTuple):
    """The outputs of the float32 model and of a quantized one, for the samples at the positions `rows`."""

    exact: Batch
    found: Batch
    rows: Array


@dataclass(frozen=True)
class TaskLoss:
    """What quantization changes in the terms of a task."""

    text: str
    symptom: str | None = None  # A loss that is large and is not chance.
    is_harmless: bool = False  # The samples show that the task is intact, however low the signal-to-noise ratio is.
    figures: Mapping[str, str | float] = field(default_factory=dict)  # For JSON.
    doubt: str | None = None  # Why the samples seem unlike those of the training.
    gap: str | None = None  # What the samples cannot show.


class Task(Protocol):
    """A measure of some outputs of a model."""

    @property
    def outputs(self) -> tuple[int, ...]:
        """Return the numbers of the outputs that it judges."""

    def loss(self, answers: Answers, count: str) -> TaskLoss:
        """Compare both models. `count` names the samples."""

    def noise(self, answers: Answers) -> float:
        """Return a smooth measure of the loss, to which independent errors add. `--precision auto` aims at 1."""


def is_sure(losses: Array, deviations: float = DEVIATIONS) -> bool:
    """Tell whether the losses of the samples add up to more than chance gives. For ±1, this is McNemar's test."""
    return bool(losses.sum() > deviations * np.sqrt(np.square(losses, dtype=np.float64).sum()))


def sigmoid(logits: Array) -> Array:
    """Return the probabilities of independent logits."""
    return np.asarray((1 + np.tanh(logits / 2)) / 2)


def softmax(logits: Array) -> Array:
    """Return the probabilities of logits along the last axis."""
    powers = np.exp(logits - logits.max(-1, keepdims=True))
    return np.asarray(powers / powers.sum(-1, keepdims=True))


def finite(values: Array) -> Array:
    """Return values as float64, with 0 for NaN and with large numbers for infinity."""
    return np.nan_to_num(values.astype(np.float64), posinf=1e30, neginf=-1e30)
