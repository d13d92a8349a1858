"""DFA and SDFA, the baselines of Gist, as in its authors' simulation (github.com/TinyGist/tinyGist).

Segments and receivers are drawn with replacement, and models count by their validation accuracy. Nodes merge in every
round, which is that simulation with a threshold of 1.
"""

from gossamer.rules import Rules, below, option, u32


class Sdfa(Rules):
    """SDFA: random segments of the model are pushed to random peers."""

    segments = option(u32, 5, low=1)
    sends = option(u32, 10, low=1)  # messages per round
    parts = "segments"

    def most_messages(self):
        return max(3 * self.sends, min(self.peers * self.sends, self.sends + 20))  # The mean is `sends`.

    def share(self):
        for _ in range(self.sends):
            self.pack_part(below(self.next(), self.segments), self.success)
            self.send(below(self.next(), self.peers))

    def message_weight(self, field):
        return field

    def own_weight(self, others):
        return self.success


class Dfa(Sdfa):
    """DFA: the whole model is pushed to random peers."""

    segments = 1
    sends = option(u32, 2, low=1)
    parts = 1
