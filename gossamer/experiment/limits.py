"""State how large an experiment may be, and refuse more before anything of that size is built."""

from __future__ import annotations

import math
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from gossamer.experiment._explain import Finding
from gossamer.experiment.topologies import (
    ClusteredTopology,
    ErdosRenyiTopology,
    FullTopology,
    GeometricTopology,
    RegularTopology,
    TopologySection,
    WattsStrogatzTopology,
)
from gossamer.spec.constants import PolicyKind
from gossamer.spec.plan import Plan

LINKS_MAX: Final = 50_000_000
LINE_BYTES_MAX: Final = 1 << 24  # This is the limit for a table's line.
END_THE_LINES: Final = "end each sample with a line break"


def long_line(number: int) -> tuple[str, str]:
    """Return the problem and the fix for a table's line that is beyond the limit."""
    return f"line {number} is longer than the limit of {LINE_BYTES_MAX:,} bytes", END_THE_LINES


def has_long_first_line(path: Path) -> bool:
    """Tell whether a file begins with a line beyond the limit. If it cannot be read, its reader says why."""
    with suppress(OSError):
        if path.stat().st_size > LINE_BYTES_MAX:
            with path.open(encoding="latin-1") as file:
                return len(file.readline(LINE_BYTES_MAX + 1).removesuffix("\n")) > LINE_BYTES_MAX
    return False


def check_links(topology: TopologySection, nodes: int, policy: PolicyKind) -> Iterator[Finding]:
    """Yield a finding if the nodes would have too many links."""
    option, links = _expected_links(topology, nodes)
    key, mend = ("topology", option), 'or a sparser graph such as kind = "regular" with degree = 8'
    if policy is PolicyKind.EPIDEMIC:  # Any node may send to any other, whatever the graph.
        key, links, mend = ("policy", "name"), nodes * (nodes - 1) / 2, "or a policy that keeps to a sparse graph"
    elif policy in (PolicyKind.LOCAL, PolicyKind.FEDAVG) and isinstance(topology, FullTopology):
        return  # These have no links between nodes.
    if links > LINKS_MAX:
        what = f"gives {nodes:,} nodes about {round(links):,} links, but the limit is {LINKS_MAX:,}"
        yield key, what, f"use fewer nodes, {mend}"


def expected_peers(topology: TopologySection, nodes: int, plan: Plan) -> tuple[float, int]:
    """Estimate the mean and the greatest number of peers if a plan had so many nodes. No dense graph is built."""
    if plan.policy is PolicyKind.EPIDEMIC or nodes == 1:
        return nodes - 1, nodes - 1
    if plan.policy in (PolicyKind.LOCAL, PolicyKind.FEDAVG, PolicyKind.GOSSIPFL):
        return plan.peers_max, plan.peers_max
    if topology.kind == "star":
        return 2, nodes - 1
    if links := _expected_links(topology, nodes)[1]:
        peers = max(0, 2 * links / nodes)
        return peers, math.ceil(peers)
    return min(len(plan.arcs(0)) / plan.nodes, nodes - 1), min(plan.peers_max, nodes - 1)


def _expected_links(topology: TopologySection, nodes: int) -> tuple[str, float]:
    """Return the option that decides the number of links, and that number; 0 for graphs that are always sparse."""
    pairs = nodes * (nodes - 1) / 2
    match topology:
        case FullTopology():
            return "kind", pairs
        case RegularTopology(degree=degree) | WattsStrogatzTopology(degree=degree):
            return "degree", nodes * min(degree, nodes - 1) / 2
        case ErdosRenyiTopology(probability=probability):
            return "probability", pairs * probability
        case GeometricTopology(radius=radius):
            reach = min(radius, 1.0)
            # This is the probability that two random points of the unit square are within reach.
            return "radius", pairs * (math.pi * reach**2 - 8 / 3 * reach**3 + reach**4 / 2)
        case ClusteredTopology(clusters=clusters, bridges=bridges):  # All pairs are listed before some are drawn.
            return "clusters", nodes * (nodes / clusters - 1) / 2 + min(clusters, nodes) * bridges
    return "kind", 0
