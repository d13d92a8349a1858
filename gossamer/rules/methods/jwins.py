"""JWINS. Dhasade et al., "Get More for Less in Decentralized Learning Systems", 2023, arXiv:2306.04377.

Nodes rank the wavelet coefficients of their model by accumulated change, send a randomly sized share of them, and
average in the wavelet domain. The wavelet is Symlet 2 on four levels. It is periodic here, where the authors pad, so
that there are as many coefficients as parameters.
"""

import numpy as np

from gossamer.rules import Array, below, f32, kept, mul_div, scratch, u32
from gossamer.rules.methods.metropolis import Metropolis

LEVELS = 4
H0, H1, H2, H3 = 0.48296291, 0.83651630, 0.22414387, -0.12940952  # the low-pass filter


class Jwins(Metropolis):
    """JWINS: nodes send the wavelet coefficients that have changed most."""

    reference = kept(f32, 0.0, "parameters")  # each coefficient at the start of the round in which it was last sent
    started = kept(bool)
    before, coefficients = scratch(f32, "parameters"), scratch(f32, "parameters")
    work = scratch(f32, "parameters")

    def begin_round(self):
        self.transform(self.w, self.before)
        if not self.started:
            self.reference = self.before
            self.started = True

    def share(self):
        self.transform(self.w, self.coefficients)
        self.importance = np.abs(self.coefficients - self.reference)
        self.rank()
        count = mul_div(self.draw_percent(), self.parameters, 100)
        for k in range(count):
            self.reference[self.order[k]] = self.before[self.order[k]]
        self.pack_units(0, 0, count, self.peers, self.coefficients)
        self.send_all()

    def draw_percent(self) -> u32:
        """Draw one of 10, 15, 20, 25, 30, 40 and 100."""
        k = below(self.next(), 7)
        if k < 5:
            return 10 + 5 * k
        return 40 if k == 5 else 100

    def merge(self):
        self.transform(self.w, self.coefficients)
        self.w = self.coefficients
        total = 0.0  # of the weights; above 1 if a peer sent several messages
        for m in range(self.messages):
            self.work = self.coefficients  # stands in for what the message lacks
            degree = self.read(m, self.work)
            weight = self.metropolis_weight(degree)
            total += weight
            self.w += weight * (self.work - self.coefficients)
        if total > 1.0:
            self.w = self.coefficients + (self.w - self.coefficients) / total
        self.invert(self.w)

    def transform(self, values: Array[f32], x: Array[f32]):
        """Write the coefficients of `values` to x, coarsest first. The last value of an odd level is left as it is."""
        x[:] = values
        for level in range(LEVELS):
            half = self.parameters >> (level + 1)
            for k in range(half):
                a = x[(2 * (k + half) - 1) % (2 * half)]
                d = x[(2 * k + 2) % (2 * half)]
                self.work[k] = H0 * a + H1 * x[2 * k] + H2 * x[2 * k + 1] + H3 * d
                self.work[half + k] = H3 * a - H2 * x[2 * k] + H1 * x[2 * k + 1] - H0 * d
            self.copy(self.work, x, 2 * half)

    def invert(self, x: Array[f32]):
        for level in range(LEVELS):
            half = self.parameters >> (LEVELS - level)
            for k in range(half):
                left = (k + half - 1) % half
                right = (k + 1) % half
                self.work[2 * k] = H1 * x[k] - H2 * x[half + k] + H3 * x[left] - H0 * x[half + left]
                self.work[2 * k + 1] = H2 * x[k] + H1 * x[half + k] + H0 * x[right] + H3 * x[half + right]
            self.copy(self.work, x, 2 * half)

    def copy(self, source: Array[f32], target: Array[f32], count: u32):
        target[:count] = source[:count]
