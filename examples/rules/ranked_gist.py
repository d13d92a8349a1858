"""Send segments of the model, what moved most most often: of K segments the first has K tickets, the last has one."""

import numpy as np

from gossamer.rules import Rules, below, mul_div, option, scratch, u16, u32


class RankedGist(Rules):
    segments, sends = option(u32, 5, low=1), option(u32, 7, low=1)
    parts = "segments"  # a message names its segment
    drawn = scratch(u16, "sends")  # sized by an option

    def most_messages(self):
        return max(self.peers * self.segments, 2 * self.sends + 6)  # room for a node that is drawn often

    def share(self):
        self.importance = np.abs(self.w - self.start)
        self.rank()
        for j in range(self.sends):
            ticket = below(self.next(), self.segments * (self.segments + 1) // 2)
            self.drawn[j] = self.segment_of(ticket)
        for segment in range(self.segments):
            packed = 0
            for j in range(self.sends):
                if self.drawn[j] == segment:
                    if packed == 0:
                        packed = self.pack_units(segment, self.edge(segment), self.edge(segment + 1), self.success)
                    self.send(below(self.next(), self.peers), packed)

    def segment_of(self, ticket: u32) -> u32:
        segment = 0
        while ticket >= self.segments - segment:
            ticket -= self.segments - segment
            segment += 1
        return segment

    def edge(self, segment: u32) -> u32:
        return mul_div(segment, self.parameters, self.segments)  # 64 bits in between

    def message_weight(self, field):
        return field

    def own_weight(self, others):
        return self.success
