"""Losses as schedules, and policies that compute further gradients."""

from gossamer.rules import Rules, exp, f32, kept, log, option, sqrt, u32


class Focal(Rules):
    """-(1 - p)^2 log(p), where p is the label's probability (Lin and others, 2017)."""

    def see_gradient(self):
        classes = len(self.outputs) // self.batch
        for s in range(self.batch):
            p = 1e-30
            for i in range(s * classes, (s + 1) * classes):
                p += self.targets[i] * self.outputs[i]
            factor = (1.0 - p) * (1.0 - p - 2.0 * p * log(p))
            for i in range(s * classes, (s + 1) * classes):
                self.logit_gradient[i] *= factor
        self.backward()


class Evidential(Rules):
    """log(sum(alpha)) - log(alpha of the label), with alpha = 1 + softplus(logits) (Sensoy and others, 2018)."""

    def see_gradient(self):
        classes = len(self.logits) // self.batch
        for s in range(self.batch):
            strength = 0.0
            for i in range(s * classes, (s + 1) * classes):
                strength += self.alpha(i)
            for i in range(s * classes, (s + 1) * classes):
                by_alpha = 1.0 / strength - self.targets[i] / self.alpha(i)
                self.logit_gradient[i] = by_alpha / (1.0 + exp(-self.logits[i]))
        self.backward()

    def alpha(self, i: u32) -> f32:
        return 1.0 + max(self.logits[i], 0.0) + log(1.0 + exp(-abs(self.logits[i])))


class Huber(Rules):
    delta = option(f32, 0.5)

    def see_gradient(self):
        count = f32(len(self.outputs) // self.batch)
        for i in range(len(self.outputs)):
            self.logit_gradient[i] = max(-self.delta, min(self.delta, self.outputs[i] - self.targets[i])) / count
        self.backward()


class Weighted(Rules):
    """The task's own loss, with the first output counted three times."""

    def see_gradient(self):
        for s in range(self.batch):
            self.logit_gradient[s * (len(self.logits) // self.batch)] *= 3.0
        self.backward()


class Smoothed(Rules):
    def see_gradient(self):
        for i in range(len(self.targets)):
            self.targets[i] = 0.75 * self.targets[i] + 0.25 / 3
        self.compute()


class Confident(Rules):
    """Add half the squared outputs to the loss, in a task whose outputs are sigmoids."""

    def see_gradient(self):
        count = f32(len(self.outputs) // self.batch)
        for i in range(len(self.outputs)):
            self.logit_gradient[i] += self.outputs[i] * self.outputs[i] * (1.0 - self.outputs[i]) / count
        self.backward()


class Looking(Rules):
    last = kept(f32)

    def see_gradient(self):
        self.last = self.logits[0]


class Halved(Rules):
    calls = kept(u32, metric=True)

    def see_gradient(self):
        self.calls += 1
        for i in range(self.parameters):
            self.gradient[i] *= 0.5


class Sam(Rules):
    """Take the gradient at a point uphill."""

    def see_gradient(self):
        squares = 0.0
        for i in range(self.parameters):
            squares += self.gradient[i] * self.gradient[i]
        for i in range(self.parameters):
            self.w[i] += 0.5 * self.gradient[i] / sqrt(squares)
        self.compute()
        for i in range(self.parameters):
            self.w[i] = self.start[i]


class Watching(Rules):
    """Use every array of a batch, before and after `compute`."""

    seen = kept(f32, metric=True)

    def see_gradient(self):
        self.add_up()
        self.w[0] += 0.125
        for i in range(len(self.targets)):
            self.targets[i] *= 0.875
        self.compute()
        self.add_up()

    def add_up(self):
        for i in range(len(self.targets)):
            self.seen += f32(i % 7) * (self.logits[i] + self.outputs[i] + self.targets[i] + self.logit_gradient[i])

    def share(self):
        self.pack(1.0)
        for place in range(self.peers):
            self.send(place)
