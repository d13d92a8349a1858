"""PowerGossip (Vogels, Karimireddy and Jaggi, NeurIPS 2020, arXiv:2008.01425), with one power iteration per round."""

import numpy as np

from gossamer.rules import f32, kept, option, scratch, u32
from gossamer.rules.methods.tensors import Tensors


class PowerGossip(Tensors):
    """PowerGossip: neighbours mix (x_j - x_i) v v^T, a rank-1 approximation of each weight matrix's difference."""

    assumes = ("lockstep", "no loss", "fixed graph", "symmetric graph", "small matrices")
    side = option(u32, 1024, low=1)  # the most rows or columns that a tensor can have
    v = kept(f32, 0.0, ("2 * layers * peers", "side"))  # one row for each tensor and peer
    p = scratch(f32, ("2 * layers * peers", "side"))

    def share(self):
        for k in range(2 * self.layers):
            first, end, columns = self.tensor(k)
            x = self.w[first:end].reshape(-1, columns)
            x = x.T if self.round % 2 and columns > 1 else x  # A single column is always mixed exactly.
            for j in range(self.peers):
                v = self.v[k * self.peers + j, : x.shape[1]]
                p_i = self.p[k * self.peers + j, : x.shape[0]]
                v[:] = v / np.linalg.norm(v) if v @ v > 0 else len(v) ** -0.5
                p_i[:] = x @ v
                self.pack(self.peers, k, p_i)  # quantizes `p_i`
                self.send(j)

    def merge(self):
        for m in range(self.messages):
            j = self.sender(m)
            k, p_j = self.message(m)
            first, end, columns = self.tensor(k)
            x = self.w[first:end].reshape(-1, columns)
            x = x.T if self.round % 2 and columns > 1 else x
            v = self.v[k * self.peers + j]
            p_i = self.p[k * self.peers + j, : x.shape[0]]
            x += self.metropolis_weight(self.field(m)) * np.outer(p_j - p_i, v[: x.shape[1]])
            v[: len(p_i)] = p_j - p_i if self.node < self.peer(j) else p_i - p_j  # the same at both ends
