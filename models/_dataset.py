"""Define what a data set is."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.models._objects import Objects
from gossamer.models._stand_ins import StandIns

Mask = NDArray[np.bool_]
# Returns the indices of the held-out samples, given the number of samples, `Dataset.test` and `Dataset.before_test`.
HoldOut = Callable[[int, Mask | None, Mask | None], NDArray[np.int64]]


class Confirmation(str):
    """A note that only says how the data were read or dealt. All other notes are warnings."""


@dataclass(frozen=True)
class Column:
    """Tell how a column of a user's table was read."""

    name: str
    kind: str
    values: str
    use: str


@dataclass(frozen=True, eq=False)
class Scaling:
    """Hold what was subtracted from each feature of the data, and what it was then divided by; [d] each."""

    shift: NDArray[np.float64]
    divisor: NDArray[np.float64]
    by_sample: bool = False  # If set, each sample is given mean 0 and variance 1 instead.

    @classmethod
    def standard(cls, values: NDArray[np.float64]) -> Scaling:
        """Give each column of [n, d] mean 0 and variance 1."""
        shift, divisor = np.array([_moments(column.tolist()) for column in values.T]).reshape(-1, 2).T
        return cls(shift, divisor)

    def apply(self, values: NDArray[np.float64]) -> NDArray[np.float32]:
        """Scale samples [n, d]."""
        if self.by_sample:
            return np.ascontiguousarray(Scaling.standard(values.T).apply(values.T).T)
        return ((values - self.shift) / self.divisor).astype(np.float32)


@dataclass(frozen=True, eq=False)
class Dataset:
    """Hold samples as nodes store them.

    `x` is [n, d] uint8 or float32, `y` [n] uint8 with labels 0 <= y < `classes`. A model sees
    `x * feature_scale + feature_offset` (SPEC.md 3.3); for float32 features these are 1 and 0.

    Other tasks than classification have `targets` [n, T]; their `y` only says how partitions group the samples.
    """

    name: str
    x: NDArray[Any]
    y: NDArray[np.uint8]
    classes: int
    feature_scale: float
    feature_offset: float
    source: str
    licence: str
    test: NDArray[np.bool_] | None = None  # [n]: which samples are held back, where the data says so
    groups: NDArray[np.int64] | None = None  # [n]: whose a sample is, where the data says so
    class_names: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()  # what the user should know of how the data were read
    columns: tuple[Column, ...] = ()  # of a user's table
    targets: NDArray[Any] | None = None
    target_names: tuple[str, ...] = ()
    scaling: Scaling | None = None  # how `x` was made of the original features
    objects: Objects | None = None  # in the images; a detector's grid makes targets of them
    axes: tuple[int, ...] = ()  # of one sample, where it came as an array
    board_scaling: NDArray[np.float32] | None = None  # The mean and gain, [2, d], with which a fleet's boards made `x`.
    is_log: bool = False  # The rows seem to be in the order of time.
    before_test: NDArray[np.bool_] | None = None  # [n]: the stretch before the test set, if that is a log's last part
    has_inferred_classes: bool = False  # The classes are the labels that occur, because nothing lists them.
    board_order: tuple[int, ...] = ()  # The feature of a fleet that each column of `x` is, if any was moved.
    stand_ins: StandIns | None = None  # What a fleet's boards rehearse beside their own samples.
    is_reversed: bool = False  # The dates of all files run backwards.
    target_scaling: tuple[float, ...] = ()  # The means and the spreads of numeric targets, if they are not fitted.

    def samples(self, which: NDArray[np.int64]) -> tuple[NDArray[Any], NDArray[Any]]:
        """Return the features of some samples, and what a model is to learn of them."""
        return self.x[which], (self.y if self.targets is None else self.targets)[which]


def standardized(
    values: Sequence[float], kind: type[Any] = np.float32, *, of: Sequence[float] | None = None
) -> NDArray[Any]:
    """Give values, or those `of` which they are some, mean 0 and variance 1; if these are all the same, mean 0."""
    mean, deviation = _moments(values if of is None else of)
    return np.array([(value - mean) / deviation for value in values], kind)


def _moments(values: Sequence[float]) -> tuple[float, float]:
    """Return the mean and the standard deviation; 1 in the place of 0."""
    # fsum is exact: no machine's way of summing shows in the features' bits.
    mean = math.fsum(values) / len(values)
    return mean, math.sqrt(math.fsum((value - mean) ** 2 for value in values) / len(values)) or 1.0


def global_moments(x: NDArray[Any]) -> tuple[float, float]:
    """Return the mean and the standard deviation of all values of [n, d]; 1 in the place of 0."""
    if x.dtype != np.uint8:
        return _moments(x.ravel().tolist())
    total = int(x.sum(dtype=np.uint64))
    squares = int(np.square(x, dtype=np.uint16).sum(dtype=np.uint64))
    return total / x.size, math.sqrt(squares * x.size - total**2) / x.size or 1.0


def frozen(dataset: Dataset) -> Dataset:
    """Make the arrays read-only."""
    for array in (dataset.x, dataset.y, dataset.test, dataset.groups, dataset.targets):
        if array is not None:
            array.setflags(write=False)  # one copy serves every caller
    return dataset
