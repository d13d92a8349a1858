"""PowerGossip (Vogels, Karimireddy and Jaggi, NeurIPS 2020, arXiv:2008.01425), with one power iteration per round."""

from gossamer.rules import f32, kept, scratch
from gossamer.rules.methods.metropolis import Metropolis


class PowerGossip(Metropolis):
    """PowerGossip: neighbours mix p q^T, a rank-1 approximation of the difference between their weight matrices."""

    assumes = ("lockstep", "no loss", "fixed graph", "symmetric graph")
    factors, is_p = kept(f32, 0.0, ("peers", "parameters + 2 * layers")), scratch(f32, "parameters + 2 * layers")

    def share(self):
        for place, factors in enumerate(self.factors):
            self.sweep(factors, 0.0)
            products = factors[self.is_p > 0]
            self.pack(self.peers, products)
            self.send(place)
            factors[self.is_p > 0] = products  # as the peer reads them, after quantization

    def merge(self):
        for m, weight in enumerate(self.mixing_weights()):
            factors, sign = self.factors[self.sender(m)], 1 if self.node < self.peer(self.sender(m)) else -1
            factors[self.is_p > 0] = sign * (self.message(m) - factors[self.is_p > 0])  # the same at both ends
            self.sweep(factors, sign * weight)

    def sweep(self, factors, weight):  # Add weight * p q^T to each matrix x; without a weight, compute p = x q.
        for k in range(2 * self.layers):  # Biases (odd k) and batch normalizations are columns, and so mixed exactly.
            first = self.bias_start(k // 2) if k % 2 else self.layer_start(k // 2)
            end = self.layer_end(k // 2) if k % 2 else self.bias_start(k // 2)
            columns = 1 if k % 2 or self.is_batch_norm(k // 2) else (end - first) // self.layer_outputs(k // 2)
            x, i, j = self.w[first:end].reshape(-1, columns), first + k, end + k + 1 - columns
            if self.round % 2 and columns > 1:
                x, i, j = x.T, j, i  # The last round's p is now q.
            p, q = factors[i : i + len(x)], factors[j : j + x.shape[1]]
            if weight:
                x += weight * p[:, None] * q
            else:
                q[:] = q / (q @ q) ** 0.5 if q @ q > 0 else len(q) ** -0.5
                p[:], self.is_p[i : i + len(p)] = x @ q, 1
