"""Two attacks and two defences. They share a file so that each defence can meet each attack.

ALIE: Baruch, Baruch and Goldberg, "A Little Is Enough: Circumventing Defenses for Distributed Learning", NeurIPS 2019,
arXiv:1902.06156.
IPM: Xie, Koyejo and Gupta, "Fall of Empires: Breaking Byzantine-tolerant SGD by Inner Product Manipulation", 2019,
arXiv:1903.03936.
ClippedGossip: He, Karimireddy and Jaggi, "Byzantine-Robust Decentralized Learning via ClippedGossip", 2022,
arXiv:2202.01545.
Krum: Blanchard et al., "Machine Learning with Adversaries: Byzantine Tolerant Gradient Descent", NeurIPS 2017.

The nodes that faults.liars picks attack if the option `alie` or `ipm` is above 0, and otherwise lie as faults.lie says.
All four work on models, as in the ClippedGossip paper. The attackers in the papers see all honest models of the same
round; these know only what their honest neighbours sent one round earlier.
"""

import numpy as np

from gossamer.rules import Array, f32, kept, option, scratch, sqrt, u32
from gossamer.rules.methods.metropolis import Metropolis

ACCOMPLICE = 0.0  # the degree that attackers claim: it gets the greatest weight, and tells them from honest nodes


class _Attacked(Metropolis):
    alie = option(f32, 0.0, low=0.0)  # z: attackers send the honest mean less z standard deviations
    ipm = option(f32, 0.0, low=0.0)  # epsilon: attackers send that times -epsilon
    forged = kept(f32, 0.0, "parameters")
    informed = kept(bool)
    received, work = scratch(f32, "parameters"), scratch(f32, "parameters")

    def share(self):
        if not self.attacks():
            self.pack(self.peers)
        else:
            self.received = self.forged if self.informed else self.w
            self.pack(ACCOMPLICE, self.received)
        self.send_all()

    def merge(self):
        if self.attacks():
            self.forge()
        elif self.messages > 0:
            self.defend()

    def attacks(self) -> bool:
        return self.lies and (self.alie > 0.0 or self.ipm > 0.0)

    def forge(self):
        count = 0.0
        for m in range(self.messages):  # Welford's algorithm: the mean in w, the squared deviations in `work`
            degree = self.read(m, self.received)
            if degree != ACCOMPLICE:
                count += 1.0
                for i in range(self.parameters):
                    deviation = self.received[i] - self.w[i]
                    self.w[i] = self.received[i] if count == 1.0 else self.w[i] + deviation / count
                    self.work[i] += deviation * (self.received[i] - self.w[i])
        if count > 0.0:
            self.informed = True
            factor = -self.ipm if self.ipm > 0.0 else 1.0
            freedom = max(1, count - 1)
            self.forged = factor * (self.w - self.alie * np.sqrt(np.where(self.work > 0, self.work, 0) / freedom))

    def defend(self):
        self.gossip(3e38)

    def gossip(self, radius: f32):
        """Mix by Metropolis weights, after moving each model to within `radius` of the node's own."""
        total = 0.0  # of the weights; above 1 if a peer sent several messages
        for m in range(self.messages):
            degree = self.read(m, self.received)
            clipping = min(1.0, radius / sqrt(self.squared_distance(self.received, self.w)))
            weight = clipping / (1 + max(self.peers, degree))  # clipping times the Metropolis weight, rounded once
            total += self.metropolis_weight(degree)
            self.work += weight * (self.received - self.w)
        self.w += self.work / max(1.0, total)

    def squared_distance(self, a: Array[f32], b: Array[f32]) -> f32:
        return np.sum((a - b) ** 2)


class Alie(_Attacked):
    """The attack "a little is enough" on plain gossip: liars shift every weight within the honest spread."""

    assumes = ("symmetric graph", "liars")
    alie = option(f32, 1.0, low=0.0)


class Ipm(_Attacked):
    """Inner product manipulation on plain gossip: liars send a negative multiple of the honest mean."""

    assumes = ("symmetric graph", "liars")
    ipm = option(f32, 0.1, low=0.0)


class _Defended(_Attacked):
    suspects = option(u32, 1)  # how many neighbours of a node may lie
    distances = scratch(f32, "peers + 1")
    newest = scratch(u32, "peers + 1")

    def find_newest(self) -> u32:
        """List each sender's last message in `newest`, and count them: a fast liar must not get several votes."""
        count = 0
        for m in range(self.messages):
            is_last = True
            for later in range(self.messages):
                if later > m and self.sender(later) == self.sender(m):
                    is_last = False
            if is_last and count < self.peers_max:
                self.newest[count] = m
                count += 1
        return count

    def position(self, values: Array[f32], count: u32, k: u32) -> u32:
        """Return where values[k] would stand if the first `count` values were sorted."""
        return np.sum(values[:k] <= values[k]) + np.sum(values[k:count] < values[k])


class ClippedGossip(_Defended):
    """ClippedGossip: no neighbour can pull a node further than a radius."""

    assumes = ("symmetric graph", "few liars")
    radius = option(f32, 0.0, low=0.0)  # 0: the distance of the farthest model after the `suspects` farthest
    trusted = kept(f32)  # that distance, when more than `suspects` neighbours were last heard

    def defend(self):
        radius = self.radius
        if radius == 0.0:
            radius = self.adaptive_radius()
        self.gossip(radius)

    def adaptive_radius(self) -> f32:
        count = self.find_newest()
        for m in range(count):
            self.read(self.newest[m], self.received)
            self.distances[m] = self.squared_distance(self.received, self.w)
        radius = 0.0
        for m in range(count):
            if self.position(self.distances, count, m) + min(self.suspects + 1, count) == count:
                radius = sqrt(self.distances[m])
        if count > self.suspects:
            self.trusted = radius
        elif self.trusted > 0.0:  # all who were heard may be liars
            radius = min(radius, self.trusted)
        return radius


class Krum(_Defended):
    """Krum: a node adopts the model, its own included, that lies closest to the nearest others."""

    assumes = ("honest majority", "selection", "few liars")
    keep = option(u32, 1, low=1)  # how many of the best models are averaged (Multi-Krum)
    scores = scratch(f32, "peers + 1")

    def defend(self):
        heard = self.find_newest()
        if heard >= 2 * self.suspects:  # otherwise liars could outvote the rest, and the node keeps its own model
            self.select(heard + 1)

    def select(self, count: u32):
        nearest = max(max(count, self.suspects + 3) - self.suspects - 2, self.suspects)  # more than accomplices
        for m in range(count):
            self.load(m, self.received)
            for k in range(count):
                self.load(k, self.work)
                self.distances[k] = self.squared_distance(self.received, self.work)
            for k in range(count):
                if self.position(self.distances, count, k) <= nearest:  # the first is the model itself
                    self.scores[m] += self.distances[k]
        taken = 0.0
        for m in range(count):
            if self.position(self.scores, count, m) < min(self.keep, count - self.suspects):
                self.load(m, self.received)
                taken += 1.0
                self.w = (self.w * (taken - 1.0) + self.received) / taken

    def load(self, m: u32, out: Array[f32]):
        """Copy a model: 0 is the node's own, the others are the messages."""
        if m > 0:
            self.read(self.newest[m - 1], out)
        else:
            out[:] = self.w
