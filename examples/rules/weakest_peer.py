"""Send the whole model to the peer that did worst when it was last heard; the others get their turn after it."""

import numpy as np

from gossamer.rules import Rules, f32, kept


class WeakestPeer(Rules):
    success_of = kept(f32, 0.0, "peers")  # starts anew when the node's peers change

    def heard(self, place, field):  # a message came from that peer
        self.success_of[place] = field

    def share(self):
        weakest = np.argmin(self.success_of[: self.peers])
        self.pack(self.success)
        self.send(weakest)
        self.success_of[weakest] = 1.0
