"""Say what each node does in each round of an experiment that runs as a burst (SPEC.md 4.7)."""

from __future__ import annotations

import struct
import zlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.spec.constants import Block
from gossamer.spec.image import pack_block
from gossamer.spec.nn import F32, I64, Bool, ordered_sum

_GOLDEN_RATIO: Final = 0x9E3779B9  # 2^32 divided by the golden ratio
_NORM_MAX: Final = np.float32(2)
_LISTENING: Final = np.float32(0.05)  # The evidence of a node that has no turn.
_COUNTED_MAX: Final = 16_383  # samples of one node


@dataclass(frozen=True)
class Turns:
    """Each node's stretch of a ring, and its evidence in the rounds in which a pointer lies in that stretch."""

    ring: int
    starts: I64
    lengths: I64
    evidence: F32

    @classmethod
    def of(cls, samples: Sequence[int], speakers: int | None) -> Turns:
        """Draw so many speakers per round from nodes with so many training samples, as a first burst does (16.15)."""
        counts = np.array(samples, np.int64)
        evidence = counts.astype(np.float32) / np.float32(max(sum(samples), 1))
        teachers = np.flatnonzero(counts)
        starts, lengths = np.zeros((2, len(counts)), np.int64)
        if speakers is None or speakers >= len(teachers):
            lengths[teachers] = 1
            return cls(1, starts, lengths, evidence)
        order = np.array(sorted(teachers.tolist(), key=_place_on_ring))
        counted = np.minimum(counts[order], _COUNTED_MAX)
        stretches = 2 * counted + sum(counted.tolist()) // len(order)
        ends = np.cumsum(stretches)
        ring = int(ends[-1])
        starts[order] = speakers * (ends - stretches) % ring
        lengths[order] = np.minimum(speakers * stretches, ring)
        evidence[order] *= np.float32(ring) / lengths[order].astype(np.float32)
        return cls(ring, starts, lengths, evidence)

    def speaking(self, round_: int) -> Bool:
        """Mark the nodes that have a turn in a round, [N]."""
        pointer = (round_ * _GOLDEN_RATIO % 2**32) * self.ring >> 32
        return np.asarray((pointer - self.starts) % self.ring < self.lengths)


def _place_on_ring(node: int) -> int:
    return zlib.crc32(struct.pack("<H", node)) * (2 * _GOLDEN_RATIO + 1) % 2**32


@dataclass(frozen=True)
class RoundPlans:
    """The contents of the block PLAN. A `gain` of 0 leaves the gradients as they are."""

    training_rounds: int
    broadcasts: bool
    gain: np.float32
    decay: np.float32
    turns: Turns

    def block(self) -> bytes:
        """Return the block of the image."""
        turns = self.turns
        head = struct.pack(
            "<2I3fI", self.training_rounds, self.broadcasts, self.gain, self.decay, _LISTENING, turns.ring
        )
        nodes = zip(turns.starts.tolist(), turns.lengths.tolist(), turns.evidence.tolist(), strict=True)
        return pack_block(Block.PLAN, head + b"".join(struct.pack("<2If", *node) for node in nodes))

    def counted(self, round_: int) -> int:
        """Return a round as schedules and rules count it. They stay at the last one that trains."""
        return min(round_, self.training_rounds - 1)

    def training(self, round_: int) -> Bool:
        """Mark the nodes that train in a round, [N]."""
        return self.turns.speaking(round_) & (round_ < self.training_rounds)

    def evidence(self, round_: int) -> F32:
        """Return the factor on each node's success in a round, [N]."""
        return np.where(self.turns.speaking(round_), self.turns.evidence, _LISTENING)

    def adapted(self, gradients: F32, w: F32) -> F32:
        """Return gradients [P, n] after clipping, and with the gain and the decay (SPEC.md 16.14)."""
        if not self.gain:
            return gradients
        squares = ordered_sum(gradients * gradients)
        factors = np.where(squares > _NORM_MAX * _NORM_MAX, self.gain * (_NORM_MAX / np.sqrt(squares)), self.gain)
        return np.asarray(factors * gradients + (self.gain * self.decay) * w)
