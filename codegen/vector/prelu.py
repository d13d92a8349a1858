"""Lower PRELU with constant slopes to two straight lines per lane.

One line takes max(x, zero point) and the other min(x, zero point). One of their two results is the output's zero point,
so an XOR of both and of that zero point is the other one. As in `lines`, a byte is the upper half of a word w, and

    output = saturate((w * high + (w * low >> 15) + rest - 32768 * coarse) >> (shift + 8))

is proved equal to tflite-micro's output for every input of its side.
"""

from __future__ import annotations

import math
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.lower import Call, Struct, Table
from gossamer.codegen.lower.calls import Field
from gossamer.codegen.lower.fixedpoint import rescale
from gossamer.codegen.lower.requantize import Ints
from gossamer.codegen.vector.assembly import NoKernelError, Routine
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.each import words
from gossamer.codegen.vector.places import Ends, Sized
from gossamer.codegen.vector.scalars import InlineRoutine, borrowed, factor_of, words_table
from gossamer.codegen.vector.schedule import fused

_WORD: Final = 32767
_LINE_BYTES: Final = 8 * LANES  # of the constants of one side: four vectors per eight lanes
_COMMON_BYTES: Final = 3 * LANES + _LINE_BYTES  # ahead of the negative sides
_PERIOD_MOST: Final = 128  # vectors until the slopes repeat
_BENDS: Final = (0, *(sign << power for power in range(0, 16, 2) for sign in (1, -1)))  # to try on a slope's last bits

_Line = tuple[int, int, int, int]  # low, rest, high, coarse


def lower_prelu(call: Call, _: Ends) -> Sized:
    """Write the routine of PRELU. Raises NoKernelError."""
    (source, slope), shape = call.inputs, call.outputs[0].shape
    if slope.data is None or source.size != call.outputs[0].size:
        raise NoKernelError("its slopes are computed, or its input is repeated")
    varying = np.trim_zeros(np.array(slope.shape) - 1, "f").size  # axes from the first along which slopes differ
    pattern = np.broadcast_to(
        slope.data.reshape(slope.shape[len(slope.shape) - varying :]), shape[len(shape) - varying :]
    )
    period = min(math.lcm(pattern.size, LANES) // LANES, -(-source.size // LANES))
    if period > _PERIOD_MOST:
        raise NoKernelError(f"its slopes repeat only after {period * LANES:,} elements")
    slopes = np.resize(pattern.astype(np.int64) - slope.zero_point, period * LANES).tolist()
    shift, positive, negatives = _fit_sides(call, set(slopes))
    zero_points = (bytes([call.parameters.number(name) & 255]) * LANES for name in ("zero_point0", "zero_point"))
    lanes = np.array([positive] * LANES + [negatives[each] for each in slopes], "<i2").reshape(-1, LANES // 2, 4)
    constants = words([-_WORD - 1]) + b"".join(zero_points) + lanes.transpose(0, 2, 1).tobytes()
    fields: dict[str, Field] = {
        "compute": _routine(period),
        "constants": Table(np.frombuffer(constants, np.int8), "constants"),
        "shift": words_table([shift]),
        "count": source.size,
        "period": period,
        "first_bytes": _COMMON_BYTES,
        "step_bytes": _LINE_BYTES,
    }
    struct = Struct("gs_q8_vector_prelu_t", fields)
    in_place = tuple(position for position in call.in_place if position == 0)
    made = replace(
        call,
        kernel="gs_q8_vector_prelu",
        parameters=struct,
        inputs=(source,),
        in_place=in_place,
        reads_past=2 * LANES,
    )
    return lambda _: made


def _fit_sides(call: Call, slopes: set[int]) -> tuple[int, _Line, dict[int, _Line]]:
    """Return a shift, the line of the positive side, and that of the negative side for each slope."""
    zero_point, out_zero_point = map(call.parameters.number, ("zero_point0", "zero_point"))

    def side(x: Ints, times: int, factor: tuple[int, int], shift: int) -> _Line | None:
        outputs = np.clip(rescale((x - zero_point) * times, *factor) + out_zero_point, -128, 127)
        return _fit(256 * x, outputs, times * factor[0] * 2.0 ** (factor[1] - 31), shift)

    for shift in range(14, -1, -1):
        positive = side(np.arange(zero_point, 128, dtype=np.int64), 1, factor_of(call), shift)
        negatives = {}
        for each in slopes if positive else ():
            line = side(np.arange(-128, zero_point + 1, dtype=np.int64), each, factor_of(call, "slope_"), shift)
            if line is None:
                break
            negatives[each] = line
        if positive and len(negatives) == len(slopes):
            return shift, positive, negatives
    raise NoKernelError("no linear functions reproduce its outputs")


def _fit(inputs: Ints, outputs: Ints, slope: float, shift: int) -> _Line | None:
    """Find constants that turn each word into its output; `slope` is outputs per 256 words."""
    for bend in _BENDS:
        factor = round(slope * 2.0 ** (shift + 15)) + bend
        high = factor + (1 << 14) >> 15
        if abs(high) > _WORD:
            return None
        low = factor - (high << 15)
        missing = (outputs << shift + 8) - inputs * high - (inputs * low >> 15)
        least = int(missing.max(where=outputs > -128, initial=-_WORD << 15))
        greatest = int((missing + (1 << shift + 8) - 1).min(where=outputs < 127, initial=_WORD << 15))
        if least <= greatest:
            offset = (least + greatest) // 2
            coarse = offset + (1 << 14) >> 15
            return low, offset - (coarse << 15), high, -coarse  # the first two add up to less than a word
    return None


def _routine(period: int) -> Routine:
    """Write a gs_q8_vector_prelu_fn; a5 points to the negative side of the next vector."""
    r = InlineRoutine("gs_q8_vector_prelu_fn")
    r.ops("l32i a3, a3, 0", "ssai 15", "ee.vld.128.ip q6, a2, 16", "ee.vld.128.ip q7, a2, 16")
    with borrowed(r, 3) as (first, end, left):
        r.add(first, _COMMON_BYTES - 2 * LANES, "a2")
        r.add(end, period * _LINE_BYTES, first)
        with r.loop("a7"):
            body = Routine(r.ctype)
            body.ops("ee.ld.128.usar.ip q5, a4, 16", "ee.vld.128.ip q2, a4, 0", "ee.src.q q5, q5, q2")
            body.op("ee.vld.128.ip", "q4", "a2", LANES)
            for bound, constants in ("max", "a2"), ("min", "a5"):
                body.ops(f"ee.v{bound}.s8 q1, q5, q7", "ee.zero.q q0", "ee.vzip.8 q0, q1")
                for x in "q0", "q1":
                    load2, load3 = (f"ee.vld.128.ip {vector}, {constants}, 16" for vector in ("q2", "q3"))
                    body.ops(load2, load3, f"ee.vmul.s16 q2, {x}, q2", "ee.vadds.s16 q2, q2, q3", load3)
                    body.ops("ee.mov.s16.qacc q2", load2, f"ee.vmulas.s16.qacc {x}, q3", "ee.vmulas.s16.qacc q2, q6")
                    body.op("ee.srcmb.s16.qacc", x, "a3", 0)
                body.ops("ee.vunzip.8 q0, q1", "ee.xorq q4, q4, q1")
            r.lines += fused(body.lines)
            r.ops("ee.vst.128.ip q4, a6, 16", f"sub {left}, {end}, a5", f"moveqz a5, {first}, {left}")
            r.add("a2", -LANES - _LINE_BYTES)
    return r
