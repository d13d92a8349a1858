"""Rules that use most of the operations on arrays."""

import numpy as np

from gossamer.rules import Rules, f32, kept, option, scratch

TRUST = np.array([[1.0, 0.5, 0.25], [0.75, 0.5, 0.125]])


class Robust(Rules):
    """Step towards the median of the models, and further in the coordinates in which they differ least."""

    mismatch = option(bool, False)
    models = scratch(f32, ("peers + 1", "parameters"))
    moved = kept(f32, metric=True)

    def share(self):
        self.pack(1)
        self.send_all()

    def merge(self):
        count = min(self.messages, self.peers) + 1  # A free-running peer may have sent several.
        self.models[0] = self.w
        for m in range(count - 1):
            self.models[m + 1] = self.message(m)
        step = np.median(self.models[:count], axis=0) - self.w
        spread = ((self.models[:count] - self.w) ** 2).mean(axis=0) ** 0.75
        is_calm = spread <= np.sort(spread)[self.parameters // 2]
        step *= np.where(is_calm, TRUST[self.round % 2, 0], TRUST[self.round % 2, 1 + self.node % 2])
        if self.mismatch:
            step[: self.messages] += self.w[:count]
        self.w += step
        self.moved += np.abs(step).sum()


class Clipped(Rules):
    """A schedule that clips the gradient to its upper quartile."""

    def see_gradient(self):
        limit = np.sort(np.abs(self.gradient))[3 * self.parameters // 4]
        self.gradient = np.clip(self.gradient, -limit, limit)
