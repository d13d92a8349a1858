"""DisPFL. Dai et al., "DisPFL: Towards Communication-Efficient Personalized Federated Learning via Decentralized Sparse
Training", 2022, arXiv:2206.00187.

Each node trains and sends only the weights in its own mask, and averages each over the nodes that hold it. After every
round each layer drops its smallest weights and regrows as many where the gradient is largest. All layers have the same
density (the paper's default is the Erdos-Renyi kernel), and regrowth uses the gradient of the last local step.
"""

import numpy as np

from gossamer.rules import Rules, f32, kept, option, scratch, u16, u32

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

    def largest_part(self):
        return min(self.parameters, int(self.density * self.parameters) + self.layers)

    def begin_round(self):
        if not self.started:
            self.started = True
            self.common_draw(self.node, self.work)
            for layer in range(self.layers):
                at = slice(self.layer_start(layer), self.layer_end(layer))
                self.mask[at][np.argsort(self.work[at])[: self.held(layer)]] = 1
        self.holders = self.mask
        self.w *= self.mask

    def see_gradient(self):
        self.work = self.gradient
        self.gradient *= self.mask

    def share(self):
        held = np.count_nonzero(self.mask)
        self.importance = self.mask * np.maximum(np.abs(self.w), 1e-30)
        self.rank()
        for layer in range(self.layers):
            self.set_mask(layer, self.held(layer) - self.moved(layer), self.held(layer), 0)
        self.pack_units(0, 0, held, 1.0)  # the weights as they were trained, with the old mask
        self.send_all()
        self.importance = (1 - self.mask) * np.maximum(np.abs(self.work), 1e-30)
        self.rank()
        for layer in range(self.layers):
            self.set_mask(layer, 0, self.moved(layer), 1)

    def set_mask(self, layer: u32, first: u32, end: u32, value: u32):
        """Set the mask of a layer's weights that have these ranks within it."""
        places = np.flatnonzero((self.order >= self.layer_start(layer)) & (self.order < self.layer_end(layer)))
        self.mask[self.order[places[first:end]]] = value

    def merge(self):
        for m in range(self.messages):
            self.work[:] = ABSENT
            self.read(m, self.work)  # Unlike `message`, this shows the gaps.
            self.holders += self.work != ABSENT
            self.w += np.where(self.work != ABSENT, (self.work - self.w) / self.holders, 0)
        self.w *= self.mask

    def held(self, layer: u32) -> u32:
        return int(self.density * (self.layer_end(layer) - self.layer_start(layer)))

    def moved(self, layer: u32) -> u32:
        return int(np.ceil(self.drop / 2 * (1 + np.cos(np.pi * self.round / self.rounds)) * self.held(layer)))
