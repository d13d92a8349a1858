"""DivShare. Biswas et al., "Boosting Asynchronous Decentralized Learning with Model Fragmentation", 2024,
arXiv:2410.12918.

It is meant for experiment.pace = "free". Each coordinate is averaged over the fragments that hold it. Here fragments
are drawn anew in every round and carry a bitmap of their coordinates, where the authors' code sends a seed. A slow node
sends all its fragments, where theirs drops those that are still queued.

With 10 fragments of 32-bit values, the bitmap adds 31 % to the traffic.
"""

from gossamer.rules import Rules, mul_div, option, scratch, u16, u32, unit


class DivShare(Rules):
    """DivShare: random fragments of the model go to different random nodes, whatever the topology."""

    everybody = True
    fragments = option(u32, 10, low=1)
    copies = option(u32, 3, low=1)  # receivers of each fragment
    parts = "fragments"
    chosen = scratch(u16, "copies")

    def most_messages(self):
        return min(self.peers * self.fragments, 2 * self.fragments * self.copies + 16)  # over twice the mean

    def share(self):
        for i in range(self.parameters):
            self.importance[i] = unit(self.next())
        self.rank()
        for part in range(self.fragments):
            first = mul_div(part, self.parameters, self.fragments)
            self.pack_units(part, first, mul_div(part + 1, self.parameters, self.fragments), 1.0)
            for k in range(self.choose(self.copies, self.chosen)):
                self.send(self.chosen[k])
