"""Stochastic gradient push (Assran et al., 2019), on the one-peer exponential graph."""

import itertools
import math

from gossamer.rules import Rules


class PushSum(Rules):
    everybody = True

    def __init__(self):
        self.mass = 1.0
        self.hops = None

    @property
    def places(self):
        return {self.peer(place): place for place in range(self.peers)}

    def share(self):
        if self.hops is None:
            self.hops = itertools.cycle([2**k for k in range(math.ceil(math.log2(self.nodes)))])
        target = (self.node - next(self.hops)) % self.nodes
        self.mass /= 2
        self.pack(self.mass)
        self.send(self.places[target])

    def merge(self):
        inbox = [(self.field(m), self.message(m)) for m in range(self.messages)]
        numerator = self.mass * self.w + sum(mass * model for mass, model in inbox)
        self.mass += sum(mass for mass, _ in inbox)
        self.w = numerator / self.mass
