"""DFedSAM. Shi et al., "Improving the Model Consistency of Decentralized Federated Learning", 2023, arXiv:2302.04083.

Each step uses the gradient at w + rho * g / |g|, on the same batch. The variant with several gossip steps per round
(DFedSAM-MGS) is not included.
"""

import numpy as np

from gossamer.rules import f32, option
from gossamer.rules.methods.metropolis import Metropolis


class DFedSam(Metropolis):
    """DFedSAM: local steps of sharpness-aware minimization."""

    rho = option(f32, 0.05, low=0.0)  # how far uphill the gradient is taken

    def see_gradient(self):
        w = self.w.copy()
        self.w += self.rho / (np.linalg.norm(self.gradient) + 1e-12) * self.gradient
        self.compute()
        self.w = w
