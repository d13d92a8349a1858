"""Quasi-global momentum (QG-DSGDm). Lin et al., "Quasi-Global Momentum: Accelerating Decentralized Deep Learning on
Heterogeneous Data", ICML 2021, arXiv:2102.04761.

The momentum follows the movement of the averaged model, not the node's own gradients. With several local steps it is
updated once per round, from the mean movement per step.

The Nesterov variant is not included.
"""

from gossamer.rules import f32, kept, option
from gossamer.rules.methods.metropolis import Metropolis


class QuasiGlobal(Metropolis):
    """Quasi-global momentum: momentum from the differences of successive averaged models."""

    assumes = ("symmetric graph", "plain SGD")
    beta = option(f32, 0.9, low=0.0, high=1.0)  # the momentum's weight in a step
    mu = option(f32, 0.9, low=0.0, high=1.0)  # its decay per round
    momentum = kept(f32, 0.0, "parameters")
    previous = kept(f32, 0.0, "parameters")  # the model when the last round began
    stride = kept(f32)  # the sum of the learning rates of that round's steps

    def begin_round(self):
        if self.stride > 0.0:
            self.momentum = self.mu * self.momentum + (1.0 - self.mu) * ((self.previous - self.w) / self.stride)
        self.previous = self.w
        self.stride = 0.0

    def see_gradient(self):
        self.stride += self.rate
        self.gradient += self.beta * self.momentum
