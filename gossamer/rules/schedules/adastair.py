"""AdaStair: a learning rate that descends a staircase.

Source: L. Wulfert, N. Asadi, W.-Y. Chung, C. Wiede and A. Grabmaier, "Adaptive Decentralized Federated Gossip
Learning for Resource-Constrained IoT Devices", DistributedML 2023, https://doi.org/10.1145/3630048.3630181.

A high rate learns quickly, but pulls each node towards its own samples faster than gossip can bring the models
together. AdaStair starts high, and divides the rate at a few milestones, so that the nodes come to agree. The
milestones are fractions of the experiment, so all nodes step down in the same round without exchanging a message.

With the defaults, 200 rounds and the first rate 0.01, a node trains with these rates:

    rounds   0 to 79    80 to 129    130 to 149    150 to 199
    rate     0.01       0.00125      0.000156      0.0000195

The rule is that of the authors' code (github.com/TinyGist/tinyGist, commit dcb17b6), whose firmware steps later
on both its tasks, in rounds 88, 143 and 165. They give AdaStair only to Gist, whereas here
it works with every policy, and docs/results/claims.md shows how much each gains. SPEC.md 8 defines the arithmetic.
"""

from gossamer.rules import Rules, f32, kept, option, rounds, u32


class AdaStair(Rules):
    """Divide the learning rate by `stair_factor` at each milestone, but never go below the floor."""

    milestones = rounds(0.40, 0.65, 0.75)  # Methods see these fractions as round numbers.
    stair_factor = option(f32, 8.0, low=1.0)

    stairs_done = kept(u32)  # The number of milestones that the node has passed.

    def begin_round(self) -> None:
        """Take every stair that is due. A node that was absent may have to take several at once."""
        while self.stairs_done < len(self.milestones) and self.milestones[self.stairs_done] <= self.round:
            self.rate = max(self.floor, self.rate / self.stair_factor)
            self.stairs_done += 1
