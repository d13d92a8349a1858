"""Say how nodes ended, or would have: the figures that replays set side by side."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

import numpy as np
from numpy.typing import NDArray


@dataclass(frozen=True)
class Outcome:
    """Hold means over the nodes, which were all tested on the same samples."""

    accuracy: float
    loss: float
    bytes_sent: float


def last_tested(values: NDArray[Any], test_count: NDArray[Any]) -> NDArray[np.float64]:
    """Return of values [R, N] those of each node's last test, [N]; NaN where there was none."""
    rounds, nodes = values.shape
    if not rounds:
        return np.full(nodes, np.nan)
    tested = test_count > 0
    last = rounds - 1 - tested[::-1].argmax(axis=0), np.arange(nodes)
    return np.where(tested[last], values[last], np.nan)
