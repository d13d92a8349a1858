"""Follow the energy of free-running nodes over time. Each of them ends its rounds at moments of its own."""

from __future__ import annotations

import math
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

F64 = NDArray[np.float64]


class RoundsUntil(int):
    """The nodes' mean number of rounds at a moment. It keeps that moment, which no count of rounds identifies."""

    seconds: float


@dataclass(frozen=True)
class Accounts:
    """What the N nodes of a free run had spent at the end of each of their R rounds, and at the end of the run."""

    ended_s: F64  # [R, N]. A node that has left keeps the time of its last round.
    ended_j: F64  # [R, N]
    final_j: F64  # [N]
    paid_s: float  # When a node first began a round with an empty battery; infinite if none did.

    def joules_at(self, times_s: F64) -> F64:
        """Return what each node has spent at some times, [T, N]."""
        end_s = np.full_like(self.final_j, self.ended_s.max())
        return totals_at(times_s, np.vstack([self.ended_s, end_s]), np.vstack([self.ended_j, self.final_j]))

    def until(self, seconds: float) -> tuple[float, float]:
        """Return a time and all nodes' joules until then; NaN if some had outrun their batteries."""
        if seconds > self.paid_s:
            return math.nan, math.nan
        return seconds, float(self.joules_at(np.array([seconds])).sum())


def totals_at(times_s: F64, known_s: F64, totals: NDArray[np.float64 | np.int64]) -> F64:
    """Return running totals at some times, [T, N], from those at `known_s`, [K, N]. They grow evenly, from 0."""
    found = np.empty((len(times_s), totals.shape[1]))
    for node, (own_s, own) in enumerate(zip(known_s.T, totals.T, strict=True)):
        found[:, node] = np.interp(times_s, np.concatenate([[0.0], own_s]), np.concatenate([[0.0], own]))
    return found
