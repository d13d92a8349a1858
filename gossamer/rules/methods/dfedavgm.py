"""DFedAvgM. Sun, Li and Wang, "Decentralized Federated Averaging", IEEE TPAMI 2022, arXiv:2104.11375.

Unlike train.momentum, the velocity starts at zero in every round. The paper's quantized variant is not included.
"""

from gossamer.rules import Rules, f32, option, scratch


class DFedAvgM(Rules):
    """DFedAvgM: local steps with heavy-ball momentum that restarts in every round."""

    assumes = ("symmetric graph", "plain SGD")
    theta = option(f32, 0.9, low=0.0, high=1.0)  # the momentum
    velocity = scratch(f32, "parameters")

    def see_gradient(self):
        for i in range(self.parameters):
            decay = self.weight_decay * self.w[i]  # part of the gradient; the optimizer adds it once more
            self.velocity[i] = self.theta * self.velocity[i] + (self.gradient[i] + decay)
            self.gradient[i] = self.velocity[i] - decay

    def share(self):
        self.pack(f32(self.peers))
        for place in range(self.peers):
            self.send(place)

    def message_weight(self, field):
        return 1.0 / (1.0 + max(f32(self.peers), field))  # Metropolis weights; the field is the sender's degree

    def own_weight(self, others):
        return 1.0 - others
