"""MATCHA (Wang et al., 2019): each round activates a random subset of the graph's matchings."""

import functools
import random
from itertools import combinations

import numpy as np

from gossamer.rules import Rules, f32, option


@functools.cache
def matchings(n):
    """Colour the edges of the complete graph greedily."""
    found = []
    for edge in combinations(range(n), 2):
        for matching in found:
            if all(set(edge).isdisjoint(other) for other in matching):
                matching.append(edge)
                break
        else:
            found.append([edge])
    return found


class Matcha(Rules):
    everybody = True
    budget = option(f32, 0.5, low=0.0, high=1.0)

    def begin_round(self):
        coin = random.Random(f"matcha-{self.round}")
        adjacency = np.zeros((self.nodes, self.nodes))
        for matching in matchings(self.nodes):
            if coin.random() < self.budget:
                i, j = np.transpose(matching)
                adjacency[i, j] = adjacency[j, i] = 1
        laplacian = np.diag(adjacency.sum(1)) - adjacency
        alpha = 1 / (np.linalg.eigvalsh(laplacian)[-1] + 1)
        self.mixing = (np.eye(self.nodes) - alpha * laplacian)[self.node]

    def share(self):
        self.pack(1.0)
        for place in filter(lambda place: self.mixing[self.peer(place)] > 0, range(self.peers)):
            self.send(place)

    def message_weight(self, field):
        return np.delete(self.mixing, self.node).max()

    def own_weight(self, others):
        return 1 - others
