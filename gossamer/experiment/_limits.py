"""State how large an experiment may be, and refuse more before anything of that size is built."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Final

from gossamer.experiment._explain import Finding
from gossamer.experiment._topologies import (
    ClusteredTopology,
    ErdosRenyiTopology,
    FullTopology,
    GeometricTopology,
    RegularTopology,
    TopologySection,
    WattsStrogatzTopology,
)
from gossamer.spec.constants import PolicyKind

FILE_BYTES_MAX: Final = 1 << 31  # A data file may have this size, also after unpacking.
LINKS_MAX: Final = 50_000_000  # This allows 10,000 fully linked nodes.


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
