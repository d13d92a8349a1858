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
    losses = scratch(f32, "sampled")
    mean = scratch(f32, "parameters")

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
        drawn = below(self.next(), self.peers)
        found = 0
        for place in range(self.peers):
            if self.surplus[place] > 1e-3:
                found += 1
                if below(self.next(), found) == 0:
                    drawn = place
        return drawn

    def answer(self):
        self.pack(1.0)
        for place in range(self.peers):
            if self.asked(place, 0):
                self.send(place)

    def merge(self):
        self.mean = self.w
        if self.round < self.search_rounds:
            self.judge()
        count = 1.0
        for m in range(self.messages):
            if self.is_picked(m):
                self.read(m, self.w)
                count += 1.0
                self.mean += (self.w - self.mean) / count
        self.w = self.mean

    def judge(self):
        for m in range(self.messages):
            self.read(m, self.w)
            self.losses[m] = min(3e38, self.validate())  # NaN counts as the worst loss
        for m in range(self.messages):
            chance = min(1.0, self.top / self.messages)
            self.surplus[self.sender(m)] += (1.0 if self.is_picked(m) else 0.0) - chance

    def is_picked(self, m: u32) -> bool:
        loss = self.losses[m]
        better = np.sum(self.losses[:m] <= loss) + np.sum(self.losses[m : self.messages] < loss)
        return better < self.top
