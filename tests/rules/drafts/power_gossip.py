"""PowerGossip (Vogels et al., 2020): a low-rank approximation of each layer's difference to a neighbour.

Whole models are sent here, and the receiver does the power iteration for both ends of an edge.
"""

import numpy as np

from gossamer.rules import Rules, option, u32


class PowerGossip(Rules):
    components = option(u32, 2, low=1)

    def __init__(self):
        self.right = {}

    def matrices(self):
        for k in range(self.layers):
            first, bias, end = self.layer_start(k), self.bias_start(k), self.layer_end(k)
            yield k, slice(first, bias), slice(bias, end), (end - bias, -1)

    def share(self):
        self.pack(1.0)
        self.send_all()

    def merge(self):
        step = np.zeros(self.w.shape)
        for m in range(self.messages):
            edge = tuple(sorted((int(self.node), int(self.peer(self.sender(m))))))
            difference = self.message(m) - self.w
            for k, weights, biases, shape in self.matrices():
                matrix = difference[weights].reshape(shape)
                try:
                    q = self.right[edge, k]
                except KeyError:
                    q = np.random.default_rng([*edge, k]).standard_normal((matrix.shape[1], self.components))
                p, _ = np.linalg.qr(matrix @ q)
                self.right[edge, k] = q = matrix.T @ p
                step[weights] += (p @ q.T).ravel()
                step[biases] += difference[biases]
        self.w = self.w + step / (self.peers + 1)
