"""Write the rare subtrees of a forest as a table.

A split is {first feature + feature, skip, limit}. A sample whose feature is below the limit goes on to what follows,
any other one `skip` units on. A leaf (leaves.py) begins with a byte below the first feature.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.layout import Numbered
from gossamer.codegen.forests.splits import Input
from gossamer.codegen.forests.xtensa.leaves import Leaves

_SKIP_MOST: Final = 255


def limits(tree: Numbered) -> NDArray[np.int64]:
    """Return the least whole number that goes right, for each node; 0 for leaves."""
    return np.where(tree.leaf < 0, np.floor(tree.tree.threshold) + 1, 0).astype(np.int64)


@dataclass(frozen=True, eq=False)
class Nodes:
    """Say how the nodes of a forest are written."""

    leaves: Leaves
    input: Input
    unit: int  # bytes of a limit; every node begins at a multiple

    @property
    def first_feature(self) -> int:
        """Return the byte that stands for feature 0."""
        return 2 * self.leaves.kinds

    @property
    def split_bytes(self) -> int:
        """Return the size of a split."""
        return 2 + self.unit

    @property
    def reach(self) -> int:
        """Return the greatest distance of a skip, in bytes."""
        return _SKIP_MOST * self.unit

    def sizes(self, tree: Numbered) -> NDArray[np.int64]:
        """Return the bytes of each node."""
        return np.array([self.split_bytes if leaf < 0 else len(self._leaf(leaf)) for leaf in tree.leaf.tolist()])

    def write(self, tree: Numbered, roots: Sequence[int]) -> tuple[bytes, dict[int, int]]:
        """Return subtrees of at most `reach` bytes each, and where their nodes are.

        All is placed from the end to the start, so a skip can lead to a leaf whose bytes are there already.
        """
        data, heights = bytearray(), dict[int, int]()
        below, limit = tree.tree.summed(self.sizes(tree)), limits(tree).tolist()

        def place(node: int, within: int = 0) -> None:
            if tree.leaf[node] >= 0:
                record = self._leaf(int(tree.leaf[node]))
                at = data.find(record, 0, within + len(record))
                if at < 0 or at % self.unit:
                    data[:0], at = record, 0
                heights[node] = len(data) - at
                return
            left, right = int(tree.tree.left[node]), int(tree.tree.right[node])
            place(right, self.reach - self.split_bytes - below[left])
            place(left)
            heights[node] = len(data) + self.split_bytes
            head = bytes([self.first_feature + tree.tree.feature[node], (heights[node] - heights[right]) // self.unit])
            data[:0] = head + limit[node].to_bytes(self.unit, "little", signed=limit[node] < 0)

        for root in reversed(roots):
            place(root, len(data))
        return bytes(data), {node: len(data) - height for node, height in heights.items()}

    def _leaf(self, number: int) -> bytes:
        record = self.leaves.records[number]
        return record + bytes(-len(record) % self.unit)
