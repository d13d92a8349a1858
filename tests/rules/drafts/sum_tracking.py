"""K-GT (Liu et al., 2023): gradient tracking with local steps, which sends the model and the round's update."""

import enum

import numpy as np

from gossamer.rules import Rules, f32, kept


class Kind(enum.IntEnum):
    MODEL = 1
    UPDATE = 2


class SumTracking(Rules):
    correction = kept(f32, 0.0, "parameters")
    drift = kept(f32, 0.0, metric=True)

    def most_messages(self):
        return len(Kind) * self.peers

    def see_gradient(self):
        self.gradient += self.correction

    def share(self):
        self.mine = {Kind.MODEL: self.w.copy(), Kind.UPDATE: (self.start - self.w) / (self.local_steps * self.rate)}
        for kind, vector in self.mine.items():
            self.pack(kind, vector)
            self.send_all()

    def merge(self):
        vectors = {kind: [vector] for kind, vector in self.mine.items()}
        for m in range(self.messages):
            vectors[Kind(int(self.field(m)))].append(self.message(m))
        mixed = {kind: np.mean(found, axis=0) for kind, found in vectors.items()}
        self.correction += mixed[Kind.UPDATE] - self.mine[Kind.UPDATE]
        self.drift = np.linalg.norm(self.correction)
        self.w = mixed[Kind.MODEL]
