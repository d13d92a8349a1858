"""Turn a forest into one index of boxes, which the ESP32-S3's vector unit compares with a sample 16 at a time.

A tree is the value of one of its leaves and, for each split, a box that adds what one side has more than the other.
These boxes have fewer bounds than the leaves' own, and equal ones of different trees become one. Bounds are ranks of 8
bits. Boxes that are bounded on the same sides share a block, which has one row of 16 bounds for each such side.

Every block is compared. A box around a block would hold nearly every sample, since each box is open on most sides.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.sums import Sums

LANES: Final = 16
GROUP: Final = 4  # blocks whose values are added together, as many as vector registers are left
STEP_MOST: Final = 127  # of ee.vldbc.8.ip and addi
OPEN: Final = 255  # the bound that every rank meets

# Sides with their bounds. Side 2i has the rank of slot i, side 2i + 1 has 255 less it; each must be at most its bound.
Box = tuple[tuple[int, int], ...]


@dataclass(frozen=True, eq=False)
class Block:
    """Hold 16 boxes; those that are missing add 0."""

    sides: Sequence[int]  # rising
    bounds: NDArray[np.int64]  # [sides, LANES]
    values: NDArray[np.int64]  # [LANES]


@dataclass(frozen=True, eq=False)
class Index:
    """Hold, for each sum, where it begins and its blocks, in whole groups."""

    base: Sequence[int]
    blocks: Sequence[Sequence[Block]]

    @property
    def block_count(self) -> int:
        """Count the blocks of all sums."""
        return sum(map(len, self.blocks))

    @property
    def rows(self) -> int:
        """Count the rows of bounds."""
        return sum(len(block.sides) for blocks in self.blocks for block in blocks)

    @property
    def code_bytes(self) -> int:
        """Estimate the code for the vector unit."""
        steps = (b - a for blocks in self.blocks for block in blocks for a, b in pairwise([0, *block.sides]))
        return 10 * self.rows + 7 * self.block_count + 6 * sum(step > STEP_MOST for step in steps) + 400

    @property
    def instructions(self) -> int:
        """Estimate the scan on the vector unit."""
        return 3 * self.rows + 11 * self.block_count + 40


def index_boxes(sums: Sums) -> Index:
    """Return the index of trees whose splits compare bytes."""
    boxes = _boxes(sums)
    base = [int(start) + of_sum.pop((), 0) for start, of_sum in zip(sums.base, boxes, strict=True)]
    packed = [list(_pack({box: value for box, value in of_sum.items() if value})) for of_sum in boxes]
    return Index(base, [blocks + [_block({})] * (-len(blocks) % GROUP) for blocks in packed])


def _boxes(sums: Sums) -> list[Counter[Box]]:
    """Return what each box adds, for each sum."""
    found = [Counter[Box]() for _ in sums.base]
    for one in sums.trees:
        # A node, its box, and what the boxes around it add.
        waiting = [(0, dict[int, int](), np.zeros(1, np.int64))]
        while waiting:
            node, bounds, around = waiting.pop()
            box, turns = tuple(sorted(bounds.items())), []
            while one.leaf[node] < 0:
                side, at_most = 2 * int(one.slot[node]), int(one.at_most[node])
                left = int(one.tree.left[node]), _narrowed(bounds, side, at_most)
                right = int(one.tree.right[node]), _narrowed(bounds, side + 1, OPEN - 1 - at_most)
                boxed, (node, bounds) = sorted((left, right), key=lambda child: len(child[1]))
                turns.append(boxed)
            value = sums.shares(one.leaf[node]) if sums.class_bits else sums.values[[one.leaf[node]]]
            for output, more in enumerate((value - around).tolist(), one.tree.output):
                found[output][box] += more
            waiting += [(*turn, value) for turn in turns]
    return found


def _narrowed(bounds: dict[int, int], side: int, at_most: int) -> dict[int, int]:
    return bounds | {side: min(at_most, bounds.get(side, OPEN))}


def _pack(values: Mapping[Box, int]) -> Iterator[Block]:
    """Begin each block with a box of the most sides, and go on with those that need the fewest new rows."""
    boxes = sorted(values, key=lambda box: (-len(box), box))
    having: dict[int, list[int]] = {}
    for number, box in enumerate(boxes):
        for side, _ in box:
            having.setdefault(side, []).append(number)
    sizes = np.array([len(box) for box in boxes], float)
    for left in range(len(boxes), 0, -LANES):
        new, sides, members = sizes.copy(), set[int](), dict[Box, int]()
        number = int(np.isfinite(sizes).argmax())
        for _ in range(min(left, LANES)):
            members[boxes[number]] = values[boxes[number]]
            new[number] = sizes[number] = np.inf
            for side in dict(boxes[number]).keys() - sides:
                sides.add(side)
                new[having[side]] -= 1
            number = int(new.argmin())
        yield _block(members)


def _block(members: Mapping[Box, int]) -> Block:
    sides = sorted({side for box in members for side, _ in box})
    bounds, values = np.full((len(sides), LANES), OPEN), np.zeros(LANES, np.int64)
    for lane, (box, value) in enumerate(members.items()):
        values[lane] = value
        for side, bound in box:
            bounds[sides.index(side), lane] = bound
    return Block(sides, bounds, values)
