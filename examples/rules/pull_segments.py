"""Pull each segment of the model from random peers, and weight it by the sender's number of samples."""

from gossamer.rules import Rules, f32, option, scratch, u16, u32


class PullSegments(Rules):
    segments, pulls = option(u32, 4, low=1), option(u32, 1, low=1)
    parts = "segments"
    chosen = scratch(u16, "pulls")

    def share(self):
        for segment in range(self.segments):
            count = self.choose(self.pulls, self.chosen)
            for i in range(count):
                self.ask(self.chosen[i], segment)

    def answer(self):  # called once all nodes have sent their requests
        for segment in range(self.segments):
            packed = 0
            for place in range(self.peers):
                if self.asked(place, segment):
                    if packed == 0:
                        packed = self.pack_part(segment, f32(self.samples))
                    self.send(place, packed)

    def message_weight(self, field):
        return field

    def own_weight(self, others):
        return f32(self.samples)
