"""Clipped Gaussian noise. The clipping is that of McMahan, Ramage, Talwar and Zhang, "Learning Differentially Private
Recurrent Language Models", ICLR 2018, arXiv:1710.06963. Their server adds the noise; here every node does.

The noise is drawn from the experiment's seed, which stands in every node's image. Whoever knows the seed can subtract
it, so on real boards it protects nobody. Use this method to measure what privacy would cost in accuracy.

The running statistics of batch normalization stay on their node, as in FedBN. They describe its data directly, and are
in the units of a layer's input, so they would use up the whole bound if they were clipped together with the weights.
"""

from gossamer.rules import f32, option, scratch, sqrt, u32
from gossamer.rules.methods.metropolis import Metropolis


class DpGaussian(Metropolis):
    """Clipped Gaussian noise on each round's update, to simulate local differential privacy."""

    assumes = ("symmetric graph", "secret noise")
    bound = option(f32, 1.0, low=0.0)  # the greatest L2 norm of a round's update
    noise = option(f32, 0.01, low=0.0)  # the standard deviation per coordinate, as a multiple of `bound`
    received, move = scratch(f32, "parameters"), scratch(f32, "parameters")

    def share(self):
        self.exchange_statistics()
        self.privatize()
        self.pack(self.peers)
        self.exchange_statistics()
        self.send_all()

    def exchange_statistics(self):
        """Exchange the running statistics with the zeros in `move`, so that they are not seen until the next call."""
        for layer in range(self.layers):
            for i in range(self.layer_start(layer), self.bias_start(layer)):
                if self.is_statistic(layer, i):
                    held = self.w[i]
                    self.w[i] = self.move[i]
                    self.move[i] = held

    def is_statistic(self, layer: u32, i: u32) -> bool:
        """A batch normalization holds gamma, the mean and the variance of each channel, and then its biases."""
        return self.is_batch_norm(layer) == 1 and i < self.bias_start(layer) and (i - self.layer_start(layer)) % 3 != 0

    def privatize(self):
        squares = 0.0
        for layer in range(self.layers):
            for i in range(self.layer_start(layer), self.layer_end(layer)):
                if not self.is_statistic(layer, i):
                    squares += (self.w[i] - self.start[i]) * (self.w[i] - self.start[i])
        scale = min(1.0, self.bound / sqrt(squares))
        for layer in range(self.layers):
            for i in range(self.layer_start(layer), self.layer_end(layer)):
                if not self.is_statistic(layer, i):
                    update = scale * (self.w[i] - self.start[i])
                    self.w[i] = self.start[i] + update + self.noise * self.bound * self.normal()

    def merge(self):
        if self.peers == 0:  # `share` was not called, and the next message would reveal this round's update
            self.privatize()
        total = 0.0  # of the weights; above 1 if a peer sent several messages
        for m in range(self.messages):
            degree = self.read(m, self.received)
            weight = self.metropolis_weight(degree)
            total += weight
            self.move += weight * (self.received - self.w)
        for layer in range(self.layers):
            for i in range(self.layer_start(layer), self.layer_end(layer)):
                if not self.is_statistic(layer, i):
                    self.w[i] += self.move[i] / max(1.0, total)
