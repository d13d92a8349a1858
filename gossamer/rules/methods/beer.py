"""BEER. Zhao, Li, Li, Richtarik and Chi, "BEER: Fast O(1/T) Rate for Decentralized Nonconvex Optimization with
Communication Compression", NeurIPS 2022, arXiv:2201.13320.

    x' = x + gamma * (W - I) h - rate * v          h' = h + C(x' - h)
    v' = v + gamma * (W - I) u + g(x') - g(x)      u' = u + C(v' - u)

h and u are what the neighbours know of the model x and the gradient tracker v. C is the quantizer that policy.bits
selects, and W has Metropolis weights. A node keeps its row of (W - I) h and (W - I) u, not a copy for each neighbour.

The first tracker is sent a round earlier than in the authors' code.
"""

from gossamer.rules import f32, kept, option, scratch
from gossamer.rules.methods.metropolis import Metropolis


class Beer(Metropolis):
    """BEER: gradient tracking that sends quantized differences."""

    assumes = ("lockstep", "no loss", "fixed graph", "symmetric graph", "plain SGD", "one step")
    gamma = option(f32, 0.7, low=0.0, high=1.0)
    tracker = kept(f32, 0.0, "parameters")
    last_gradient = kept(f32, 0.0, "parameters")
    known_model, known_tracker = kept(f32, 0.0, "parameters"), kept(f32, 0.0, "parameters")  # h, u
    model_gap, tracker_gap = kept(f32, 0.0, "parameters"), kept(f32, 0.0, "parameters")  # (W - I) h, (W - I) u
    sent_model, sent_tracker = scratch(f32, "parameters"), scratch(f32, "parameters")

    def see_gradient(self):
        gradient = self.gradient + self.weight_decay * self.w
        self.tracker += self.gamma * self.tracker_gap + gradient - self.last_gradient
        self.last_gradient = gradient
        self.w += self.gamma * self.model_gap
        self.gradient = self.tracker - self.weight_decay * self.w  # The optimizer adds the decay once more.

    def share(self):
        self.sent_model = self.w - self.known_model
        self.sent_tracker = self.tracker - self.known_tracker
        self.pack(self.peers, self.sent_model, self.sent_tracker)  # quantizes both
        self.send_all()
        self.known_model += self.sent_model
        self.known_tracker += self.sent_tracker

    def merge(self):
        for m in range(self.messages):
            model, tracker = self.message(m)
            weight = self.metropolis_weight(self.field(m))
            self.model_gap += weight * (model - self.sent_model)
            self.tracker_gap += weight * (tracker - self.sent_tracker)
