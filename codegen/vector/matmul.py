"""Lower BATCH_MATMUL, whose two factors may both be computed.

A tile of columns is copied to aligned rows in the scratch, then multiplied with every row. With zero points p and q,
sum((x - p)(y - q)) = sum(x y) - q sum(x) - p (sum(y) - terms q); the two plain sums are products with a row of ones.
"""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from typing import Final

import numpy as np

from gossamer.codegen.lower import Call, Struct, Table
from gossamer.codegen.lower.calls import Field
from gossamer.codegen.vector.assembly import Routine
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.dots import READS_PAST, Dots
from gossamer.codegen.vector.moves import Loop, move
from gossamer.codegen.vector.places import Ends, Sized, round_up
from gossamer.codegen.vector.scalars import InlineRoutine, borrowed, factor_of, repeated, rescale

_TILE_BYTES_LEAST: Final = 512  # that a tile may take even if the arena has nothing free


def lower_matmul(call: Call, _: Ends) -> Sized:
    """Write the routine of a tile, as wide as the scratch allows. Raises NoKernelError."""
    given = call.parameters
    columns, dots = given.number("columns.lines"), Dots(given.number("terms"))
    widths = [width for width in range(1, columns + 1) if columns % width == 0]

    @cache
    def with_tiles_of(width: int) -> Call:
        mask = np.where(np.arange(LANES) <= (dots.terms - 1) % LANES, -1, 0).astype(np.int8)
        numbers = np.array([given.number("multiplier"), dots.terms * given.number("columns.zero_point"), 0, 0], "<i4")
        constants = mask.tobytes() + numbers.tobytes() + dots.padded(np.ones(dots.terms, np.int64)) + bytes(READS_PAST)
        fields: dict[str, Field] = {
            "multiply": _routine(call, dots, width),
            "constants": Table(np.frombuffer(constants, np.int8), "constants"),
            "row_starts": given.fields["rows.starts"],
            "column_starts": given.fields["columns.starts"],
            "products": given.number("products"),
            "rows": given.number("rows.lines"),
            "columns": columns,
            "column_step": given.number("columns.line_step"),
            "tile": width,
        }
        struct, scratch = Struct("gs_q8_vector_matmul_t", fields), _scratch_bytes(dots, width)
        return replace(
            call, kernel="gs_q8_vector_matmul", parameters=struct, scratch_bytes=scratch, reads_past=READS_PAST
        )

    with_tiles_of(columns)  # the widest has the longest loops, so only it can be refused

    def within(limit: int) -> Call:
        fitting = [width for width in widths if _scratch_bytes(dots, width) <= max(limit, _TILE_BYTES_LEAST)]
        return with_tiles_of(max(fitting, default=1))

    return within


def _scratch_bytes(dots: Dots, width: int) -> int:
    """Count the tile, a word per column, and a stage for one row."""
    return width * dots.row_bytes + round_up(4 * width) + dots.row_bytes + READS_PAST


def _routine(call: Call, dots: Dots, width: int) -> Routine:
    """Multiply the rows at a3 with the columns at a4, to a5; a2 has the constants, a6 the scratch and a7 its stage."""
    given, r = call.parameters, InlineRoutine("gs_q8_vector_matmul_fn")
    terms, words_at = dots.terms, width * dots.row_bytes
    line_step, term_step = given.number("columns.line_step"), given.number("columns.term_step")
    if term_step == 1:
        move(r, "a6", "a4", [Loop(width, line_step, dots.row_bytes)], terms, 1)
    else:
        move(r, "a6", "a4", [Loop(width, line_step, dots.row_bytes), Loop(terms, term_step, 1)], 1, 1)
    r.add("a7", words_at + round_up(4 * width), "a6")
    r.op("addi", "a4", "a2", 2 * LANES)
    dots.load(r, "a4", "a7")
    word, total = r.register(), r.register()

    def rewind() -> None:
        r.op("mov", "a4", "a6")
        r.add(word, words_at, "a6")

    rewind()
    with borrowed(r, 2) as (centre, factor):
        r.ops(f"l32i {centre}, a2, {LANES + 4}", f"movi {factor}, {-given.number('rows.zero_point')}")
        with repeated(r, width):
            dots.multiply(r, total, "a4", "a7")
            r.ops(f"sub {total}, {total}, {centre}", f"mull {total}, {total}, {factor}")
            r.ops(f"s32i {total}, {word}, 0", f"addi {word}, {word}, 4")
    start, multiplier = r.register(), r.register()
    r.op("l32i", multiplier, "a2", LANES)
    with repeated(r, given.number("rows.lines")):
        row_step = given.number("rows.term_step")
        if row_step != 1:
            move(r, "a7", "a3", [Loop(terms, row_step, 1)], 1, 1)
        dots.load(r, "a3" if row_step == 1 else "a7", "a7", mask="a2")
        r.op("addi", "a4", "a2", 2 * LANES)
        dots.multiply(r, start, "a4", "a7")
        r.ops(f"movi {total}, {-given.number('columns.zero_point')}", f"mull {start}, {start}, {total}")
        rewind()
        with repeated(r, width):
            dots.multiply(r, total, "a4", "a7")
            with borrowed(r, 1) as (own,):
                r.ops(f"l32i {own}, {word}, 0", f"addi {word}, {word}, 4", f"add {own}, {own}, {start}")
                r.op("add", total, total, own)
            rescale(r, total, multiplier, factor_of(call), terms * 255 * 255, given.number("zero_point"))
            r.ops(f"clamps {total}, {total}, 7", f"s8i {total}, a5, 0", "addi a5, a5, 1")
        r.add("a3", given.number("rows.line_step"))
        r.add("a5", given.number("columns.lines") - width)
    return r
