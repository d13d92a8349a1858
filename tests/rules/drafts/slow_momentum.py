"""SlowMo (Wang et al., 2020): gossip with a ring's neighbours, and every few rounds an exact mean with momentum."""

from __future__ import annotations

from dataclasses import dataclass, field

import numpy as np

from gossamer.rules import Rules, f32, kept, option, u32


@dataclass
class Outer:
    anchor: np.ndarray
    beta: float = 0.5
    velocity: np.ndarray | float = 0.0
    steps: list[float] = field(default_factory=list)

    def __call__(self, mean: np.ndarray) -> np.ndarray:
        self.velocity = self.beta * self.velocity + (self.anchor - mean)
        self.anchor = self.anchor - self.velocity
        self.steps.append(float(np.abs(self.velocity).max()))
        return self.anchor


class SlowMomentum(Rules):
    everybody = True
    period = option(u32, 2, low=1)
    beta = option(f32, 0.3)
    largest_step = kept(f32, 0.0, metric=True)

    @property
    def synchronizing(self) -> bool:
        return (self.round + 1) % self.period == 0

    def begin_round(self) -> None:
        if self.round == 0:
            self.outer = Outer(self.w.astype(np.float64), beta=self.beta)

    def share(self) -> None:
        self.pack(1.0)
        ids = [self.peer(place) for place in range(self.peers)]
        ring = {(self.node + hop) % self.nodes for hop in (-1, 1)}
        for who in ids if self.synchronizing else sorted(ring):
            self.send(ids.index(who))

    def merge(self) -> None:
        mean = np.stack([self.w, *[self.message(m) for m in range(self.messages)]]).mean(0)
        self.w = self.outer(mean) if self.synchronizing else mean
        self.largest_step = max(self.outer.steps, default=0.0)
