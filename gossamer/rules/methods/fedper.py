"""FedPer. Arivazhagan, Aggarwal, Singh and Choudhary, "Federated Learning with Personalization Layers", 2019,
arXiv:1912.00818.

The paper has a server. Here neighbours average the base layers, weighted by their numbers of samples. The models are
personal, so judge them on each node's own test samples.
"""

from gossamer.rules import Rules, option, u32


class FedPer(Rules):
    """FedPer: the first layers are averaged, the last ones stay personal."""

    assumes = ("shared layers",)
    personal = option(u32, 1, low=1)  # how many of the last layers with parameters are never sent

    def largest_part(self):
        return self.layer_start(max(self.layers - self.personal, 0))

    def share(self):
        self.rank()  # with equal importance, `order` is 0, 1, 2, ...
        self.pack_units(0, 0, self.layer_start(self.layers - self.personal), self.samples)
        self.send_all()

    def message_weight(self, field):
        return field

    def own_weight(self, others):
        return self.samples
