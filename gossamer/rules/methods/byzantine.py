"""Two defences against Byzantine neighbours. Both work on models, as in the ClippedGossip paper.

ClippedGossip: He, Karimireddy and Jaggi, "Byzantine-Robust Decentralized Learning via ClippedGossip", 2022,
arXiv:2202.01545.
Krum: Blanchard et al., "Machine Learning with Adversaries: Byzantine Tolerant Gradient Descent", NeurIPS 2017.

train.momentum is the worker momentum of the ClippedGossip paper. That paper's code for Krum squares the squared
distances again, and ours does not.
"""

import numpy as np

from gossamer.rules import Array, f32, kept, option, scratch, u32
from gossamer.rules.methods.metropolis import Metropolis

OWN = -1  # stands for the node's own model among the numbers of messages


class _Defence(Metropolis):
    suspects = option(u32, 1)  # how many neighbours of a node may lie
    policy_defaults = (("frames", "joined"),)  # a model with lost values would seem closer than it is
    x = scratch(f32, "parameters")

    def newest(self):
        """Return the number of each sender's last message, so that a fast liar gets only one vote."""
        senders = np.array([self.sender(m) for m in range(self.messages)])
        return np.array([m for m in range(self.messages) if not np.any(senders[m + 1 :] == senders[m])])


class ClippedGossip(_Defence):
    """ClippedGossip: no neighbour can pull a node further than a radius."""

    assumes = ("symmetric graph", "few liars")
    radius = option(f32, 0.0, low=0.0)  # 0: the distance of the farthest model after the `suspects` farthest
    trusted = kept(f32)  # that distance, when more than `suspects` neighbours were last heard
    step = scratch(f32, "parameters")

    def merge(self):
        if self.messages == 0:
            return
        distances = np.array([self.distance(m) for m in range(self.messages)])
        tau = self.radius if self.radius > 0 else self.adaptive_radius(np.sort(distances[self.newest()]))
        factors = self.mixing_weights() * np.where(distances > tau, tau / distances, 1.0)
        for m in range(self.messages):
            self.read(m, self.x)
            self.step += factors[m] * (self.x - self.w)
        self.w += self.step

    def distance(self, m) -> f32:
        self.read(m, self.x)
        return np.linalg.norm(self.x - self.w)

    def adaptive_radius(self, ascending: Array[f32]) -> f32:
        if len(ascending) > self.suspects:
            self.trusted = ascending[-1 - self.suspects]
            return self.trusted
        return min(ascending[0], self.trusted) if self.trusted > 0 else ascending[0]  # all who were heard may lie


class Krum(_Defence):
    """Krum: a node adopts the model, its own included, that lies closest to the nearest others."""

    assumes = ("honest majority", "selection", "few liars")
    keep = option(u32, 1, low=1)  # how many of the best models are averaged (Multi-Krum)
    y = scratch(f32, "parameters")
    distances, scores = scratch(f32, "peers + 1"), scratch(f32, "peers + 1")

    def merge(self):
        models = np.concatenate([[OWN], self.newest()])
        n, f = len(models), self.suspects
        if n <= 2 * f:  # liars could outvote the rest, so the node keeps its own model
            return
        nearest = max(n - f - 2, f, 1)  # more than a liar's accomplices
        for i in range(n):
            self.load(models[i], self.x)
            for j in range(n):
                self.load(models[j], self.y)
                self.distances[j] = np.sum((self.x - self.y) ** 2)
            self.scores[i] = np.sort(self.distances[:n])[1 : 1 + nearest].sum()
        best = models[np.argsort(self.scores[:n])[: min(self.keep, n - f)]]
        for k, m in enumerate(np.sort(best)):  # a running mean, which reads the node's own model first
            self.load(m, self.x)
            self.w = (k * self.w + self.x) / (k + 1)

    def load(self, m, out: Array[f32]):
        if m == OWN:
            out[:] = self.w
        else:
            self.read(m, out)
