"""Add up the rounds of a run, with the pauses between them and within what the batteries hold."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gossamer.timing.clock import Rounds

F64 = NDArray[np.float64]


@dataclass(frozen=True)
class Bill:
    """The sums since the start of a run of R rounds and N nodes."""

    elapsed_s: F64  # [R], when each round's work has ended.
    spent_j: F64  # [R, N], by then.
    joules_by_cause: dict[str, F64]  # Each [N].
    is_empty: NDArray[np.bool_]  # [R, N]: the battery has no charge for another round.


def bill(rounds: Rounds, capacity_j: F64) -> Bill:
    """Bill a pause only if another round follows it. A node pays until its battery is empty."""
    each_j = rounds.all_joules
    pause_j = np.sum(list(rounds.pause_joules.values()), axis=0)
    work_j = each_j - pause_j
    used_j = each_j.cumsum(axis=0)
    left_j = capacity_j - np.vstack([np.zeros_like(capacity_j), used_j[:-1]])  # At the start of each round.
    work_share = _affordable(left_j, work_j)
    pause_share = _affordable(left_j - work_j, pause_j)
    pause_share[-1] = 0
    used_j[-1] -= pause_j[-1]
    work_s = (left_j > 0) * (rounds.duration_s - rounds.pause_s)  # A node finishes the round that it has begun.
    by_cause = {}
    for cause, own_j in rounds.joules.items():
        in_pause_j = rounds.pause_joules[cause]
        by_cause[cause] = (work_share * (own_j - in_pause_j) + pause_share * in_pause_j).sum(axis=0)
    return Bill(
        elapsed_s=_until_work_ends(work_s, pause_share * rounds.pause_s).max(axis=1),
        spent_j=np.minimum(_until_work_ends(work_share * work_j, pause_share * pause_j), capacity_j),
        joules_by_cause=by_cause,
        is_empty=used_j >= capacity_j,
    )


def affordable_joules(wanted: dict[str, F64], left_j: F64) -> dict[str, F64]:
    """Return the part of some expenses by cause, each [N], for which the charge suffices."""
    share = _affordable(left_j, np.sum(list(wanted.values()), axis=0))
    return {cause: share * own_j for cause, own_j in wanted.items()}


def _affordable(left_j: F64, needed_j: F64) -> F64:
    """Return the share of an expense for which the charge suffices."""
    share = np.divide(left_j, needed_j, out=(left_j > 0).astype(np.float64), where=needed_j > 0)
    return np.asarray(share.clip(0, 1))


def _until_work_ends(work: F64, pause: F64) -> F64:
    """Sum up each round's work, and everything before it."""
    earlier_pause = np.vstack([np.zeros_like(pause[0]), pause[:-1]])
    return np.asarray((work + earlier_pause).cumsum(axis=0))
