"""Sort the weights into K segments by their change, and draw segments with probabilities in the ratio K : ... : 1."""

import numpy as np

from gossamer.rules import Rules, below, mul_div, option, u32


class RankedGist(Rules):
    segments, sends = option(u32, 5, low=1), option(u32, 7, low=1)
    parts = "segments"  # a message names its segment

    def most_messages(self):
        return max(self.peers * self.segments, 2 * self.sends + 6)  # room for a node that many peers happen to choose

    def share(self):
        self.importance = np.abs(self.w - self.start)
        self.rank()
        ends = np.cumsum(self.segments - np.arange(self.segments))  # cumulative odds of the segments
        drawn = np.array([np.count_nonzero(ends <= below(self.next(), ends[-1])) for _ in range(self.sends)])
        for segment in range(self.segments):
            copies = np.count_nonzero(drawn == segment)
            if copies > 0:
                self.pack_units(segment, self.edge(segment), self.edge(segment + 1), self.success)
            for _ in range(copies):
                self.send(below(self.next(), self.peers))

    def edge(self, segment: u32) -> u32:
        return mul_div(segment, self.parameters, self.segments)  # the product has 64 bits, so it cannot overflow

    def message_weight(self, field):
        return field

    def own_weight(self, others):
        return self.success
