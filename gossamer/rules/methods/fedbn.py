"""FedBN. Li, Jiang, Zhang, Kamp and Dou, "FedBN: Federated Learning on Non-IID Features via Local Batch
Normalization", ICLR 2021, arXiv:2102.07623.

The paper has a server. Here neighbours average the other layers with equal weights. The models are personal, so judge
them on each node's own test samples.
"""

from gossamer.rules import Rules, f32


class FedBN(Rules):
    """FedBN: batch normalization stays local, with its statistics, and the other layers are averaged."""

    assumes = ("batch normalization",)

    def share(self):
        count = 0
        for layer in range(self.layers):
            is_shared = 1 - self.is_batch_norm(layer)
            for i in range(self.layer_start(layer), self.layer_end(layer)):
                self.importance[i] = f32(is_shared)
                count += is_shared
        self.rank()
        self.pack_units(0, 0, count, 1.0)
        for place in range(self.peers):
            self.send(place)

    def message_weight(self, field):
        return 1.0

    def own_weight(self, others):
        return 1.0
