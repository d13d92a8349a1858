"""Five aggregation rules, as Wu, Chen and Ling state them for a graph whose nodes all have equal degrees."""

import numpy as np

from gossamer.rules import Rules, f32, option

FIRST_LIAR = 10


class Mean(Rules):
    """Average the node's model and those of its neighbours, without any defence."""

    def share(self):
        """Send the model after the local step."""
        self.pack(1.0)
        self.send_all()

    def merge(self):
        """Aggregate the received models. As in the paper, a rule knows how many of them are false, but not which."""
        x = np.array([self.message(m) for m in range(self.messages)])
        q = np.count_nonzero([self.peer(self.sender(m)) >= FIRST_LIAR for m in range(self.messages)])
        self.w = self.aggregate(x, q)

    def aggregate(self, x, q):
        """Return the new model, given one row of `x` for each neighbour, of which `q` lie."""
        return self.mean(x)

    def mean(self, x):
        """Return the mean of the node's model and the rows of `x`."""
        return (self.w + x.sum(axis=0)) / (1 + len(x))


class Median(Mean):
    """The coordinate-wise median."""

    def aggregate(self, x, q):
        """Take the median of each coordinate, including the node's own value."""
        return np.median(np.vstack([x, self.w]), axis=0)


class TrimmedMean(Mean):
    """The coordinate-wise trimmed mean."""

    def aggregate(self, x, q):
        """Discard the q least and the q greatest received values of each coordinate."""
        return self.mean(np.sort(x, axis=0)[q : len(x) - q])


class Clipping(Mean):
    """Self-centred clipping (SCC)."""

    tau = option(f32, 0.3, low=0.0)

    def aggregate(self, x, q):
        """Move each received model to within `tau` of the node's own."""
        d = x - self.w
        return self.w + np.minimum(1, self.tau / np.linalg.norm(d, axis=1)) @ d / (1 + len(x))


class Ios(Mean):
    """The iterative outlier scissor (IOS)."""

    def aggregate(self, x, q):
        """Discard the received model that lies farthest from the mean of the remaining ones, q times."""
        for _ in range(q):
            farthest = np.argmax(np.linalg.norm(x - self.mean(x), axis=1))
            x = x[np.arange(len(x)) != farthest]
        return self.mean(x)
