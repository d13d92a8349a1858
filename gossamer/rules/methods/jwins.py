"""JWINS. Dhasade et al., "Get More for Less in Decentralized Learning Systems", 2023, arXiv:2306.04377.

Nodes rank the wavelet coefficients of their model by accumulated change, send a randomly sized share of them, and
average in the wavelet domain. The wavelet is Symlet 2 on four levels. It is periodic here, where the authors pad, so
that there are as many coefficients as parameters.

The settings are the authors' for CIFAR-10. Indices are sent as a bitmap, without their entropy coding.
"""

import numpy as np

from gossamer.rules import below, f32, kept, mul_div, scratch
from gossamer.rules.methods.metropolis import Metropolis

LEVELS = 4
H0, H1, H2, H3 = 0.48296291, 0.83651630, 0.22414387, -0.12940952  # the low-pass filter
PERCENTS = (10, 15, 20, 25, 30, 40, 100)  # A node sends one of these shares of its coefficients.


def transform(x):
    """Replace values by their coefficients, coarsest first. The last value of an odd level is left as it is."""
    for level in range(LEVELS):
        half = len(x) // 2 >> level
        y = np.concatenate(([x[2 * half - 1]], x[: 2 * half], [x[0]]))  # periodic
        a, b, c, d = y[:-2:2], y[1:-1:2], y[2::2], y[3::2]
        x[:half] = H0 * a + H1 * b + H2 * c + H3 * d
        x[half : 2 * half] = H3 * a - H2 * b + H1 * c - H0 * d


def invert(x):
    """Replace coefficients by their values."""
    for level in range(LEVELS):
        half = len(x) // 2 >> (LEVELS - 1 - level)
        low = np.concatenate(([x[half - 1]], x[:half], [x[0]]))
        high = np.concatenate(([x[2 * half - 1]], x[half : half + half], [x[half]]))
        x[0 : 2 * half : 2] = H1 * low[1:-1] - H2 * high[1:-1] + H3 * low[:-2] - H0 * high[:-2]
        x[1 : 2 * half : 2] = H2 * low[1:-1] + H1 * high[1:-1] + H0 * low[2:] + H3 * high[2:]


class Jwins(Metropolis):
    """JWINS: nodes send the wavelet coefficients that have changed most."""

    reference = kept(f32, 0.0, "parameters")  # each coefficient at the start of the round in which it was last sent
    started = kept(bool)
    before = scratch(f32, "parameters")  # the coefficients at the start of this round

    def begin_round(self):
        self.before = self.w
        transform(self.before)
        if not self.started:
            self.reference = self.before
            self.started = True

    def share(self):
        model = self.w.copy()
        transform(self.w)  # In a message of `w`, the receiver's own coefficients fill the gaps.
        self.importance = np.abs(self.w - self.reference)
        self.rank()
        count = mul_div(PERCENTS[below(self.next(), len(PERCENTS))], self.parameters, 100)
        self.reference[self.order[:count]] = self.before[self.order[:count]]
        self.pack_units(0, 0, count, self.peers)
        self.send_all()
        self.w = model

    def merge(self):
        transform(self.w)
        move = np.zeros_like(self.w)
        for m, weight in enumerate(self.mixing_weights()):
            move += weight * (self.message(m) - self.w)
        self.w += move
        invert(self.w)
