"""Two methods that send their own arrays, for the workloads `two-vectors` and `indices` of simulation.py."""

# ruff: noqa: D102

import numpy as np

from gossamer.rules import Rules, option, u32


class TwoVectors(Rules):
    """Send the model and its last step, and add half of the neighbourhood's mean step to its mean model."""

    def share(self):
        self.pack(1.0, self.w, self.w - self.start)
        self.send_all()

    def merge(self):
        self.w += 0.5 * (self.w - self.start)
        for m in range(self.messages):
            model, step = self.message(m)
            self.w += model + 0.5 * step
        self.w /= self.messages + 1


class LargestChanges(Rules):
    """Send the largest changes as indices and values, and add a share of those that arrive."""

    k = option(u32, 800)

    def share(self):
        change = self.w - self.start
        indices = np.sort(np.argsort(-np.abs(change))[: self.k])
        self.pack(1.0, indices, change[indices])
        self.send_all()

    def merge(self):
        for m in range(self.messages):
            indices, values = self.message(m)
            self.w[indices] += values / (self.peers + 1)
