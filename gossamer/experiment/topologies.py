"""Define [topology]: the options of each kind of graph."""

from typing import Annotated, Literal

from pydantic import BeforeValidator, Field

from gossamer.experiment.section import Count, Count16, NodeId, Probability, Section


class _Topology(Section):
    redraw: bool = False
    """Draw a new graph in every round. Only for random graphs."""


class RingTopology(_Topology):
    """Node i is linked to node i + 1, and the last node to node 0."""

    kind: Literal["ring"]
    directed: bool | None = None
    """If true, node i sends only to node i + 1."""


class ExponentialTopology(_Topology):
    """A directed graph in which node i sends to nodes i + 1, i + 2, i + 4, and so on."""

    kind: Literal["exponential"]
    one_peer: bool = False
    """Send to only one of these nodes per round, in turn."""


class LineTopology(_Topology):
    """Node i is linked to node i + 1."""

    kind: Literal["line"]


class StarTopology(_Topology):
    """Node 0 is linked to all other nodes."""

    kind: Literal["star"]


class FullTopology(_Topology):
    """Every node is linked to all other nodes."""

    kind: Literal["full"]


class TorusTopology(_Topology):
    """A grid that wraps around at its edges. By default, it is as square as possible."""

    kind: Literal["torus"]
    rows: Count16 | None = None
    """Number of rows."""
    columns: Count16 | None = None
    """Number of columns."""


class RegularTopology(_Topology):
    """A random graph in which all nodes have the same number of neighbours."""

    kind: Literal["regular"]
    degree: Count16 = 4
    """Number of neighbours per node."""


class ErdosRenyiTopology(_Topology):
    """A random graph in which each pair of nodes is linked independently."""

    kind: Literal["erdos_renyi"]
    probability: Probability
    """Probability that a pair of nodes is linked."""


class WattsStrogatzTopology(_Topology):
    """A small-world graph: a ring lattice in which some links are rewired at random."""

    kind: Literal["watts_strogatz"]
    degree: Count16 = 4
    """Number of neighbours per node in the lattice. It must be even."""
    rewire: Probability = 0.3
    """Probability that a link is rewired."""


class GeometricTopology(_Topology):
    """Nodes are random points in the unit square, and nearby nodes are linked."""

    kind: Literal["geometric"]
    radius: Annotated[float, Field(gt=0, le=1.5)]
    """Maximum distance between linked nodes."""


class TreeTopology(_Topology):
    """A tree with node 0 as its root."""

    kind: Literal["tree"]
    branching: Count16 = 2
    """Maximum number of children per node."""


class ClusteredTopology(_Topology):
    """Dense clusters that are joined into a ring by a few links."""

    kind: Literal["clustered"]
    clusters: Count16 = 4
    """Number of clusters."""
    inside: Probability = 1.0
    """Probability that two nodes of one cluster are linked."""
    bridges: Count16 = 1
    """Number of links between one cluster and the next."""


Link = tuple[NodeId, NodeId]


def _paths(given: object) -> object:
    names = given if isinstance(given, tuple) else (given,)
    if given is not None and not (names and all(isinstance(name, str) for name in names)):
        raise ValueError("not a file name; give one name or a list of names")
    return given


class FileTopology(_Topology):
    """Your own graph. Give one of `path`, `links` and `sequence`."""

    kind: Literal["file"]
    path: Annotated[str | tuple[str, ...] | None, BeforeValidator(_paths)] = None
    """A file with one link `a b` per line, or a list of such files that are used in turn."""
    links: tuple[Link, ...] | None = None
    """The links, such as `[[0, 1], [1, 2]]`."""
    sequence: Annotated[tuple[tuple[Link, ...], ...], Field(min_length=1)] | None = None
    """Several lists of links, which are used in turn."""
    every: Count | None = None
    """Number of rounds for which each graph of a sequence is used. The default is 1."""
    directed: bool | None = None
    """If true, the link `a b` only lets a send to b."""


TopologySection = Annotated[
    RingTopology
    | ExponentialTopology
    | LineTopology
    | StarTopology
    | FullTopology
    | TorusTopology
    | RegularTopology
    | ErdosRenyiTopology
    | WattsStrogatzTopology
    | GeometricTopology
    | TreeTopology
    | ClusteredTopology
    | FileTopology,
    Field(discriminator="kind"),
]
