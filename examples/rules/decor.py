"""DECOR (Allouah et al., "The Privacy Power of Correlated Noise in Decentralized Learning", ICML 2024).

Both ends of a link add the same noise with opposite signs, so it cancels in the mean of all nodes. That needs an
undirected graph, and equal steps and rates. Anyone who knows the seed can repeat these draws: they keep no secret.
"""

import numpy as np

from gossamer.rules import f32, option, scratch, u32
from gossamer.rules.methods import Metropolis


class Decor(Metropolis):  # Its weights preserve the mean.
    max_gradient = option(f32, 1.0, low=1e-6)  # A longer gradient is clipped to this norm.
    own_sigma = option(f32, 0.01, low=0.0)
    pair_sigma = option(f32, 0.1, low=0.0)
    noise = scratch(f32, "parameters")
    step = scratch(u32)  # This is 0 at the start of each round.

    def see_gradient(self):
        self.gradient *= self.max_gradient / max(self.max_gradient, np.linalg.norm(self.gradient))
        for place in range(self.peers):
            other = self.peer(place)
            self.common_draw(self.round, self.step, min(self.node, other), max(self.node, other), self.noise)
            self.gradient += (self.pair_sigma if self.node < other else -self.pair_sigma) * self.noise
        self.common_draw(self.round, self.step, self.node, self.node, self.noise)  # No link has this key.
        self.gradient += self.own_sigma * self.noise
        self.step += 1
