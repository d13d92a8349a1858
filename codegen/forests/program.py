"""Turn a forest into tables, ready to be written as C.

A forest becomes a `table` that a loop walks, `code` with one comparison per split, or an `index` (boxes.py). For a
random forest classifier, the layout `auto` combines table and code, in about 8 bytes per split, or 14 with float input.
Other models become code if it fits the ESP32-S3's instruction cache, and otherwise a table. To meet a limit on the
flash, `auto` generates less code, or a table.

For the ESP32-S3, assembly is written for random forest classifiers with integer input, and for other trees up to depth
4 where the index is estimated to be smaller and faster. The report's line `code` says which form was chosen.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from math import inf
from typing import Final

from gossamer.codegen.forests.boxes import LANES, Index, index_boxes
from gossamer.codegen.forests.branches import can_branch
from gossamer.codegen.forests.coarse import Coarse, coarsen
from gossamer.codegen.forests.layout import (
    BYTES,
    HALVES,
    LINE_BYTES,
    WIDE,
    DoesNotFitError,
    Format,
    Laid,
    lay_out,
    spared_turns,
)
from gossamer.codegen.forests.mixing import Mixed, all_walked, mix
from gossamer.codegen.forests.slots import slot_instructions
from gossamer.codegen.forests.splits import Input, Splits, split
from gossamer.codegen.forests.sums import Sums, add_up
from gossamer.codegen.forests.tally import tally_bytes, tally_pays
from gossamer.codegen.forests.trees import Forest, ForestError, Tree, one_class_a_leaf
from gossamer.codegen.forests.xtensa.fitting import assemble
from gossamer.codegen.forests.xtensa.paths import Paths
from gossamer.codegen.program import Target


class Layout(StrEnum):
    """How a forest lies in flash."""

    AUTO = "auto"  # of a random forest the frequent paths as code, the rest as table; else by its size
    TABLE = "table"  # nodes, in blocks of a cache line; the smallest
    CODE = "code"  # comparisons; the fastest where the cache holds them
    INDEX = "index"  # boxes, compared 16 at a time; for many shallow trees on the vector unit


# Bytes of a comparison in code for the ESP32-S3, with its share of leaves.
_SPLIT_BYTES: Final = {Input.FLOAT32: 24, Input.INT16: 17, Input.INT8: 11, Input.UINT8: 11}
_CODE_BYTES_MOST: Final = 16 << 10  # as much as the chip's cache for instructions holds
_JUMP_BYTES: Final = 112 << 10  # of one function: a jump reaches 128 KB
_INDEX_BYTES_MOST: Final = 224 << 10  # of its code: a load of a constant reaches 256 KB
_INDEX_DEPTH_MOST: Final = 4  # an index of deeper trees is not worth trying


@dataclass(frozen=True)
class ForestSettings:
    """Say how to write a forest."""

    name: str = "model"
    input: Input = Input.FLOAT32
    flash_limit_bytes: int | None = None
    layout: Layout = Layout.AUTO
    target: Target = Target.PORTABLE
    votes: bool = False  # each tree of a random forest votes for one class, which is another model

    def __post_init__(self) -> None:
        """Take the command line's words, too. Raises ForestError."""
        for field, kind in ("input", Input), ("layout", Layout), ("target", Target):
            given = getattr(self, field)
            if given not in list(kind):
                raise ForestError(f"there is no {field} {given!r}", "ForestSettings", f"choose of {', '.join(kind)}")
            object.__setattr__(self, field, kind(given))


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
    index: Index | None = None  # in place of code and table
    paths: Paths | None = None  # what the ESP32-S3 runs in place of the C

    def tables(self) -> list[tuple[str, int]]:
        """List the constant tables: what is in them, and their bytes."""
        if self.paths:
            return [("nodes and leaves", len(self.paths.table))]
        if self.index:
            boxes = [("bounds", LANES * (self.index.rows + 1)), ("values", 4 * LANES * self.index.block_count)]
            if self.settings.target is Target.PORTABLE:  # else they are part of the code
                boxes.append(("sides", self.index.rows + self.index.block_count))
            return [*boxes, *self._slot_tables()]
        values = "leaf values", _value_bytes(self.sums, self.coarse)
        trees = "trees", (6 if self.has_bounds else 2) * (len(self.forest.trees) - self.coded_trees)
        if self.mixed:
            rows = [("nodes", len(self.mixed.laid.data)), values, ("thresholds", self.mixed.thresholds.nbytes), trees]
            return [row for row in rows if row[1]]
        if not self.laid:
            return [values] if self.sums.class_bits else []
        return [row for row in (("nodes", len(self.laid.data)), values, *self._slot_tables(), trees) if row[1]]

    def _slot_tables(self) -> list[tuple[str, int]]:
        features = [(slot.feature, slot.most) for slot in self.splits.slots]
        thresholds = 4 * sum(dict(features).values())
        if thresholds:
            return [("thresholds", thresholds), ("features", 8 * len(features))]
        return [("features", len(features))]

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
        if self.paths:
            return self.paths.code_bytes
        if self.index:
            return self.index.code_bytes if self.settings.target is Target.ESP32S3 else 0
        if self.has_tally:
            return _code_bytes(self.sums, self.splits) + tally_bytes(self.sums)
        if self.mixed:
            return self.mixed.code_bytes
        return 0 if self.laid else _code_bytes(self.sums, self.splits)

    @property
    def blocks(self) -> float | None:
        """Return the cache lines that all trees touch, on average of the training data; None for a compiler's code."""
        if self.paths:
            return sum(self.paths.blocks)
        if self.index:
            return (self.flash_bytes + self.code_bytes) / LINE_BYTES
        return self.laid.blocks() if self.laid else None

    @property
    def flash_bytes(self) -> int:
        """Count the bytes of all constant tables, without code."""
        return sum(size for _, size in self.tables())


def compile_forest(forest: Forest, settings: ForestSettings | None = None, file: str = "estimator") -> ForestProgram:
    """Turn thresholds and leaves into integers and lay the nodes out. Raises ForestError."""
    settings = settings or ForestSettings()
    limit = settings.flash_limit_bytes
    if settings.votes:
        forest = one_class_a_leaf(forest, file)
    forest = replace(forest, trees=_in_turns(forest, file))
    if settings.layout is Layout.INDEX:
        program = _indexed(forest, settings, file)
    else:
        splits = split(forest, settings.input, file)
        sums = add_up(forest, splits)
        program = _arranged(ForestProgram(forest, settings, file, splits, sums, None, coarse=coarsen(sums)))
        if settings.target is Target.ESP32S3:
            better = _assembled(program) or _better_index(program)
            program = better if better and (limit is None or better.flash_bytes <= limit) else program
    if limit is not None and program.flash_bytes > limit:
        parts = ", ".join(f"{name} {size:,}" for name, size in program.tables())
        what = f"the constants take {program.flash_bytes:,} bytes of flash, the limit is {limit:,}: {parts}"
        raise ForestError(what, file, "raise --flash-limit, or train fewer or shallower trees")
    return program


def _arranged(plain: ForestProgram) -> ForestProgram:
    """Decide what of a forest is code and what is table. Raises ForestError."""
    forest, splits, layout = plain.forest, plain.splits, plain.settings.layout
    limit = inf if plain.settings.flash_limit_bytes is None else plain.settings.flash_limit_bytes
    code = plain
    # Only of trees that vote on a class so many splits are seldom met that a table of them costs little time.
    if forest.votes and len(forest.trees) > 1 and can_branch(splits):
        both = code = replace(plain, sums=plain.sums.cheapest_first())
        most = {Layout.AUTO: _CODE_BYTES_MOST, Layout.CODE: _JUMP_BYTES, Layout.TABLE: 0}[layout]
        if tally_pays(code.sums) and code.code_bytes < most and code.code_bytes + tally_bytes(code.sums) <= most:
            both = replace(code, mixed=all_walked(code.sums, splits), has_tally=True)
        elif layout is Layout.AUTO:
            both = replace(code, mixed=mix(code.sums, splits, _value_bytes(code.sums, code.coarse)))
        if both.mixed and both.flash_bytes + both.code_bytes <= limit:
            return both
    is_code = _is_code(layout, plain.sums, splits, plain.file)
    if is_code and (layout is Layout.CODE or code.flash_bytes + code.code_bytes <= limit):
        return code
    table = replace(plain, laid=_smallest(plain.sums, splits, plain.file))
    return code if is_code and table.flash_bytes > limit else table  # the limit refuses only constants


def _assembled(portable: ForestProgram) -> ForestProgram | None:
    """Add assembly for the chip, if it serves this forest."""
    forest, settings = portable.forest, portable.settings
    if not forest.votes or portable.has_tally or len(forest.trees) == 1:
        return None
    if forest.outputs == 1 and settings.layout is not Layout.AUTO:  # the C's table is smaller, its code faster
        return None
    limit = {Layout.TABLE: 0, Layout.AUTO: settings.flash_limit_bytes or inf, Layout.CODE: None}[settings.layout]
    paths = assemble(portable.sums.cheapest_first(), portable.splits, limit)
    return replace(portable, paths=paths) if paths else None


def _indexed(forest: Forest, settings: ForestSettings, file: str) -> ForestProgram:
    """Write a forest as an index of boxes. Raises ForestError."""
    splits = split(forest, Input.FLOAT32 if settings.input is Input.INT16 else settings.input, file)
    if splits.is_wide:
        what = f"a feature has {max(slot.most for slot in splits.slots):,} different thresholds, an index takes 255"
        raise ForestError(what, file, "leave out --layout")
    sums = add_up(forest, splits)
    index = index_boxes(sums)
    if index.code_bytes > _INDEX_BYTES_MOST:
        raise ForestError("its trees are too large for an index", file, "leave out --layout")
    return ForestProgram(forest, settings, file, splits, sums, None, index=index)


def _better_index(walked: ForestProgram) -> ForestProgram | None:
    """Return the index, if the layout is left open and it takes less flash and fewer instructions."""
    trees, settings = walked.splits.trees, walked.settings
    if settings.layout is not Layout.AUTO or max(tree.depth for tree in trees) > _INDEX_DEPTH_MOST:
        return None
    try:
        found = _indexed(walked.forest, settings, walked.file)
    except ForestError:
        return None
    is_smaller = found.flash_bytes + found.code_bytes < walked.flash_bytes + walked.code_bytes
    return found if is_smaller and _instructions(found) < _instructions(walked) else None


def _instructions(program: ForestProgram) -> float:
    """Estimate a prediction on the ESP32-S3."""
    splits = program.splits
    if program.index:
        return slot_instructions(splits) + program.index.instructions
    nodes = sum(float(tree.visits().sum()) for tree in splits.trees)
    if program.laid:
        return slot_instructions(splits) + 5.5 * nodes + 15 * len(splits.trees)
    return (3.5 if splits.input is Input.FLOAT32 else 2.3) * nodes


def _value_bytes(sums: Sums, coarse: Coarse | None) -> int:
    return (2 if coarse else 4) * len(sums.values)


def _is_code(layout: Layout, sums: Sums, splits: Splits, file: str) -> bool:
    """Tell whether a forest is written as comparisons. Raises ForestError: it was asked for, and cannot be."""
    is_possible = can_branch(splits)
    if layout is Layout.CODE and not is_possible:
        raise ForestError("it takes 0 for a missing value, or is too deep for code", file, "leave out --layout")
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
            except DoesNotFitError, RecursionError:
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
