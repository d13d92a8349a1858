"""Turn the leaves of a forest into numbers of a table, whose values add up as integers.

A sum is a fixed-point number of 32 bits. So the order of the trees does not matter, an addition is one instruction
without a floating-point unit, and a prediction may stop as soon as the trees that are left cannot change the class.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import frexp
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.layout import Numbered
from gossamer.codegen.forests.splits import Splits
from gossamer.codegen.forests.trees import LEAF, Forest, Tree

_SUM_BITS: Final = 30


@dataclass(frozen=True, eq=False)
class Sums:
    """Hold the values of the leaves: a sum is `scale` times what the library adds up.

    Trees of one output each have a value a leaf. Trees that vote on several classes have rows of entries
    {value, whether the row ends, class}, from the lowest bits: `class_bits` of the class, one bit, the value.
    """

    trees: Sequence[Numbered]
    values: NDArray[np.int64]  # int32, or uint32 for entries
    base: NDArray[np.int64]
    shift: int  # scale is 2 to this
    class_bits: int  # 0: one value a leaf
    swing: NDArray[np.int64]  # [trees]: by how much a tree can move one sum against another, or against 0

    @property
    def scale(self) -> float:
        """Return what one unit of the library's sums is here."""
        return float(2.0**self.shift)

    @property
    def one(self) -> int:
        """Return what a leaf of one class adds to it."""
        return 1 << self.shift

    @property
    def error(self) -> float:
        """Return by how much a sum can differ from the exact one."""
        return (len(self.trees) + 1) / 2 / self.scale

    def shares(self, leaf: int) -> NDArray[np.int64]:
        """Return what a row of entries adds to each class."""
        found = np.zeros_like(self.base)
        for entry in self.values[leaf:]:
            found[entry & (1 << self.class_bits) - 1] = entry >> self.class_bits + 1
            if entry >> self.class_bits & 1:
                break
        return found

    def cheapest_first(self) -> Sums:
        """Order trees that vote by what they tell for a comparison: the last ones are seldom asked."""
        order = np.argsort([-one.tree.certainty() / one.tree.visits().sum() for one in self.trees], kind="stable")
        return replace(self, trees=[self.trees[place] for place in order.tolist()], swing=self.swing[order])


def add_up(forest: Forest, splits: Splits) -> Sums:
    """Number the leaves of a forest."""
    width = splits.trees[0].values.shape[1]
    most = [float(np.abs(tree.values[tree.leaves]).max()) for tree in splits.trees]
    if forest.votes:  # the sums of all classes together must fit, too
        most = [1.0] * len(most)
    class_bits = (width - 1).bit_length() if width > 1 else 0
    shift = _SUM_BITS - frexp(sum(most) + float(np.abs(forest.base).max()))[1]
    if class_bits:
        shift = min(shift, 31 - class_bits - frexp(max(most))[1])
    leaves = [tree.leaves for tree in splits.trees]
    shift -= _spare_bits(forest, splits.trees, shift)
    base = np.rint(forest.base * 2.0**shift).astype(np.int64)
    fixed = [np.rint(tree.values * 2.0**shift).astype(np.int64) for tree in splits.trees]
    rows = np.concatenate([values[nodes] for values, nodes in zip(fixed, leaves, strict=True)])
    different, number, uses = np.unique(rows, axis=0, return_inverse=True, return_counts=True)
    if class_bits:
        order = np.argsort(-uses, kind="stable")  # small numbers take less code
        table, starts = _entries(different[order], class_bits)
        number = starts[np.argsort(order)][number.reshape(-1)]
    else:
        table = different[:, 0]
    trees, begin = [], 0
    for place, tree in enumerate(splits.trees):
        leaf = np.full(len(tree.feature), -1, np.int32)
        leaf[leaves[place]] = number.reshape(-1)[begin : begin + len(leaves[place])]
        begin += len(leaves[place])
        trees.append(_merged(Numbered(tree, splits.slot[place], splits.at_most[place], leaf)))
    swing = np.array([_swing(values[nodes]) for values, nodes in zip(fixed, leaves, strict=True)])
    return Sums(trees, table, base, shift, class_bits, swing)


def _spare_bits(forest: Forest, trees: Sequence[Tree], shift: int) -> int:
    """Count the low bits that no value has: pure leaves add 1, not 2^25, which takes less code."""
    values = np.concatenate([forest.base, *(tree.values[tree.leaves].reshape(-1) for tree in trees)])
    bits = int(np.bitwise_or.reduce(np.rint(values * 2.0**shift).astype(np.int64)))
    return (bits & -bits).bit_length() - 1 if bits else 0


def _entries(rows: NDArray[np.int64], class_bits: int) -> tuple[NDArray[np.int64], NDArray[np.int64]]:
    """Write each row's values that are not 0, the greatest first; returns also where the rows start."""
    table: list[int] = []
    starts = []
    for row in rows:
        starts.append(len(table))
        classes = np.argsort(-row, kind="stable")[: max(1, np.count_nonzero(row))]
        for place in classes:
            is_last = int(place == classes[-1])
            table.append(int(row[place]) << class_bits + 1 | is_last << class_bits | int(place))
    return np.array(table, np.int64), np.array(starts, np.int64)


def _swing(values: NDArray[np.int64]) -> int:
    """Return how far a leaf moves one class against another, or the only sum."""
    if values.shape[1] == 1:
        return int(np.abs(values).max())
    return int((values.max(axis=1) - values.min(axis=1)).max())


def _merged(numbered: Numbered) -> Numbered:
    """Turn splits whose sides end in the same leaf into that leaf."""
    tree, leaf = numbered.tree, numbered.leaf.copy()
    feature = tree.feature.copy()
    for node in range(len(feature) - 1, -1, -1):
        if feature[node] != LEAF and leaf[tree.left[node]] == leaf[tree.right[node]] != -1:
            feature[node], leaf[node] = LEAF, leaf[tree.left[node]]
    if np.array_equal(feature, tree.feature):
        return numbered
    return replace(numbered, tree=replace(tree, feature=feature), leaf=leaf).below(0)
