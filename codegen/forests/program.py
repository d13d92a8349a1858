"""Turn a forest into tables, ready to be written as C."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final

from gossamer.codegen.forests.branches import can_branch
from gossamer.codegen.forests.coarse import Coarse, coarsen
from gossamer.codegen.forests.layout import BYTES, HALVES, WIDE, DoesNotFitError, Format, Laid, lay_out, spared_turns
from gossamer.codegen.forests.mixing import Mixed, all_walked, mix
from gossamer.codegen.forests.splits import Input, Splits, split
from gossamer.codegen.forests.sums import Sums, add_up
from gossamer.codegen.forests.tally import tally_bytes, tally_pays
from gossamer.codegen.forests.trees import Forest, ForestError, Link, Tree


class Layout(StrEnum):
    """How a forest lies in flash."""

    AUTO = "auto"  # of a random forest the frequent paths as code, the rest as table; else by its size
    TABLE = "table"  # nodes, in blocks of a cache line; the smallest
    CODE = "code"  # comparisons; the fastest where the cache holds them


# Bytes of a comparison in code for the ESP32-S3, with its share of leaves.
_SPLIT_BYTES: Final = {Input.FLOAT32: 24, Input.INT16: 17, Input.INT8: 11, Input.UINT8: 11}
_CODE_BYTES_MOST: Final = 16 << 10  # as much as the chip's cache for instructions holds
_JUMP_BYTES: Final = 112 << 10  # of one function: a jump reaches 128 KB


@dataclass(frozen=True)
class ForestSettings:
    """Say how to write a forest."""

    name: str = "model"
    input: Input = Input.FLOAT32
    flash_limit_bytes: int | None = None
    layout: Layout = Layout.AUTO


@dataclass(frozen=True, eq=False)
class ForestProgram:
    """Hold what is written as C."""

    forest: Forest
    settings: ForestSettings
    file: str  # that it came from
    splits: Splits
    sums: Sums
    laid: Laid | None  # None: as code
    mixed: Mixed | None = None  # what the code leaves to a table
    coarse: Coarse | None = None  # written in place of the sums' values
    has_tally: bool = False  # code with rough sums comes first; `mixed` has all trees again, for the exact ones

    def tables(self) -> list[tuple[str, int]]:
        """List the constant tables: what is in them, and their bytes."""
        values = "leaf values", _value_bytes(self.sums, self.coarse)
        trees = "trees", (6 if self.has_bounds else 2) * (len(self.forest.trees) - self.coded_trees)
        if self.mixed:
            rows = [("nodes", len(self.mixed.laid.data)), values, ("thresholds", self.mixed.thresholds.nbytes), trees]
            return [row for row in rows if row[1]]
        if not self.laid:
            return [values] if self.sums.class_bits else []
        features = [(slot.feature, slot.most) for slot in self.splits.slots]
        thresholds = 4 * sum(dict(features).values())
        slots = 8 * len(features) if thresholds else len(features)
        rows = [("nodes", len(self.laid.data)), values, ("thresholds", thresholds), ("features", slots), trees]
        return [row for row in rows if row[1]]

    @property
    def coded_trees(self) -> int:
        """Count the trees that begin as code; they come first."""
        if self.mixed:
            return len(self.mixed.exits)
        return 0 if self.laid else len(self.forest.trees)

    @property
    def has_bounds(self) -> bool:
        """Tell whether a table says how much the trees that are left can change."""
        return self.coded_trees < len(self.forest.trees) and bool(self.forest.classes) and not self.sums.class_bits

    @property
    def code_bytes(self) -> int:
        """Estimate the code of comparisons, on the ESP32-S3."""
        if self.has_tally:
            return _code_bytes(self.sums, self.splits) + tally_bytes(self.sums)
        if self.mixed:
            return self.mixed.code_bytes
        return 0 if self.laid else _code_bytes(self.sums, self.splits)

    @property
    def flash_bytes(self) -> int:
        """Count the bytes of all constant tables, without code."""
        return sum(size for _, size in self.tables())


def compile_forest(forest: Forest, settings: ForestSettings | None = None, file: str = "estimator") -> ForestProgram:
    """Turn thresholds and leaves into integers and lay the nodes out. Raises ForestError."""
    settings = settings or ForestSettings()
    forest = replace(forest, trees=_in_turns(forest, file))
    splits = split(forest, settings.input, file)
    sums = add_up(forest, splits)
    program = _arranged(ForestProgram(forest, settings, file, splits, sums, None, coarse=coarsen(sums)))
    limit = settings.flash_limit_bytes
    if limit is not None and program.flash_bytes > limit:
        parts = ", ".join(f"{name} {size:,}" for name, size in program.tables())
        what = f"the constants take {program.flash_bytes:,} bytes of flash, the limit is {limit:,}: {parts}"
        raise ForestError(what, file, "raise --flash-limit, or train fewer or shallower trees")
    return program


def _arranged(plain: ForestProgram) -> ForestProgram:
    """Decide what of a forest is code and what is table. Raises ForestError."""
    forest, splits, layout = plain.forest, plain.splits, plain.settings.layout
    limit = plain.settings.flash_limit_bytes
    code = plain
    # Only of trees that vote on a class so many splits are seldom met that a table of them costs little time.
    if forest.link is Link.MEAN and forest.classes and len(forest.trees) > 1 and can_branch(splits):
        both = code = replace(plain, sums=plain.sums.cheapest_first())
        most = {Layout.AUTO: _CODE_BYTES_MOST, Layout.CODE: _JUMP_BYTES, Layout.TABLE: 0}[layout]
        if tally_pays(code.sums) and code.code_bytes < most and code.code_bytes + tally_bytes(code.sums) <= most:
            both = replace(code, mixed=all_walked(code.sums, splits), has_tally=True)
        elif layout is Layout.AUTO:
            both = replace(code, mixed=mix(code.sums, splits, _value_bytes(code.sums, code.coarse)))
        if both.mixed and (limit is None or both.flash_bytes + both.code_bytes <= limit):
            return both
    if _is_code(layout, plain.sums, splits, plain.file):
        return code
    return replace(plain, laid=_smallest(plain.sums, splits, plain.file))


def _value_bytes(sums: Sums, coarse: Coarse | None) -> int:
    return (2 if coarse else 4) * len(sums.values)


def _is_code(layout: Layout, sums: Sums, splits: Splits, file: str) -> bool:
    """Tell whether a forest is written as comparisons. Raises ForestError: it was asked for, and cannot be."""
    is_possible = can_branch(splits)
    if layout is Layout.CODE and not is_possible:
        raise ForestError("its splits are no single comparisons, or too deep", file, "leave out --layout")
    if layout is not Layout.AUTO:
        return layout is Layout.CODE
    return is_possible and _code_bytes(sums, splits) <= _CODE_BYTES_MOST


def _code_bytes(sums: Sums, splits: Splits) -> int:
    return _SPLIT_BYTES[splits.input] * sum(tree.tree.splits for tree in sums.trees)


def _in_turns(forest: Forest, file: str) -> Sequence[Tree]:
    """Return the trees so that those of one sum each take turns: 0, 1, 2, 0, 1, 2. Raises ForestError."""
    if forest.outputs == 1 or forest.trees[0].values.shape[1] > 1:
        return forest.trees
    groups = [[tree for tree in forest.trees if tree.output == output] for output in range(forest.outputs)]
    if len({len(group) for group in groups}) != 1:
        raise ForestError("its classes have different numbers of trees", file, "train it again")
    return [tree for turn in zip(*groups, strict=True) for tree in turn]


def _smallest(sums: Sums, splits: Splits, file: str) -> Laid:
    """Return the layout of the fewest bytes. Raises ForestError."""
    found = []
    # A step to the child that does not follow takes some four instructions more, a mirrored slot three.
    pays = 4 * sum(spared_turns(tree.tree) for tree in sums.trees) > 3 * len(splits.slots)
    for format_ in _formats(splits):
        for top in (_tops(splits), None) if pays else (None,):
            try:
                found.append(lay_out(sums.trees, format_, len(splits.slots), top))
            except (DoesNotFitError, RecursionError):
                continue
            break
    if not found:
        raise ForestError("its trees are too large for the formats of nodes", file, "train it with a smaller max_depth")
    return min(found, key=lambda laid: len(laid.data))


def _formats(splits: Splits) -> Sequence[Format]:
    return (HALVES, WIDE) if splits.is_wide else (BYTES, HALVES, WIDE)


def _tops(splits: Splits) -> list[int]:
    """Return what each slot's mirrored value is counted from."""
    if splits.input is Input.FLOAT32:
        return [slot.most for slot in splits.slots]
    return [-1 if splits.input is Input.INT16 else 255] * len(splits.slots)
