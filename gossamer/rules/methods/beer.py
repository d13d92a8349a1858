"""BEER. Zhao, Li, Li, Richtarik and Chi, "BEER: Fast O(1/T) Rate for Decentralized Nonconvex Optimization with
Communication Compression", NeurIPS 2022, arXiv:2201.13320.

    x' = x + gamma * (W - I) h - rate * v          h' = h + C(x' - h)
    v' = v + gamma * (W - I) u + g(x') - g(x)      u' = u + C(v' - u)

h and u are what the neighbours know of the model x and the gradient tracker v. C is the quantizer that policy.bits
selects, and W has Metropolis weights. A node keeps its row of (W - I) h and (W - I) u, not a copy for each neighbour.
"""

from gossamer.rules import Array, f32, kept, option, scratch, u32
from gossamer.rules.methods.metropolis import Metropolis

MODEL, TRACKER = 0, 1


class Beer(Metropolis):
    """BEER: gradient tracking that sends quantized differences."""

    assumes = ("lockstep", "no loss", "fixed graph", "symmetric graph", "plain SGD", "one step")
    gamma = option(f32, 0.7, low=0.0, high=1.0)
    tracker = kept(f32, 0.0, "parameters")
    last_gradient = kept(f32, 0.0, "parameters")
    known_model, known_tracker = kept(f32, 0.0, "parameters"), kept(f32, 0.0, "parameters")  # h, u
    model_gap, tracker_gap = kept(f32, 0.0, "parameters"), kept(f32, 0.0, "parameters")  # (W - I) h, (W - I) u
    sent_model, sent_tracker = scratch(f32, "parameters"), scratch(f32, "parameters")
    received = scratch(f32, "parameters")

    def most_messages(self):
        return 2 * self.peers

    def see_gradient(self):
        for i in range(self.parameters):
            gradient = self.gradient[i] + self.weight_decay * self.w[i]
            self.tracker[i] += self.gamma * self.tracker_gap[i] + gradient - self.last_gradient[i]
            self.last_gradient[i] = gradient
            self.w[i] += self.gamma * self.model_gap[i]
            self.gradient[i] = self.tracker[i] - self.weight_decay * self.w[i]  # which the optimizer adds back

    def share(self):
        self.broadcast(MODEL, self.w, self.known_model, self.sent_model)
        self.broadcast(TRACKER, self.tracker, self.known_tracker, self.sent_tracker)

    def broadcast(self, kind: u32, vector: Array[f32], known: Array[f32], sent: Array[f32]):
        sent[:] = vector - known
        self.pack(2 * self.peers + kind, sent)  # quantizes `sent`; the field holds the degree and the kind
        self.send_all()
        known += sent

    def merge(self):
        for m in range(self.messages):
            field = u32(self.read(m, self.received))
            weight = self.metropolis_weight(field // 2)
            if field % 2 == MODEL:
                self.mix(self.model_gap, self.sent_model, weight)
            else:
                self.mix(self.tracker_gap, self.sent_tracker, weight)

    def mix(self, gap: Array[f32], sent: Array[f32], weight: f32):
        gap += weight * (self.received - sent)
