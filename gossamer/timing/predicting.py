"""Predict the work and the instructions of all nodes in a round."""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from gossamer.job import Job
from gossamer.spec.constants import PHASES
from gossamer.timing.layers import Work
from gossamer.timing.phases import Costs, traffic_of
from gossamer.timing.table import Table


def round_work(job: Job, round_: int) -> list[tuple[Work, ...]]:
    """Return each node's work in a round by phase, [N][PHASES]; of an absent node none."""
    costs, present = Costs.of(job), job.plan.present(round_)
    tested = costs.tested(round_)
    nothing = tuple(Work() for _ in PHASES)
    return [
        costs.phases(node, traffic, tested) if present[node] else nothing
        for node, traffic in enumerate(traffic_of(job, round_))
    ]


def predict(job: Job, round_: int = 1, table: Table | None = None) -> NDArray[np.float64]:
    """Return the instructions of every node's phases in a round, [N, PHASES], for the traffic to be expected.

    Round 0 also has the shard to take, which is not counted here. Raises GossamerError: the table lacks a term.
    """
    table = table or Table.load()
    return np.array([[table.of(work) for work in phases] for phases in round_work(job, round_)])
