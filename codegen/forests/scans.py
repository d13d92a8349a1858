"""Write an index of boxes as one stream of vectors, and the scan through it: in C, and for the vector unit.

A group of blocks is their rows of bounds, then their values as four digits from -128 to 127 in base 256: the highest
digit of each block, then the next. A rank r is kept as r - 128 and a bound b as 127 - b, so their sum is negative
exactly where r <= b, also when it saturates. Sums wrap around, and end where the trees' sums do.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import Final

import numpy as np

from gossamer.codegen.forests.boxes import GROUP, LANES, STEP_MOST, Block, Index
from gossamer.codegen.forests.c_text import CTYPES, assembly, on_chip, table
from gossamer.codegen.forests.slots import each_slot, write_slots
from gossamer.codegen.forests.splits import Input, Splits

_DIGITS: Final = 4


def write_scans(index: Index, splits: Splits, input_: Input, *, has_vectors: bool) -> Iterator[str]:
    """Write the index and scan, which adds the boxes that hold a sample to the sums."""
    yield f"enum {{ SLOTS = {len(splits.slots)}, SUMS = {len(index.blocks)}, LANES = {LANES}, GROUP = {GROUP} }};"
    yield ""
    yield "/* For each group of blocks: rows of bounds, then the digits of what the boxes add. */"
    yield from table("_Alignas(16) int8_t boxes", _stream(index))
    yield from on_chip(_by_vectors(index), _by_lanes(index)) if has_vectors else _by_lanes(index)
    yield from write_slots(splits)
    yield f"static void scan(const {CTYPES[input_]} *x, int32_t *sums)"
    yield "{"
    yield "    int8_t v[2 * SLOTS];"
    yield from each_slot(splits, "v[2 * i] = (int8_t)(value - 128);", "v[2 * i + 1] = (int8_t)(127 - value);")
    yield "    add_boxes(v, (uint32_t *)sums);"
    yield "}"
    yield ""


def _groups(blocks: Sequence[Block]) -> Iterator[Sequence[Block]]:
    return (blocks[start : start + GROUP] for start in range(0, len(blocks), GROUP))


def _stream(index: Index) -> Iterator[int]:
    for group in _groups([block for blocks in index.blocks for block in blocks]):
        yield from (127 - np.concatenate([block.bounds for block in group])).flat  # ty: ignore[invalid-yield]
        raised = np.concatenate([block.values for block in group]) + 0x80808080
        for digit in reversed(range(_DIGITS)):
            yield from (raised >> 8 * digit & 0xFF) - 128
    yield from [0] * LANES  # the vector unit loads one ahead


def _by_lanes(index: Index) -> Iterator[str]:
    plan = []
    for blocks in index.blocks:
        plan += [len(blocks) // GROUP, *(number for block in blocks for number in (len(block.sides), *block.sides))]
    yield "/* For each sum how many groups; for each of their blocks how many rows, and what each row bounds. */"
    yield from table(f"uint{8 if max(plan) < 256 else 16}_t plan", plan)
    yield """\
static void add_boxes(const int8_t *v, uint32_t *sums)
{
    const int8_t *row = boxes;
    for (int i = 0, at = 0; i < SUMS; ++i) {
        for (int groups = plan[at++]; groups; --groups) {
            uint8_t outside[GROUP * LANES] = {0};
            uint32_t sum = 0;
            for (int block = 0; block < GROUP; ++block) {
                for (int rows = plan[at++]; rows; --rows) {
                    const int value = v[plan[at++]];
                    for (int lane = 0; lane < LANES; ++lane) {
                        outside[block * LANES + lane] |= value + *row++ >= 0;
                    }
                }
            }
            for (int digit = 0; digit < 4; ++digit) {
                sum <<= 8;
                for (int box = 0; box < GROUP * LANES; ++box, ++row) {
                    const int32_t part = outside[box] ? 0 : *row;
                    sum += (uint32_t)part;
                }
            }
            sums[i] += sum;
        }
    }
}
"""


def _by_vectors(index: Index) -> Iterator[str]:
    yield "static void add_boxes(const int8_t *v, uint32_t *sums)"
    yield "{"
    yield "    const int8_t *row = boxes;"
    scratch = "side", "sum", "part", "t"
    yield from assembly(_instructions(index), read={"v": "v"}, changed=("row", "sums"), scratch=scratch)
    yield "}"
    yield ""


def _instructions(index: Index) -> Iterator[str]:
    """q0 to q3 get -1 for each box that holds the sample, else 0; q4 is the next row, q6 all 0 and q7 all -1."""
    yield from ("ee.zero.q q6", "ee.notq q7, q6", "ee.vld.128.ip q4, %[row], 16")
    for blocks in index.blocks:
        yield "l32i %[sum], %[sums], 0"
        for group in _groups(blocks):
            for number, block in enumerate(group):
                yield from _compare(block.sides, f"q{number}")
            yield "call0 .Ladd%="
        yield from ("s32i %[sum], %[sums], 0", "addi %[sums], %[sums], 4")
    yield from ("j .Lend%=", ".balign 4", ".Ladd%=:")
    for digit in range(_DIGITS):
        yield "ee.zero.accx"
        yield from (f"ee.vmulas.s8.accx.ld.ip q4, %[row], 16, q{number}, q4" for number in range(GROUP))
        if digit:
            yield from ("slli %[part], %[part], 8", "rur.accx_0 %[t]", "add %[part], %[part], %[t]")
        else:
            yield "rur.accx_0 %[part]"
    yield from ("sub %[sum], %[sum], %[part]", "ret", ".Lend%=:")


def _compare(sides: Sequence[int], inside: str) -> Iterator[str]:
    if not sides:  # it has no values either
        return
    yield _point(sides[0])
    for number, (side, following) in enumerate(pairwise([*sides, sides[-1]])):
        if following - side <= STEP_MOST:
            yield f"ee.vldbc.8.ip q5, %[side], {following - side}"
        else:
            yield from ("ee.vldbc.8 q5, %[side]", _point(following))
        yield "ee.vadds.s8.ld.incp q4, %[row], q5, q5, q4"
        yield f"ee.vmax.s8 {inside}, {inside if number else 'q7'}, q5"
    yield f"ee.vmin.s8 {inside}, {inside}, q6"


def _point(side: int) -> str:
    """The assembler adds an addmi where the number needs one: a movi would load a constant, which may lie too far."""
    return f"addi %[side], %[v], {side}"
