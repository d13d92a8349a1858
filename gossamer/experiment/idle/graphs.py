"""Find the options that have no effect, or less than they ask for, because of who sends to whom."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from gossamer.experiment._words import fifo_places
from gossamer.experiment.graphs import all_arcs
from gossamer.experiment.idle.classes import method_of, read_only_by
from gossamer.experiment.idle.findings import Idle, if_given, is_given, value_of
from gossamer.experiment.policies import SegmentedGossipPolicy
from gossamer.experiment.setup import Setup
from gossamer.spec import topology
from gossamer.util.text import counted

# This option of a policy or a method says to how many of its peers a node turns.
_PEER_COUNTS: Final = {
    "epidemic": "policy.fanout",
    "segmented_gossip": "policy.pulls",
    "push_sum": "policy.pushes",
    "divshare": "policy.copies",
    "pens": "policy.sampled",
}
# A node calls these methods only if it has peers; "plan" stands for the sizes of its arrays and messages.
_SHARING: Final = frozenset({"share", "answer", "heard", "message_weight", "own_weight", "plan"})
_NOT_CHOSEN: Final = ("name", "hash", "everybody", "asks", "fifo", "reassembly")  # Gossamer fills these in.


def in_graph(e: Setup) -> Iterator[Idle]:
    """Yield what has no effect with these nodes and links.

    The baselines local and fedavg are meant to run on the same network as what they are compared with, so neither the
    kind of graph nor [link] is held against them.
    """
    if e.policy.name == "local":
        yield from _without_messages(e, "with the policy local, which shares nothing", "choose another policy")
    elif e.experiment.nodes == 1 and e.policy.name != "fedavg":
        yield from _without_messages(e, "on a single node", "raise experiment.nodes")
        options = " ".join(option for option in type(e.link).model_fields if option not in _NOT_CHOSEN)
        yield from if_given(e, "link", options, "on a single node", "raise experiment.nodes")
    else:
        yield from _in_topology(e)
        yield from _beyond_peers(e)
        yield from _in_single_links(e)


def _without_messages(e: Setup, why: str, fix: str) -> Iterator[Idle]:
    options = [option for option in type(e.policy).model_fields if option not in _NOT_CHOSEN]
    yield from if_given(e, "policy", " ".join(options), why, fix)
    yield from if_given(e, "topology", "redraw", why, fix)
    program = e.policy.program
    method = method_of(e)
    if program is not None:
        # Any merge may change the weights without a message, but among the published ones only dp_gaussian does.
        entries = _SHARING if method in (None, "dp_gaussian") else _SHARING | {"merge"}
        yield from if_given(e, "policy", " ".join(read_only_by(program, entries)), why, fix)
    if program is None or method is not None or "lies" not in program.uses:
        yield from if_given(e, "faults", "liars", why, fix)


def _in_topology(e: Setup) -> Iterator[Idle]:
    kind = e.topology.kind
    name = e.policy.program.name if e.policy.program else e.policy.name
    if kind != "full" and (e.policy.name == "epidemic" or value_of(e, "policy.everybody")):
        what = f'is "{kind}", which has no effect, since {name} lets every node turn to any other'
        yield Idle("topology.kind", what, 'set it to "full", or choose another policy')
    if kind not in topology.RANDOM_KINDS:
        fix = f"choose one of {', '.join(sorted(topology.RANDOM_KINDS))}"
        yield from if_given(e, "topology", "redraw", f'on the graph "{kind}", which is not random', fix)
    for option, value in (("degree", e.experiment.nodes - 1), ("probability", 1), ("rewire", 0)):
        if value_of(e, f"topology.{option}") == value:
            why = f"with {option} = {value}, which always gives the same graph"
            yield from if_given(e, "topology", "redraw", why, f"change topology.{option}")
    if value_of(e, "topology.clusters") == 1:
        yield from if_given(e, "topology", "bridges", "with a single cluster", "raise topology.clusters")


def _beyond_peers(e: Setup) -> Iterator[Idle]:
    key = _PEER_COUNTS.get(method_of(e) or e.policy.name)
    if key and is_given(e, key) and (asked := value_of(e, key)) > (most := _most_peers(e)):
        yield Idle(key, f"is {asked}, but no node has more than {counted(most, 'peer')}", f"lower it to {most}")
    if e.policy.name == "gist" and is_given(e, "policy.spread") and _most_peers(e) == 1:
        yield from if_given(e, "policy", "spread", "where no node has more than one peer", "add links")
    if e.policy.robust in ("median", "trimmed") and e.experiment.pace == "lockstep":
        values = e.policy.pulls if isinstance(e.policy, SegmentedGossipPolicy) else fifo_places(e, e.plan().peers_max)
        if values == 1:
            what = f'is "{e.policy.robust}", but a node receives at most one value of each weight, so none is left out'
            yield Idle("policy.robust", what, 'let nodes hear more peers, or choose "clipped"')
        if e.policy.trim > (most := max(1, values // 2)):
            what = f"is {e.policy.trim}, but a node receives at most {counted(values, 'value')} of each weight"
            yield Idle("policy.trim", what, f"lower it to {most}")


def _in_single_links(e: Setup) -> Iterator[Idle]:
    if not e.link.between or e.policy.name in ("epidemic", "fedavg") or value_of(e, "policy.everybody"):
        return
    plan = e.plan()
    if plan.topology.is_drawn_anew:
        return
    linked = {frozenset(arc) for arc in all_arcs(plan).tolist()}
    for first, second in (link.nodes for link in e.link.between):
        if frozenset((first, second)) not in linked:
            what = f"the entry for nodes {first} and {second} has no effect, since the topology does not link them"
            yield Idle("link.between", what, "name two neighbours, or remove it")


def _most_peers(e: Setup) -> int:
    """Return the greatest number of nodes that one node sends to."""
    plan = e.plan()
    if not plan.topology.directed:
        return plan.peers_max
    rounds = range(0, plan.graphs * plan.topology.every, plan.topology.every)
    return max(len(peers) for round_ in rounds for peers in plan.peers(round_))
