"""PENS. Onoszko, Karlsson, Mogren and Zec, "Decentralized Federated Learning of Deep Neural Networks on Non-IID Data",
2021, arXiv:2107.08517.

While it searches, a node tries the models of `sampled` random nodes on its own data and averages with the `top` best.
Afterwards it gossips only with the nodes that it picked more often than chance would. Here models are pulled rather
than pushed, and judged by their loss on the validation samples rather than on the training samples.
"""

import numpy as np

from gossamer.rules import Rules, below, f32, kept, option, scratch, u16, u32


class Pens(Rules):
    """PENS: nodes find the peers whose data resemble theirs, whatever the topology."""

    everybody = True
    sampled, top = option(u32, 10, low=1), option(u32, 2, low=1)
    search_rounds = option(u32, 20)
    surplus = kept(f32, 0.0, "peers")  # how often a peer was picked, less what chance would give
    chosen = scratch(u16, "sampled")

    def most_messages(self):
        return self.sampled

    def share(self):
        if self.round < self.search_rounds:
            for k in range(self.choose(self.sampled, self.chosen)):
                self.ask(self.chosen[k], 0)
        else:
            self.ask(self.draw_neighbour(), 0)

    def draw_neighbour(self) -> u32:
        """Draw one of the peers with a surplus, or any peer if there is none."""
        neighbours = np.flatnonzero(self.surplus > 1e-3)
        if len(neighbours) == 0:
            return below(self.next(), self.peers)
        return neighbours[below(self.next(), len(neighbours))]

    def answer(self):
        self.pack(1.0)
        for place in range(self.peers):
            if self.asked(place, 0):
                self.send(place)

    def merge(self):
        picked = np.arange(self.messages)
        if self.round < self.search_rounds:
            picked = np.argsort([self.loss_of(m) for m in range(self.messages)])[: self.top]
            for m in range(self.messages):
                self.surplus[self.sender(m)] += np.count_nonzero(picked == m) - len(picked) / self.messages
        total = self.w.copy()
        for m in picked:
            total += self.message(m)
        self.w = total / (1 + len(picked))

    def loss_of(self, m: u32) -> f32:
        own = self.w.copy()
        self.w = self.message(m)
        loss = self.validate()
        self.w = own
        return loss
