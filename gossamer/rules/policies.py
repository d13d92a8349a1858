"""The policies of SPEC.md 6, written once: they run as Python here, and as C in firmware/core/gs_policies.h.

They are rules as an author writes them, but what they declare as options and as kept is the node's own: words of the
image, and parts of its checkpoint. Two helpers have a meaning for the numpy engine, which quantizes all nodes at once:
`field` is the weight field of a node's messages, and after `cut` part k is order[edge(k)] to order[edge(k + 1) - 1].

`local` shares nothing, so it has no rules. `choco` shares by those of `TopK`.
"""

# mypy: disable-error-code="no-untyped-def,no-untyped-call,no-any-return,assignment,arg-type,return-value"
# ruff: noqa: D102

from __future__ import annotations

from gossamer.rules.author import Rules
from gossamer.rules.declare import f32, kept, option, scratch, u16, u32
from gossamer.rules.functions import below, exp, finite, log, mul_div, unit
from gossamer.spec.constants import Score, Spread, Success

WEIGHT, UPDATE, PENDING = int(Score.WEIGHT), int(Score.UPDATE), int(Score.PENDING)
WITH_REPLACEMENT, WITHOUT_REPLACEMENT = int(Spread.UNIFORM_WITH_REPLACEMENT), int(Spread.UNIFORM_WITHOUT_REPLACEMENT)
BALANCED = int(Spread.BALANCED)
EQUAL, VERIFIED = int(Success.EQUAL), int(Success.VERIFIED)


class ToAll(Rules):
    """Send one part to every peer, weight 1: what the policies differ from."""

    def share(self):
        self.send_to_all(self.pack(self.field()))

    def field(self) -> f32:
        return 1.0

    def send_to_all(self, part: u32) -> None:
        for place in range(self.peers):
            self.send(place, part)


class DPSGD(ToAll):
    """Send all coordinates to every peer, and mix by Metropolis weights (SPEC.md 6.7)."""

    convex = option(u32, 0)  # set where a node can get several messages from one peer (SPEC.md 6.9)

    def field(self) -> f32:
        return f32(self.peers)

    def message_weight(self, field):
        return 1.0 / (1.0 + max(field, f32(self.peers)))

    def own_weight(self, others):
        return 0.0 if self.convex != 0 and others > 1.0 else 1.0 - others


class Epidemic(ToAll):
    """Send all coordinates to `fanout` of all other nodes, and average what comes (SPEC.md 6.7)."""

    fanout = option(u32, 1)
    chosen = scratch(u16, "fanout")

    def share(self):
        count = self.choose(self.fanout, 0, self.chosen)
        part = self.pack(self.field())
        for i in range(count):
            self.send(self.chosen[i], part)


class FedAvg(ToAll):
    """Send all coordinates to the server, the only peer, and take what it sends back (SPEC.md 6.7, 6.11)."""

    def field(self) -> f32:
        return f32(self.samples)

    def own_weight(self, others):
        return 0.0


class GossipFL(ToAll):
    """Send the coordinates in the round's mask to the matched peer, and average (SPEC.md 6.6; Tang et al. 2022)."""


class SegmentedGossip(ToAll):
    """Pull each of `segments` equal ranges from `pulls` peers, and mix by samples (SPEC.md 6.5; Hu et al. 2019)."""

    segments, pulls = option(u32, 1), option(u32, 1)
    chosen = scratch(u16, "pulls")

    def share(self):
        for s in range(self.segments):
            count = self.choose(self.pulls, s * self.pulls, self.chosen)
            for i in range(count):
                self.ask(self.chosen[i], s)

    def answer(self):
        for s in range(self.segments):
            part = 0
            for place in range(self.peers):
                if self.asked(place, s):
                    if part == 0:
                        part = self.pack_part(s, self.field())
                    self.send(place, part)

    def field(self) -> f32:
        return f32(self.samples)

    def message_weight(self, field):
        return field

    def own_weight(self, others):
        return self.field()


class TopK(ToAll):
    """Send every peer the `top` coordinates that moved most since they were last sent (SPEC.md 6.7)."""

    top = option(u32, 1)
    reference = kept(f32, 0.0, "parameters")  # what peers were told; packing keeps it

    def share(self):
        if self.top == self.parameters:  # needs no index
            self.send_to_all(self.pack(self.field()))
            return
        self.cut()
        self.send_to_all(self.pack_units(0, self.edge(0), self.edge(1), self.field()))

    def cut(self) -> None:
        for i in range(self.parameters):
            self.importance[i] = abs(self.w[i] - self.reference[i])
        self.rank()

    def edge(self, k: u32) -> u32:
        return k * self.top


class Gist(ToAll):
    """Cut the model into segments by importance, and send the important ones more often (SPEC.md 6.4).

    Each of `sends` messages draws a segment and a peer. With a head, segment 0 goes to every peer and is not drawn.
    `rank` makes the importance of units from that of their parameters (SPEC.md 6.3), and orders the units.
    """

    segments, sends, spread = option(u32, 1), option(u32, 1), option(u32, 0)
    score, base, head = option(u32, 0), option(f32, 1.0), option(f32, 0.0)
    weighing, success_base = option(u32, 0), option(f32, 1.0)  # the first is the experiment's `success`
    units = option(u32, 1)

    sizes = kept(u32, 0, "units")  # in parameters
    reference, average = kept(f32, 0.0, "parameters"), kept(f32, 0.0, "parameters")  # of SPEC.md 6.3
    send_counts, cursor = kept(u32, 0, "peers"), kept(u32)  # of the spreads

    bounds, p = scratch(u32, "segments + 1"), scratch(f32, "segments")
    segment, place = scratch(u16, "sends"), scratch(u16, "sends")  # of each message
    deck = scratch(u16, "peers")

    def share(self):
        self.cut()
        self.draw_segments()
        self.draw_places()
        if self.head > 0.0:
            head = self.pack_segment(0)
            self.send_to_all(head)
        for k in range(self.segments):
            if not self.is_drawn(k):
                continue
            part = 0
            for j in range(self.sends):
                if self.segment[j] == k:
                    if part == 0:
                        part = self.pack_segment(k)
                    self.send(self.place[j], part)

    def field(self) -> f32:
        return self.success

    def message_weight(self, field):
        return 1.0 if self.weighing == EQUAL else self.sharpen(field, self.success_base)

    def own_weight(self, others):
        if self.weighing == EQUAL:
            return 1.0
        return self.sharpen(0.5 if self.weighing == VERIFIED else self.success, self.success_base)

    def sharpen(self, x: f32, base: f32) -> f32:
        return exp(x * log(base)) if base > 1.0 else x

    # --- segments (a, b, f) -------------------------------------------------------------------------------------------

    def cut(self) -> None:
        """Give each segment behind the head an equal share of the parameters; p is its units' mean importance."""
        self.score_parameters()
        self.rank()
        first = 0
        behind = self.parameters
        if self.head > 0.0:
            first = 1
            self.bounds[1] = self.head_units()
            for i in range(self.bounds[1]):
                behind -= self.sizes[self.order[i]]
        passed = 0
        for k in range(first, self.segments):
            end = behind - mul_div(self.segments - 1 - k, behind, self.segments - first)  # rounds up
            u = self.bounds[k]
            total = 0.0
            while passed < end:
                number = self.order[u]
                passed += self.sizes[number]
                total += self.importance[number]
                u += 1
            self.bounds[k + 1] = u
            if u > self.bounds[k]:
                self.p[k] = total / f32(u - self.bounds[k])

    def score_parameters(self) -> None:
        if self.score == WEIGHT:
            for i in range(self.parameters):
                self.importance[i] = abs(self.w[i])
        elif self.score == UPDATE:
            for i in range(self.parameters):
                self.importance[i] = abs(self.w[i] - self.start[i])
        elif self.score == PENDING:
            for i in range(self.parameters):
                self.importance[i] = abs(self.w[i] - self.reference[i])
        else:
            for i in range(self.parameters):
                self.importance[i] = abs(self.average[i])

    def head_units(self) -> u32:
        """Count the fewest units whose importance is `head` of all; at most one more than `head` of the units."""
        total = 0.0
        for u in range(self.units):
            total += self.importance[self.order[u]]
        most = min(self.units, u32(self.head * f32(self.units)) + 1)
        running = 0.0
        for u in range(most):
            running += self.importance[self.order[u]]
            if running >= self.head * total:
                return u + 1
        return most

    def edge(self, k: u32) -> u32:
        return self.bounds[k]

    def pack_segment(self, k: u32) -> u32:
        return self.pack_units(k, self.edge(k), self.edge(k + 1), self.field())

    # --- which segment (b, c) -----------------------------------------------------------------------------------------

    def draw_segments(self) -> None:
        total = self.sum_of_p()
        if not finite(total) or total == 0.0:
            for k in range(self.segments):
                self.p[k] = 1.0 if self.is_drawn(k) else 0.0
            total = self.sum_of_p()
        last = 0
        for k in range(self.segments):
            if self.is_drawn(k):
                self.p[k] = self.sharpen(self.p[k] / total, self.base)
                last = k
        total = self.sum_of_p()
        for j in range(self.sends):
            self.segment[j] = self.segment_at(unit(self.draw(2 * j)) * total, last)

    def segment_at(self, x: f32, last: u32) -> u32:
        running = 0.0
        for k in range(last):
            running += self.p[k]
            if running > x and self.is_drawn(k):
                return k
        return last

    def is_drawn(self, k: u32) -> bool:
        return (k > 0 or self.head == 0.0) and self.edge(k) < self.edge(k + 1)

    def sum_of_p(self) -> f32:
        total = 0.0
        for k in range(self.segments):
            total += self.p[k]
        return total

    # --- to whom (d) --------------------------------------------------------------------------------------------------

    def draw_places(self) -> None:
        for j in range(self.sends):
            if self.spread == WITH_REPLACEMENT:
                self.place[j] = below(self.draw(2 * j + 1), self.peers)
            elif self.spread == WITHOUT_REPLACEMENT:
                self.place[j] = self.deal(j % self.peers, self.draw(2 * j + 1))
            elif self.spread == BALANCED:
                self.place[j] = self.least_served(self.draw(2 * j + 1))
            else:
                self.place[j] = self.cursor % self.peers
                self.cursor += 1

    def deal(self, t: u32, u: u32) -> u32:
        """Take step t of a shuffle of the peers."""
        if t == 0:
            for peer in range(self.peers):
                self.deck[peer] = peer
        other = t + below(u, self.peers - t)
        dealt = self.deck[other]
        self.deck[other] = self.deck[t]
        return dealt

    def least_served(self, u: u32) -> u32:
        """Draw one of the peers that got the fewest segments."""
        least = self.send_counts[0]
        candidates = 0
        for peer in range(self.peers):
            if self.send_counts[peer] < least:
                least = self.send_counts[peer]
                candidates = 0
            candidates += u32(self.send_counts[peer] == least)
        ahead = below(u, candidates)
        found = 0
        while self.send_counts[found] != least or ahead > 0:
            ahead -= u32(self.send_counts[found] == least)
            found += 1
        self.send_counts[found] += 1
        return found
