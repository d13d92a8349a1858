"""SPARQ-SGD. Singh, Data, George and Diggavi, "Event-Triggered and Compressed Communication in Decentralized Stochastic
Optimization", 2019, arXiv:1910.14280.

h' = h + top_k(x - h) if |x - h|^2 > trigger * rate^2, and x' = x + gamma * (W - I) h', with Metropolis weights W.
h is what the neighbours know of a node's model x.
Here the trigger is constant, and policy.bits selects the quantizer. With trigger = 0, this is CHOCO-SGD with top-k.
"""

import numpy as np

from gossamer.rules import f32, kept, mul_div, option, u32
from gossamer.rules.methods.metropolis import Metropolis


class Sparq(Metropolis):
    """SPARQ-SGD: nodes send the indices and values of their largest changes, once those have grown enough."""

    assumes = ("lockstep", "no loss", "fixed graph", "symmetric graph")
    percent = option(u32, 10, low=1, high=100)  # of the weights in a message
    gamma = option(f32, 0.4, low=0.0, high=1.0)  # Fewer weights need a lower one.
    trigger = option(f32, 0.0, low=0.0)
    known, theirs = kept(f32, 0.0, "parameters"), kept(f32, 0.0, "parameters")  # h, and the neighbours' weighted sum
    weights = kept(f32, 0.0, "peers")

    def share(self):
        self.importance = np.abs(self.w - self.known)
        if self.round == 0 or self.importance @ self.importance > self.trigger * self.rate**2:
            self.rank()  # This is np.argsort(-importance), in less time and memory.
            indices = np.sort(self.order[: max(1, mul_div(self.percent, self.parameters, 100))])
            values = self.w[indices] - self.known[indices]
            self.pack(self.peers, indices, values)  # quantizes `values`
            self.send_all()
            self.known[indices] += values

    def merge(self):
        for m in range(self.messages):
            indices, values = self.message(m)
            self.weights[self.sender(m)] = self.metropolis_weight(self.field(m))
            self.theirs[indices] += self.weights[self.sender(m)] * values
        self.w += self.gamma * (self.theirs - self.weights.sum() * self.known)
