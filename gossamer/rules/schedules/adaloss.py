"""AdaLoss: a learning rate that falls when the training loss stalls.

Source: L. Wulfert, N. Asadi, W.-Y. Chung, C. Wiede and A. Grabmaier, "Adaptive Decentralized Federated Gossip
Learning for Resource-Constrained IoT Devices", DistributedML 2023, https://doi.org/10.1145/3630048.3630181.

Each node watches its own training loss. A round is bad if its loss is not below a reference, and too many bad
rounds in a row divide the rate. Unlike with AdaStair, the nodes therefore lower their rates at different times.

As in the authors' code (github.com/TinyGist/tinyGist, commit dcb17b6), the reference is by default the mean of all
earlier losses. A converging run stays below that mean, so its rate never falls (docs/results/claims.md). We
therefore also offer the best loss and a moving average as references. Their code repeats its last patience for
ever, whereas ours stops lowering the rate when the list ends. SPEC.md 8 defines the arithmetic.
"""

from gossamer.rules import Rules, f32, finite, kept, option, rounds, u32

# The values of `reference`, as the experiment image stores them.
MEAN = 0
BEST = 1
EMA = 2


class AdaLoss(Rules):
    """Divide the learning rate by `loss_factor` whenever the patience runs out, but never go below the floor."""

    patience = rounds(0.30, 0.20, 0.20, 0.10)  # The number of bad rounds to tolerate before each division.
    loss_factor = option(f32, 2.0, low=1.0)
    reference = option(u32, MEAN, high=EMA)
    loss_ema = option(f32, 0.1)  # The weight of the newest loss in the moving average.

    patience_index = kept(u32)  # The number of divisions so far.
    bad = kept(u32)  # The number of bad rounds since the last good round or division.
    total = kept(f32)  # The sum of the finite losses.
    count = kept(u32)  # The number of finite losses.
    best = kept(f32)  # The lowest loss.
    ema = kept(f32)  # The moving average of the losses.

    def see_loss(self, loss: f32) -> None:
        """Judge a round by its training loss, and lower the rate if the patience has run out."""
        if finite(loss) and (self.count == 0 or loss < self.loss_to_beat()):
            self.bad = 0
        else:
            self.bad += 1
            if self.patience_index < len(self.patience) and self.bad > self.patience[self.patience_index]:
                self.rate = max(self.floor, self.rate / self.loss_factor)
                self.bad = 0
                self.patience_index += 1
        if finite(loss):
            self.remember(loss)

    def loss_to_beat(self) -> f32:
        """Return the reference that a loss must stay below. There has to be an earlier finite loss."""
        if self.reference == MEAN:
            return self.total / f32(self.count)
        return self.best if self.reference == BEST else self.ema

    def remember(self, loss: f32) -> None:
        """Add a finite loss to all three references."""
        self.total += loss
        self.best = self.best if self.count > 0 and self.best < loss else loss
        self.ema = self.ema + self.loss_ema * (loss - self.ema) if self.count > 0 else loss
        self.count += 1
