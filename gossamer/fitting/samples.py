"""Hold labelled samples, and split them so that related ones stay on one side."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import rng
from gossamer.spec.constants import Stream
from gossamer.spec.nn import F32, I64


@dataclass(frozen=True, eq=False)
class Samples:
    """Hold features [n, d], uint8 or float32, and labels [n]. A model reads `x * scale + offset`."""

    x: NDArray[Any]
    y: NDArray[np.uint8]
    scale: float = 1.0
    offset: float = 0.0

    def __len__(self) -> int:
        return len(self.y)

    def __getitem__(self, rows: I64 | slice) -> Samples:
        return replace(self, x=self.x[rows], y=self.y[rows])

    def real(self) -> F32:
        """Return the features as a model reads them."""
        values: F32 = self.x.astype(np.float32) * np.float32(self.scale) + np.float32(self.offset)
        return values

    @cached_property
    def digest(self) -> str:
        """The SHA-256 of everything that a training can depend on."""
        head = repr((self.x.shape, self.x.dtype.str, self.scale, self.offset)).encode()
        return hashlib.sha256(head + self.x.tobytes() + self.y.tobytes()).hexdigest()


def derived_seed(seed: int, *purpose: object) -> int:
    """Return an independent seed for each purpose."""
    return int.from_bytes(hashlib.sha256(repr((seed, *purpose)).encode()).digest()[:8], "little")


def shuffled(seed: int, count: int, passes: int = 1) -> I64:
    """Return one permutation after the other. Unlike numpy's, they are the same in every release."""
    draws = rng.draws(seed, Stream.BATCH, 0, 0, np.arange(passes * count))
    return np.argsort(draws.reshape(passes, count), axis=1, kind="stable").ravel()


def hold_out(y: NDArray[np.uint8], groups: I64 | None, fraction: float, seed: int) -> tuple[I64, I64]:
    """Return the rows of about a fraction of each class, and the other rows, both shuffled.

    A group is never divided, and every class keeps a sample among the others. So nothing may be held out.
    """
    order, totals = shuffled(seed, len(y)), np.bincount(y)
    is_held = np.zeros(len(y), bool)
    if groups is None:
        for label, total in enumerate(totals.tolist()):
            is_held[order[y[order] == label][: min(total - 1, max(1, round(fraction * total)))]] = True
    else:
        _, numbers = np.unique(groups, return_inverse=True)
        counts = np.zeros((numbers.max() + 1, len(totals)), np.int64)
        np.add.at(counts, (numbers, y), 1)
        is_held = np.isin(numbers, _choose_groups(counts, fraction, seed))
    return order[is_held[order]], order[~is_held[order]]


def _choose_groups(counts: I64, fraction: float, seed: int) -> list[int]:
    """Take, in random order, each group that brings the counts [groups, classes] closer to the fraction."""
    totals = counts.sum(axis=0)
    wanted = np.rint(fraction * totals).astype(np.int64)
    held, chosen = np.zeros_like(totals), []
    for group in shuffled(seed, len(counts)).tolist():
        more = held + counts[group]
        is_closer = np.square(more - wanted).sum() < np.square(held - wanted).sum()
        adds_class = ((held == 0) & (more > 0)).any()
        if (is_closer or adds_class) and (2 * more <= totals)[held > 0].all() and (more < totals)[totals > 0].all():
            held = more
            chosen.append(group)
    return chosen
