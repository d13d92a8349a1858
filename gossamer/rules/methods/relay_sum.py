"""RelaySGD. Vogels et al., "RelaySum for Decentralized Deep Learning on Heterogeneous Data", NeurIPS 2021.

On a tree, each neighbour gets the sum of the node's model and of what last came from all other neighbours. So every
model reaches every node with the same weight, one round later for each further hop. Sums travel as a mean and a count,
which keeps them within policy.max_norm. A lost message counts as no models.

The paper's double binary trees are not included.
"""

from gossamer.rules import Rules, f32, kept


class RelaySum(Rules):
    """RelaySGD: exact, delayed averages of all models over a tree."""

    assumes = ("tree", "lockstep", "fixed graph")
    sums = kept(f32, 0.0, ("peers", "parameters"))  # of the models behind each neighbour
    counts = kept(f32, 0.0, "peers")

    def share(self):
        total, count = self.w.copy(), 1 + sum(self.counts)
        for relayed in self.sums:
            total += relayed
        for place in range(self.peers):
            others = count - self.counts[place]
            self.pack(others, (total - self.sums[place]) / others)
            self.send(place)

    def merge(self):
        self.sums[:] = 0
        self.counts[:] = 0
        for m in range(self.messages):
            self.counts[self.sender(m)] = self.field(m)
            self.sums[self.sender(m)] = self.field(m) * self.message(m)
        for relayed in self.sums:
            self.w += relayed
        self.w /= 1 + sum(self.counts)
