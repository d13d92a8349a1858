"""Predict how many instructions a node's phases take, from the shapes of its work and a table of measured costs.

`predict(job)` gives all nodes' phases of a round. What drives nodes one by one takes the pieces: `Costs.of(job)` counts
work, by phase (`phases`) or by message (`receive_message`), and `Table.load().of(work)` makes instructions of it.
They are instructions of the emulated processor, not cycles: no board has confirmed how long one takes.

`Cost` holds the modelled seconds and joules of a whole run, for which the same terms are priced in cycles of a board.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from gossamer._lazy import share_lazily
from gossamer.timing._cost import Cost
from gossamer.timing._layers import Work
from gossamer.timing._phases import Costs, Traffic, traffic_of
from gossamer.timing._predicting import predict, round_work
from gossamer.timing._table import STANDARD, Sample, Table, fit, nonnegative_least_squares

if TYPE_CHECKING:  # shared with Gossamer's other packages; not supported API
    from gossamer.timing._accounts import RoundsUntil, totals_at
    from gossamer.timing._clock import Clock
    from gossamer.timing._cost import NOMINAL_MAH, capacities_j, cost_of
    from gossamer.timing._memory import memory_wait_s
    from gossamer.timing._network import Counts
    from gossamer.timing._oversize import parts_if_large, ungrouped_nodes
    from gossamer.timing._power import Currents
    from gossamer.timing._silence import longest_work_s
    from gossamer.timing._speeds import Speeds
    from gossamer.timing._timeline import Timeline
    from gossamer.timing._tuned import CYCLE_TABLES, board_costs, board_table, cycle_table_of, table_warnings
    from gossamer.timing._workload import Workload

share_lazily(globals())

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
