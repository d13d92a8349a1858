"""Turn every split of a forest into "value of a slot <= small integer", without changing where any input goes.

Whole numbers are compared as they are. A float32 becomes its rank among the thresholds of its feature: how many of them
lie below it. x <= t[j] exactly where its rank is at most j, so the thresholds of the nodes are 8 or 16 bits.

A slot is a feature together with what becomes of a missing value. Where a tree mostly goes right, its nodes may read a
mirrored slot (most - value), so that the more frequent child always follows its parent in memory.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.trees import LEAF, Forest, ForestError, Missing, Tree, renumbered

_BYTE_RANKS: Final = 255  # of a feature that fits bytes: ranks 0 to 255, thresholds 0 to 254
_MOST_RANKS: Final = 32_766


class Input(StrEnum):
    """Types of the features that the C function takes."""

    FLOAT32 = "float32"
    INT16 = "int16"
    INT8 = "int8"
    UINT8 = "uint8"


@dataclass(frozen=True)
class Slot:
    """Hold what nodes compare: a feature, by the ranks of a float or as it is."""

    feature: int
    missing: Missing
    thresholds: NDArray[np.float32]  # of the feature, rising; empty for whole numbers

    @property
    def most(self) -> int:
        """Return the greatest rank."""
        return len(self.thresholds)

    @property
    def missing_rank(self) -> int:
        """Return the rank that sends a missing value where it must go."""
        if self.missing is Missing.AS_ZERO:
            return int(np.searchsorted(self.thresholds, np.float32(0)))
        return self.most if self.missing in (Missing.RIGHT, Missing.ZERO_RIGHT) else 0


@dataclass(frozen=True, eq=False)
class Splits:
    """Hold the trees' splits as integers: slot[i] and at_most[i] of each node i of each tree."""

    input: Input
    is_wide: bool  # 16 bits a value, not 8
    slots: Sequence[Slot]
    trees: Sequence[Tree]  # whose nodes without a choice are gone
    slot: Sequence[NDArray[np.int32]]
    at_most: Sequence[NDArray[np.int32]]


def split(forest: Forest, input_: Input, where: str) -> Splits:
    """Number the slots of a forest and turn its thresholds into integers. Raises ForestError."""
    return _by_rank(forest, where) if input_ is Input.FLOAT32 else _as_integers(forest, input_, where)


def _by_rank(forest: Forest, where: str) -> Splits:
    inner = [tree.feature != LEAF for tree in forest.trees]
    pairs = zip(forest.trees, inner, strict=True)
    given = [(tree.feature[nodes], tree.threshold[nodes]) for tree, nodes in pairs]
    features = np.concatenate([feature for feature, _ in given])
    values = np.concatenate([threshold for _, threshold in given])
    thresholds = {int(feature): np.unique(values[features == feature]) for feature in np.unique(features)}
    most = max(map(len, thresholds.values()), default=0)
    if most > _MOST_RANKS:
        raise ForestError(
            f"a feature has {most:,} different thresholds", where, f"the limit is {_MOST_RANKS:,}: train fewer trees"
        )
    kinds = {
        (int(feature), missing)
        for tree in forest.trees
        for feature, missing in zip(tree.feature, tree.missing, strict=True)
        if feature != LEAF  # ty: ignore[unsupported-bool-conversion]
    }
    if not kinds:  # all trees are single leaves; C has no arrays of nothing
        thresholds, kinds = {0: np.zeros(1, np.float32)}, {(0, Missing.RIGHT)}
    ordered = sorted(kinds, key=lambda kind: (kind[0], kind[1].value))
    slots = [Slot(feature, missing, thresholds[feature]) for feature, missing in ordered]
    number = {(slot.feature, slot.missing): place for place, slot in enumerate(slots)}
    numbers, limits = [], []
    for tree in forest.trees:
        slot, at_most = np.zeros((2, len(tree.feature)), np.int32)
        for node in np.flatnonzero(tree.feature != LEAF):
            feature = int(tree.feature[node])
            slot[node] = number[feature, tree.missing[int(node)]]
            at_most[node] = np.searchsorted(thresholds[feature], tree.threshold[node])
        numbers.append(slot)
        limits.append(at_most)
    return Splits(Input.FLOAT32, most > _BYTE_RANKS, slots, forest.trees, numbers, limits)


def _as_integers(forest: Forest, input_: Input, where: str) -> Splits:
    limits = np.iinfo(np.dtype(input_.value))
    if any(missing in (Missing.ZERO_LEFT, Missing.ZERO_RIGHT) for tree in forest.trees for missing in tree.missing):
        raise ForestError(
            "it takes 0 for a missing value", where, "leave out --input, or train without zero_as_missing"
        )
    trees = [_without_certain(tree, limits.min, limits.max) for tree in forest.trees]
    used = np.unique(np.concatenate([tree.feature for tree in trees]))
    features = [int(feature) for feature in used if feature != LEAF] or [0]
    if len(features) * 3 >= forest.features * 2:
        features = list(range(forest.features))  # to copy them all at once is quicker
    number = np.zeros(forest.features + 1, np.int32)
    number[features] = np.arange(len(features))
    offset = 128 if input_ is Input.INT8 else 0  # bytes are compared without a sign
    return Splits(
        input_,
        input_ is Input.INT16,
        [Slot(feature, Missing.RIGHT, np.zeros(0, np.float32)) for feature in features],
        trees,
        [number[tree.feature] for tree in trees],
        [
            (np.floor(tree.threshold.astype(np.float64)).clip(limits.min, limits.max)).astype(np.int32) + offset
            for tree in trees
        ],
    )


def lost_leaves(forest: Forest, input_: Input) -> int:
    """Count the leaves that no sample of a type comes to; the training data did, so it had other numbers."""
    if input_ is Input.FLOAT32:
        return 0
    limits, reached = np.iinfo(np.dtype(input_.value)), 0
    waiting = [(tree, 0, dict[int, tuple[float, float]]()) for tree in forest.trees]
    while waiting:
        tree, node, ranges = waiting.pop()
        feature, at_most = int(tree.feature[node]), float(np.floor(tree.threshold[node]))
        if feature == LEAF:
            reached += 1
            continue
        low, high = ranges.get(feature, (limits.min, limits.max))
        if low <= at_most:
            waiting.append((tree, tree.left[node], ranges | {feature: (low, min(high, at_most))}))
        if at_most < high:
            waiting.append((tree, tree.right[node], ranges | {feature: (max(low, at_most + 1), high)}))
    return sum(len(tree.leaves) for tree in forest.trees) - reached


def _without_certain(tree: Tree, least: int, greatest: int) -> Tree:
    """Drop the splits that send every whole number from `least` to `greatest` the same way."""
    left, right = tree.left.copy(), tree.right.copy()
    goes = np.arange(len(tree.feature))
    for node in range(len(goes) - 1, -1, -1):
        if tree.feature[node] == LEAF:
            continue
        left[node], right[node] = goes[left[node]], goes[right[node]]
        if tree.threshold[node] >= greatest:
            goes[node] = left[node]
        elif tree.threshold[node] < least:
            goes[node] = right[node]
    root = int(goes[0])
    order = np.arange(len(goes))
    order[[0, root]] = order[[root, 0]]  # the root comes first; nothing leads to what stood there
    swapped = np.argsort(order)

    def moved(children: NDArray[np.int32]) -> NDArray[np.int32]:
        return np.where(children == LEAF, LEAF, swapped[children]).astype(np.int32)[order]

    return renumbered(
        Tree(
            tree.feature[order],
            tree.threshold[order],
            moved(left),
            moved(right),
            [tree.missing[int(node)] for node in order],
            tree.cover[order],
            tree.values[order],
            tree.output,
        )
    )
