"""D2. Tang et al., "D2: Decentralized Training over Decentralized Data", ICML 2018, arXiv:1803.07068.

x' = M (2 x - x_old - rate * (g - g_old)), with M = I + gamma * (W - I) and Metropolis weights W. The eigenvalues of M
must be above -1/3, which gamma <= 2/3 ensures on every graph. With gamma = 0.5 it is also known as exact diffusion.
"""

from gossamer.rules import f32, kept, option
from gossamer.rules.methods.metropolis import Metropolis


class D2(Metropolis):
    """D2: gossip with a correction that removes the bias of differing data, at no extra traffic."""

    assumes = ("lockstep", "no loss", "fixed graph", "symmetric graph", "plain SGD", "one step", "32 bits")
    gamma = option(f32, 0.5, low=0.0, high=1.0)
    stepped = kept(f32, 0.0, "parameters")  # x_old - rate * g_old
    started = kept(bool)

    def share(self):
        stepped = self.w.copy()
        if self.started:
            self.w += self.start - self.stepped
        self.stepped = stepped
        self.started = True
        super().share()

    def message_weight(self, field):
        return self.gamma / (1 + max(self.peers, field))  # gamma times the Metropolis weight, rounded once
