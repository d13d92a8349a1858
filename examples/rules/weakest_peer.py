"""Send the whole model to the peer that last reported the lowest validation accuracy, and to the others in turn."""

import numpy as np

from gossamer.rules import Rules, f32, kept


class WeakestPeer(Rules):
    success_of = kept(f32, 0.0, "peers")  # validation accuracies; reset when the node's peers change

    def heard(self, place, field):  # called for each message, with its sender's index among the peers
        self.success_of[place] = field

    def share(self):
        weakest = np.argmin(self.success_of[: self.peers])
        self.pack(self.success)
        self.send(weakest)
        self.success_of[weakest] = 1.0  # until it reports again
