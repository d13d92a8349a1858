"""Check an experiment in which some nodes have no samples, and so only listen (SPEC.md 4.4)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import numpy as np

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import Experiment, ranges
from gossamer.spec import topology
from gossamer.spec.constants import PolicyKind
from gossamer.spec.plan import Plan
from gossamer.spec.settings import Settings

_WITHOUT_GRAPH: Final = (PolicyKind.EPIDEMIC, PolicyKind.FEDAVG, PolicyKind.LOCAL)


def check_empty_nodes(experiment: Experiment, config: Mapping[str, int | float], empty: Sequence[int]) -> None:
    """Refuse a policy with which a node cannot learn by listening. Raises ExperimentError."""
    if empty and (experiment.policy.kind is PolicyKind.CHOCO or Settings.from_words(config).pulls_parts):
        what = f"needs every node to send, but there are no samples on {_name(empty)}"
        fix = "give every node samples, or choose a policy such as gist or dpsgd"
        raise ExperimentError([Problem("", "policy.name", what, fix)])


def check_pace_of_empty_nodes(experiment: Experiment, empty: Sequence[int]) -> None:
    """Refuse free-running nodes that nothing keeps from finishing before a message arrives. Raises ExperimentError."""
    time = experiment.time
    if empty and experiment.experiment.pace == "free" and time.round_every_s is None and time.wait_messages is None:
        what = f"is 'free', so without samples, {_name(empty)} would finish before the others have learned anything"
        fix = 'choose "lockstep", or pace the nodes with time.round_every_s or time.wait_messages'
        raise ExperimentError([Problem("", "experiment.pace", what, fix)])


def empty_node_warnings(experiment: Experiment, plan: Plan, empty: Sequence[int]) -> Iterator[str]:
    """Name the nodes without samples, and what their silence does to the others."""
    if not empty:
        return
    yield f"data: there are no samples on {_name(empty)}, which will only merge what others send"
    if experiment.policy.kind is PolicyKind.RULES:
        yield "policy: nodes without samples never call `share`; check that the rules do not count on every neighbour"
    if plan.policy in _WITHOUT_GRAPH or not plan.constant or experiment.topology.kind == "full":
        return
    has_samples = ~np.isin(np.arange(plan.nodes), empty)
    senders, links = plan.senders(0), plan.links(0)
    fix = "add links, because nodes without samples pass nothing on"
    if unreached := [node for node in empty if not has_samples[senders[node]].any()]:
        yield f"topology: no node with samples sends to {_name(unreached)}, which will learn nothing; {fix}"
    parts = topology.components(links[has_samples[links].all(axis=1)], plan.nodes)
    if (count := len(parts) - len(empty)) > 1:
        yield f"topology: the nodes with samples form {count} groups that never hear each other; {fix}"


def _name(nodes: Sequence[int]) -> str:
    return f"{'node' if len(nodes) == 1 else 'nodes'} {ranges(nodes)}"
