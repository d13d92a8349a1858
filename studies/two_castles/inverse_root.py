"""The learning rate of Wu, Chen and Ling."""

import numpy as np

from gossamer.rules import Rules


class InverseRoot(Rules):
    """Divide the first rate by the square root of the round's number, counted from 1."""

    def begin_round(self):
        """Set this round's rate."""
        self.rate = self.first_rate / np.sqrt(self.round + 1)
