"""Score a board that reports anomalies (docs/fleets/fleet-examples.md)."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet._guesses import Truths
from gossamer.spec import ANOMALY


@dataclass(frozen=True)
class Faults:
    """Count the windows that lie within one truth, and the faults: stretches of `anomaly` that hold such a window."""

    auc: float | None  # None without windows of both kinds
    faults: int
    faults_found: int
    fault_windows: int
    fault_windows_found: int
    normal_windows: int
    false_windows: int


def judge_faults(ends_ms: NDArray[np.int64], distance: NDArray[np.float32], span_ms: int, truths: Truths) -> Faults:
    """Judge the windows that end at these times; `truths` covers the whole trace, also where nothing is known."""
    first, end = truths.overlapped(ends_ms, span_ms)
    within = (end - first == 1) & truths.is_asked[np.minimum(first, len(truths.label) - 1)]
    stretch, distance = first[within], distance[within]
    is_fault, rings = truths.label[stretch] == ANOMALY, distance > 1
    return Faults(
        _area_under_curve(distance[~is_fault], distance[is_fault]),
        len(np.unique(stretch[is_fault])),
        len(np.unique(stretch[is_fault & rings])),
        int(is_fault.sum()),
        int((is_fault & rings).sum()),
        int((~is_fault).sum()),
        int((~is_fault & rings).sum()),
    )


def _area_under_curve(normal: NDArray[np.float32], faulty: NDArray[np.float32]) -> float | None:
    """Return the chance that a faulty window is farther off than a normal one; a tie counts half."""
    if not len(normal) or not len(faulty):
        return None
    rising = np.sort(normal)
    below = np.searchsorted(rising, faulty, "left") + np.searchsorted(rising, faulty, "right")
    return float(below.sum() / (2 * len(normal) * len(faulty)))
