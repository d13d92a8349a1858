"""Show the built-in policies all nodes of one round, as arrays."""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import rng
from gossamer.spec.constants import Stream
from gossamer.spec.nn import F32, I64, Bool
from gossamer.spec.settings import Settings
from gossamer.spec.units import Units


@dataclass
class Memory:
    """Keep what sharing carries from round to round: arrays [..., N], each there only where a policy needs it."""

    residual: F32 | None = None
    reference: F32 | None = None
    send_counts: I64 | None = None
    cursor: I64 | None = None
    velocity: F32 | None = None
    gap: F32 | None = None


@dataclass
class Round:
    """Show a policy the nodes after their local training in one round."""

    settings: Settings
    units: Units
    number: int
    present: Bool  # [N]
    w: F32  # [P, N]
    start: F32  # [P, N]
    average: F32 | None  # [P, N], the score average of SPEC.md 6.3
    success: F32  # [N]
    n_train: I64  # [N]
    peers: I64  # [longest, N], ascending ids, -1 beyond a node's degree
    degree: I64  # [N]
    memory: Memory
    silent: Bool | None = None  # [N], the nodes that have no turn (SPEC.md 4.7)

    @property
    def listening(self) -> Bool:
        """Mark the nodes that have no samples, and so only merge (SPEC.md 4.4), [N]."""
        return np.asarray(self.n_train == 0)

    @property
    def sending(self) -> Bool:
        """Mark the nodes that are present, and have samples and somebody to send to, [N]."""
        can_send = self.present & ~self.listening & (self.degree > 0)
        return can_send if self.silent is None else can_send & ~self.silent

    def draw(self, index: int) -> NDArray[np.uint32]:
        """Draw from stream SHARE for every node, [N]."""
        words: NDArray[np.uint32] = rng.draws(
            self.settings.seed, Stream.SHARE, self.number, np.arange(len(self.degree)), index
        )
        return words

    def choose(self, k: int, index0: int) -> Bool:
        """Choose k distinct peers a node (SPEC.md 2.4); mark their places in the peer list, [longest, N]."""
        chosen = np.zeros(self.peers.shape, np.bool_)
        columns = np.arange(len(self.degree))
        wanted = np.minimum(k, self.degree)
        for i in range(int(wanted.max(initial=0))):
            take = i < wanted
            j = np.where(take, self.degree - wanted + i, 0)
            t = rng.below(self.draw(index0 + i), j + 1)
            place = np.where(chosen[t, columns], j, t)
            chosen[place[take], columns[take]] = True
        return chosen & self.sending
