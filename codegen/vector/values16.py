"""Lower functions of one or two int16 values, and conversions between int8 and int16, to routines of eight lanes."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.ir import DType
from gossamer.codegen.lower import Call, Struct, Table
from gossamer.codegen.lower.calls import Field
from gossamer.codegen.vector.assembly import NoKernelError
from gossamer.codegen.vector.places import Ends, Sized
from gossamer.codegen.vector.scalars import InlineRoutine, factor_of
from gossamer.codegen.vector.scaling16 import GREATEST, LANES, LEAST, RESULT, Constants, Lane, Scaler, rounded_twice
from gossamer.codegen.vector.schedule import fused

_READS_PAST: Final = 32
_RUN_LEAST: Final = 4  # elements that follow each other
_ADD_SHIFT: Final = 15  # to the left, before the terms of a sum are scaled
_HALF: Final = 1 << 30  # as a multiplier
_INPUTS: Final = (("q0", "a3"), ("q1", "a4"))

_Sum = Callable[[Constants, Scaler], None]
"""Write what sets QACC from the inputs in q0 and q1."""


def lower_product(call: Call, _: Ends) -> Sized:
    """Write the routine of MUL. Raises NoKernelError."""
    _check_centred(call)

    def multiply(constants: Constants, _: Scaler) -> None:
        constants.routine.ops("ee.zero.qacc", "ee.vmulas.s16.qacc q0, q1")

    lane = rounded_twice(*factor_of(call), 0, (LEAST * GREATEST, LEAST * LEAST))
    return _call(call, multiply, lane, *map(call.parameters.number, ("least", "greatest")))


def lower_sum(call: Call, _: Ends) -> Sized:
    """Write the routine of ADD or SUB. Raises NoKernelError.

    The input with the greater scale is shifted to the left by 14 bits; only the other one is rounded.
    """
    _check_centred(call)
    terms = [factor_of(call, f"{name}.") for name in ("term0", "term1")]
    exact = terms.index((_HALF, 0))
    signs = 1, -1 if call.kernel == "gs_q8_sub16" else 1
    multiplier, right = terms[1 - exact]
    shifted = rounded_twice(multiplier, -right, 0, (LEAST << _ADD_SHIFT, GREATEST << _ADD_SHIFT))
    rounded = replace(shifted, factor=shifted.factor << _ADD_SHIFT)

    def add(constants: Constants, scaler: Scaler) -> None:
        scaler.scale({f"q{1 - exact}": 0}, [rounded if signs[1 - exact] > 0 else -rounded] * LANES)
        constants.routine.op("ee.vmulas.s16.qacc", f"q{exact}", constants.load(signs[exact] << _ADD_SHIFT - 1))

    multiplier, right = factor_of(call, "sum.")
    lane = rounded_twice(multiplier, -right, 0, (-(1 << 30), (1 << 30) - 1))
    return _call(call, add, lane, *map(call.parameters.number, ("least", "greatest")))


def lower_rectifier(call: Call, _: Ends) -> Sized:
    """Write the routine of RELU or RELU6. Raises NoKernelError."""
    multipliers, shifts = map(call.parameters.numbers, ("multipliers", "shifts"))
    if multipliers[1]:
        raise NoKernelError("it takes int16, and has a slope below 0")
    lane = rounded_twice(multipliers[0], shifts[0], 0, (LEAST, GREATEST))
    return _call(call, _take, lane, 0, call.parameters.number("greatest"))


def lower_conversion(call: Call, _: Ends) -> Sized:
    """Write the routine of QUANTIZE between int8 and int16; int32 stays portable. Raises NoKernelError."""
    (source,), (output,) = call.inputs, call.outputs
    if not {source.dtype, output.dtype} <= {DType.INT8, DType.INT16}:
        return lambda _: call
    given, made = np.iinfo(source.dtype.numpy), np.iinfo(output.dtype.numpy)
    lane = rounded_twice(*factor_of(call), -source.zero_point, (given.min, given.max), output.zero_point)
    return _call(call, _take, lane, made.min, made.max)


def _take(constants: Constants, scaler: Scaler) -> None:
    scaler.start()
    constants.routine.op("ee.vmulas.s16.qacc", "q0", constants.load(1))


def _check_centred(call: Call) -> None:
    if any(tensor.zero_point for tensor in (*call.inputs, *call.outputs)):
        raise NoKernelError("it takes int16 with a zero point")


def _nest(call: Call) -> list[tuple[int, ...]]:
    """Return the counts of the loops, and each input's steps in bytes. Raises NoKernelError."""
    size = call.inputs[0].dtype.numpy.itemsize
    if len(call.inputs) == 1:
        return [(1, 1, 1, call.outputs[0].size), (0, 0, 0, size)]
    dims, *steps = (call.parameters.numbers(f"nest.{name}") for name in ("dims", "step0", "step1"))
    if dims[3] < _RUN_LEAST:
        raise NoKernelError(f"only {dims[3]} of its elements are contiguous")
    return [dims, *(tuple(size * step for step in own) for own in steps)]


def _call(call: Call, set_qacc: _Sum, lane: Lane, least: int, greatest: int) -> Sized:
    """Write the routine, and make its call.

    gs_q8_vector_each16_fn: a2 constants, a3 and a4 inputs, a5 out, a6 count.
    """
    nest, out_bytes = _nest(call), call.outputs[0].dtype.numpy.itemsize
    r = InlineRoutine("gs_q8_vector_each16_fn")
    constants = Constants(r)
    scaler = Scaler(constants, [lane] * LANES)
    with r.loop("a6"):
        begin = len(r.lines)
        r.op("mov", constants.address, "a2")
        for (vector, address), steps in zip(_INPUTS, nest[1:], strict=False):
            _load(constants, vector, address, steps[3])
        set_qacc(constants, scaler)
        scaler.finish(least, greatest)
        if out_bytes == 1:
            r.ops(f"ee.vunzip.8 {RESULT}, q0", f"ee.vst.l.64.ip {RESULT}, a5, {LANES}")
        else:
            r.op("ee.vst.128.ip", RESULT, "a5", 2 * LANES)
        r.lines[begin:] = fused(r.lines[begin:])
    fields: dict[str, Field] = {"compute": r, "constants": Table(constants.table, "constants"), "out_bytes": out_bytes}
    fields |= dict(zip(("nest.dims", "nest.step0", "nest.step1"), nest, strict=False))
    kernel = "gs_q8_vector_map16" if len(call.inputs) == 1 else "gs_q8_vector_pairs16"
    made = replace(call, kernel=kernel, parameters=Struct("gs_q8_vector_each16_t", fields), reads_past=_READS_PAST)
    return lambda _: made


def _load(constants: Constants, vector: str, address: str, step: int) -> None:
    """Load eight elements as int16, from any address. They are `step` bytes apart: 2, 1 for int8, or 0 for the same."""
    r = constants.routine
    if step == 0:
        r.ops(f"ee.vldbc.8.ip {vector}, {address}, 1", f"ee.vldbc.8 q2, {address}", f"addi {address}, {address}, -1")
        r.op("ee.vzip.8", vector, "q2")
        return
    r.ops(f"ee.ld.128.usar.ip {vector}, {address}, 16", f"ee.vld.128.ip q2, {address}, 0")
    r.op("ee.src.q", vector if step == 2 else "q2", vector, "q2")
    if step == 1:  # into the upper bytes, and then shifted down by SAR
        r.ops(f"addi {address}, {address}, -{LANES}", f"ee.zero.q {vector}", f"ee.vzip.8 {vector}, q2")
        r.op("ee.vmul.s16", vector, vector, constants.load(1))
