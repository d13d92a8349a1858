"""Account for private training with the Rényi accountant of Google's dp-accounting."""

from __future__ import annotations

import logging
from collections.abc import Callable
from functools import lru_cache
from typing import Final, NamedTuple

from gossamer.errors import ExperimentError, Problem

NOISE_MAX: Final = 4096
_NOISE_STEPS: Final = 1024  # A calibrated noise is a multiple of 1/1024, so that all machines find the same.


class Spending(NamedTuple):
    """How one node uses its samples."""

    samples: int
    batch: int
    steps: int  # in the whole run


@lru_cache(1024)
def epsilon_of(spending: Spending, noise: float, delta: float) -> float:
    """Return the epsilon of Poisson-sampled Gaussian steps. Raises ExperimentError without the extra `privacy`."""
    try:
        import dp_accounting
    except ImportError as error:
        mend = 'pip install "gossamer-twin[privacy]"'
        raise ExperimentError([Problem("", "train", "private training needs dp-accounting", mend)]) from error
    if not spending.steps:
        return 0.0
    step = dp_accounting.PoissonSampledDpEvent(spending.batch / spending.samples, dp_accounting.GaussianDpEvent(noise))
    # The library logs each order whose series does not converge. It leaves those out, which can only raise epsilon.
    log = logging.getLogger("absl")
    level = log.level
    log.setLevel(logging.ERROR)
    try:
        return float(dp_accounting.rdp.RdpAccountant().compose(step, spending.steps).get_epsilon(delta))
    finally:
        log.setLevel(level)


def least_noise(spendings: set[Spending], epsilon: float, delta: float) -> float | None:
    """Return the least noise that keeps all nodes within a budget, or None if NOISE_MAX is not enough."""
    noise = 1 / _NOISE_STEPS
    # The first node in this order nearly always needs the most, so the others are only checked.
    for spending in sorted(spendings, key=lambda it: (-it.steps * (it.batch / it.samples) ** 2, it)):

        def is_enough(steps: int, spending: Spending = spending) -> bool:
            return epsilon_of(spending, steps / _NOISE_STEPS, delta) <= epsilon

        low = round(noise * _NOISE_STEPS)
        if low > 1 and is_enough(low):
            continue
        high = max(low, _NOISE_STEPS)
        while not is_enough(high):
            low, high = high, 2 * high
            if high > NOISE_MAX * _NOISE_STEPS:
                return None
        noise = first_true(is_enough, low, high) / _NOISE_STEPS
    return noise


def first_true(holds: Callable[[int], bool], low: int, high: int) -> int:
    """Return the least number above `low` for which a condition holds, given that it holds from there to `high`."""
    while high - low > 1:
        middle = (low + high) // 2
        low, high = (low, middle) if holds(middle) else (middle, high)
    return high
