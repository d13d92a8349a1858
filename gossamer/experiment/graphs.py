"""Check directed and time-varying graphs, alone and against the policy (docs/experiments/faults.md)."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import numpy as np

from gossamer.experiment._explain import Finding, Key
from gossamer.experiment.policies import RulesPolicy
from gossamer.experiment.setup import Setup, graph_of
from gossamer.experiment.topologies import FileTopology
from gossamer.spec import topology
from gossamer.spec.constants import PolicyKind
from gossamer.spec.plan import Plan

_BOTH_WAYS = {
    PolicyKind.SEGMENTED_GOSSIP: "asks peers for segments, and needs their answers",
    PolicyKind.GOSSIPFL: "exchanges weights in pairs",
    PolicyKind.CHOCO: "needs symmetric mixing weights",
}
_CHOOSE = "choose a policy that only pushes, such as push_sum, or an undirected graph"


def all_arcs(plan: Plan) -> topology.Links:
    """Return the arcs of all graphs that a run uses, [A, 2]."""
    return np.concatenate([plan.arcs(number * plan.topology.every) for number in range(plan.graphs)])


def check_listed(graph: FileTopology, nodes: int) -> Iterator[Finding]:
    """Yield what is wrong with links that are written out."""
    given = [key for key in ("path", "links", "sequence") if getattr(graph, key) is not None]
    if not given:
        yield ("topology",), "needs path or links", "give one of the two"
    if len(given) > 1:
        yield ("topology",), f"has both {given[0]} and {given[1]}", "give one of the two"
    if graph.every is not None and graph.sequence is None and not isinstance(graph.path, tuple):
        yield ("topology", "every"), "has no effect with a single graph", "remove it, or give a sequence of graphs"
    yield from _check_links(graph.links or (), nodes, ("topology", "links"))
    for number, links in enumerate(graph.sequence or ()):
        yield from _check_links(links, nodes, ("topology", "sequence", number))


def _check_links(links: Sequence[tuple[int, int]], nodes: int, at: Key) -> Iterator[Finding]:
    for number, (a, b) in enumerate(links):
        if a == b:
            yield (*at, number), f"node {a} is linked to itself", "remove it"
        elif max(a, b) >= nodes:
            yield (*at, number), f"there is no node {max(a, b)}", f"allowed 0 .. {nodes - 1}"


def misfits(experiment: Setup) -> Iterator[Finding]:
    """Yield what the policy, the pace or the radio cannot do on the experiment's graphs."""
    graph = graph_of(experiment.topology, experiment.experiment.nodes)
    if experiment.experiment.nodes == 1 or (graph.period == 1 and not graph.directed):
        return
    plan, policy = experiment.plan(), experiment.policy
    if graph.period > 1 and experiment.experiment.pace == "free":
        yield (
            ("topology",),
            "changes from round to round, and free-running nodes have no common rounds",
            'choose pace = "lockstep"',
        )
    if not graph.directed or plan.policy in (PolicyKind.LOCAL, PolicyKind.FEDAVG, PolicyKind.EPIDEMIC):
        return
    why = _BOTH_WAYS.get(plan.policy)
    if isinstance(policy, RulesPolicy) and policy.asks:
        why = "asks peers for parts, and needs their answers"
    if why:
        yield ("policy", "name"), f"{why}, but the graph is directed", _CHOOSE
    if experiment.has_ranged_radio and experiment.radio.neighbours != "topology":
        yield ("radio", "neighbours"), "chooses peers by distance, but the graph is directed", 'set it to "topology"'
    for number in range(plan.graphs) if plan.policy is PolicyKind.DPSGD else ():
        sent, heard = (np.bincount(ends, minlength=plan.nodes) for ends in plan.arcs(number * graph.every).T)
        if (uneven := np.flatnonzero(sent != heard)).size:
            node = uneven[0]
            degrees = f"node {node} has out-degree {sent[node]} and in-degree {heard[node]}"
            yield ("policy", "name"), f"'dpsgd' needs a balanced graph for its mixing weights, but {degrees}", _CHOOSE
            return


def unreachable(experiment: Setup) -> list[str]:
    """Warn if a directed graph, taken over all its rounds, is not strongly connected."""
    plan = experiment.plan()
    if not plan.topology.directed or plan.policy is PolicyKind.EPIDEMIC:
        return []
    arcs = all_arcs(plan)
    for turned in (False, True):
        missed = np.flatnonzero(~topology.reached(arcs[:, ::-1] if turned else arcs, plan.nodes))
        if missed.size:
            a, b = (missed[0], 0) if turned else (0, missed[0])
            return [
                f"topology: no directed path leads from node {a} to node {b}, which never learns from it; add links"
            ]
    return []
