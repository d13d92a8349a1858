"""The class that a rule file gets when it imports `Gist`. Nodes run the one in `gist.py`, which gives the same bits.

A subclass's hash, memory and modelled time follow from the methods that it inherits (SPEC.md 14.7). Run folders, fleet
folders and boards rely on all three, and their copies of a rule file do not store this parent, so the class is frozen.
"""

# ruff: noqa: D102

from __future__ import annotations

from gossamer.rules.declare import f32, kept, option, scratch, u16, u32
from gossamer.rules.functions import below, exp, finite, log, mul_div, unit
from gossamer.rules.to_all import ToAll
from gossamer.spec.constants import Score, Spread, Success

WEIGHT = int(Score.WEIGHT)
UPDATE = int(Score.UPDATE)
PENDING = int(Score.PENDING)

WITH_REPLACEMENT = int(Spread.UNIFORM_WITH_REPLACEMENT)
WITHOUT_REPLACEMENT = int(Spread.UNIFORM_WITHOUT_REPLACEMENT)
BALANCED = int(Spread.BALANCED)

EQUAL = int(Success.EQUAL)
VERIFIED = int(Success.VERIFIED)

NEUTRAL_SUCCESS = 0.5
NOT_PACKED = 0
DRAWS_PER_SEND = 2


class Gist(ToAll):
    """Gist with loops over single elements. `gist.py` explains the method."""

    segments = option(u32, 1)
    sends = option(u32, 1)
    spread = option(u32, 0)
    score = option(u32, 0)
    base = option(f32, 1.0)
    head = option(f32, 0.0)
    weighing = option(u32, 0)
    success_base = option(f32, 1.0)

    units = option(u32, 1)
    sizes = kept(u32, 0, "units")
    reference = kept(f32, 0.0, "parameters")
    average = kept(f32, 0.0, "parameters")

    send_counts = kept(u32, 0, "peers")
    cursor = kept(u32)

    bounds = scratch(u32, "segments + 1")
    p = scratch(f32, "segments")
    segment = scratch(u16, "sends")
    place = scratch(u16, "sends")
    deck = scratch(u16, "peers")

    def share(self) -> None:
        self.cut()
        self.draw_segments()
        self.draw_places()
        if self.head > 0.0:
            head = self.pack_segment(0)
            self.send_to_all(head)
        for k in range(self.segments):
            if not self.is_drawn(k):
                continue
            part = NOT_PACKED
            for j in range(self.sends):
                if self.segment[j] == k:
                    if part == NOT_PACKED:
                        part = self.pack_segment(k)
                    self.send(self.place[j], part)

    def cut(self) -> None:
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
            end = behind - mul_div(self.segments - 1 - k, behind, self.segments - first)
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
            self.segment[j] = self.segment_at(unit(self.draw(DRAWS_PER_SEND * j)) * total, last)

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

    def draw_places(self) -> None:
        for j in range(self.sends):
            if self.spread == WITH_REPLACEMENT:
                self.place[j] = below(self.draw(DRAWS_PER_SEND * j + 1), self.peers)
            elif self.spread == WITHOUT_REPLACEMENT:
                self.place[j] = self.deal(j % self.peers, self.draw(DRAWS_PER_SEND * j + 1))
            elif self.spread == BALANCED:
                self.place[j] = self.least_served(self.draw(DRAWS_PER_SEND * j + 1))
            else:
                self.place[j] = self.cursor % self.peers
                self.cursor += 1

    def deal(self, t: u32, u: u32) -> u32:
        if t == 0:
            for peer in range(self.peers):
                self.deck[peer] = peer
        other = t + below(u, self.peers - t)
        dealt = self.deck[other]
        self.deck[other] = self.deck[t]
        return dealt

    def least_served(self, u: u32) -> u32:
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

    def field(self) -> f32:
        return self.success

    def message_weight(self, field: f32) -> f32:
        return 1.0 if self.weighing == EQUAL else self.sharpen(field, self.success_base)

    def own_weight(self, others: f32) -> f32:
        if self.weighing == EQUAL:
            return 1.0
        return self.sharpen(NEUTRAL_SUCCESS if self.weighing == VERIFIED else self.success, self.success_base)

    def sharpen(self, x: f32, base: f32) -> f32:
        return exp(x * log(base)) if base > 1.0 else x
