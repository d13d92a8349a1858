"""Choose the splits that are worth being code, and lay the rest out as a table.

Most samples take a few paths of each tree, and the last trees are seldom asked. With a price in bytes for an
instruction, the cheapest cut through a tree follows from those of its children; the price is the highest at which the
forest keeps within its flash. Sizes and instructions are those of gcc's code for the ESP32-S3.
"""

from __future__ import annotations

from bisect import bisect
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.layout import BYTES, HALVES, WIDE, DoesNotFitError, Format, Laid, Numbered, lay_out
from gossamer.codegen.forests.splits import Input, Splits
from gossamer.codegen.forests.sums import Sums
from gossamer.codegen.forests.trees import LEAF

_CODE_BYTES_MOST: Final = 64 << 10  # a jump reaches twice as far
_EXIT_BYTES: Final = 5.5  # a number and a jump
_TREE_BYTES: Final = 32  # the call of the walk, the vote
_CALL: Final = 12  # instructions to enter and leave the table
_STEP: Final = 6  # that a split takes more there
_NEVER: Final = 1e-4  # visits below which the search ends
_PRICES: Final = np.geomspace(0.1, 100, 256).tolist()


@dataclass(frozen=True, eq=False)
class Mixed:
    """Hold the subtrees that are no code. Their nodes read the sample itself.

    Of whole numbers a slot is a feature, and thresholds count from `least`. Of floats a slot is twice the feature, and
    one more where NaN goes left; a threshold is a place in `thresholds`.
    """

    laid: Laid
    exits: Sequence[Mapping[int, int]]  # of each tree that begins as code: node -> its place in the table, in units
    roots: Sequence[int]  # the places of the trees behind them
    least: int
    thresholds: NDArray[np.float32]
    code_bytes: int
    blocks: float  # cache lines of nodes that all trees touch, on average of the training data


@dataclass(frozen=True)
class _Cut:
    """Hold where the code of a subtree ends, and what that costs."""

    exits: tuple[int, ...]
    code_bytes: float
    table_bytes: float
    instructions: float  # more than code alone, on average

    def cost(self, price: float) -> float:
        return self.code_bytes + self.table_bytes + price * self.instructions


class _Costs:
    """Tell what the nodes of one tree take, as code and in the table."""

    def __init__(self, numbered: Numbered, asked: float, node_bytes: int, is_float: bool) -> None:
        tree = self.tree = numbered.tree
        is_leaf = tree.feature == LEAF
        _, kind, equals = np.unique(numbered.leaf, return_inverse=True, return_counts=True)
        own = 1 / equals[kind]  # equal leaves are shared
        size = np.abs(tree.threshold)  # a small one is part of an instruction, a large one a word of its own
        comparison = 20 if is_float else np.select([size < 32, size < 2048], [8.5, 9.5], 15.5)
        self.code = np.where(is_leaf, _EXIT_BYTES * own + 1, comparison)
        self.table = np.where(is_leaf, 1 + own, node_bytes)
        self.visits = asked * tree.visits()
        self.steps = np.where(is_leaf, 0, self.visits)
        for node in np.flatnonzero(~is_leaf)[::-1]:
            for below in (self.table, self.steps):
                below[node] += below[tree.left[node]] + below[tree.right[node]]

    def walked(self, node: int = 0) -> _Cut:
        """Return the cut right above a node."""
        instructions = _CALL * self.visits[node] + _STEP * self.steps[node]
        return _Cut((node,), _EXIT_BYTES, self.table[node], instructions)

    def cheapest(self, price: float, node: int = 0) -> _Cut:
        """Return the best cut through a node's subtree."""
        if self.tree.feature[node] == LEAF:
            return _Cut((), self.code[node], 0, 0)
        if self.visits[node] < _NEVER:
            return self.walked(node)
        left, right = (self.cheapest(price, int(side[node])) for side in (self.tree.left, self.tree.right))
        code = _Cut(
            left.exits + right.exits,
            left.code_bytes + right.code_bytes + self.code[node] + (0 if node else _TREE_BYTES),
            left.table_bytes + right.table_bytes,
            left.instructions + right.instructions,
        )
        return min(code, self.walked(node), key=lambda cut: cut.cost(price))


def mix(sums: Sums, splits: Splits, value_bytes: int) -> Mixed | None:
    """Cut the trees of a forest that votes; None where all is code or all is table, or the table cannot hold them."""
    is_float = splits.input is Input.FLOAT32
    found = np.unique(np.concatenate([one.tree.threshold[one.leaf < 0] for one in sums.trees]))
    if not len(found):
        return None
    is_narrow = (len(found) if is_float else np.ptp(np.floor(found))) < 256
    count = sum(one.tree.splits for one in sums.trees)
    float_bytes = 4 * len(found) // count if is_float else 0
    node_bytes = (BYTES if is_narrow else HALVES).node_bytes + float_bytes
    costs = [_Costs(one, asked, node_bytes, is_float) for one, asked in zip(sums.trees, _asked(sums), strict=True)]
    budget = _budget(count, value_bytes, is_float=is_float, has_shares=bool(sums.class_bits))

    def is_too_high(price: float) -> bool:
        cuts = [one.cheapest(price) for one in costs]
        return sum(cut.cost(0) for cut in cuts) > budget or sum(cut.code_bytes for cut in cuts) > _CODE_BYTES_MOST

    price = _PRICES[max(0, bisect(_PRICES, False, key=is_too_high) - 1)]
    cuts = [one.cheapest(price) for one in costs]
    code_bytes = round(sum(cut.code_bytes for cut in cuts))
    mixed = _leave(sums, splits, [cut.exits for cut in cuts], code_bytes)
    return mixed if mixed and mixed.exits else None


def all_walked(sums: Sums, splits: Splits) -> Mixed | None:
    """Leave every split to the table; None where it cannot hold them."""
    return _leave(sums, splits, [(0,) if one.tree.splits else () for one in sums.trees], 0)


def _leave(sums: Sums, splits: Splits, cuts: Sequence[tuple[int, ...]], code_bytes: int) -> Mixed | None:
    """Lay out the subtrees below these nodes of each tree, if there are any."""
    if not any(cuts):
        return None
    coded = max((place + 1 for place, cut in enumerate(cuts) if cut != (0,)), default=0)
    parts = [one.below(node) for one, cut in zip(sums.trees, cuts, strict=True) for node in cut]
    visits = np.concatenate([one.tree.visits()[list(cut)] for one, cut in zip(sums.trees, cuts, strict=True)])
    for format_ in (BYTES, HALVES, WIDE):
        try:
            laid, least, thresholds = _lay_out(parts, format_, splits)
        except DoesNotFitError:
            continue
        places = (root // format_.unit for root in laid.roots)
        exits = [{node: next(places) for node in cut} for cut in cuts[:coded]]
        return Mixed(laid, exits, list(places), least, thresholds, code_bytes, float(visits @ laid.lines))
    return None


def _budget(splits: int, value_bytes: int, *, is_float: bool, has_shares: bool) -> float:
    """Return the bytes for code and nodes: all in all what a plain array of nodes takes, with its interpreter."""
    plain = (14 if is_float else 8) * splits + 1000
    functions = 1100 if has_shares else 300
    return plain - functions - min(value_bytes, 1.5 * splits)  # very mixed leaves would leave nothing for code


def _asked(sums: Sums) -> NDArray[np.float64]:
    """Guess how often each tree is asked: the first half always; two classes are told apart sooner than many."""
    done = np.arange(len(sums.trees)) / len(sums.trees)
    return np.interp(done, (0.53, 0.75 if sums.class_bits else 0.6, 1), (1, 0.35 if sums.class_bits else 0.2, 0.1))


def _lay_out(parts: Sequence[Numbered], format_: Format, splits: Splits) -> tuple[Laid, int, NDArray[np.float32]]:
    """Give the nodes the slots and thresholds that `Mixed` describes, and place them. Raises DoesNotFitError."""
    found = np.unique(np.concatenate([part.tree.threshold[part.leaf < 0] for part in parts]))
    most = 0xFF if format_.threshold == 1 else 0x7FFF
    if splits.input is Input.FLOAT32:
        least, thresholds = 0, found
        slots = [2 * part.tree.feature + part.tree.missing_goes_left for part in parts]
        limits = [np.searchsorted(found, part.tree.threshold) for part in parts]
    else:
        least, thresholds = min(0, int(np.floor(found[0]))) if format_.threshold == 1 else 0, found[:0]
        slots = [part.tree.feature for part in parts]
        limits = [np.floor(part.tree.threshold) - least for part in parts]
    direct = [
        replace(part, slot=slot, at_most=np.where(part.leaf < 0, limit, 0).astype(np.int32))
        for part, slot, limit in zip(parts, slots, limits, strict=True)
    ]
    if max(part.at_most.max() for part in direct) > most:
        raise DoesNotFitError
    return (
        lay_out(direct, format_, max(int(slot.max()) for slot in slots) + 1, None, leaves_last=True),
        least,
        thresholds,
    )
