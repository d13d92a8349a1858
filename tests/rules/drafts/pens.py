"""Performance-based neighbour selection (Onoszko et al., 2021)."""

import heapq
import logging
from collections import Counter

import numpy as np

from gossamer.rules import Rules, option, u32

log = logging.getLogger(__name__)


class Pens(Rules):
    everybody = True
    search_rounds = option(u32, 3)
    top = option(u32, 2)

    def __init__(self):
        self.chosen = Counter()
        self.friends = set()

    def share(self):
        self.pack(1.0)
        self.send_all()

    def loss_of(self, model):
        own, self.w = self.w.copy(), model
        loss = self.validate()
        self.w = own
        return loss

    def merge(self):
        models = {self.peer(self.sender(m)): self.message(m) for m in range(self.messages)}
        if self.round < self.search_rounds:
            best = heapq.nsmallest(self.top, models, key=lambda who: self.loss_of(models[who]))
            self.chosen.update(best)
        else:
            if not self.friends:
                expected = self.chosen.total() / self.peers
                self.friends = {who for who, times in self.chosen.items() if times >= expected}
                log.debug(f"node {self.node} keeps {sorted(self.friends)} after round {self.round:03d}")
            best = self.friends & models.keys()
        self.w = np.mean([self.w] + [models[who] for who in best], axis=0)
