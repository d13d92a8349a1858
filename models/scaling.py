"""Define how features are scaled, and compute the moments that a scaling needs."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

FLOAT32_MAX: Final = float(np.finfo(np.float32).max)
_PIECE_VALUES: Final = 1 << 14


@dataclass(frozen=True, eq=False)
class Scaling:
    """Hold what was subtracted from each feature of the data, and what it was then divided by; [d] each."""

    shift: NDArray[np.float64]
    divisor: NDArray[np.float64]
    by_sample: bool = False  # If set, each sample is given mean 0 and variance 1 instead.
    limits: NDArray[np.float64] | None = None  # [2, d]: features are first clipped to these, if some have error codes.

    @classmethod
    def standard(cls, values: NDArray[np.float64]) -> Scaling:
        """Give each column of [n, d] mean 0 and variance 1."""
        shift, divisor = np.array([moments(column.tolist()) for column in values.T]).reshape(-1, 2).T
        return cls(shift, divisor)

    def apply(self, values: NDArray[np.float64]) -> NDArray[np.float32]:
        """Scale samples [n, d]."""
        if self.by_sample:
            return np.ascontiguousarray(Scaling.standard(values.T).apply(values.T).T)
        if self.limits is not None:
            values = values.clip(*self.limits)
        return ((values - self.shift) / self.divisor).astype(np.float32)


def no_limits(width: int) -> NDArray[np.float64]:
    """Return limits [2, width] that clip no 32-bit float."""
    return np.array([[-FLOAT32_MAX], [FLOAT32_MAX]]).repeat(width, axis=1)


def standardized(
    values: Sequence[float], kind: type[Any] = np.float32, *, of: Sequence[float] | None = None
) -> NDArray[Any]:
    """Give values, or those `of` which they are some, mean 0 and variance 1; if these are all the same, mean 0."""
    mean, deviation = moments(values if of is None else of)
    return np.array([(value - mean) / deviation for value in values], kind)


def row_blocks(x: NDArray[Any]) -> Iterator[slice]:
    """Divide the rows of an array into blocks whose copies are small."""
    step = max(1, _PIECE_VALUES // max(1, math.prod(x.shape[1:])))
    return (slice(first, first + step) for first in range(0, len(x), step))


def moments(values: Sequence[float] | NDArray[Any]) -> tuple[float, float]:
    """Return the mean and the standard deviation; 1 in the place of 0."""
    # fsum is exact: no machine's way of summing shows in the features' bits.
    mean = math.fsum(_floats(values)) / len(values)
    return mean, math.sqrt(math.fsum((value - mean) ** 2 for value in _floats(values)) / len(values)) or 1.0


def _floats(values: Sequence[float] | NDArray[Any]) -> Iterator[float]:
    """Iterate over Python's floats without a list of them all, which takes 32 bytes for each."""
    if not isinstance(values, np.ndarray):
        return iter(values)
    return chain.from_iterable(values[rows].astype(np.float64).tolist() for rows in row_blocks(values))


def global_moments(x: NDArray[Any]) -> tuple[float, float]:
    """Return the mean and the standard deviation of all values of [n, d]; 1 in the place of 0."""
    if x.dtype != np.uint8:
        return moments(x.ravel())
    total = int(x.sum(dtype=np.uint64))
    squares = sum(int(np.square(x[rows], dtype=np.uint16).sum(dtype=np.uint64)) for rows in row_blocks(x))
    return total / x.size, math.sqrt(squares * x.size - total**2) / x.size or 1.0
