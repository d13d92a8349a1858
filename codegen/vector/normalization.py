"""Write the routines of a group normalization.

Its statistics are sums of floats whose order counts, so they are scalar, at one instruction per cycle. The vector unit
then applies each channel's line twice, a little too low and a little too high. Where both give the same output, the
floats do too; gs_q8_normalize.h computes the rare other elements with floats.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from gossamer.codegen.lower import Call, Struct
from gossamer.codegen.lower.calls import Field
from gossamer.codegen.vector.assembly import NoKernelError, Routine
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.places import Ends, Sized
from gossamer.codegen.vector.scalars import InlineRoutine, repeated
from gossamer.codegen.vector.schedule import fused

_RUN_MOST: Final = 64  # channels of a group, which are unrolled
_UNROLLED: Final = 8  # elements of a loop, where pixels have fewer
_OFFSET_MOST: Final = 255  # of l8ui
# The steps of one element. a3 is the input, a5 its zero point, f0 its scale, f1 the mean, and f2 the sum.
_REAL: Final = ("l8ui a6, a3, {}", "sext a7, a6, 7", "sub a2, a7, a5", "float.s f3, a2, 0", "mul.s f4, f3, f0")
_SUM: Final = (*_REAL, "add.s f2, f2, f4")
_SQUARES: Final = (*_REAL, "sub.s f5, f4, f1", "mul.s f6, f5, f5", "add.s f2, f2, f6")
_VECTORS: Final = 5  # of gs_q8_normalize_lanes_t


def lower_normalization(call: Call, ends: Ends) -> Sized:
    """Add the routines to the portable call. Raises NoKernelError."""
    pixels, groups, run = map(call.parameters.number, ("pixels", "groups", "run"))
    walk = (pixels * run, 1, 1) if 1 in (groups, pixels) else (pixels, run, groups * run)
    if walk[1] > _RUN_MOST:
        raise NoKernelError(f"its groups have more than {_RUN_MOST} channels")
    fields: dict[str, Field] = {"sum": _sum(_SUM, *walk), "sum_squares": _sum(_SQUARES, *walk)}
    if ends.source_aligned and ends.output_aligned:
        period = math.lcm(LANES, groups * run)
        fields |= {"apply": _apply(period), "period": period}
    made = replace(call, parameters=Struct(call.parameters.ctype, {**call.parameters.fields, **fields}))
    return lambda _: made


def _sum(stages: Sequence[str], pixels: int, run: int, step: int) -> Routine:
    """Pass `run` elements of each pixel through the stages.

    Each turn does one stage of as many elements as there are stages, the last stage first. So every result is used a
    whole turn after it was begun, which is longer than a float takes.
    gs_q8_normalize_sum_fn: a2 the input's scale and zero point, a3 in, a4 value.
    """
    r = InlineRoutine("gs_q8_normalize_sum_fn")
    r.ops("lsi f0, a2, 0", "l32i a5, a2, 4", "lsi f1, a4, 0", "movi a6, 0", "wfr f2, a6")
    count, base = pixels * run, 0  # base: the element's offset that a3 points to

    def advance(to: int) -> None:
        nonlocal base
        r.add("a3", to - base)
        base = to

    def turns(numbers: range) -> None:
        for number in numbers:
            offset = number // run * step + number % run
            if number < count and offset - base > _OFFSET_MOST:
                advance(offset)
            busy = [stage for age, stage in enumerate(stages) if 0 <= number - age < count]
            r.ops(*(stage.format(offset - base) for stage in reversed(busy)))

    filled, body = len(stages) - 1, max(1, _UNROLLED // run) * run
    repeats = max(0, count - filled) // body
    turns(range(filled))
    if repeats:
        begun = base
        with repeated(r, repeats):
            turns(range(filled, filled + body))
            advance(begun + body // run * step)
        base = begun + repeats * body // run * step
    turns(range(filled + repeats * body, count + filled))
    r.op("ssi", "f2", "a4", 0)
    return r


def _apply(period: int) -> Routine:
    """Apply the lines of 16 lanes to vectors that are `period` bytes apart.

    gs_q8_normalize_apply_fn: a2 lanes, a3 in, a4 out, a5 count, a6 shift, a7 least.
    """
    r = InlineRoutine("gs_q8_normalize_apply_fn")
    step, differs = r.register(), r.register()
    again, differing = r.label(), r.label()
    r.load(step, period)
    # q5 is -32768 in every lane. With the shift in SAR it turns 256 * x into -x.
    r.ops(
        f"movi {differs}, -128",
        f"s8i {differs}, a1, 0",
        "ee.vldbc.8 q2, a1",
        "ee.zero.q q5",
        "ee.vzip.8 q5, q2",
        "ssai 23",
    )
    r.ops("s8i a7, a1, 0", "addi a6, a6, -8", "ee.zero.accx")  # the upper byte of a saturated lane is an output
    r.lines.append(f"{again}:")
    begin = len(r.lines)
    r.ops(f"ee.vld.128.xp q1, a3, {step}", "ee.zero.q q0", "ee.vzip.8 q0, q1")
    order = [half * _VECTORS + at for half in range(2) for version in range(2) for at in (version, 2, 3, 4)]
    steps = iter(LANES * (after - at) for at, after in itertools.pairwise((*order, 0)))
    for wide, low in (("q0", "q3"), ("q1", "q4")):
        r.op("ee.vmul.s16", "q2", wide, "q5")
        for result in (low, wide):
            r.ops(f"ee.vld.128.ip q6, a2, {next(steps)}", f"ee.vld.128.ip q7, a2, {next(steps)}")
            r.ops("ee.mov.s16.qacc q6", "ee.vmulas.s16.qacc q7, q5")
            r.ops(f"ee.vld.128.ip q6, a2, {next(steps)}", f"ee.vld.128.ip q7, a2, {next(steps)}")
            r.ops(f"ee.vmulas.s16.qacc q6, {wide}", "ee.vmulas.s16.qacc q7, q2", f"ee.srcmb.s16.qacc {result}, a6, 0")
    r.ops("ee.vunzip.8 q3, q4", "ee.vunzip.8 q0, q1", "ee.vldbc.8 q2, a1", "ee.vmax.s8 q4, q4, q2")
    r.ops("ee.vmax.s8 q1, q1, q2", "ee.xorq q2, q1, q4", "ee.vmulas.s8.accx q2, q2", f"rur.accx_0 {differs}")
    r.lines[begin:] = fused(r.lines[begin:])
    r.ops(f"bnez {differs}, {differing}", f"ee.vst.128.xp q4, a4, {step}", "addi a5, a5, -1", f"bnez a5, {again}")
    r.lines.append(f"{differing}:")
    r.add("a2", 2 * _VECTORS * LANES)
    r.ops(f"ee.vst.128.ip q4, a2, {LANES}", "ee.vst.128.ip q1, a2, 0", "mov a2, a5")
    return r
