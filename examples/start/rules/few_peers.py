"""How a node trains, what it sends, and to whom. Change it, and run the experiment again."""

from gossamer.rules import Rules, f32, option, scratch, u16, u32


class FewPeers(Rules):
    told = option(u32, 2, low=1)  # How many peers get the model in a round; the experiment can set it.
    mu = option(f32, 0.01, low=0.0)  # The strength of FedProx's proximal term.
    chosen = scratch(u16, "told")  # An array for the indices of the drawn peers.

    def see_gradient(self):  # Called in every local step. The weights and the gradient are numpy arrays.
        self.gradient += self.mu * (self.w - self.start)

    def share(self):  # Called in every round, after training. Received models are averaged.
        count = self.choose(self.told, self.chosen)  # Draw distinct peers, or all if there are fewer.
        self.pack(1.0)  # Put the whole model into a message.
        for place in self.chosen[:count]:
            self.send(place)
