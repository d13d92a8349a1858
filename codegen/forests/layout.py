"""Lay the nodes of a forest out in flash, so that a path touches few cache lines.

A node is {slot, skip, threshold}; the child that more of the training data went to follows its parent at once, the
other one `skip` units farther. So a path is mostly a run of neighbours. A leaf is {slot, number}: the first slots
hold more than any threshold, which ends the loop that compares. Leaves of the same number are shared where a skip
reaches. Where a skip does not reach a child, it leads to a {far, offset} behind the next leaf.

All is placed from the end to the start: what a node leads to has its place already.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.trees import LEAF, Tree, renumbered

LINE_BYTES: Final = 32  # of the ESP32-S3's flash cache
_FAR_MOST: Final = 0x7FFE


class DoesNotFitError(Exception):
    """Say that a format's fields are too narrow for a forest."""


@dataclass(frozen=True)
class Format:
    """Say how many bytes the fields of a node take."""

    name: str
    slot: int
    threshold: int
    unit: int  # skips count in it

    @property
    def node_bytes(self) -> int:
        """Return the size of a node; slot and skip are of one size."""
        return 2 * self.slot + self.threshold

    @property
    def leaf_bytes(self) -> int:
        """Return the size of a leaf."""
        return 2 * self.slot

    @property
    def reach(self) -> int:
        """Return the greatest distance of a skip, in bytes."""
        return ((1 << 8 * self.slot) - 1) * self.unit

    @property
    def page_bits(self) -> int:
        """Return how many bits of a leaf's number stand beside its slot."""
        return 8 * self.slot


BYTES: Final = Format("bytes", 1, 1, 1)
HALVES: Final = Format("halves", 1, 2, 2)
WIDE: Final = Format("wide", 2, 2, 2)


@dataclass(frozen=True, eq=False)
class Numbered:
    """Hold a tree whose splits compare small integers and whose leaves have numbers."""

    tree: Tree
    slot: NDArray[np.int32]
    at_most: NDArray[np.int32]
    leaf: NDArray[np.int32]  # of each node; -1 for splits

    def below(self, root: int) -> Numbered:
        """Return the nodes to which a way leads from one, as a tree."""
        numbers = np.arange(len(self.leaf), dtype=np.float64)[:, None]  # carried along, to find the nodes again
        kept = renumbered(replace(self.tree, values=numbers), root)
        nodes = kept.values[:, 0].astype(int)
        tree = replace(kept, values=self.tree.values[nodes])
        return Numbered(tree, self.slot[nodes], self.at_most[nodes], self.leaf[nodes])


@dataclass(frozen=True, eq=False)
class Laid:
    """Hold the bytes of a forest's nodes and where they are."""

    format: Format
    data: bytes
    roots: Sequence[int]  # bytes from the start
    places: Sequence[NDArray[np.int64]]  # of each node of each tree
    pages: int  # slots that stand for leaves
    far: bool  # there are far jumps, whose slot follows the pages
    mirrored: bool

    trees: Sequence[Tree]
    leaf_slot: int = 0  # where the pages begin

    def blocks(self) -> float:
        """Return how many cache lines the nodes of one prediction touch, on average of the training data."""
        return sum(self.lines)

    @cached_property
    def lines(self) -> Sequence[float]:
        """List the same for each tree."""
        found = []
        for tree, first in zip(self.trees, self.places, strict=True):
            last = first + np.where(tree.feature == LEAF, self.format.leaf_bytes, self.format.node_bytes) - 1
            found.append(lines_touched(tree, np.column_stack([first, last]).tolist()))
        return found


def first_slot(pages: int) -> int:
    """Return the first slot behind those that stand for leaves and far jumps, so that samples are copied by words."""
    return -(-(pages + 1) // 4) * 4


def lay_out(
    trees: Sequence[Numbered], format_: Format, slots: int, top: Sequence[int] | None, *, leaves_last: bool = False
) -> Laid:
    """Place all trees; `top` has what each slot's mirrored value is counted from, None without mirrored slots.

    With `leaves_last` the slots of splits count from 0, and those of leaves follow. Raises DoesNotFitError.
    """
    pages = (max(int(tree.leaf.max()) for tree in trees) >> format_.page_bits) + 1
    if first_slot(pages) + slots * (2 if top else 1) > (0xFF if format_.slot == 1 else _FAR_MOST):
        raise DoesNotFitError  # a greater slot, read as a threshold behind a leaf, would be above what ends the loop
    split_slot, leaf_slot = (0, slots) if leaves_last else (first_slot(pages), 0)
    builder = _Builder(format_, pages, slots, top, split_slot, leaf_slot)
    heights = [builder.place(tree) for tree in reversed(trees)][::-1]
    size = builder.height
    places = [size - builder.heights[id(tree)] for tree in trees]
    data = b"".join(reversed(builder.parts))
    return Laid(
        format_,
        data,
        [size - h for h in heights],
        places,
        pages,
        builder.far,
        top is not None,
        [t.tree for t in trees],
        leaf_slot,
    )


@dataclass
class _Builder:
    """Place trees from the end to the start. A height is a distance from the end, in bytes."""

    format: Format
    pages: int
    slots: int
    top: Sequence[int] | None
    split_slot: int  # the first one
    leaf_slot: int
    parts: list[bytes] = field(default_factory=lambda: [b"\0\0"])  # the loop reads a threshold behind the last leaf
    height: int = 2
    far: bool = False
    leaves: dict[int, int] = field(default_factory=dict)  # number -> height of its last place
    heights: dict[int, NDArray[np.int64]] = field(default_factory=dict)

    def place(self, tree: Numbered) -> int:
        """Place a tree and return the height of its root."""
        self.heights[id(tree)] = np.zeros(len(tree.slot), np.int64)
        return self._subtree(tree, 0)

    def _subtree(self, tree: Numbered, root: int) -> int:
        """Place a run of nodes and what it leads to; a light child is at most half, so this is never deep."""
        chain, others, swapped = self._chain(tree, root)
        heights, nodes = self.heights[id(tree)], tree.tree
        for other in others:  # the farthest first
            if nodes.feature[other] != LEAF:
                self._subtree(tree, other)
        targets = self._reachable(tree, chain, others)
        end = chain[-1]
        self._leaf(int(tree.leaf[end]))
        heights[end] = self.height
        size = self.format.node_bytes
        for node, other, target, swap in reversed(list(zip(chain[:-1], others, targets, swapped, strict=True))):
            skip = self.height + size - target
            assert 0 <= skip <= self.format.reach and not skip % self.format.unit
            slot, at_most = int(tree.slot[node]), int(tree.at_most[node])
            if swap:
                assert self.top is not None
                at_most = self.top[slot] - 1 - at_most
                slot += self.slots
            fields = self._field(self.split_slot + slot) + self._field(skip // self.format.unit)
            self._put(fields + self._limit(at_most))
            assert len(self.parts[-1]) == size
            heights[node] = self.height
            if nodes.feature[other] == LEAF:
                heights[other] = target
        return self.height

    def _chain(self, tree: Numbered, root: int) -> tuple[list[int], list[int], list[bool]]:
        """Follow the children that come next down to a leaf; returns also the other children."""
        chain, others, swapped = [root], [], []
        nodes = tree.tree
        while nodes.feature[chain[-1]] != LEAF:
            left, right = int(nodes.left[chain[-1]]), int(nodes.right[chain[-1]])
            swap = self.top is not None and bool(nodes.cover[right] > nodes.cover[left])
            chain.append(right if swap else left)
            others.append(left if swap else right)
            swapped.append(swap)
        return chain, others, swapped

    def _reachable(self, tree: Numbered, chain: Sequence[int], others: Sequence[int]) -> list[int]:
        """Return heights that lead to the other children, within reach of the nodes that are placed next.

        Leaves and far jumps that are missing are placed here, behind the leaf that ends the run.
        """
        heights, size = self.heights[id(tree)], self.format.node_bytes
        run = len(others) * size + self.format.leaf_bytes
        added: dict[int, int] = {}  # place in `others` -> height of what was put for it
        is_leaf = [tree.leaf[other] >= 0 for other in others]
        while True:
            targets = []
            for place, other in enumerate(others):
                if place in added:
                    targets.append(added[place])
                elif is_leaf[place]:
                    targets.append(self.leaves.get(int(tree.leaf[other]), -1))
                else:
                    targets.append(int(heights[other]))
            missing = [
                place
                for place, target in enumerate(targets)
                if target < 0 or self.height + run - place * size - target > self.format.reach
            ]
            if not missing:
                return targets
            if all(place in added for place in missing):
                raise DoesNotFitError
            place = next(place for place in reversed(missing) if place not in added)
            if is_leaf[place]:
                self._leaf(int(tree.leaf[others[place]]))
            else:
                self._jump(int(heights[others[place]]))
            added[place] = self.height

    def _jump(self, target: int) -> None:
        offset = (self.height + self.format.node_bytes - target) // self.format.unit
        if offset > _FAR_MOST or self.format.slot > 1:
            raise DoesNotFitError
        self.far = True
        jump = offset.to_bytes(2, "little")
        self._put(self._field(self.leaf_slot + self.pages) + (jump if self.format.threshold == 1 else b"\0" + jump))

    def _leaf(self, number: int) -> None:
        """Place a leaf, unless the very same one comes next anyway."""
        if self.leaves.get(number) == self.height:
            return
        bits = self.format.page_bits
        self._put(self._field(self.leaf_slot + (number >> bits)) + self._field(number & ((1 << bits) - 1)))
        self.leaves[number] = self.height

    def _put(self, part: bytes) -> None:
        self.parts.append(part)
        self.height += len(part)

    def _field(self, value: int) -> bytes:
        return value.to_bytes(self.format.slot, "little")

    def _limit(self, value: int) -> bytes:
        return value.to_bytes(self.format.threshold, "little", signed=self.format.threshold > 1)


def spared_turns(tree: Tree) -> float:
    """Return how many steps aside a path has fewer where the greater child may always follow its parent."""
    shares, inner = tree.visits(), tree.feature != LEAF
    left, right = tree.left[inner], tree.right[inner]
    surplus = shares[right] - shares[left]
    return float(np.maximum(0, surplus).sum())


def lines_touched(tree: Tree, read: Sequence[Sequence[int]]) -> float:
    """Return the cache lines on a way from the root, on average of the training data; nodes read these addresses."""
    seen = [{address // LINE_BYTES for address in addresses} for addresses in read]
    for node in np.flatnonzero(tree.feature != LEAF):  # children come later
        seen[tree.left[node]] |= seen[node]
        seen[tree.right[node]] |= seen[node]
    return float(tree.visits()[tree.leaves] @ [len(seen[leaf]) for leaf in tree.leaves])
