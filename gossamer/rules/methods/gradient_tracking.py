"""Gradient tracking. Qu and Li, "Harnessing Smoothness to Accelerate Distributed Optimization".

x' = W x - rate * s and s' = W s + g(x') - g(x), with Metropolis weights W. The mean of the trackers s is always the
mean of the latest gradients. Each link carries two vectors per round.
"""

from gossamer.rules import f32, kept, scratch
from gossamer.rules.methods.metropolis import Metropolis


class GradientTracking(Metropolis):
    """Gradient tracking: nodes step along a gossiped estimate of the global gradient."""

    assumes = ("lockstep", "no loss", "symmetric graph", "plain SGD", "one step")
    tracker = kept(f32, 0.0, "parameters")
    last_gradient = kept(f32, 0.0, "parameters")
    sent_model, sent_tracker = scratch(f32, "parameters"), scratch(f32, "parameters")  # as the peers read them

    def see_gradient(self):
        gradient = self.gradient + self.weight_decay * self.w
        self.tracker += gradient - self.last_gradient
        self.last_gradient = gradient
        self.gradient = self.tracker - self.weight_decay * self.w  # The optimizer adds the decay once more.

    def share(self):
        self.sent_model, self.sent_tracker = self.start, self.tracker
        self.pack(self.peers, self.sent_model, self.sent_tracker)
        self.send_all()

    def merge(self):
        for m, weight in enumerate(self.mixing_weights()):
            model, tracker = self.message(m)
            self.w += weight * (model - self.sent_model)
            self.tracker += weight * (tracker - self.sent_tracker)
