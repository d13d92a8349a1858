"""Name the random streams of what surrounds free nodes; nodes draw from those of SPEC.md 2.3, and never from these."""

from __future__ import annotations

from enum import IntEnum

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossamer.spec import rng


class EnvironmentStream(IntEnum):
    """Number the streams, far from those of `gossamer.spec.constants.Stream`."""

    BACKOFF = 1000
    PLACE = 1001
    WAY = 1002
    UP = 1003
    DUTY = 1004
    SPEED = 1005


def fractions(seed: int, stream: EnvironmentStream, node: ArrayLike, index: ArrayLike) -> NDArray[np.float64]:
    """Return draws 0 <= x < 1, multiples of 2^-24; node and index broadcast."""
    return np.asarray(rng.unit(rng.draws(seed, stream, 0, node, index)), np.float64)


def between(low: float, high: float, fraction: ArrayLike) -> NDArray[np.float64]:
    """Map fractions to numbers from low to high."""
    return np.asarray(low + (high - low) * np.asarray(fraction, np.float64))
