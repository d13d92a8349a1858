"""Steady, Gossamer's own method for nodes with different classes on a lossy radio (docs/results/claims.md).

In each round a node sends a few pieces of its weights, each to one peer, which moves halfway towards them. If merges
keep pulling a weight the same way, the node's own samples are pulling it the other way. The node adds up this drift
and subtracts it from its gradients. The drift is never sent, so there is no state that a lost frame could put out of
step, and it fades, so that the node forgets the pulls which lost frames left unbalanced.

The correction is the control variate of SCAFFOLD (Karimireddy et al., ICML 2020, arXiv:1910.06378). It is learned from
the averaging step as in ProxSkip (Mishchenko et al., ICML 2022, arXiv:2202.09357). Sending pieces to different peers
follows segmented gossip (Hu et al., 2019, arXiv:1908.07782). None of their proofs covers this combination.
"""

import numpy as np

from gossamer.rules import Rules, below, f32, kept, mul_div, option, scratch, u32

GOLDEN = 2654435769  # This is 2^32 divided by the golden ratio. Its multiples spread evenly over the u32 values.
STAGGER = 77  # Successive pieces start this far apart in the sequence of receivers.
SENDERS_MAX = 8  # The queue has room for all that this many peers send in a round.


class Steady(Rules):
    """Steady: pieces of the model go to one peer each, and nodes correct the drift that their merges reveal."""

    assumes = ("plain SGD", "several classes")
    policy_defaults = (("bits", 8), ("frames", "independent"))
    pieces = option(u32, 8, low=2, high=64)  # The model is cut into this many equal ranges.
    sends = option(u32, 3, low=1, high=1000)  # The pieces sent per round, besides the last one.
    gain = option(f32, 0.25, low=0.0, high=1.0)  # The share of a merge's pull that is added to the drift.
    fade = option(f32, 0.05, low=0.0, high=1.0)  # The share of the drift that is forgotten in each round.
    bound = option(f32, 0.7, low=0.001)  # The largest norm of a corrected gradient.
    parts = "pieces"
    drift = kept(f32, 0.0, "parameters")
    merged = scratch(f32, "pieces")  # How many copies of each piece were merged in this round.

    def most_messages(self):
        return (self.sends + 1) * min(self.peers, SENDERS_MAX)

    def see_gradient(self):
        norm = np.linalg.norm(self.gradient - self.drift)
        self.gradient = (self.gradient - self.drift) * (self.bound / max(self.bound, norm))

    def share(self):
        last = self.pieces - 1
        for k in range(self.sends):
            count = self.round * self.sends + k
            self.send_piece(count % last, count // last)
        # The last piece holds the output layer, in which nodes with different classes disagree fastest.
        self.send_piece(last, self.round)

    def send_piece(self, piece: u32, turn: u32):
        # On a full graph all nodes send a piece equally far around the circle of ids, so each receives it once.
        successor = 0
        for place in range(self.peers):
            successor += self.peer(place) < self.node
        distance = below((turn + 1 + STAGGER * piece) * GOLDEN, self.peers)
        self.pack_part(piece, f32(piece))  # The weight field tells the receiver which piece this is.
        self.send((successor + distance) % self.peers)

    def merge(self):
        self.drift *= 1.0 - self.fade
        stride = self.rate * self.local_steps  # A constant gradient of 1 moves a weight this far in a round.
        to_drift = self.gain / stride if stride > 0.0 else 0.0
        for m in range(self.messages):
            piece = u32(self.field(m))
            self.merged[piece] += 1.0
            share = 1.0 / (1.0 + self.merged[piece])  # This gives the mean of the own piece and those received.
            at = slice(self.edge(piece), self.edge(piece + 1))
            own, theirs = self.w[at], self.message(m)[at]
            self.drift[at] += to_drift * (share * (theirs - own))
            own += share * (theirs - own)
        self.clear_drift_of_statistics()

    def clear_drift_of_statistics(self):
        # Running means and variances have no gradient to correct, and their size would dominate the norm.
        for layer in range(self.layers):
            if self.is_batch_norm(layer):
                self.drift[self.layer_start(layer) : self.bias_start(layer)].reshape(-1, 3)[:, 1:] = 0

    def edge(self, piece: u32) -> u32:
        return mul_div(piece, self.parameters, self.pieces)
