"""Draw random numbers as pure functions of seed, stream, round, node and index (SPEC.md 2).

Source: Philox4x32-10, Salmon, Moraes, Dror, Shaw: "Parallel random numbers: as easy as 1, 2, 3", SC 2011.
"""

from __future__ import annotations

from functools import lru_cache, partial
from math import floor
from typing import Any

import numpy as np
from numpy.typing import ArrayLike, NDArray

U32 = NDArray[np.uint32]
U64 = NDArray[np.uint64]

_word = partial(np.array, dtype=np.uint64)  # As an operand, an array without axes is faster than a scalar.
_LOW, _32 = _word(0xFFFFFFFF), _word(32)
_MULTIPLIERS = _word(0xD2511F53), _word(0xCD9E8D57)
_KEY_STEPS = 0x9E3779B9, 0xBB67AE85
_ROUNDS = 10
_BLOCKS_AT_ONCE = 4096  # Their temporary arrays fit the cache.
_FEW = 12  # so many draws take less time one by one than as arrays


def philox(counter: tuple[NDArray[np.uint64], ...], seed: int) -> tuple[NDArray[np.uint64], ...]:
    """Encrypt blocks of four counter words under a 64-bit key; words are held in uint64."""
    x0, x1, x2, x3 = counter
    for key0, key1 in _round_keys(int(seed)):
        a, b = x0 * _MULTIPLIERS[0], x2 * _MULTIPLIERS[1]
        x0, x1, x2, x3 = (b >> _32) ^ x1 ^ key0, b & _LOW, (a >> _32) ^ x3 ^ key1, a & _LOW
    return x0, x1, x2, x3


@lru_cache(1)
def _round_keys(seed: int) -> list[tuple[U64, ...]]:
    keys = tuple(zip((seed & 0xFFFFFFFF, seed >> 32), _KEY_STEPS, strict=True))
    return [tuple(_word((key + r * step) & 0xFFFFFFFF) for key, step in keys) for r in range(_ROUNDS)]


def _draw(seed: int, stream: int, round_: int, node: int, index: int) -> int:
    """Return one draw, computed with Python's integers."""
    x0, x1, x2, x3 = index >> 2, stream, round_, node
    key0, key1 = seed & 0xFFFFFFFF, seed >> 32
    (factor0, factor1), (step0, step1) = map(int, _MULTIPLIERS), _KEY_STEPS
    for _ in range(_ROUNDS):
        a, b = x0 * factor0, x2 * factor1
        x0, x1, x2, x3 = b >> 32 ^ x1 ^ key0, b & 0xFFFFFFFF, a >> 32 ^ x3 ^ key1, a & 0xFFFFFFFF
        key0, key1 = (key0 + step0) & 0xFFFFFFFF, (key1 + step1) & 0xFFFFFFFF
    return (x0, x1, x2, x3)[index & 3]


def draws(seed: int, stream: int, round_: ArrayLike, node: ArrayLike, index: ArrayLike) -> Any:
    """Return draw `index` of a stream; the arguments broadcast against each other.

    Returns: uint32 array (a numpy scalar where all arguments are scalars).
    """
    words = [np.asarray(part).astype(np.uint64) for part in (round_, node, index)]
    if (each := np.broadcast(*words)).size <= _FEW:
        counters = [tuple(map(int, own)) for own in each]
        if all(max(own) <= 0xFFFFFFFF for own in counters):  # else the products would have to wrap around
            found = [_draw(int(seed), int(stream), *own) for own in counters]
            return np.array(found, np.uint32).reshape(each.shape)[()]
    if words[0].ndim == words[1].ndim == 0 and 2 * (count := int(words[2].max(initial=0)) // 4 + 1) <= words[2].size:
        # Most blocks up to the greatest index are needed, so encrypt each of them once.
        rounds, nodes = (np.full(count, word) for word in words[:2])
        return _table(seed, stream, rounds, nodes, np.arange(count, dtype=np.uint64))[words[2].astype(np.intp)]
    rounds, nodes, indices = (word.ravel() for word in np.broadcast_arrays(*words))
    blocks = indices >> np.uint64(2)
    # Neighbours in the same block, such as the frames of a message, encrypt it once.
    is_new = np.ones(len(blocks), np.bool_)
    is_new[1:] = (blocks[1:] != blocks[:-1]) | (nodes[1:] != nodes[:-1]) | (rounds[1:] != rounds[:-1])
    new = is_new.nonzero()[0]
    places = 4 * (is_new.cumsum() - 1) + (indices & np.uint64(3)).astype(np.intp)
    return _table(seed, stream, rounds[new], nodes[new], blocks[new])[places].reshape(each.shape)[()]


def _table(seed: int, stream: int, rounds: U64, nodes: U64, blocks: U64) -> U32:
    """Return the four draws of each of some blocks, one block after the other."""
    table = np.empty((len(blocks), 4), np.uint32)
    for first in range(0, len(blocks), _BLOCKS_AT_ONCE):
        part = slice(first, first + _BLOCKS_AT_ONCE)
        counter = blocks[part], np.full_like(blocks[part], stream), rounds[part], nodes[part]
        for column, word in enumerate(philox(counter, seed)):
            table[part, column] = word
    return table.reshape(-1)


def below(u: ArrayLike, n: ArrayLike) -> Any:
    """Map draws to whole numbers 0 <= x < n, as int64."""
    return ((np.asarray(u).astype(np.uint64) * np.asarray(n).astype(np.uint64)) >> _32).astype(np.int64)[()]


def unit(u: ArrayLike) -> Any:
    """Map draws to float32 in [0, 1), multiples of 2^-24."""
    return ((np.asarray(u) >> np.uint32(8)).astype(np.float32) * np.float32(2.0**-24))[()]


def probability24(p: float) -> int:
    """Return a probability as `chance` takes it."""
    return floor(p * 2**24)


def chance(u: ArrayLike, p24: ArrayLike) -> Any:
    """Tell which draws fall under a probability given in 2^-24."""
    return ((np.asarray(u) >> np.uint32(8)) < np.asarray(p24).astype(np.uint32))[()]


def choose(seed: int, stream: int, round_: int, node: int, n: int, k: int, index0: int) -> list[int]:
    """Choose min(k, n) distinct numbers below n, ascending.

    Source: R. Floyd's sampling, in Bentley: "Programming pearls", CACM 30 (1987).
    """
    taken: set[int] = set()
    wanted = min(k, n)
    for i in range(wanted):
        j = n - wanted + i
        t = int(below(draws(seed, stream, round_, node, index0 + i), j + 1))
        taken.add(j if t in taken else t)
    return sorted(taken)
