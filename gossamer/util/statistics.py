"""Say what seeds can tell: intervals of means, and whether a difference is more than chance."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

CONFIDENCE = 0.95


@dataclass(frozen=True)
class Interval:
    """Hold a mean and how far its 95 % interval reaches to either side; NaN where one value is all there is."""

    mean: float
    half: float


@dataclass(frozen=True)
class Rank:
    """Hold a case's place among those it is compared with."""

    name: str
    value: Interval
    behind: Interval  # the best case's value minus its own, seed by seed
    p: float  # of that difference, adjusted for all comparisons with the best; NaN for the best itself
    is_best: bool = False

    @property
    def is_tested(self) -> bool:
        """Whether it was tested against the best, which takes two seeds."""
        return not np.isnan(self.p)

    @property
    def level(self) -> bool:
        """Whether it is the best, or a test cannot tell it from the best at 5 %. Its mean must be finite."""
        return bool((self.is_best or self.p >= 1 - CONFIDENCE) and np.isfinite(self.value.mean))


def interval(values: NDArray[np.float64], axis: int = 0) -> tuple[NDArray[np.float64], NDArray[np.float64]]:
    """Return means along an axis and half the widths of their intervals by Student's t, NaN for fewer than two values.

    NaN counts as not measured.
    """
    from scipy.special import stdtrit  # SciPy is slow to import, and its module `stats` even more so.

    count = (~np.isnan(values)).sum(axis=axis)
    known = np.where(np.isnan(values), 0.0, values)
    with np.errstate(invalid="ignore", divide="ignore"):
        mean = known.sum(axis=axis) / count
        spread = np.where(np.isnan(values), 0.0, known - np.expand_dims(mean, axis)) ** 2
        error = np.sqrt(spread.sum(axis=axis) / (count - 1) / count)
        half = np.where(count > 1, error * stdtrit(np.maximum(count - 1, 1), (1 + CONFIDENCE) / 2), np.nan)
    return mean, half


def one_interval(values: Sequence[float]) -> Interval:
    """Return the interval of some values."""
    mean, half = interval(np.array(values, np.float64)) if len(values) else (np.nan, np.nan)
    return Interval(float(mean), float(half))


def rank(cases: dict[str, Sequence[float]], *, most_is_best: bool = True) -> list[Rank]:
    """Order cases by their means, the best first; each has one value a seed, the same seeds in the same order.

    Seeds pair the cases: they start from the same weights and shards. Differences from the best are tested by the
    paired t-test, two-sided, and adjusted by Holm's method. A seed without a value in one of a pair is left out.
    Source: S. Holm, A simple sequentially rejective multiple test procedure, 1979.
    """
    sign = 1.0 if most_is_best else -1.0
    values = {name: np.array(given, np.float64) for name, given in cases.items()}
    means = {name: one_interval(given.tolist()) for name, given in values.items()}
    ordered = sorted(values, key=lambda name: (np.isnan(means[name].mean), -sign * means[name].mean))
    best = values[ordered[0]]
    ps = [paired_p(best, values[name]) for name in ordered[1:]]
    adjusted = [float("nan"), *holm(ps)]
    behind = [one_interval((sign * (best - values[name])).tolist()) for name in ordered]
    places = zip(ordered, behind, adjusted, strict=True)
    return [Rank(name, means[name], gap, p, is_best=name == ordered[0]) for name, gap, p in places]


def paired_p(a: NDArray[np.float64], b: NDArray[np.float64]) -> float:
    """Return the p-value of the paired t-test; NaN for fewer than two pairs, 1 where no pair differs."""
    from scipy.special import stdtr

    differences = (a - b)[~np.isnan(a - b)]
    if len(differences) < 2:
        return float("nan")
    error = differences.std(ddof=1) / np.sqrt(len(differences))
    if error == 0:  # the test's limit: certain, or nothing to tell
        return 0.0 if differences[0] else 1.0
    return float(2 * stdtr(len(differences) - 1, -abs(differences.mean() / error)))


def holm(ps: Sequence[float]) -> list[float]:
    """Adjust p-values for being several; NaN stays and counts for nothing."""
    known = sorted((p, number) for number, p in enumerate(ps) if p == p)
    adjusted, least = [float("nan")] * len(ps), 0.0
    for place, (p, number) in enumerate(known):
        least = max(least, min(1.0, p * (len(known) - place)))
        adjusted[number] = least
    return adjusted
