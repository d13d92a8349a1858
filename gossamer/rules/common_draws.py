"""Draw the numbers that all nodes have in common: functions of the seed and a key (SPEC.md 14.3)."""

from __future__ import annotations

from collections.abc import Iterable

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath, rng
from gossamer.spec.constants import Stream


def hash_key(seed: int, key: Iterable[int]) -> tuple[int, ...]:
    """Return a block of four words. The first two name the key's stream, and the third is its draw."""
    block: tuple[int, ...] = (0, 0, 0, 0)
    for word in key:
        counter = np.array([word, Stream.COMMON_KEY, *block[:2]], np.uint64)
        block = tuple(map(int, rng.philox(tuple(counter), seed)))  # ty: ignore[invalid-argument-type]
    return block


def normals(seed: int, block: tuple[int, ...], count: int) -> NDArray[np.float32]:
    """Return the first standard normal numbers of a hashed key, by Marsaglia's polar method."""
    found, first = np.zeros(0, np.float32), 0
    while len(found) < count:
        pairs = (count - len(found)) * 2 // 3 + 8  # A pair gives 1.57 numbers on average.
        words = rng.draws(seed, Stream.COMMON, block[0], block[1], np.arange(first, first + 2 * pairs))
        points = np.float32(2) * rng.unit(words).reshape(pairs, 2) - np.float32(1)
        radius = points[:, 0] * points[:, 0] + points[:, 1] * points[:, 1]
        inside = (radius > 0) & (radius < 1)
        factor = fmath.sqrt(np.float32(-2) * fmath.log(radius[inside]) / radius[inside])
        found = np.concatenate([found, (points[inside] * factor[:, None]).reshape(-1)])
        first += 2 * pairs
    return found[:count]
