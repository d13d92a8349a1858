"""Choose the splits that are worth being code; the rest is left to a table.

Most samples take a few paths of each tree, and the last trees are seldom asked. With a price in bytes for an
instruction, the cheapest cut through a tree follows from those of its children.
"""

from __future__ import annotations

from bisect import bisect
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from math import inf
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.sums import Sums
from gossamer.codegen.forests.trees import LEAF, Tree

_NEVER: Final = 2e-3  # instructions below which the search ends
_PRICES: Final = np.geomspace(0.01, 10_000, 1024).tolist()


@dataclass(frozen=True)
class Walk:
    """Say what it takes to leave the code for the table."""

    exit_bytes: float
    tree_bytes: float  # of a tree that has any code
    call: float  # instructions to enter and leave the table
    step: float  # that a split takes more there
    reach: float = inf  # bytes of the largest subtree that the table holds


@dataclass(frozen=True)
class Cut:
    """Hold where the code of a subtree ends, and what that costs."""

    exits: tuple[int, ...]
    code_bytes: float
    table_bytes: float
    instructions: float  # more than code alone, on average

    def cost(self, price: float) -> float:
        """Return it all in bytes."""
        return self.code_bytes + self.table_bytes + price * self.instructions


class Costs:
    """Tell what cuts through a tree take; `code` and `table` are the bytes of each node as either."""

    def __init__(self, tree: Tree, asked: float, code: NDArray[Any], table: NDArray[Any], walk: Walk) -> None:
        self._tree, self._walk, self._code = tree, walk, code.tolist()
        visits = asked * tree.visits()
        steps = tree.summed(np.where(tree.feature == LEAF, 0, visits))
        self._table, self._instructions = tree.summed(table).tolist(), (walk.call * visits + walk.step * steps).tolist()

    def cheapest(self, price: float, node: int = 0) -> Cut:
        """Return the best cut through a node's subtree."""
        tree, walk = self._tree, self._walk
        if tree.feature[node] == LEAF:
            return Cut((), self._code[node], 0, 0)
        walked = Cut((node,), walk.exit_bytes, self._table[node], self._instructions[node])
        is_in_reach = walked.table_bytes <= walk.reach
        if is_in_reach and walked.instructions < _NEVER:
            return walked
        left, right = (self.cheapest(price, int(side[node])) for side in (tree.left, tree.right))
        code = Cut(
            left.exits + right.exits,
            left.code_bytes + right.code_bytes + self._code[node] + (0 if node else walk.tree_bytes),
            left.table_bytes + right.table_bytes,
            left.instructions + right.instructions,
        )
        return walked if is_in_reach and walked.cost(price) < code.cost(price) else code


def fastest(costs: Sequence[Costs], fits: Callable[[Sequence[Cut]], bool]) -> list[Cut]:
    """Cut each tree at the highest price at which the forest fits; at the lowest if it never does."""

    def cuts(price: float) -> list[Cut]:
        return [one.cheapest(price) for one in costs]

    return cuts(_PRICES[max(0, bisect(_PRICES, False, key=lambda price: not fits(cuts(price))) - 1)])


def asked(sums: Sums) -> NDArray[np.float64]:
    """Guess how often each tree is asked: the first half always; two classes are told apart sooner than many."""
    done = np.arange(len(sums.trees)) / len(sums.trees)
    knee, often = (0.75, 0.35) if sums.class_bits else (0.6, 0.2)
    return np.interp(done, (0.53, knee, 1), (1, often, 0.1))


def plain_bytes(splits: int, *, is_float: bool = False) -> int:
    """Return what a plain array of nodes takes with its interpreter, which is what code and table may take together."""
    return (14 if is_float else 8) * splits + 1000
