"""FoolsGold (Fung et al., 2020) at each node: peers whose recent updates resemble each other count less."""

from collections import deque

import numpy as np

from gossamer.rules import Rules


class FoolsGold(Rules):
    everybody = True
    WINDOW = 3

    def __init__(self):
        self.history = deque(maxlen=self.WINDOW)
        self.losses = []

    def see_loss(self, loss):
        self.losses.append(loss)
        if len(self.losses) > 1:
            self.rate *= float(np.clip(self.losses[-1] / self.losses[-2], 0.8, 1.0))

    def share(self):
        self.pack(1.0, self.w - self.start)
        self.send_all()

    @staticmethod
    def trust(history):
        sums = history.sum(axis=0)
        sums /= np.linalg.norm(sums, axis=-1, keepdims=True) + 1e-12
        cosine = np.einsum("ip,jp->ij", sums, sums) - np.eye(len(sums))
        worst = cosine.max(axis=1)
        alpha = np.clip(1 - worst, 0.01, 1)
        return alpha / alpha.sum()

    def merge(self):
        updates = np.zeros((self.peers, self.parameters))
        for m in range(self.messages):
            self.read(m, updates[self.sender(m)])
        self.history.append(updates)
        history = np.array(self.history)
        assert history.ndim == 3, f"expected rounds, peers and parameters, but got {history.shape}"
        self.w = (self.w + self.start + np.tensordot(self.trust(history), updates, axes=1)) / 2
