"""Choose the rows to test on, for new projects, traces and experiments alike."""

from __future__ import annotations

import math
from enum import Enum, auto
from fractions import Fraction
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.error_codes import clip_codes

TABLE_WIDTH_MAX: Final = 64  # Wider rows rather hold a picture or a signal than the readings of single sensors.
_ROWS_MIN: Final = 50
_PAIRS_MAX: Final = 2000
_WIDE_PAIRS_MAX: Final = 200
_ALIKE: Final = 0.25  # Neighbours are alike if their squared distance is below this fraction of the usual one.
_STEP_MAX: Final = 2  # A spike counts no more than the usual squared distance in a standardized column.
_FAIR: Final = 0.25  # The end of a log may hold this much more or less of a class than its share, and one row.


class Order(Enum):
    """What is known about the order of rows. Neighbours in time are too alike to be split."""

    TIME = auto()
    UNKNOWN = auto()
    NONE = auto()  # They are independent, but may be sorted by a feature.


def comparable(x: NDArray[Any]) -> NDArray[np.float64]:
    """Standardize a few rows [n, d] for measuring distances, which a table's error codes must not dominate."""
    values = clip_codes(x.astype(np.float64)) if x.shape[1] <= TABLE_WIDTH_MAX else x.astype(np.float64)
    deviations = np.where(np.ptp(values, axis=0) > 0, values.std(axis=0), 1)
    values -= values.mean(axis=0)
    values /= deviations
    return values


def has_alike_neighbours(x: NDArray[Any], sources: NDArray[np.int64], classes: NDArray[np.int64]) -> bool:
    """Tell whether a row is much closer to the next one of its source than to others of that source and its class.

    So a table that is merely sorted by its classes or sources does not count.
    """
    order = np.argsort(sources, kind="stable")
    kinds = (sources * (classes.max() + 1) + classes)[order]
    pairs = np.flatnonzero(kinds[1:] == kinds[:-1])
    if len(pairs) < _ROWS_MIN:
        return False
    rows = pairs[:: max(1, len(pairs) // (_PAIRS_MAX if x.shape[1] <= TABLE_WIDTH_MAX else _WIDE_PAIRS_MAX))]
    rows = rows[np.argsort(kinds[rows], kind="stable")]
    others = np.concatenate(
        [np.roll(own, len(own) // 3) for own in np.split(rows, np.flatnonzero(np.diff(kinds[rows])) + 1)]
    )
    values, *compared = np.split(comparable(x[order[np.concatenate([rows, rows + 1, others])]]), 3)
    near, far = (np.square(own - values) for own in compared)
    # Noisy sensors hide the slow ones in a row's distance. One slow column is no sign, as a table may be sorted by it.
    slow = np.count_nonzero(near.clip(max=_STEP_MAX).mean(axis=0) < _ALIKE * far.clip(max=_STEP_MAX).mean(axis=0))
    return bool(np.median(near.sum(axis=1)) < _ALIKE * np.median(far.sum(axis=1)) or slow >= max(2, x.shape[1] / 4))


def choose_tests(
    labels: NDArray[Any], groups: NDArray[Any], order: Order, fraction: float = 0.2
) -> tuple[NDArray[np.bool_], str]:
    """Mark a `fraction` of each group's rows, and describe them.

    A log gives its end if each class has its share of that. Otherwise each class gives its own end.
    """
    share = Fraction(str(fraction))
    is_test = np.zeros(len(labels), np.bool_)
    is_by_class = order is not Order.TIME
    for rows in places_of(groups):
        classes = [rows[own] for own in places_of(labels[rows])]
        if order is Order.NONE:
            is_test[np.concatenate(classes)[round(1 / share) - 1 :: round(1 / share)]] = True
            continue
        ends = np.concatenate([own[len(own) - math.floor(share * len(own)) :] for own in classes])
        if order is Order.TIME:
            is_test[rows[-max(1, math.floor(share * len(rows))) :]] = True
            if not len(ends) or all(_is_fair(int(is_test[own].sum()), fraction * len(own)) for own in classes):
                continue
            is_test[rows], is_by_class = False, True
        is_test[ends] = True
    if not is_test.any() and groups.any():  # Each group is too short to give a share.
        return choose_tests(labels, np.zeros_like(groups), order, fraction)
    if order is not Order.UNKNOWN and len(classes := places_of(labels)) > 1:
        for own in classes:  # A rare class may have too few rows in each group, but enough in all.
            if not _is_fair(found := int(is_test[own].sum()), fraction * len(own)) and found < fraction * len(own):
                others = own[~is_test[own]][::-1]
                is_test[others[: math.floor(share * len(own)) - found]], is_by_class = True, True
    which = "an evenly spread" if order is Order.NONE else "the last"
    return is_test, f"{which} {fraction * 100:g} %{' of each class' * bool(is_by_class and labels.any())}"


def _is_fair(found: int, expected: float) -> bool:
    return abs(found - expected) <= _FAIR * expected + 1 and (found > 0 or expected < 1)


def places_of(values: NDArray[Any]) -> list[NDArray[np.intp]]:
    """Return the places of each distinct value, in order."""
    order = np.argsort(values, kind="stable")
    return np.split(order, np.flatnonzero(np.diff(values[order])) + 1) if len(order) else []
