"""Recognize rows that are in the order of time, and hold out the newest ones."""

from __future__ import annotations

import math
from fractions import Fraction
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

_ROWS_MIN: Final = 50
_PAIRS_MAX: Final = 2000
_ALIKE: Final = 0.25  # Neighbours are alike if their squared distance is below this fraction of the usual one.


def has_alike_neighbours(x: NDArray[Any], kinds: NDArray[np.int64]) -> bool:
    """Tell whether a row is much closer to the next one than to the other rows of its kind.

    `kinds` tell classes and files apart, so that a table which is merely sorted by them does not count.
    """
    pairs = np.flatnonzero(kinds[1:] == kinds[:-1])
    if len(pairs) < _ROWS_MIN:
        return False
    rows = pairs[:: max(1, len(pairs) // _PAIRS_MAX)]
    rows = rows[np.argsort(kinds[rows], kind="stable")]
    others = np.concatenate(
        [np.roll(own, len(own) // 3) for own in np.split(rows, np.flatnonzero(np.diff(kinds[rows])) + 1)]
    )
    values = x[rows].astype(np.float64)
    spread = values.std(axis=0)
    spread[spread == 0] = 1
    near, far = (np.median(np.square((x[at] - values) / spread).sum(axis=1)) for at in (rows + 1, others))
    return bool(near < _ALIKE * far)


def newest(logs: NDArray[np.int64], is_reversed: NDArray[np.bool_], fraction: float) -> NDArray[np.bool_]:
    """Mark the last `fraction` of each log's rows, or the first where its time runs backwards."""
    marked = np.zeros(len(logs), np.bool_)
    order = np.argsort(logs, kind="stable")
    for rows in np.split(order, np.flatnonzero(np.diff(logs[order])) + 1):
        count = max(1, math.floor(Fraction(str(fraction)) * len(rows)))
        marked[rows[:count] if is_reversed[rows[0]] else rows[-count:]] = True
    return marked
