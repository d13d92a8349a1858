"""Lay out as a table what a forest's C leaves to one. Sizes and instructions are those of gcc for the ESP32-S3."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.cuts import Costs, Cut, Walk, asked, fastest, plain_bytes
from gossamer.codegen.forests.layout import BYTES, HALVES, WIDE, DoesNotFitError, Format, Laid, Numbered, lay_out
from gossamer.codegen.forests.splits import Input, Splits
from gossamer.codegen.forests.sums import Sums

_CODE_BYTES_MOST: Final = 64 << 10  # a jump reaches twice as far
_WALK: Final = Walk(exit_bytes=5.5, tree_bytes=32, call=12, step=6)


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
    costs = [_costs(one, often, node_bytes, is_float) for one, often in zip(sums.trees, asked(sums), strict=True)]  # ty: ignore[invalid-argument-type]
    budget = plain_bytes(count, is_float=is_float) - (1100 if sums.class_bits else 300)  # the functions
    budget -= min(value_bytes, 3 * count // 2)  # very mixed leaves would leave nothing for code

    def fits(cuts: Sequence[Cut]) -> bool:
        return sum(cut.cost(0) for cut in cuts) <= budget and sum(cut.code_bytes for cut in cuts) <= _CODE_BYTES_MOST

    cuts = fastest(costs, fits)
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


def _costs(one: Numbered, often: float, node_bytes: int, is_float: bool) -> Costs:
    _, kind, equals = np.unique(one.leaf, return_inverse=True, return_counts=True)
    own = 1 / equals[kind]  # equal leaves are shared
    size = np.abs(one.tree.threshold)  # a small one is part of an instruction, a large one a word of its own
    comparison = 20 if is_float else np.select([size < 32, size < 2048], [8.5, 9.5], 15.5)
    code = np.where(one.leaf < 0, comparison, _WALK.exit_bytes * own + 1)
    return Costs(one.tree, often, code, np.where(one.leaf < 0, node_bytes, 1 + own), _WALK)


def _lay_out(parts: Sequence[Numbered], format_: Format, splits: Splits) -> tuple[Laid, int, NDArray[np.float32]]:
    """Give the nodes the slots and thresholds that `Mixed` describes, and place them. Raises DoesNotFitError."""
    found = np.unique(np.concatenate([part.tree.threshold[part.leaf < 0] for part in parts]))
    most = 0xFF if format_.threshold == 1 else 0x7FFF
    if splits.input is Input.FLOAT32:
        least, thresholds = 0, found
        slots = [2 * part.tree.feature + part.tree.missing_goes_left for part in parts]
        limits: list[NDArray[Any]] = [np.searchsorted(found, part.tree.threshold) for part in parts]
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
