"""Robust federated aggregation (Pillutla et al., 2022): the smoothed Weiszfeld algorithm, among neighbours."""

from itertools import islice

import numpy as np

from gossamer.rules import Rules


def weiszfeld(points, alphas, *, nu=1e-6):
    z = np.average(points, axis=0, weights=alphas)
    while True:
        yield z
        betas = alphas / np.maximum(nu, np.linalg.norm(points - z, axis=1))
        z = betas @ points / betas.sum()


class GeometricMedian(Rules):
    iterations = 4

    def share(self):
        self.pack(self.samples)
        self.send_all()

    def inbox(self):
        yield self.samples, self.w
        for m in range(self.messages):
            yield self.field(m), self.message(m)

    def merge(self):
        alphas, points = zip(*self.inbox(), strict=True)
        *_, self.w = islice(weiszfeld(np.array(points), np.array(alphas, dtype=float)), self.iterations)
