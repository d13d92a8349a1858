"""Gradient tracking. Qu and Li, "Harnessing Smoothness to Accelerate Distributed Optimization".

x' = W x - rate * s and s' = W s + g(x') - g(x), with Metropolis weights W. The mean of the trackers s is always the
mean of the latest gradients. Each link carries two vectors per round.
"""

from gossamer.rules import Array, f32, kept, scratch, u32
from gossamer.rules.methods.metropolis import Metropolis

MODEL, TRACKER = 0, 1


class GradientTracking(Metropolis):
    """Gradient tracking: nodes step along a gossiped estimate of the global gradient."""

    assumes = ("lockstep", "no loss", "symmetric graph", "plain SGD", "one step")
    tracker = kept(f32, 0.0, "parameters")
    last_gradient = kept(f32, 0.0, "parameters")
    sent_model, sent_tracker = scratch(f32, "parameters"), scratch(f32, "parameters")  # as the peers read them
    received = scratch(f32, "parameters")
    totals = scratch(f32, 2)  # of the weights, by kind; above 1 if a peer sent several messages

    def most_messages(self):
        return 2 * self.peers

    def see_gradient(self):
        for i in range(self.parameters):
            decay = self.weight_decay * self.w[i]  # part of the gradient; the optimizer adds it once more
            gradient = self.gradient[i] + decay
            self.tracker[i] += gradient - self.last_gradient[i]
            self.last_gradient[i] = gradient
            self.gradient[i] = self.tracker[i] - decay

    def share(self):
        self.broadcast(MODEL, self.start, self.sent_model)
        self.broadcast(TRACKER, self.tracker, self.sent_tracker)

    def broadcast(self, kind: u32, vector: Array[f32], sent: Array[f32]):
        sent[:] = vector
        self.pack(2 * self.peers + kind, sent)  # the field holds the degree and the kind
        self.send_all()

    def merge(self):
        for m in range(self.messages):
            field = u32(self.read(m, self.received))
            self.totals[field % 2] += self.metropolis(field)
        for m in range(self.messages):
            field = u32(self.read(m, self.received))
            weight = self.metropolis(field) / max(1.0, self.totals[field % 2])
            if field % 2 == MODEL:
                self.mix(self.w, self.sent_model, weight)
            else:
                self.mix(self.tracker, self.sent_tracker, weight)

    def metropolis(self, field: u32) -> f32:
        return self.metropolis_weight(field // 2)

    def mix(self, vector: Array[f32], sent: Array[f32], weight: f32):
        vector += weight * (self.received - sent)
