"""Push-sum. Assran, Loizou, Ballas and Rabbat, "Stochastic Gradient Push for Distributed Deep Learning", ICML 2019,
arXiv:1811.10792. Their graph is [topology] kind = "exponential" with one_peer = true.

The paper gossips a numerator x and a mass, and takes gradients at x / mass. Here the weights are that quotient, so a
merge is a mean weighted by mass, and a step on x is a step on the weights with the gradient divided by the mass.

Only the synchronous variant without momentum is included.
"""

from gossamer.rules import Rules, f32, kept, option, scratch, u16, u32


class PushSum(Rules):
    """Stochastic gradient push: unbiased averaging over links that work in one direction only."""

    assumes = ("lockstep", "no loss", "plain SGD")
    pushes = option(u32, 0)  # to how many random peers a node sends in a round; 0: to all
    mass = kept(f32, 1.0, metric=True)
    chosen = scratch(u16, "peers")

    def see_gradient(self):
        # Weight decay is part of the gradient, and the optimizer adds it once more.
        self.gradient = (self.gradient + self.weight_decay * self.w) / self.mass - self.weight_decay * self.w

    def share(self):
        count = self.choose(self.pushes if self.pushes > 0 else self.peers, self.chosen)
        self.mass /= count + 1
        self.pack(self.mass)
        for k in range(count):
            self.send(self.chosen[k])

    def merge(self):
        for m in range(self.messages):
            self.mass += self.field(m)
            self.w += self.field(m) / self.mass * (self.message(m) - self.w)
