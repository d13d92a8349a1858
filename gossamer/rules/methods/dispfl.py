"""DisPFL. Dai et al., "DisPFL: Towards Communication-Efficient Personalized Federated Learning via Decentralized Sparse
Training", 2022, arXiv:2206.00187.

Each node trains and sends only the weights in its own mask, and averages each over the nodes that hold it. After every
round each layer drops its smallest weights and regrows as many where the gradient is largest. All layers have the same
density (the paper's default is the Erdos-Renyi kernel), and regrowth uses the gradient of the last local step.
"""

import numpy as np

from gossamer.rules import Rules, below, f32, kept, option, scratch, u16, u32

ABSENT = 3e38  # a message with such a value is rejected, so it can mark what a message does not hold


class DisPfl(Rules):
    """DisPFL: every node trains a sparse model of its own, and moves its mask."""

    assumes = ("plain SGD",)
    density = option(f32, 0.5, low=0.0, high=1.0)
    drop = option(f32, 0.5, low=0.0, high=1.0)  # the share of a mask that moves at first; it falls to 0 as a cosine
    mask = kept(u16, 0, "parameters")
    started = kept(bool)
    holders = scratch(u16, "parameters")  # how many models of this round hold a weight
    work = scratch(f32, "parameters")  # the dense gradient until `share`, then a message
    dropped, regrown = scratch(u32, "layers"), scratch(u32, "layers")

    def largest_part(self):
        return min(self.parameters, int(self.density * self.parameters) + self.layers)

    def begin_round(self):
        if not self.started:
            self.draw_mask()
            self.started = True
        for i in range(self.parameters):
            self.holders[i] = self.mask[i]
            self.w[i] *= f32(self.mask[i])

    def draw_mask(self):
        for layer in range(self.layers):
            wanted = self.held(layer)
            for i in range(self.layer_start(layer), self.layer_end(layer)):
                self.mask[i] = u32(below(self.next(), self.layer_end(layer) - i) < wanted)
                wanted -= self.mask[i]

    def see_gradient(self):
        for i in range(self.parameters):
            self.work[i] = self.gradient[i]
            self.gradient[i] *= f32(self.mask[i])

    def share(self):
        held = 0
        for i in range(self.parameters):
            held += self.mask[i]
            self.importance[i] = f32(self.mask[i]) * max(abs(self.w[i]), 1e-30)
        self.rank()
        self.prune(held)
        self.pack_units(0, 0, held, 1.0)  # the weights as they were trained, with the old mask
        self.send_all()
        self.regrow()

    def prune(self, held: u32):
        x = 1.5707964 * f32(self.round) / f32(self.rounds)
        cosine = 1.0 - x * x / 2.0 * (1.0 - x * x / 12.0 * (1.0 - x * x / 30.0 * (1.0 - x * x / 56.0)))  # within 3e-5
        for k in range(held):
            i = self.order[held - 1 - k]
            layer = self.layer_of(i)
            if f32(self.dropped[layer]) < self.drop * cosine * cosine * f32(self.held(layer)):
                self.dropped[layer] += 1
                self.mask[i] = 0

    def regrow(self):
        self.importance = np.abs(self.work)
        self.rank()
        for k in range(self.parameters):
            i = self.order[k]
            layer = self.layer_of(i)
            if self.mask[i] == 0 and self.regrown[layer] < self.dropped[layer]:
                self.regrown[layer] += 1
                self.mask[i] = 1

    def merge(self):
        for m in range(self.messages):
            self.work[:] = ABSENT
            self.read(m, self.work)
            for i in range(self.parameters):
                if self.work[i] != ABSENT:
                    self.holders[i] += 1
                    self.w[i] += (self.work[i] - self.w[i]) / f32(self.holders[i])
        self.w *= self.mask

    def held(self, layer: u32) -> u32:
        return u32(self.density * f32(self.layer_end(layer) - self.layer_start(layer)))

    def layer_of(self, i: u32) -> u32:
        layer = 0
        while self.layer_end(layer) <= i:
            layer += 1
        return layer
