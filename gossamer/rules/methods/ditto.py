"""Ditto. Li, Hu, Beirami and Smith, "Ditto: Fair and Robust Federated Learning Through Personalization", ICML 2021,
arXiv:2012.04221.

Beside the shared model w, each node k trains a personal model v to minimize F_k(v) + lam / 2 * |v - w|^2, where w is
the shared model of the round's start. The paper has a server. Here neighbours average w, and v takes one step of SGD on
each of w's batches. The run reports v, so judge it on each node's own test samples.
"""

from gossamer.rules import f32, kept, option
from gossamer.rules.methods.metropolis import Metropolis


class Ditto(Metropolis):
    """Ditto: a personal model on each node, pulled toward the shared one."""

    lam = option(f32, 0.1, low=0.0)  # 0 trains alone, and a large value follows the shared model
    v = kept(f32, 0.0, "parameters")
    scored = "v"

    def begin_round(self):
        if not self.v.any():  # This is the node's first round.
            self.v = self.w

    def see_gradient(self):
        w, gradient = self.w.copy(), self.gradient.copy()
        self.w = self.v
        self.compute()  # the gradient of F_k at v
        self.v -= self.rate * (self.gradient + self.weight_decay * self.v + self.lam * (self.v - self.start))
        self.w, self.gradient = w, gradient
