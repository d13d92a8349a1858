"""Send the whole model to one random peer, and average the received models."""

from gossamer.rules import Rules, scratch, u16


class OnePeer(Rules):
    chosen = scratch(u16, 1)  # an array of one index, which lasts for a round

    def share(self):
        self.choose(1, self.chosen)  # draw one peer into it
        self.pack(1.0)  # put the whole model into a message
        self.send(self.chosen[0])
