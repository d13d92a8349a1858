"""Write the leaves of trees that vote on classes as a few bytes each.

    of one class:  class
    mixed:         kinds + greatest class, its share in parts of ROUGH_ONE rounded down, total, other class...
    other class:   {count, whether it is the last, class} from the highest bits; after a count of 0 comes the real one

A total or a count takes 7 bits a byte, the highest first; bit 7 says that more follow. The greatest class has what the
others leave of the total.

Of two classes a mixed leaf is 2, then the second class's share of two votes in four bytes, the highest first.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from math import isqrt
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.coarse import scaled
from gossamer.codegen.forests.sums import Sums

ROUGH_ONE: Final = 256
_TOTAL_MOST: Final = isqrt(2**31) - 1  # the C multiplies two numbers below it


@dataclass(frozen=True, eq=False)
class Leaves:
    """Hold the bytes of each leaf, by its number in `Sums`."""

    records: Mapping[int, bytes]
    kinds: int  # a power of two, at least the classes
    are_fractions: bool = False  # counts are samples; else, of weighted ones, the shares themselves
    slack: int = 0  # by how many rough parts all sums together can exceed a vote a tree
    in_code: Mapping[int, int] = field(default_factory=dict)  # mixed leaves that code gives as one number


def encode_leaves(sums: Sums) -> Leaves:
    """Write every leaf so that its shares follow to the bit."""
    if not sums.class_bits:
        return _of_two(sums)
    covers = {int(one.leaf[node]): one.tree.cover[node] for one in sums.trees for node in one.tree.leaves}
    shares = {leaf: sums.shares(leaf) for leaf in covers}
    counts = {leaf: _counts(shares[leaf], round(cover), sums.one) for leaf, cover in covers.items()}
    are_fractions = all(_tell(counts[leaf], shares[leaf], sums.one) for leaf in covers)
    records = {leaf: _record(shares[leaf], (counts if are_fractions else shares)[leaf], sums) for leaf in covers}
    excess = len(sums.trees) * max(0, *(int(row.sum()) - sums.one for row in shares.values()))
    return Leaves(records, 1 << sums.class_bits, are_fractions, -(-excess * ROUGH_ONE // sums.one))


def _of_two(sums: Sums) -> Leaves:
    pure, shares = {0: b"\0", 2 * sums.one: b"\1"}, dict(enumerate((sums.one + sums.values).tolist()))
    records = {leaf: pure.get(share) or b"\2" + share.to_bytes(4, "big") for leaf, share in shares.items()}
    return Leaves(records, 2, in_code={leaf: share for leaf, share in shares.items() if share not in pure})


def _counts(shares: NDArray[np.int64], samples: int, one: int) -> NDArray[np.int64]:
    counts = scaled(shares, min(samples, one), one)
    return counts // max(1, int(np.gcd.reduce(counts)))


def _tell(counts: NDArray[np.int64], shares: NDArray[np.int64], one: int) -> bool:
    """Tell whether the C gets the shares from the counts."""
    total = int(counts.sum())
    return 0 < total <= _TOTAL_MOST and np.array_equal(scaled(counts, one, total), shares)


def _record(shares: NDArray[np.int64], counts: NDArray[np.int64], sums: Sums) -> bytes:
    first, *others = np.argsort(-shares, kind="stable")[: max(2, np.count_nonzero(shares))].tolist()
    if shares[first] == shares.sum() == sums.one:
        return bytes([first])
    bits, rough = sums.class_bits, min(ROUGH_ONE - 1, shares[first] * ROUGH_ONE // sums.one)
    found = bytes([(1 << bits) + first, rough]) + _number(int(counts.sum()))
    for kind in others:
        count, low = int(counts[kind]), (kind == others[-1]) << bits | kind
        found += bytes([count << bits + 1 | low]) if 0 < count < 128 >> bits else bytes([low]) + _number(count)
    return found


def _number(value: int, more: int = 0) -> bytes:
    return (_number(value >> 7, 128) if value >> 7 else b"") + bytes([more | value & 127])
