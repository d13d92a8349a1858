"""FedProx (Li et al., MLSys 2020), with neighbours that average their models instead of the paper's server."""

from gossamer.rules import Rules, f32, option


class FedProx(Rules):
    mu = option(f32, 0.1)

    def see_gradient(self):  # in every local step, on numpy arrays
        self.gradient += self.mu * (self.w - self.start)

    def share(self):  # in every round
        self.pack(1.0)  # put the weights into a message
        self.send_all()  # each neighbour averages what it receives
