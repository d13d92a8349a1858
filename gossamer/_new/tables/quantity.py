"""Tell a column of measured values from one of numbered classes."""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer._new.tables.samples import Samples

_CODES_MAX: Final = 16  # So few different numbers may always be classes.
_CLASSES_MAX: Final = 255
_SINGLES_MAX: Final = 8  # The reader of classes refuses more values that occur only once.
_TESTED_ROWS_MIN: Final = 5  # A class with fewer rows has none to be tested on.


def is_quantity(values: NDArray[np.floating]) -> bool:
    """Tell whether numbers cannot be classes: they have fractions, are too many, or are mostly too rare."""
    held, counts = np.unique(values, return_counts=True)
    if (held != np.floor(held)).any():
        return True
    is_scattered = np.ptp(held) > 2 * len(held) > 2 * _CODES_MAX and np.median(counts) < _TESTED_ROWS_MIN
    return bool(len(held) > _CLASSES_MAX or np.count_nonzero(counts == 1) > _SINGLES_MAX or is_scattered)


def numbered_classes(samples: Samples) -> NDArray[np.float64] | None:
    """Return each row's class as a number, if the classes are so many numbers that they may be measured values."""
    if len(samples.classes) > _CODES_MAX and all(name.removeprefix("-").isdecimal() for name in samples.classes):
        return np.array(list(map(float, samples.classes)))[samples.y]
    return None
