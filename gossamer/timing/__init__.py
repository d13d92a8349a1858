"""Predict how many instructions a node's phases take, from the shapes of its work and a table of measured costs.

`predict(job)` gives all nodes' phases of a round. What drives nodes one by one takes the pieces: `Costs.of(job)` counts
work, by phase (`phases`) or by message (`receive_message`), and `Table.load().of(work)` makes instructions of it.
They are instructions of the emulated processor, not cycles: no board has confirmed how long one takes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from gossamer._lazy import share_lazily
from gossamer.job import Job
from gossamer.spec.constants import PHASES
from gossamer.timing._layers import Work
from gossamer.timing._phases import Costs, Traffic, traffic_of
from gossamer.timing._table import STANDARD, Sample, Table, fit, nonnegative_least_squares

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.timing._memory import memory_wait_s

share_lazily(globals())

__all__ = [
    "STANDARD",
    "Costs",
    "Sample",
    "Table",
    "Traffic",
    "Work",
    "fit",
    "nonnegative_least_squares",
    "predict",
    "round_work",
    "traffic_of",
]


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
