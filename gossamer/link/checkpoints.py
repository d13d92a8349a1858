"""Decide when nodes write checkpoints, and from which one a node continues (SPEC.md 12)."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import TimeSection
from gossamer.spec.plan import Plan


class CheckpointSchedule:
    """The rounds after which nodes save: one in each interval of `every` rounds, or none if that is 0."""

    def __init__(self, plan: Plan, time: TimeSection) -> None:
        self.every = time.checkpoint_interval
        self.ends_interval = time.is_checkpoint_due
        self._plan = plan

    def savers(self, number: int) -> NDArray[np.bool_]:
        """Tell which nodes save if they take part in a lockstep round, [N].

        A node that will miss the rest of the interval saves early, or a run with churn would have no common checkpoint.
        """
        end = (number // self.every + 1) * self.every if self.every else 0
        saves = np.full(self._plan.nodes, 0 < end <= self._plan.rounds)
        for later in range(number + 1, end):
            if not saves.any():
                break
            saves &= ~self._plan.present(later)
        return saves


@dataclass
class RunIdentity:
    """The id that marks a run's checkpoints. It is 0 for runs that began before 0.18.

    `unmarked` are the nodes that have taken part with firmware that cannot store it.
    """

    id: int = 0
    unmarked: set[int] = field(default_factory=set)

    def owns(self, node: int, run_id: int | None) -> bool:
        """Tell whether a node's checkpoints may be continued. `run_id` is None if its firmware knows no ids."""
        return (run_id or 0) == self.id or (not run_id and node in self.unmarked)


class History:
    """Which nodes took part in each committed round, and which of their rounds are logged; both [rounds, N]."""

    def __init__(self, present: NDArray[np.bool_], logged: NDArray[np.bool_]) -> None:
        self._last = _last_marked(present)
        self._last_unlogged = _last_marked(present & ~logged)

    def last(self, node: int, rounds: int) -> int:
        """Return the last of the first `rounds` in which a node took part, plus one; 0 if there is none."""
        return int(self._last[rounds, node])

    def restart_point(self, node: int, offered: Iterable[int], rounds: int) -> int | None:
        """Return the newest offered checkpoint from which the log takes a node to the end of so many rounds.

        One that follows a round without the node is from an attempt that was never committed.
        """
        oldest = self._last_unlogged[rounds, node]
        return max((at for at in offered if oldest <= at <= rounds and self.last(node, at) == at), default=None)


def _last_marked(marks: NDArray[np.bool_]) -> NDArray[np.int32]:
    """Return [r, node]: the last marked round before round r, plus one; 0 if there is none."""
    ends = marks * np.arange(1, len(marks) + 1, dtype=np.int32)[:, None]
    return np.maximum.accumulate(np.pad(ends, ((1, 0), (0, 0))), axis=0)  # ty: ignore[invalid-explicit-return]
