"""DFA and SDFA as Gist's authors compare them (github.com/TinyGist/tinyGist, commit dcb17b6).

Segments and receivers are drawn with replacement. All models count equally, unless `by_success` weights them by their
validation accuracy. A node merges once `threshold` messages have arrived, which may take several rounds. Until then it
keeps their sums, so a run counts a message as merged in the round in which it arrives.

SDFA's segments are drawn anew in every round. The authors' firmware takes every third weight instead.
"""

import numpy as np

from gossamer.rules import Rules, below, f32, kept, mul_div, option, scratch, u32, unit

ABSENT = 1e30  # No message holds this value, because its norm would overflow and be rejected.


class TinyGistDfa(Rules):
    """DFA as in tinyGist: six copies of the model go to random peers, which wait for five."""

    sends = option(u32, 6, low=1)  # messages per round
    threshold = option(u32, 5, low=1)
    by_success = option(bool, False)
    waiting = kept(u32, 0)
    sums = kept(f32, 0.0, "parameters")
    masses = kept(f32, 0.0, "parameters")

    def most_messages(self):
        return 3 * self.sends + 6  # The mean is `sends`.

    def merge_weight(self) -> f32:
        if self.by_success:
            return self.success
        return 1.0

    def share(self):
        self.pack(self.merge_weight())
        for _ in range(self.sends):
            self.send(below(self.next(), self.peers))

    def merge(self):
        for m in range(self.messages):
            values = np.full_like(self.w, ABSENT)
            weight = self.read(m, values)  # Unlike `message`, this shows the gaps.
            self.sums += np.where(values != ABSENT, weight * values, 0)
            self.masses += np.where(values != ABSENT, weight, 0)
        self.waiting += self.messages
        if self.waiting >= self.threshold:
            self.waiting = 0
            weight = self.merge_weight()
            self.w = np.where(self.masses > 0, (weight * self.w + self.sums) / (weight + self.masses), self.w)
            self.sums[:] = 0
            self.masses[:] = 0


class TinyGistSdfa(TinyGistDfa):
    """SDFA as in tinyGist: six random thirds of the model go to random peers, which wait for five."""

    segments = option(u32, 3, low=1)
    reshuffle = option(bool, True)  # If false, the segments are fixed ranges of the parameters.
    parts = "segments"
    copies = scratch(u32, "segments")

    def share(self):
        if self.reshuffle and self.segments > 1:
            self.importance = [unit(self.next()) for _ in range(self.parameters)]
        else:
            self.importance = self.parameters - np.arange(self.parameters)
        self.rank()
        for _ in range(self.sends):
            drawn = below(self.next(), self.segments)
            self.copies[drawn] += 1
        for part in range(self.segments):
            if self.copies[part] > 0:
                self.pack_units(part, self.edge(part), self.edge(part + 1), self.merge_weight())
                for _ in range(self.copies[part]):
                    self.send(below(self.next(), self.peers))

    def edge(self, part: u32) -> u32:
        return mul_div(part, self.parameters, self.segments)
