"""What a node sends, to whom, and how it merges. Change it, and run the experiment again."""

import numpy as np

from gossamer.rules import Rules, f32, option, scratch, u16, u32


class FewPeers(Rules):
    told = option(u32, 2, low=1)  # How many peers get the model in a round; the experiment can set it.
    radius = option(f32, 10.0, low=0.0)  # A received model counts as if it were at most this far away.
    chosen = scratch(u16, "told")

    def share(self):  # Called in every round, after training.
        count = self.choose(self.told, self.chosen)  # Draw distinct peers, or all if there are fewer.
        self.pack(1.0)
        for place in self.chosen[:count]:
            self.send(place)

    def merge(self):  # Move to the mean of the node's own model and those that arrived.
        step = np.zeros_like(self.w)
        for m in range(self.messages):
            difference = self.message(m) - self.w
            step += min(1, self.radius / np.linalg.norm(difference)) * difference
        self.w += step / (self.messages + 1)
