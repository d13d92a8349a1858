"""Fit a forest's assembly into its flash: as much code as there is room for."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from math import inf
from typing import Final

from gossamer.codegen.forests.branches import can_branch
from gossamer.codegen.forests.cuts import Costs, Cut, Walk, asked, fastest, plain_bytes
from gossamer.codegen.forests.splits import Input, Splits
from gossamer.codegen.forests.sums import Sums
from gossamer.codegen.forests.xtensa.leaves import encode_leaves
from gossamer.codegen.forests.xtensa.nodes import Nodes, limits
from gossamer.codegen.forests.xtensa.paths import EXIT_BYTES, IN_BRANCH, Paths

_CODE_BYTES_MOST: Final = 112 << 10  # a jump reaches 128 KB
_HELD_MOST: Final = 3  # registers that are left without optimization
_HELD_USES: Final = 2  # a prediction, from which one pays
_LEAF_BYTES_MOST: Final = 3.3


def assemble(sums: Sums, splits: Splits, limit_bytes: float | None) -> Paths | None:
    """Return the fastest paths within a limit and the size of a plain array, or else the smallest.

    Without a limit all is code that a jump reaches. Returns None for a forest that the assembly does not serve.
    """
    if splits.input is Input.FLOAT32 or not can_branch(splits):
        return None
    if (2 << sums.class_bits) + splits.slots[-1].feature > 0xFF:  # one byte tells leaves and features apart
        return None
    is_wide = splits.input is Input.INT16 and any((limits(one) >> 8).any() for one in sums.trees)
    nodes, held = Nodes(encode_leaves(sums), splits.input, 2 if is_wide else 1), _held(sums)
    flash_bytes = inf if limit_bytes is None else min(limit_bytes, _budget(sums, nodes))

    def written(cuts: Sequence[Cut]) -> Paths:
        paths = Paths(nodes, held)
        for one, cut in zip(sums.trees, cuts, strict=True):
            paths.add(one, frozenset(cut.exits))
        paths.code_bytes += _routine_bytes(sums)
        return paths

    def fits(cuts: Sequence[Cut]) -> bool:
        if sum(cut.code_bytes for cut in cuts) > min(_CODE_BYTES_MOST, flash_bytes):
            return False
        paths = written(cuts)
        return paths.code_bytes <= min(_CODE_BYTES_MOST, flash_bytes - len(paths.table))

    found = written(fastest(_costs(sums, Paths(nodes, held)), fits))
    return found if found.code_bytes <= _CODE_BYTES_MOST else None


def _budget(sums: Sums, nodes: Nodes) -> float:
    """Very mixed leaves would leave nothing for code, so they count only in part."""
    splits = sum(one.tree.splits for one in sums.trees)
    leaves = sum(int(nodes.sizes(one)[one.tree.leaves].sum()) for one in sums.trees)
    return plain_bytes(splits) + max(0, leaves - _LEAF_BYTES_MOST * splits)


def _costs(sums: Sums, paths: Paths) -> list[Costs]:
    found, walk = [], Walk(EXIT_BYTES, tree_bytes=0, call=4, step=5.3, reach=paths.nodes.reach)
    for one, often in zip(sums.trees, asked(sums), strict=True):
        table = paths.nodes.sizes(one)
        found.append(Costs(one.tree, often, paths.sizes(one) + table * paths.stays_in_table(one), table, walk))  # ty: ignore[invalid-argument-type]
    return found


def _held(sums: Sums) -> list[int]:
    """List the limits that are compared often enough to be worth a register."""
    uses = defaultdict[int, float](float)
    for one, often in zip(sums.trees, asked(sums), strict=True):
        for limit, visits in zip(limits(one).tolist(), one.tree.visits(), strict=True):
            uses[limit] += often * visits  # ty: ignore[invalid-assignment]
    worth = [limit for limit in uses if limit not in IN_BRANCH and uses[limit] > _HELD_USES]
    return sorted(worth, key=lambda limit: -uses[limit])[:_HELD_MOST]


def _routine_bytes(sums: Sums) -> int:
    """Estimate the code around the paths, and the branches that the assembler lengthens."""
    return (560 + 36 * len(sums.base) if sums.class_bits else 230) + 8 * len(sums.trees)
