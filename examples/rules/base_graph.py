"""The Base-2 graph (Takezawa et al., "Beyond Exponential Graph", 2023): exact consensus with one peer per round."""

import numpy as np

from gossamer.rules import Rules

NODES = 25  # For an even number, this is the paper's Simple Base-2 graph, which can take more rounds.
DEPTH = NODES.bit_length() - 1
PERIOD = 2 * DEPTH + 1
MIXING = np.tile(np.eye(NODES), (PERIOD, 1))  # The matrices of all rounds, one below the other.
for number, bits in enumerate(bits for bits in range(DEPTH, -1, -1) if NODES >> bits & 1):
    size, first = 1 << bits, NODES - NODES % (2 << bits)  # Each binary digit of NODES makes a group.
    for step, matrix in enumerate(np.split(MIXING, PERIOD)):
        if step == DEPTH + number:  # Trade with all later groups, so that this one has the global mean.
            pairs = [(node - size, node, size / (NODES - first)) for node in range(first + size, NODES)]
        elif bits and not DEPTH <= step < DEPTH + number:  # Average within the group, as on a hypercube.
            pairs = [(first + node, first + (node ^ 1 << step % bits), 0.5) for node in range(size)]
        else:
            pairs = []
        for a, b, weight in pairs:
            matrix[[a, b], [b, a]], matrix[[a, b], [a, b]] = weight, 1 - weight


class BaseGraph(Rules):
    def most_messages(self):
        assert self.nodes == NODES == self.peers + 1, "this needs a full graph of NODES nodes"
        return 1

    def share(self):
        weights = MIXING[self.round % PERIOD * NODES + self.node]
        self.pack(1)
        for place in range(self.peers):
            if weights[self.peer(place)] > 0:
                self.send(place)

    def merge(self):
        weights = MIXING[self.round % PERIOD * NODES + self.node]
        for m in range(self.messages):  # There is at most one.
            self.w += weights[self.peer(self.sender(m))] * (self.message(m) - self.w)
