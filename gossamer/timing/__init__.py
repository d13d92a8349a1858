"""Predict how many instructions a node's phases take, from the shapes of its work and a table of measured costs.

`predict(job)` gives all nodes' phases of a round. What drives nodes one by one takes the pieces: `Costs.of(job)` counts
work, by phase (`phases`) or by message (`receive_message`), and `Table.load().of(work)` makes instructions of it.
They are instructions of the emulated processor, not cycles: no board has confirmed how long one takes.

`Cost` holds the modelled seconds and joules of a whole run, for which the same terms are priced in cycles of a board.
"""

from __future__ import annotations

from gossamer.timing.cost import Cost
from gossamer.timing.layers import Work
from gossamer.timing.phases import Costs, Traffic, traffic_of
from gossamer.timing.predicting import predict, round_work
from gossamer.timing.table import STANDARD, Sample, Table, fit, nonnegative_least_squares

__all__ = [
    "STANDARD",
    "Cost",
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
