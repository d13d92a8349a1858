"""Restore the parents that rule files could import up to release 0.34.0; `util/former_modules.py` leads here.

They keep the options, the memory and the results that stored runs and built fleets rely on.
"""

# ruff: noqa: F403, F405  # A stored file may import any name of these two modules.

from __future__ import annotations

from gossamer.rules import below, exp, f32, finite, kept, log, option, rounds, scratch, u16, u32, unit
from gossamer.rules.gist import *
from gossamer.rules.gist import Gist as GistRules
from gossamer.rules.policies import *
from gossamer.rules.schedules.cosine import Cosine

NOT_PACKED = 0
ADASTAIR, ADALOSS, COSINE = 1, 2, 4
MEAN, BEST = 0, 1


class Gist(GistRules):
    """Gist with the helpers that it has lost, and with loops where arrays would need more memory."""

    recipient, place = None, scratch(u16, "sends")

    def share(self):
        self.cut()
        self.draw_segments()
        self.draw_places()
        if self.head > 0.0:
            head = self.pack_segment(0)
            self.send_to_all(head)
        for k in range(self.segments):
            if self.is_drawn(k) and np.any(self.segment == k):
                part = self.pack_segment(k)
                for j in range(self.sends):
                    if self.segment[j] == k:
                        self.send(self.place[j], part)

    def head_units(self) -> u32:
        wanted, running = self.head * self.importance[self.order[: self.units]].sum(), 0.0
        most = min(self.units, u32(self.head * self.units) + 1)
        for u in range(most):
            running += self.importance[self.order[u]]
            if running >= wanted:
                return u + 1
        return most

    def draw_segments(self) -> None:
        if not finite(self.sum_of_p()) or self.sum_of_p() == 0.0:
            for k in range(self.segments):
                self.p[k] = 1.0 if self.is_drawn(k) else 0.0
        total, last = self.sum_of_p(), 0
        for k in range(self.segments):
            if self.is_drawn(k):
                self.p[k], last = self.sharpen(self.p[k] / total, self.base), k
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
        return self.p.sum()

    def draw_places(self) -> None:
        for j in range(self.sends):
            u = self.draw(DRAWS_PER_SEND * j + 1)
            if self.spread == WITH_REPLACEMENT:
                self.place[j] = below(u, self.peers)
            elif self.spread == WITHOUT_REPLACEMENT:
                self.place[j] = self.deal(j % self.peers, u)
            elif self.spread == BALANCED:
                self.place[j] = self.least_served(u)
            else:
                self.place[j] = self.cursor % self.peers
                self.cursor += 1

    def message_weight(self, field: f32) -> f32:
        return 1.0 if self.weighing == EQUAL else self.sharpen(field, self.success_base)

    def own_weight(self, others: f32) -> f32:
        accuracy = NEUTRAL_SUCCESS if self.weighing == VERIFIED else self.success
        return 1.0 if self.weighing == EQUAL else self.sharpen(accuracy, self.success_base)

    def sharpen(self, x: f32, base: f32) -> f32:
        return exp(x * log(base)) if base > 1.0 else x


class Rate(Cosine):
    """AdaStair, AdaLoss and the cosine in one class, whose `policy` selects them."""

    policy, lowest = option(u32, 0), option(f32, 1e-5)
    stairs, stair_factor = rounds(), option(f32, 8.0)
    patience, loss_factor = rounds(), option(f32, 2.0)
    reference, ema_share = option(u32, 0), option(f32, 0.5)
    stairs_done, patience_index, bad = kept(u32), kept(u32), kept(u32)
    total, count, best, ema = kept(f32), kept(u32), kept(f32), kept(f32)

    def begin_round(self):
        if self.policy == COSINE:
            wave = self.half_wave(f32(self.round) / f32(self.rounds))
            self.rate = max(self.lowest, self.lowest + (self.first_rate - self.lowest) * wave)
        if self.policy & ADASTAIR != 0:
            while self.stairs_done < len(self.stairs) and self.stairs[self.stairs_done] <= self.round:
                self.rate = max(self.lowest, self.rate / self.stair_factor)
                self.stairs_done += 1

    def see_loss(self, loss):
        if self.policy & ADALOSS == 0:
            return
        self.bad = 0 if finite(loss) and (self.count == 0 or loss < self.expected()) else self.bad + 1
        if self.patience_index < len(self.patience) and self.bad > self.patience[self.patience_index]:
            self.rate = max(self.lowest, self.rate / self.loss_factor)
            self.bad, self.patience_index = 0, self.patience_index + 1
        if finite(loss):
            self.total += loss
            self.best = self.best if self.count > 0 and self.best < loss else loss
            self.ema = self.ema + self.ema_share * (loss - self.ema) if self.count > 0 else loss
            self.count += 1

    def expected(self) -> f32:
        if self.reference == MEAN:
            return self.total / f32(self.count)
        return self.best if self.reference == BEST else self.ema
