"""Lower the learning rate when the loss stops improving, and double the patience each time."""

from gossamer.rules import Rules, f32, finite, kept, option, u32


class Patient(Rules):
    patience = option(u32, 2)  # the experiment can set it as schedule.patience
    factor = option(f32, 2.0, low=1.0)
    best, seen, bad = kept(f32), kept(bool), kept(u32)  # state that persists across rounds and restarts
    times = kept(u32, 1)

    def see_loss(self, loss):
        if finite(loss) and (not self.seen or loss < self.best):
            self.best = loss
            self.seen = True
            self.bad = 0
            return
        self.bad += 1
        if self.bad > self.patience * self.times:
            self.rate = max(self.rate / self.factor, self.floor)
            self.bad = 0
            self.times *= 2
