"""FedProx. Li et al., "Federated Optimization in Heterogeneous Networks", MLSys 2020, arXiv:1812.06127.

Local steps minimize the loss plus mu / 2 * |w - start|^2. The paper has a server. Here neighbours average, which is the
same on a full graph with equal shards.
"""

from gossamer.rules import f32, option
from gossamer.rules.methods.metropolis import Metropolis


class FedProx(Metropolis):
    """FedProx: a proximal term keeps local training near the round's first model."""

    mu = option(f32, 0.1, low=0.0)

    def see_gradient(self):
        self.gradient += self.mu * (self.w - self.start)
