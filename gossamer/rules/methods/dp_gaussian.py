"""Clipped Gaussian noise. The clipping is that of McMahan, Ramage, Talwar and Zhang, "Learning Differentially Private
Recurrent Language Models", ICLR 2018, arXiv:1710.06963. Their server adds the noise; here every node does.

The noise is drawn from the experiment's seed, which stands in every node's image. Whoever knows the seed can subtract
it, so on real boards it protects nobody. Use this method to measure what privacy would cost in accuracy.

The running statistics of batch normalization stay on their node, as in FedBN. They describe its data directly, and are
in the units of a layer's input, so they would use up the whole bound if they were clipped together with the weights.
"""

import numpy as np

from gossamer.rules import f32, option
from gossamer.rules.methods.metropolis import Metropolis


class DpGaussian(Metropolis):
    """Clipped Gaussian noise on each round's update, to simulate local differential privacy."""

    assumes = ("symmetric graph", "secret noise")
    bound = option(f32, 1.0, low=0.0)  # the greatest L2 norm of a round's update
    noise = option(f32, 0.01, low=0.0)  # the standard deviation per coordinate, as a multiple of `bound`

    def share(self):
        self.privatize()
        own = self.w.copy()
        self.w[self.statistics()] = 0
        super().share()
        self.w = own

    def privatize(self):
        is_local = self.statistics()
        scale = self.bound / max(self.bound, np.linalg.norm(np.where(is_local, 0, self.w - self.start)), 1e-30)
        noise = np.array([self.noise * self.bound * self.normal() for _ in range(self.parameters)])
        self.w = np.where(is_local, self.w, self.start + scale * (self.w - self.start) + noise)

    def merge(self):
        if self.peers == 0:  # `share` was not called, and the next message would reveal this round's update
            self.privatize()
        move = np.zeros_like(self.w)
        for m, weight in enumerate(self.mixing_weights()):
            move += weight * (self.message(m) - self.w)
        self.w += np.where(self.statistics(), 0, move)

    def statistics(self):
        """Return the mask of the running statistics, which follow each channel's scale in a batch normalization."""
        mask = np.zeros(self.parameters, bool)
        for layer in range(self.layers):
            if self.is_batch_norm(layer):
                mask[self.layer_start(layer) : self.bias_start(layer)].reshape(-1, 3)[:, 1:] = True
        return mask
