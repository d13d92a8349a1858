"""Say how long the exchange of a lockstep round takes on separate links."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property, lru_cache
from itertools import groupby
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import Experiment, drains
from gossamer.spec import rng
from gossamer.spec.constants import PolicyKind, Stream
from gossamer.spec.plan import AllOthers, Plan
from gossamer.timing.network import Counts, Exchange, longest_delays_s
from gossamer.timing.workload import Workload
from gossamer.util.obstacle import Obstacle

F64 = NDArray[np.float64]
I64 = NDArray[np.int64]

_AT_ONCE: Final = 1 << 18  # links or messages, which bounds the memory
_AHEAD: Final = 2048  # messages whose recipients are drawn together, where rounds are priced one by one


class SeparateLinks:
    """Give every pair of nodes a link of its own, as [link] describes. A node's busiest link decides its time.

    Rows say only how much a node sent in all, so its messages of a round are taken to be equally long.
    """

    name = "separate links"

    def __init__(self, experiment: Experiment, workload: Workload) -> None:
        plan, link, options = experiment.plan(), experiment.link, dict(experiment.policy)
        self._plan, self._to_each, self._to_some = plan, float(workload.to_each[0]), round(workload.to_some[0])
        self._draws_anew = options.get("spread") == "uniform_with_replacement" or options.get("pulls") == 1
        self._drains = drains(experiment)
        self._mean_byte_s = 8e-3 / (sum(link.bandwidth_kbps) / 2)  # also that of the server's links
        rates = {*link.bandwidth_kbps, *(own.bandwidth_kbps for own in link.between)} - {None}
        self._is_uniform = len(rates) == 1 or plan.policy is PolicyKind.FEDAVG
        self._delay_s = longest_delays_s(experiment, workload)
        uniform_s = self._mean_byte_s if self._is_uniform else None
        self._graph = lru_cache(8)(lambda round_: _Graph(plan, round_, uniform_s))
        self._ahead = max(1, _AHEAD // (plan.nodes * max(self._to_some, 1)))  # rounds
        self._drawn_ahead = lru_cache(1)(self._draw_ahead)

    def exchange(self, counts: Counts, ready_s: F64, first: int) -> Exchange:
        """Carry the frames of the rounds from `first` on, which nodes begin to send at `ready_s`."""
        if self._plan.policy is PolicyKind.GOSSIPFL and not self._is_uniform:
            busiest_s = all_s = self._paired_byte_s(counts, first)
        elif len(ready_s) == 1 and self._to_some and not self._plan.topology.changes:  # as batteries ask
            stretch, row = divmod(first, self._ahead)
            busiest_s, all_s = (own[row] for own in self._drawn_ahead(stretch))
        else:
            busiest_s, all_s = self._linked_byte_s(counts, first)
        sending_s, airtime_s = counts.bytes_sent * busiest_s, counts.bytes_sent * all_s
        end_s = (ready_s + sending_s + (counts.bytes_sent > 0) * self._delay_s).max(axis=1, keepdims=True)
        if self._plan.policy is PolicyKind.FEDAVG:
            end_s += counts.bytes_received.max(axis=1, keepdims=True) * self._mean_byte_s
        return Exchange(end_s, airtime_s, sending_s)

    def warnings(self) -> list[str]:
        """Return none: links carry whatever they are given."""
        return []

    def obstacles(self) -> list[Obstacle]:
        """Return none, for the same reason."""
        return []

    def _paired_byte_s(self, counts: Counts, first: int) -> F64:
        """Return the seconds per byte from each node to its partner, [R, N]. No earlier round may have been skipped."""
        plan, matchings = self._plan, []
        for number, here in enumerate(counts.present, first):
            if self._drains:  # the run's plan knew who had left, and did not pair them
                plan.batteries.empty_from = dict.fromkeys(np.flatnonzero(~here).tolist(), number)
            matchings.append(plan.matching(number))
        rows = np.repeat(np.arange(len(matchings)), [len(pairs) for pairs in matchings])
        (a, b), byte_s = np.concatenate(matchings).T, np.zeros(counts.present.shape)
        byte_s[rows, a] = byte_s[rows, b] = 8e-3 / plan.bandwidth(a, b)
        return byte_s

    def _linked_byte_s(self, counts: Counts, first: int) -> tuple[F64, F64]:
        """Return `_byte_s` for rounds whose graphs may differ, each [R, N]."""
        busiest_s, all_s = np.empty((2, *counts.present.shape))
        for graph, numbers in self._stretches(first, len(all_s)):
            rows = numbers - first
            degrees: I64 | F64 = graph.degrees
            if self._is_uniform and self._plan.topology.is_drawn_anew and not self._to_some:
                # Drawing every graph again would slow the run down, and a node's bytes tell its degree.
                sent = counts.bytes_sent[rows]
                degrees = np.maximum(degrees.mean() * sent / np.maximum(sent.mean(axis=1, keepdims=True), 1), 1)
            busiest_s[rows], all_s[rows] = self._byte_s(graph, numbers, degrees)
        return busiest_s, all_s

    def _draw_ahead(self, stretch: int) -> tuple[F64, F64]:
        """Return `_byte_s` for a stretch of rounds with one graph, which takes little longer than for one round."""
        graph, first = self._graph(0), stretch * self._ahead
        return self._byte_s(graph, np.arange(first, first + self._ahead), graph.degrees)

    def _stretches(self, first: int, count: int) -> Iterator[tuple[_Graph, I64]]:
        """Yield each graph with the numbers of some consecutive rounds that have it."""
        most = max(1, _AT_ONCE // (self._plan.nodes * max(self._to_some, 1)))
        for (round_, _), numbers in groupby(range(first, first + count), lambda r: (self._graph_round(r), r // most)):
            yield self._graph(round_), np.fromiter(numbers, np.int64)

    def _graph_round(self, number: int) -> int:
        """Return the first round whose links are as fast as those of a round."""
        plan = self._plan
        if plan.constant:
            return 0
        if plan.policy is PolicyKind.GOSSIPFL or plan.topology.is_drawn_anew:
            return 0 if self._is_uniform else number
        return plan.topology.number(number) * plan.topology.every

    def _byte_s(self, graph: _Graph, numbers: I64, degrees: F64 | I64) -> tuple[F64, F64]:
        """Return what a byte that a node sends adds to the time of its busiest link, and to that of all its links."""
        slowest_s, mean_s = graph.extremes_s if self._to_each else np.zeros((2, len(graph.degrees)))
        busiest_s, all_s = self._to_each * slowest_s, self._to_each * degrees * mean_s
        if self._to_some:
            peers = np.sort(self._recipients(graph, numbers), axis=2)
            order = np.arange(self._to_some)
            firsts = np.maximum.accumulate(order * (np.diff(peers, axis=2, prepend=-1) != 0), axis=2)
            byte_s = graph.byte_s(np.arange(len(graph.degrees))[:, None], peers)
            busiest_s = np.maximum(busiest_s, ((self._to_each + order - firsts + 1) * byte_s).max(axis=2))
            all_s = all_s + byte_s.sum(axis=2)
        messages = np.maximum(self._to_each * degrees + self._to_some, 1)
        return busiest_s / messages, all_s / messages

    def _recipients(self, graph: _Graph, numbers: I64) -> I64:
        """Return where in its peer list a node sends each message that is not for all, [R, N, messages].

        These are gist's own draws (SPEC.md 6.4 d). For other policies, they are only distributed like the real ones.
        """
        order, degrees = np.arange(self._to_some), graph.degrees[:, None]
        nodes, index = np.arange(len(degrees))[:, None], 2 * order + 1 if self._draws_anew else 0
        drawn = rng.below(rng.draws(self._plan.seed, Stream.SHARE, numbers[:, None, None], nodes, index), degrees)
        return np.asarray(drawn if self._draws_anew else (drawn + order) % degrees)


class _Graph:
    """Know the speed of the links of a round. A node without peers counts as having one."""

    def __init__(self, plan: Plan, round_: int, uniform_byte_s: float | None) -> None:
        self._plan, self._uniform_byte_s, peers = plan, uniform_byte_s, plan.peers(round_)
        self._listed: I64 | None = None  # all peer lists, one after the other; None: everybody has all others
        degrees = np.full(plan.nodes, plan.nodes - 1)
        if not isinstance(peers, AllOthers):
            degrees, self._listed = np.array([len(own) for own in peers]), np.concatenate([*peers, [0]])
        self._starts = degrees.cumsum() - degrees
        self.degrees: I64 = np.maximum(degrees, 1)

    def byte_s(self, nodes: I64, places: I64) -> F64:
        """Return the seconds per byte from nodes to the peers at some places of their lists; both broadcast."""
        if self._uniform_byte_s is not None:
            return np.full(np.broadcast_shapes(nodes.shape, places.shape), self._uniform_byte_s)
        peers = places + (places >= nodes) if self._listed is None else self._listed[self._starts[nodes] + places]
        return 8e-3 / self._plan.bandwidth(np.minimum(nodes, peers), np.maximum(nodes, peers))

    @cached_property
    def extremes_s(self) -> F64:
        """The seconds per byte of each node's slowest link, and their mean over its links, [2, N]."""
        found = np.full((2, len(self.degrees)), self._uniform_byte_s or 0.0)
        most = max(1, _AT_ONCE // int(self.degrees.max()))
        for first in range(0, len(self.degrees), most) if self._uniform_byte_s is None else ():
            degrees = self.degrees[first : first + most]
            nodes, starts = first + np.repeat(np.arange(len(degrees)), degrees), degrees.cumsum() - degrees
            byte_s = self.byte_s(nodes, np.arange(len(nodes)) - starts[nodes - first])
            found[0, first : first + most] = np.maximum.reduceat(byte_s, starts)
            found[1, first : first + most] = np.add.reduceat(byte_s, starts) / degrees
        return found
