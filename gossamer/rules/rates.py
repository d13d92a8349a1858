"""`Rate`, a class that the rule files in stored runs and fleets may inherit from.

It belongs to the format of those files: their hashes cover the inherited methods, so the code below must not change.
New schedules inherit from the classes in `gossamer.rules.schedules`.
"""

from __future__ import annotations

from gossamer.rules.author import Rules
from gossamer.rules.declare import f32, kept, option, rounds, u32
from gossamer.rules.functions import finite
from gossamer.spec.constants import LossReference, LrPolicy

ADASTAIR, ADALOSS, COSINE = int(LrPolicy.ADASTAIR), int(LrPolicy.ADALOSS), int(LrPolicy.COSINE)
MEAN, BEST = int(LossReference.MEAN), int(LossReference.BEST)


class Rate(Rules):
    """Set a node's learning rate: constant, AdaStair, AdaLoss or both, cosine.

    The options are words of the image, lr_policy to loss_ema, in this order.
    """

    policy, lowest = option(u32, 0), option(f32, 1e-5)
    stairs, stair_factor = rounds(), option(f32, 8.0)
    patience, loss_factor = rounds(), option(f32, 2.0)
    reference, ema_share = option(u32, 0), option(f32, 0.5)

    stairs_done, patience_index, bad = kept(u32), kept(u32), kept(u32)
    total, count = kept(f32), kept(u32)  # of the finite losses
    best, ema = kept(f32), kept(f32)

    def begin_round(self):
        """Come down the wave, or take the stairs that are due: more than one after an absence."""
        if self.policy == COSINE:
            wave = self.half_wave(f32(self.round) / f32(self.rounds))
            self.rate = max(self.lowest, self.lowest + (self.first_rate - self.lowest) * wave)
        if self.policy & ADASTAIR == 0:
            return
        while self.stairs_done < len(self.stairs) and self.stairs[self.stairs_done] <= self.round:
            self.rate = max(self.lowest, self.rate / self.stair_factor)
            self.stairs_done += 1

    def see_loss(self, loss):
        """Count the rounds that are no better than the reference, and lower the rate where patience ends."""
        if self.policy & ADALOSS == 0:
            return
        if finite(loss) and (self.count == 0 or loss < self.expected()):
            self.bad = 0
        else:
            self.bad += 1
            if self.patience_index < len(self.patience) and self.bad > self.patience[self.patience_index]:
                self.rate = max(self.lowest, self.rate / self.loss_factor)
                self.bad = 0
                self.patience_index += 1
        if not finite(loss):
            return
        self.total += loss
        self.best = self.best if self.count > 0 and self.best < loss else loss
        self.ema = self.ema + self.ema_share * (loss - self.ema) if self.count > 0 else loss
        self.count += 1

    def expected(self) -> f32:
        """Return what a loss is compared with."""
        if self.reference == MEAN:
            return self.total / f32(self.count)
        return self.best if self.reference == BEST else self.ema

    def half_wave(self, x: f32) -> f32:
        """Return (1 + cos(pi x)) / 2, 0 <= x <= 1, by a polynomial for the sine around the middle."""
        y = x - 0.5
        z = y * y
        s = -0.00737043094 * z + 0.0821458866
        s = s * z - 0.599264529
        s = s * z + 2.55016404
        s = s * z - 5.16771278
        s = s * z + 3.14159265
        return 0.5 - 0.5 * (y * s)
