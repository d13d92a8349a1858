"""DFedAvgM. Sun, Li and Wang, "Decentralized Federated Averaging", IEEE TPAMI 2022, arXiv:2104.11375.

Unlike train.momentum, the velocity starts at zero in every round. The paper's quantized variant is not included.
"""

from gossamer.rules import f32, option, scratch
from gossamer.rules.methods.metropolis import Metropolis


class DFedAvgM(Metropolis):
    """DFedAvgM: local steps with heavy-ball momentum that restarts in every round."""

    assumes = ("symmetric graph", "plain SGD")
    theta = option(f32, 0.9, low=0.0, high=1.0)  # the momentum
    velocity = scratch(f32, "parameters")

    def see_gradient(self):
        self.velocity = self.theta * self.velocity + (self.gradient + self.weight_decay * self.w)
        self.gradient = self.velocity - self.weight_decay * self.w  # The optimizer adds the decay once more.
