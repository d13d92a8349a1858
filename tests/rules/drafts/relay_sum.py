"""RelaySum (Vogels et al., 2021), on the binary tree in which node i has the children 2i + 1 and 2i + 2."""

from functools import cached_property
from typing import NamedTuple

import numpy as np

from gossamer.rules import Rules


class Relayed(NamedTuple):
    total: np.ndarray
    count: float


class RelaySum(Rules):
    everybody = True
    received = None

    @cached_property
    def tree(self):
        family = {(self.node - 1) // 2, 2 * self.node + 1, 2 * self.node + 2}
        return [place for place in range(self.peers) if self.peer(place) in family]

    def gather(self, without=None):
        others = [relayed for place, relayed in (self.received or {}).items() if place != without]
        return Relayed(self.w + sum(r.total for r in others), 1 + sum(r.count for r in others))

    def share(self):
        for place in self.tree:
            total, count = self.gather(without=place)
            self.pack(count, total)
            self.send(place)

    def merge(self):
        self.received = {self.sender(m): Relayed(self.message(m), self.field(m)) for m in range(self.messages)}
        total, count = self.gather()
        self.w[:] = total / count
