"""Stop a run in lockstep whose rules lose messages to a queue that the user did not choose."""

from __future__ import annotations

from collections.abc import Sequence

from gossamer.errors import RunError
from gossamer.experiment import Experiment, RulesPolicy
from gossamer.experiment._words import fifo_places
from gossamer.place import Row
from gossamer.util.rows import table_of


def without_evictions(experiment: Experiment, number: int, rows: Sequence[Row]) -> Sequence[Row]:
    """Return the rows of a round. Nodes that stand for a fleet's boards evict as those do. Raises RunError."""
    policy = experiment.policy
    is_chosen = policy.fifo is not None and "fifo" in policy.model_fields_set
    is_lockstep = experiment.experiment.pace == "lockstep" and experiment.data.kind != "fleet"
    if not isinstance(policy, RulesPolicy) or is_chosen or not is_lockstep:
        return rows
    by_node = table_of([rows], "messages_evicted", int)[0]
    if evicted := by_node.max():
        places = fifo_places(experiment, experiment.plan().peers_max)
        raise RunError(
            f"{places + evicted} messages arrived in one round, but the queue holds {places}",
            f"node {by_node.argmax()}, round {number}",
            "return the most that a round can bring from the class's `most_messages`, "
            "or set policy.fifo, beyond which the oldest are dropped",
        )
    return rows
