"""Lower functions of one value or two to routines for the vector unit."""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import Final

import numpy as np

from gossamer.codegen.ir import DType
from gossamer.codegen.lower import Call, Struct, Table
from gossamer.codegen.lower.calls import Field
from gossamer.codegen.lower.fixedpoint import rescale, split_multiplier
from gossamer.codegen.lower.requantize import Ints
from gossamer.codegen.vector import each, lines
from gossamer.codegen.vector.assembly import NoKernelError, Routine
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.places import Ends, Sized

_READS_PAST: Final = 2 * LANES
_RUN_LEAST: Final = 4  # elements that follow each other
_REPEATED_BYTES_MOST: Final = 512  # of a constant that is repeated to make runs longer
# Rough cycles: to start a run, to copy an output that is not stored as a vector, and to read a byte from flash.
_RUN_CYCLES, _COPY_CYCLES, _FLASH_CYCLES = 90, 2, 8
_BYTES: Final = np.arange(-128, 128, dtype=np.int64)
_ADD_SHIFT: Final = 20  # to the left, before the terms of a sum are scaled


def lower_map(call: Call, _: Ends) -> Sized:
    """Write the routine of a function of one value: a straight line, rounded and clamped, or a look into a table."""
    table = call.parameters.fields["table"]
    assert isinstance(table, Table)
    outputs, words = table.values.astype(np.int64), 256 * _BYTES
    is_unsigned, flips = (tensor.dtype is DType.UINT8 for tensor in (call.inputs[0], call.outputs[0]))
    if is_unsigned:
        outputs, words = np.roll(outputs, 128), _BYTES + 128
    if flips:
        outputs = outputs % 256 - 128
    slope = _slope(outputs)
    found = None if slope is None else lines.fit([words], [slope * (256 if is_unsigned else 1)], outputs)
    if found is None and call.operator.kind == "QUANTIZE" and not is_unsigned:
        found = _two_sides(call, outputs)
    dims = (1, 1, 1, call.parameters.number("count"))
    if found is None:
        by_byte = Table(np.roll(table.values, 128), "table")
        return _made(call, "gs_q8_vector_map", each.look_up(), by_byte, {"nest.dims": dims})
    sides = [-256 * call.inputs[0].zero_point, 1, found.below] if found.below else []
    constants = each.words([*found.lows, *found.highs, *found.offset, *sides])
    return _call(
        call,
        "gs_q8_vector_map",
        partial(each.line, is_unsigned=is_unsigned, has_sides=bool(sides)),
        constants,
        outputs,
        found.shift,
        {"nest.dims": dims},
        flips,
    )


def _two_sides(call: Call, outputs: Ints) -> lines.Line | None:
    """Find the line of a coarser scale, whose halves go away from the zero point."""
    source, output = call.inputs[0], call.outputs[0]
    ratio = float(source.scale) / float(output.scale)
    _, left = split_multiplier(ratio)
    is_below = np.where(_BYTES < source.zero_point, 1, 0)
    rounding = -left if left < 0 and is_below.any() else 0
    return lines.fit_sides(256 * _BYTES, ratio / 256, outputs, is_below, rounding)


def _slope(outputs: Ints) -> float | None:
    """Return the middle of the slopes of all lines that give a table of 256 outputs, or None if there is none."""
    least, greatest = outputs.min(), outputs.max()
    if least == greatest:
        return 0.0
    low, high = np.where(outputs > least, outputs, -np.inf), np.where(outputs < greatest, outputs + 1, np.inf)
    first, second = np.triu_indices(len(outputs), 1)
    distance = second - first
    steepest = float(((high[second] - low[first]) / distance).min())
    flattest = float(((low[second] - high[first]) / distance).max())
    if flattest >= steepest:
        return None
    if math.isinf(steepest):
        steepest = flattest + 1
    if math.isinf(flattest):
        flattest = steepest - 1
    return (flattest + steepest) / 2


def lower_sum(call: Call, _: Ends) -> Sized:
    """Write the routine of ADD or SUB. Raises NoKernelError."""
    terms, slopes = [], []
    for name in ("term0", "term1"):
        zero_point, multiplier, right = (
            call.parameters.number(f"{name}.{field}") for field in ("zero_point", "multiplier", "shift")
        )
        terms.append(rescale((_BYTES - zero_point) << _ADD_SHIFT, multiplier, -right))
        slopes.append(multiplier * 2.0 ** (_ADD_SHIFT - 31 - right))
    if call.kernel == "gs_q8_sub":
        terms[1], slopes[1] = -terms[1], -slopes[1]
    multiplier, right = call.parameters.number("sum.multiplier"), call.parameters.number("sum.shift")
    sums = (terms[0][:, np.newaxis] + terms[1]).reshape(-1)
    outputs = _clamped(call, rescale(sums, multiplier, -right) + call.parameters.number("sum.zero_point"))
    words = [256 * np.repeat(_BYTES, 256), 256 * np.tile(_BYTES, 256)]
    found = lines.fit(words, [slope * multiplier * 2.0 ** (-31 - right) for slope in slopes], outputs)
    if found is None:
        raise NoKernelError("no sum of linear functions reproduces its outputs")
    constants = each.words([*found.lows, *found.highs, *found.offset])
    call = _with_longer_runs(call)
    return _call(call, "gs_q8_vector_pairs", each.sum_of_lines, constants, outputs, found.shift, _nest(call))


def lower_product(call: Call, _: Ends) -> Sized:
    """Write the routine of MUL. Raises NoKernelError."""
    zero_points = call.parameters.number("zero_point0"), call.parameters.number("zero_point1")
    ends = np.multiply.outer(*(np.array([-128 - zero_point, 127 - zero_point]) for zero_point in zero_points))
    products = np.arange(int(ends.min()), int(ends.max()) + 1, dtype=np.int64)
    middle = (int(ends.min()) + int(ends.max())) // 2
    multiplier, left = call.parameters.number("multiplier"), call.parameters.number("shift")
    outputs = _clamped(call, rescale(products, multiplier, left) + call.parameters.number("zero_point"))
    slope = multiplier * 2.0 ** (left - 31)
    found = lines.fit_sides(products - middle, slope, outputs, np.where(products < 0, 1, 0), max(0, -left))
    if found is None:
        raise NoKernelError("no linear function of the products reproduces its outputs")
    center = [-middle, 1 << each.PRODUCT_SHIFT]
    zeros = [-128 * zero_point for zero_point in zero_points]
    numbers = [1 << 14, *zeros, *center, *found.lows, *found.highs, *found.offset, middle, 1, found.below]
    call = _with_longer_runs(call)
    return _call(call, "gs_q8_vector_pairs", each.product, each.words(numbers), outputs, found.shift, _nest(call))


def _clamped(call: Call, outputs: Ints) -> Ints:
    return np.clip(outputs, call.parameters.number("least"), call.parameters.number("greatest"))


def _with_longer_runs(call: Call) -> Call:
    """Repeat a constant that is the same for every pixel, so that one run covers several pixels."""
    *outer, pixels, run = call.parameters.numbers("nest.dims")
    for position, constant in enumerate(call.inputs):
        own, other = f"nest.step{position}", f"nest.step{1 - position}"
        steps, other_steps = call.parameters.numbers(own), call.parameters.numbers(other)
        if constant.data is None or steps[2:] != (0, 1) or other_steps[2:] != (run, 1):
            continue
        times = _repeats(constant.size, pixels, run, call.outputs[0].size)
        data = np.tile(constant.data.reshape(-1, run), times)
        inputs = list(call.inputs)
        inputs[position] = replace(constant, shape=data.shape, data=data)
        nest = {
            "nest.dims": (*outer, pixels // times, run * times),
            own: (steps[0] * times, steps[1] * times, 0, 1),
            other: (*other_steps[:2], run * times, 1),
        }
        parameters = Struct(call.parameters.ctype, {**call.parameters.fields, **nest})
        return replace(call, inputs=tuple(inputs), parameters=parameters)
    return call


def _repeats(constant_bytes: int, pixels: int, run: int, outputs: int) -> int:
    """Return the number of pixels per run that takes the fewest cycles."""

    def cycles(times: int) -> tuple[bool, int]:
        copied = outputs if run * times % LANES else 0
        total = _RUN_CYCLES * outputs // (run * times) + _COPY_CYCLES * copied + _FLASH_CYCLES * constant_bytes * times
        return run * times < _RUN_LEAST, total

    most = max(1, _REPEATED_BYTES_MOST // constant_bytes)
    return min((times for times in range(1, most + 1) if pixels % times == 0), key=cycles)


def _nest(call: Call) -> dict[str, tuple[int, ...]]:
    """Return the loops over both inputs. Raises NoKernelError: what follows each other is too short."""
    nest = {name: call.parameters.numbers(name) for name in ("nest.dims", "nest.step0", "nest.step1")}
    run = nest["nest.dims"][3]
    if run < _RUN_LEAST:
        raise NoKernelError(f"only {run} of its elements are contiguous")
    if nest["nest.step0"][3] != 1 or nest["nest.step1"][3] != 1:
        raise NoKernelError("an input repeats single elements")
    return nest


def _call(
    call: Call,
    kernel: str,
    write: Callable[[each.End], Routine],
    constants: bytes,
    outputs: Ints,
    shift: int,
    nest: dict[str, tuple[int, ...]],
    flips: bool = False,
) -> Sized:
    least, greatest = int(outputs.min()), int(outputs.max())
    end = each.End((least, greatest) != (-128, 127), flips)
    for byte in (least, greatest) * end.clamps + (-128,) * flips:
        constants += bytes([byte & 255]) * LANES
    more: dict[str, Field] = {"shift": Table(np.array([shift], np.int32), "shift"), **nest}
    return _made(call, kernel, write(end), Table(np.frombuffer(constants, np.int8), "constants"), more)


def _made(call: Call, kernel: str, routine: Routine, constants: Table, more: Mapping[str, Field]) -> Sized:
    struct = Struct("gs_q8_vector_each_t", {"compute": routine, "constants": constants, **more})
    made = replace(call, kernel=kernel, parameters=struct, scratch_bytes=0, reads_past=_READS_PAST)
    return lambda _: made
