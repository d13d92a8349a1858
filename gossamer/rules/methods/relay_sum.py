"""RelaySGD. Vogels et al., "RelaySum for Decentralized Deep Learning on Heterogeneous Data", NeurIPS 2021.

On a tree, each neighbour gets the sum of the node's model and of what last came from all other neighbours. So every
model reaches every node with the same weight, one round later for each further hop. Sums travel as a mean and a count,
which keeps them within policy.max_norm. A lost message counts as no models.
"""

from gossamer.rules import Rules, f32, kept, scratch


class RelaySum(Rules):
    """RelaySGD: exact, delayed averages of all models over a tree."""

    assumes = ("tree", "lockstep", "fixed graph")
    sums = kept(f32, 0.0, "peers * parameters")  # of the models behind each neighbour
    counts = kept(f32, 0.0, "peers")
    total, message = scratch(f32, "parameters"), scratch(f32, "parameters")

    def share(self):
        sums = self.sums.reshape(-1, self.parameters)
        count = self.add_up()
        for place in range(self.peers):
            others = count - self.counts[place]
            self.message = (self.total - sums[place]) / others
            self.pack(others, self.message)
            self.send(place)

    def merge(self):
        sums = self.sums.reshape(-1, self.parameters)
        sums[:] = 0
        self.counts[: self.peers] = 0
        for m in range(self.messages):
            place = self.sender(m)
            self.counts[place] = self.read(m, self.message)
            sums[place] = self.counts[place] * self.message
        count = self.add_up()
        self.w = self.total / count

    def add_up(self) -> f32:
        """Put the sum of the own and all relayed models into `total`, and return their number."""
        sums = self.sums.reshape(-1, self.parameters)
        count = 1.0
        self.total = self.w
        for place in range(self.peers):
            count += self.counts[place]
            self.total += sums[place]
        return count
