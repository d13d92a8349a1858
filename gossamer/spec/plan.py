"""Say who is present, linked, matched and heard in every round (SPEC.md 7), from the experiment and the batteries."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import cached_property, lru_cache
from typing import Any, overload

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossamer.spec import rng, topology
from gossamer.spec.batteries import Batteries
from gossamer.spec.constants import SERVER, PolicyKind, Stream
from gossamer.spec.topology import Draws, Links

Peers = Sequence[NDArray[np.uint16]]
Ids = NDArray[np.int64]

_GRAPHS_KEPT = 4
_LOOK_BACK = 16  # sequence numbers that are searched at a time for the last draw of a link's state


@dataclass(frozen=True)
class Topology:
    """Name a generator of `gossamer.spec.topology` and its parameters."""

    kind: str
    parameters: tuple[tuple[str, Any], ...] = ()
    redraw: bool = False
    directed: bool = False
    period: int = 1  # graphs that take turns
    every: int = 1  # rounds that each of them lasts

    @classmethod
    def of(
        cls, kind: str, redraw: bool = False, directed: bool = False, period: int = 1, every: int = 1, **parameters: Any
    ) -> Topology:
        """Build from the options of the experiment's [topology]."""
        return cls(kind, tuple(parameters.items()), redraw, directed, period, every)

    @property
    def is_drawn_anew(self) -> bool:
        """Whether every round has a random graph of its own."""
        return self.redraw and self.kind in topology.RANDOM_KINDS

    @property
    def changes(self) -> bool:
        """Whether rounds differ."""
        return self.is_drawn_anew or self.period > 1

    def number(self, round_: int) -> int:
        """Return which of its graphs a round has."""
        return round_ if self.is_drawn_anew else round_ // self.every % self.period


@dataclass(frozen=True)
class Absence:
    """Keep a node away in rounds first <= r < end."""

    node: int
    first: int
    end: int


@dataclass(frozen=True)
class Partition:
    """Cut nodes off from all others, and from the server, in rounds first <= r < end."""

    nodes: tuple[int, ...]
    first: int
    end: int


@dataclass(frozen=True)
class Noise:
    """Corrupt frames from and to nodes with a probability in rounds first <= r < end."""

    nodes: tuple[int, ...]
    first: int
    end: int
    corruption24: int


@dataclass(frozen=True)
class OwnLink:
    """Give the link of nodes a < b values of its own; None: as all others."""

    a: int
    b: int
    loss24: int | None = None
    bandwidth_kbps: int | None = None
    delay_us: int | None = None


class AllOthers(Sequence[NDArray[np.uint16]]):
    """Be the peer lists of nodes that all know each other, without storing N * N ids."""

    def __init__(self, nodes: int) -> None:
        self._ids = np.arange(nodes, dtype=np.uint16)

    def __len__(self) -> int:
        return len(self._ids)

    @overload
    def __getitem__(self, node: int) -> NDArray[np.uint16]: ...

    @overload
    def __getitem__(self, node: slice) -> Peers: ...

    def __getitem__(self, node: int | slice) -> NDArray[np.uint16] | Peers:
        if isinstance(node, slice):
            return [self[i] for i in range(*node.indices(len(self)))]
        return np.delete(self._ids, node)


@dataclass(frozen=True, eq=False)
class Plan:
    """Answer, for any round, who is there, who is whose peer, and which frames are lost.

    Probabilities come as `probability24` gives them; `bandwidth_kbps` is (least, greatest); `jitter_us` is at most
    `delay_us`, that of every link of `own_links` too.
    """

    seed: int
    nodes: int
    rounds: int
    policy: PolicyKind
    topology: Topology
    loss24: int = 0
    away24: int = 0
    span: int = 1
    absences: tuple[Absence, ...] = ()
    reuse_after: int = 1
    bandwidth_kbps: tuple[int, int] = (1000, 1000)
    corruption24: int = 0
    duplication24: int = 0
    overtaking24: int = 0
    delay_us: int = 0
    jitter_us: int = 0
    partitions: tuple[Partition, ...] = ()
    noises: tuple[Noise, ...] = ()
    own_links: tuple[OwnLink, ...] = ()
    burst_frames: float | None = None  # the mean length of a burst of losses; None: they are independent
    broadcast_peers: int | None = None  # If nodes broadcast, so many of their neighbours count as their peers.
    batteries: Batteries = field(default_factory=Batteries, init=False, repr=False)
    _matchings: list[Links] = field(default_factory=list, init=False, repr=False)

    def present(self, round_: int) -> NDArray[np.bool_]:
        """Tell which nodes take part in a round, [N] (SPEC.md 7.3)."""
        here = np.ones(self.nodes, np.bool_)
        if self.away24:
            begun = np.arange(max(0, round_ - self.span + 1), round_ + 1)[:, None]
            leaves = rng.chance(rng.draws(self.seed, Stream.CHURN, begun, np.arange(self.nodes), 0), self.away24)
            here = ~leaves.any(axis=0)
        for absence in self.absences:
            if absence.first <= round_ < absence.end:
                here[absence.node] = False
        if self.batteries.empty_from:
            here[[node for node, first in self.batteries.empty_from.items() if first <= round_]] = False
        return here

    def peers(self, round_: int) -> Peers:
        """List the peers of every node in a round, those that it sends to, ascending (SPEC.md 6, 7)."""
        match self.policy:
            case PolicyKind.LOCAL:
                return [np.zeros(0, np.uint16)] * self.nodes
            case PolicyKind.FEDAVG:
                return [np.array([SERVER], np.uint16)] * self.nodes
            case PolicyKind.EPIDEMIC:
                return AllOthers(self.nodes)
            case PolicyKind.GOSSIPFL:
                return topology.neighbours(self.matching(round_), self.nodes)
            case _ if self.topology.kind == "full":
                return AllOthers(self.nodes)
            case _:
                return _neighbours(self.topology, self.nodes, self.seed, self.topology.number(round_))

    def senders(self, round_: int) -> Peers:
        """List for every node those that have it as a peer in a round, ascending."""
        return topology.receivers(self.arcs(round_)[:, ::-1], self.nodes) if self._is_directed else self.peers(round_)

    def told(self, round_: int) -> Peers:
        """List what PEERS tells every node: its peers; then, if others send to it too, its own id and theirs."""
        if (most := self.broadcast_peers) is not None:
            return [
                np.insert(own, most, node) if len(own) > most else own for node, own in enumerate(self.peers(round_))
            ]
        return (
            _told(self.topology, self.nodes, self.topology.number(round_)) if self._is_directed else self.peers(round_)
        )

    @property
    def _is_directed(self) -> bool:
        own_peers = (PolicyKind.LOCAL, PolicyKind.FEDAVG, PolicyKind.EPIDEMIC, PolicyKind.GOSSIPFL)
        return self.topology.directed and self.policy not in own_peers

    @property
    def graphs(self) -> int:
        """Count the graphs that the run uses; the k-th is first used in round k * topology.every."""
        graph = self.topology
        return self.rounds if graph.is_drawn_anew else min(graph.period, -(-self.rounds // graph.every))

    @property
    def constant(self) -> bool:
        """Whether every round has the same peers."""
        fixed = self.policy in (PolicyKind.LOCAL, PolicyKind.FEDAVG, PolicyKind.EPIDEMIC)
        return fixed or (self.policy is not PolicyKind.GOSSIPFL and not self.topology.changes)

    @cached_property
    def leaves_frames_alone(self) -> bool:
        """Whether no link ever loses, changes or repeats a frame."""
        chances = self.loss24, self.corruption24, self.duplication24
        return not (any(chances) or self.partitions or self.noises or self.own_links)

    @property
    def corrupts(self) -> bool:
        """Whether any link ever changes a frame."""
        return bool(self.corruption24 or self.noises)

    @cached_property
    def delays(self) -> bool:
        """Whether any link has a delay, beside what its bandwidth takes."""
        return bool(self.delay_us or self._own_values["delay_us"][0].size)

    @cached_property
    def peers_max(self) -> int:
        """The length of the longest PEERS list of the run."""
        longest = self._longest_list()
        return longest + 1 if self.broadcast_peers is not None and longest > self.broadcast_peers else longest

    def _longest_list(self) -> int:
        match self.policy:
            case PolicyKind.LOCAL:
                return 0
            case PolicyKind.FEDAVG | PolicyKind.GOSSIPFL:
                return 1
            case PolicyKind.EPIDEMIC:
                return self.nodes - 1
            case _ if self.topology.kind == "full":
                return self.nodes - 1
            case _:
                drawn = range(0, self.graphs * self.topology.every, self.topology.every)
                if self.topology.directed:
                    return max(len(own) for r in drawn for own in self.told(r))
                return max(int(topology.degrees(self.links(r), self.nodes).max()) for r in drawn)

    def matching(self, round_: int) -> Links:
        """Pair nodes for a round, [pairs, 2], greedily by bandwidth (SPEC.md 7.4).

        A round depends on the pairs of the rounds before, so they are computed in order and kept.
        """
        while len(self._matchings) <= round_:
            self._matchings.append(self._match(len(self._matchings)))
        return self._matchings[round_]

    def _match(self, round_: int) -> Links:
        links = self.links(round_)
        a, b = links.T
        here = self.present(round_)
        usable = here[a] & here[b]
        recent = self._matchings[max(0, round_ - self.reuse_after + 1) :]
        if recent:
            used = np.concatenate(recent)
            usable &= ~np.isin(a << 16 | b, used[:, 0] << 16 | used[:, 1])
        number = np.nonzero(usable)[0]
        draw = rng.draws(self.seed, Stream.MATCH, round_, 0, number)
        kbps = self.bandwidth(a[number], b[number]) if self.topology.changes else self._first_bandwidths[number]
        order = np.lexsort((number, draw, -kbps))
        free, pairs, left = here.tolist(), [], int(here.sum())
        for x, y in links[number[order]].tolist():
            if free[x] and free[y]:
                free[x] = free[y] = False
                pairs.append((x, y))
                left -= 2
                if left < 2:
                    break
        return np.array(sorted(pairs), np.int64).reshape(-1, 2)

    @cached_property
    def _first_bandwidths(self) -> NDArray[np.int64]:
        return self.bandwidth(*self.links(0).T)

    def bandwidth(self, a: ArrayLike, b: ArrayLike) -> NDArray[np.int64]:
        """Return the bandwidth of links a < b in kbit/s (SPEC.md 7.4)."""
        low, high = self.bandwidth_kbps
        node = np.asarray(a, np.int64) | np.asarray(b, np.int64) << 16
        draw = rng.draws(self.seed, Stream.BANDWIDTH, 0, node, 0) if high > low else np.zeros_like(node)
        drawn = low + np.asarray(rng.below(draw, high - low + 1), np.int64)
        return self._own("bandwidth_kbps", drawn, a, b)

    def lost(self, src: ArrayLike, dst: ArrayLike, round_: int, seq: ArrayLike) -> NDArray[np.bool_]:
        """Tell which data frames the links lose (SPEC.md 7.5); arguments broadcast."""
        src, dst, seq = _frames(src, dst, seq)
        loss24 = self._own("loss24", self.loss24, src, dst)
        if self.burst_frames is None:
            lost = self._chance(Stream.LINK, src, dst, round_, seq, loss24)
        else:
            drawn_at = self._state_drawn_at(src | dst << 16, seq, loss24, self.burst_frames)
            lost = self._chance(Stream.FADE, src, dst, 1, drawn_at, loss24)
        for cut in self.partitions:
            if cut.first <= round_ < cut.end:
                lost |= np.isin(src, cut.nodes) != np.isin(dst, cut.nodes)
        return lost

    def count_lost(self, lost: Ids, round_: int) -> Ids:
        """Return `frames_lost` [N] of nodes that lost so many frames. A broadcast counts once (SPEC.md 4.7)."""
        if self.broadcast_peers is None:
            return lost
        copies = np.maximum([len(own) for own in self.peers(round_)], 1)
        return np.asarray((lost + round_ % copies) // copies)

    def _state_drawn_at(self, link: Ids, seq: Ids, loss24: Ids, burst_frames: float) -> Ids:
        """Return for each frame the last sequence number at which its link drew anew whether it loses frames.

        This gives Gilbert's chain of a good and a bad state, without any state to keep between frames.
        """
        kept24 = np.maximum((1 << 24) - np.broadcast_to(loss24, seq.shape).ravel(), 1)
        redraw24 = np.minimum(np.floor(2.0**48 / (burst_frames * kept24)), 1 << 24).astype(np.int64)
        links, found, open_ = np.ravel(link), seq.flatten(), np.arange(seq.size)
        while open_.size:
            earlier = np.maximum(found[open_, None] - np.arange(_LOOK_BACK), 0)
            draws = rng.draws(self.seed, Stream.FADE, 0, links[open_, None], earlier)
            is_drawn = rng.chance(draws, redraw24[open_, None]) | (earlier == 0)
            is_found = is_drawn.any(axis=1)
            found[open_] -= np.where(is_found, is_drawn.argmax(axis=1), _LOOK_BACK)
            open_ = open_[~is_found]
        return found.reshape(seq.shape)

    def corrupted(self, src: ArrayLike, dst: ArrayLike, round_: int, seq: ArrayLike) -> NDArray[np.bool_]:
        """Tell which frames, of those not lost, arrive with a wrong byte (SPEC.md 7.5)."""
        src, dst, seq = _frames(src, dst, seq)
        p24 = np.full(src.shape, self.corruption24, np.int64)
        for noise in self.noises:
            if noise.first <= round_ < noise.end:
                touched = np.isin(src, noise.nodes) | np.isin(dst, noise.nodes)
                p24 = np.where(touched, np.maximum(p24, noise.corruption24), p24)
        return self._chance(Stream.CORRUPT, src, dst, round_, seq, p24)

    def duplicated(self, src: ArrayLike, dst: ArrayLike, round_: int, seq: ArrayLike) -> NDArray[np.bool_]:
        """Tell which frames, of those that arrive sound, arrive twice (SPEC.md 7.5)."""
        src, dst, seq = _frames(src, dst, seq)
        return self._chance(Stream.DUPLICATE, src, dst, round_, seq, self.duplication24)

    def delays_us(self, src: ArrayLike, dst: ArrayLike, round_: int, seq: ArrayLike) -> NDArray[np.int64]:
        """Return how long frames are under way, beside what the bandwidth takes (SPEC.md 7.7)."""
        src, dst, seq = _frames(src, dst, seq)
        delay_us = self._own("delay_us", self.delay_us, src, dst)
        if not delay_us.any():
            return np.zeros(src.shape, np.int64)
        overtakes = self._chance(Stream.OVERTAKE, src, dst, round_, seq, self.overtaking24)
        draw = rng.draws(self.seed, Stream.DELAY, round_, src | dst << 16, seq)
        jitter_us = np.asarray(rng.below(draw, 2 * self.jitter_us + 1), np.int64)
        return np.where(overtakes, 0, delay_us - self.jitter_us + jitter_us)

    def _own(self, name: str, common: ArrayLike, a: ArrayLike, b: ArrayLike) -> NDArray[np.int64]:
        """Return a value of links between nodes, in any order: their own, or the common one."""
        keys, values = self._own_values[name]
        if not keys.size:
            return np.asarray(common, np.int64)
        a, b = np.asarray(a), np.asarray(b)
        key = np.minimum(a, b, dtype=np.int64) << 16 | np.maximum(a, b, dtype=np.int64)
        place = np.minimum(np.searchsorted(keys, key), keys.size - 1)
        return np.where(keys[place] == key, values[place], common)

    @cached_property
    def _own_values(self) -> dict[str, tuple[Ids, Ids]]:
        """Hold by value the links that have their own, ascending, and what it is."""
        found = {}
        for name in ("loss24", "bandwidth_kbps", "delay_us"):
            own = {link.a << 16 | link.b: getattr(link, name) for link in self.own_links}
            pairs = sorted((key, value) for key, value in own.items() if value is not None)
            keys, values = np.array(pairs, np.int64).reshape(-1, 2).T
            found[name] = keys, values
        return found

    def _chance(self, stream: Stream, src: Ids, dst: Ids, round_: int, seq: Ids, p24: ArrayLike) -> NDArray[np.bool_]:
        if not np.any(p24):
            return np.zeros(src.shape, np.bool_)
        return np.asarray(rng.chance(rng.draws(self.seed, stream, round_, src | dst << 16, seq), p24))

    def first_heard(self, round_: int) -> int:
        """Return the node whose frames of a round arrive first; after it come those of the next one (SPEC.md 7.6)."""
        return round_ % self.nodes

    def delivery_key(self, src: ArrayLike, round_: int) -> NDArray[np.int64]:
        """Return what arrivals of a round are sorted by, before their sequence number (SPEC.md 7.6)."""
        src = np.asarray(src, np.int64)
        key: NDArray[np.int64] = np.where(src == SERVER, self.nodes, (src - self.first_heard(round_)) % self.nodes)
        return key

    def links(self, round_: int) -> Links:
        """Return the links of a round, [E, 2], whatever their direction (SPEC.md 7.2)."""
        if self.topology.directed:
            return topology.undirected(self.arcs(round_))
        return _links(self.topology, self.nodes, self.seed, self.topology.number(round_))

    def arcs(self, round_: int) -> Links:
        """Return sender and receiver of every direction that a link of the round has, [A, 2]."""
        if self.topology.directed:
            return _arcs(self.topology, self.nodes, self.topology.number(round_))
        return np.concatenate([self.links(round_), self.links(round_)[:, ::-1]])


def _frames(src: ArrayLike, dst: ArrayLike, seq: ArrayLike) -> tuple[Ids, Ids, Ids]:
    frames = np.broadcast_arrays(*(np.asarray(word, np.int64) for word in (src, dst, seq)))
    return frames[0], frames[1], frames[2]


@lru_cache(_GRAPHS_KEPT)
def _links(graph: Topology, nodes: int, seed: int, round_: int) -> Links:
    return topology.generate(graph.kind, nodes, Draws(seed, round_), **dict(graph.parameters))


@lru_cache(_GRAPHS_KEPT)
def _neighbours(graph: Topology, nodes: int, seed: int, round_: int) -> Peers:
    if graph.directed:
        return topology.receivers(_arcs(graph, nodes, round_), nodes)
    return topology.neighbours(_links(graph, nodes, seed, round_), nodes)


@lru_cache(_GRAPHS_KEPT)
def _arcs(graph: Topology, nodes: int, number: int) -> Links:
    return topology.generate_arcs(graph.kind, nodes, number, **dict(graph.parameters))


@lru_cache(_GRAPHS_KEPT)
def _told(graph: Topology, nodes: int, number: int) -> Peers:
    arcs = _arcs(graph, nodes, number)
    src, dst = arcs.T
    one_way = arcs[~np.isin(dst << 16 | src, src << 16 | dst)]
    pairs = zip(topology.receivers(arcs, nodes), topology.receivers(one_way[:, ::-1], nodes), strict=True)
    return [
        np.concatenate([peers, np.array([node], np.uint16), sources]) if len(sources) else peers
        for node, (peers, sources) in enumerate(pairs)
    ]
