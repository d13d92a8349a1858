"""CHOCO-SGD (Koloskova et al., 2019), with random sparsification."""

from collections import defaultdict

import numpy as np

from gossamer.rules import Rules, f32, option


def sparsify(x, fraction, rng):
    chosen = rng.choice(x.size, size=int(fraction * x.size), replace=False)
    out = np.zeros_like(x)
    out[chosen] = x[chosen]
    return out


class Choco(Rules):
    gamma = option(f32, 0.4)
    fraction = option(f32, 0.5)

    def __init__(self):
        super().__init__()
        self.public = defaultdict(lambda: np.zeros(self.parameters))

    def begin_round(self):
        if not hasattr(self, "rng"):
            self.rng = np.random.default_rng(1000 + self.node)

    def share(self):
        q = sparsify(self.w - self.public[self.node], self.fraction, self.rng)
        self.pack(1.0, q)
        self.send_all()
        self.public[self.node] += q

    def merge(self):
        for m in range(self.messages):
            self.public[self.peer(self.sender(m))] += self.message(m)
        mine = self.public[self.node]
        pull = sum(theirs - mine for who, theirs in self.public.items() if who != self.node)
        self.w += self.gamma * pull / (self.peers + 1)
