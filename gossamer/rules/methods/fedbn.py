"""FedBN. Li, Jiang, Zhang, Kamp and Dou, "FedBN: Federated Learning on Non-IID Features via Local Batch
Normalization", ICLR 2021, arXiv:2102.07623.

The paper has a server. Here neighbours average the other layers with equal weights. The models are personal, so judge
them on each node's own test samples.
"""

from gossamer.rules import Rules


class FedBN(Rules):
    """FedBN: batch normalization stays local, with its statistics, and the other layers are averaged."""

    assumes = ("batch normalization",)

    def share(self):
        count = 0
        for layer in range(self.layers):
            first, end = self.layer_start(layer), self.layer_end(layer)
            is_shared = 1 - self.is_batch_norm(layer)
            self.importance[first:end] = is_shared
            count += is_shared * (end - first)
        self.rank()
        self.pack_units(0, 0, count, 1.0)
        self.send_all()

    def message_weight(self, field):
        return 1.0

    def own_weight(self, others):
        return 1.0
