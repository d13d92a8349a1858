"""Metropolis mixing, on which most methods build: W[i, j] = 1 / (1 + max(degree of i, degree of j)) for neighbours.

A node's own weight is the rest of its row. On an undirected graph W is symmetric, so mixing keeps the models' mean.
"""

import numpy as np

from gossamer.rules import Rules, f32


class Metropolis(Rules):
    """Send the whole model to all neighbours, and mix by Metropolis weights."""

    assumes = ("symmetric graph",)

    def share(self):
        self.pack(self.peers)  # the field is the sender's degree
        self.send_all()

    def message_weight(self, field):
        return self.metropolis_weight(field)

    def own_weight(self, others):
        return 1 - others

    def metropolis_weight(self, degree: f32) -> f32:
        """Return the weight of a neighbour that has this degree."""
        return 1 / (1 + max(self.peers, degree))

    def mixing_weights(self):
        """Return the weight of each waiting message. They sum to at most 1, even if a peer sent several."""
        weights = np.array([self.metropolis_weight(self.field(m)) for m in range(self.messages)])
        weights /= max(1.0, weights.sum())
        return weights
