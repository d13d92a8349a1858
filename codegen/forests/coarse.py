"""Keep the shares of classes in 16 bits each, from which those of 32 bits follow exactly.

A share is a fraction: so many of a leaf's samples. Rounded to parts of `one`, it still tells the count where the
denominator is known and at most `one`. The last share of a leaf is what the others leave, so its place holds the
denominator. The rounded shares settle nearly every class; the fractions are for probabilities and narrow leads.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import ceil
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.sums import Sums

_ENTRIES_LEAST: Final = 240  # fewer do not pay for the code that works the fractions out


@dataclass(frozen=True, eq=False)
class Coarse:
    """Hold the entries of `Sums.values` in the same order, with values of fewer bits."""

    values: NDArray[np.int64]  # uint16
    one: int  # what the shares of a leaf add up to
    slack: int  # by how much the rounding can move one sum against another


def coarsen(sums: Sums) -> Coarse | None:
    """Return the short entries; None where they save little, or a leaf's shares are no such fractions."""
    low = sums.class_bits + 1
    one = 0xFFFF >> low
    if not sums.class_bits or len(sums.values) < _ENTRIES_LEAST:
        return None
    shares = sums.values >> low
    spread = np.zeros(len(shares))
    ends = np.flatnonzero(sums.values >> sums.class_bits & 1) + 1
    for begin, end in zip([0, *ends[:-1]], ends, strict=True):
        exact = shares[begin:end]
        total = _denominator(exact, sums.one, one)
        if total is None:
            return None
        rounded = scaled(scaled(exact, total, sums.one), one, total)
        rounded[-1] += one - rounded.sum()
        if rounded[-1] < 0:  # stopping early counts on sums that only grow
            return None
        spread[begin] = np.ptp([0, *(rounded - exact * one / sums.one)])
        shares[begin:end] = [*rounded[:-1], total]
    slack = ceil(sum(spread[tree.leaf[tree.tree.leaves]].max() for tree in sums.trees))
    return Coarse(shares << low | sums.values & (1 << low) - 1, one, slack)


def _denominator(shares: NDArray[np.int64], one: int, most: int) -> int | None:
    """Find the greatest total whose counts give these parts of `one`: a lone share is then its own denominator."""
    totals = np.arange(most, 0, -1)
    for share in shares:
        totals = totals[scaled(scaled(share, totals, one), one, totals) == share]
    return next((total for total in map(int, totals) if scaled(shares, total, one).sum() == total), None)


def scaled(value: NDArray[np.int64], by: NDArray[np.int64] | int, over: NDArray[np.int64] | int) -> NDArray[np.int64]:
    """Return value * by / over, rounded as the C does."""
    return (value * by + over // 2) // over
