"""Lower functions of two int8 values, softmax, and conversions from and to float32."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Mapping, Sequence
from math import prod

import numpy as np

from gossamer.codegen.ir import DType, FusedOptions, Operator, OperatorError, SoftmaxOptions, Tensor
from gossamer.codegen.lower import q31
from gossamer.codegen.lower.calls import Call, Field, Lowered, Struct, Table, lowers
from gossamer.codegen.lower.fixedpoint import quantize_multiplier, rescale, split_multiplier
from gossamer.codegen.lower.quantized import (
    DIFFERENCE_BITS,
    EXTREME,
    as_member,
    centred,
    clamp,
    factor,
    int8,
    integers,
    is_wide,
    quantized,
    same_shape,
)
from gossamer.codegen.lower.tables import requantize, table_call
from gossamer.codegen.lower.wide import softmax16

Pair = Callable[[int, int], int]

_PRODUCT_BITS = 16  # of two differences of int8
_ADD_SHIFT = 20  # to the left, before the terms of a sum are scaled
_WIDE_ADD_SHIFT = 15  # of int16
_SQUARED_SHIFT = 7  # before the terms of a squared difference are scaled; that is then below 2^30
_NEST = 4  # loops of gs_q8_nest_t
_SOFTMAX_BITS = 5  # before the binary point of its differences
_SOFTMAX_DEPTH_MAX = 4095


def _call(operator: Operator, kernel: str, ctype: str, fields: Mapping[str, Field], pair: Pair) -> Lowered:
    """Call a kernel of two inputs, or look up what depends on one value only."""
    x, y, output = operator.input(0), operator.input(1), operator.output
    if is_wide(operator):
        struct = Struct(ctype, {**nest_fields(operator, x.shape, y.shape, output), **fields})
        return Call(operator, f"{kernel}16", struct, (x, y), (output,))
    if x is y:
        return table_call(operator, x, lambda value: pair(value, value))
    if y.data is not None and y.size == 1 and x.size == output.size:
        return table_call(operator, x, lambda value: pair(value, int(operator.constant(1).reshape(-1)[0])))
    if x.data is not None and x.size == 1 and y.size == output.size:
        return table_call(operator, y, lambda value: pair(int(operator.constant(0).reshape(-1)[0]), value))
    struct = Struct(ctype, {**nest_fields(operator, x.shape, y.shape, output), **fields})
    return Call(operator, kernel, struct, (x, y), (output,), in_place=whole_inputs(operator))


def whole_inputs(operator: Operator) -> tuple[int, ...]:
    """List which of two inputs are neither constant nor repeated: the output may take their place."""
    inputs = enumerate((operator.input(0), operator.input(1)))
    return tuple(i for i, tensor in inputs if tensor.data is None and tensor.size == operator.output.size)


def nest_fields(operator: Operator, x: Sequence[int], y: Sequence[int], output: Tensor) -> dict[str, Field]:
    """Return the members of a gs_q8_nest_t for two inputs of these shapes."""
    dims, step0, step1 = broadcast_loops(operator, (x, y), output)
    return {"nest.dims": dims, "nest.step0": step0, "nest.step1": step1}


def broadcast_loops(operator: Operator, shapes: Sequence[Sequence[int]], output: Tensor) -> list[tuple[int, ...]]:
    """Return the counts of four loops, then each input's steps; neighbouring axes that broadcast alike are merged."""
    rank = max(map(len, shapes))
    axes = list(zip(*((1,) * (rank - len(shape)) + tuple(shape) for shape in shapes), strict=True))
    if any(len({*axis} - {1}) > 1 for axis in axes):
        raise OperatorError(operator, "the inputs' shapes are incompatible", "convert the model again")
    same_shape(operator, output, [min({*axis} - {1}, default=1) for axis in axes])
    groups = itertools.groupby((axis for axis in axes if {*axis} != {1}), lambda axis: [n == 1 for n in axis])
    sizes = [tuple(map(prod, zip(*group, strict=True))) for _, group in groups]
    if len(sizes) > _NEST:
        raise OperatorError(
            operator, f"broadcasting takes more than {_NEST} nested loops", "repeat one input by a Tile or by hand"
        )
    sizes = [(1,) * len(shapes)] * (_NEST - len(sizes)) + sizes
    return [tuple(map(max, sizes)), *map(_steps, zip(*sizes, strict=True))]


def _steps(dims: Sequence[int]) -> tuple[int, ...]:
    """Say how far an index moves a dense tensor's pointer; a broadcast one does not, except that of a run of one."""
    steps = [prod(dims[place + 1 :]) if size > 1 else 0 for place, size in enumerate(dims)]
    return tuple(steps)


def _operands(operator: Operator) -> tuple[Tensor, Tensor, Tensor]:
    """Return both inputs and the output: of int8, or of int16 with zero points of 0."""
    x, y, output = (centred(operator, tensor) for tensor in (operator.input(0), operator.input(1), operator.output))
    return x, y, output


@lowers("ADD", "SUB")
def _add(operator: Operator) -> Lowered:
    x, y, output = (integers(operator, tensor) for tensor in (operator.input(0), operator.input(1), operator.output))
    shift = _WIDE_ADD_SHIFT if is_wide(operator) else _ADD_SHIFT
    least, greatest = clamp(operator, operator.options_as(FusedOptions).activation, output)
    terms = [_below_one(operator, real) for real in _sum_factors(x, y, output, shift)]
    sign = 1 if operator.kind == "ADD" else -1

    def pair(p: int, q: int) -> int:
        first = rescale((p - x.zero_point) << _ADD_SHIFT, *terms[0])
        second = rescale((q - y.zero_point) << _ADD_SHIFT, *terms[1])
        return max(least, min(greatest, rescale(first + sign * second, *terms[2]) + output.zero_point))

    fields = {"least": least, "greatest": greatest, **_term_fields((x, y, output), terms)}
    return _call(operator, f"gs_q8_{operator.kind.lower()}", "gs_q8_add_t", fields, pair)


@lowers("SQUARED_DIFFERENCE")
def _squared_difference(operator: Operator) -> Lowered:
    x, y, output = _operands(operator)
    common = 2 * float(max(x.scale, y.scale))
    terms = [_below_one(operator, float(tensor.scale) / common) for tensor in (x, y)]
    shift = 0 if is_wide(operator) else _SQUARED_SHIFT
    terms.append(factor(operator, common * common / ((1 << 2 * shift) * float(output.scale)), 30))

    def pair(p: int, q: int) -> int:
        first = rescale((p - x.zero_point) << _SQUARED_SHIFT, *terms[0])
        second = rescale((q - y.zero_point) << _SQUARED_SHIFT, *terms[1])
        return rescale((first - second) ** 2, *terms[2]) + output.zero_point

    fields = _term_fields((x, y, output), terms)
    return _call(operator, "gs_q8_squared_difference", "gs_q8_squared_difference_t", fields, pair)


def _term_fields(tensors: Sequence[Tensor], terms: Sequence[tuple[int, int]]) -> dict[str, Field]:
    """Return the three members of type gs_q8_term_t."""
    fields: dict[str, Field] = {}
    for name, tensor, (multiplier, shift) in zip(("term0", "term1", "sum"), tensors, terms, strict=True):
        fields |= {
            f"{name}.zero_point": tensor.zero_point,
            f"{name}.multiplier": multiplier,
            f"{name}.shift": -shift,
        }
    return fields


def _sum_factors(x: Tensor, y: Tensor, output: Tensor, left: int) -> tuple[float, float, float]:
    """Return what the shifted inputs and their sum are multiplied by."""
    common = 2 * float(max(x.scale, y.scale))
    return float(x.scale) / common, float(y.scale) / common, common / ((1 << left) * float(output.scale))


def _below_one(operator: Operator, real: float) -> tuple[int, int]:
    multiplier, shift = quantize_multiplier(real)
    if not 0 < real < 1 or shift > 0:
        raise OperatorError(operator, f"integers would be multiplied by {real:g}", EXTREME)
    return multiplier, shift


@lowers("MUL")
def _mul(operator: Operator) -> Lowered:
    x, y, output = (integers(operator, tensor) for tensor in (operator.input(0), operator.input(1), operator.output))
    least, greatest = clamp(operator, operator.options_as(FusedOptions).activation, output)
    real = float(x.scale) * float(y.scale) / float(output.scale)
    multiplier, shift = factor(operator, real, 2 * _PRODUCT_BITS - 1 if is_wide(operator) else _PRODUCT_BITS)

    def pair(p: int, q: int) -> int:
        product = rescale((p - x.zero_point) * (q - y.zero_point), multiplier, shift)
        return max(least, min(greatest, product + output.zero_point))

    fields: dict[str, Field] = {
        **_zero_points(x, y, output),
        "multiplier": multiplier,
        "shift": shift,
        "least": least,
        "greatest": greatest,
    }
    return _call(operator, "gs_q8_mul", "gs_q8_mul_t", fields, pair)


@lowers("DIV")
def _div(operator: Operator) -> Lowered:
    x, y, output = (int8(operator, tensor) for tensor in (operator.input(0), operator.input(1), operator.output))
    if y.data is not None and (y.data == y.zero_point).any():
        raise OperatorError(operator, "it divides by a constant that is rounded to 0", "multiply by its inverse")
    least, greatest = clamp(operator, operator.options_as(FusedOptions).activation, output)
    multiplier, shift = factor(operator, float(x.scale) / (float(y.scale) * float(output.scale)), DIFFERENCE_BITS)
    fields = nest_fields(operator, x.shape, y.shape, output) | _zero_points(x, y, output)
    fields |= {"multiplier": multiplier, "shift": shift, "least": least, "greatest": greatest}
    return Call(
        operator, "gs_q8_div", Struct("gs_q8_mul_t", fields), (x, y), (output,), in_place=whole_inputs(operator)
    )


@lowers("PRELU")
def _prelu(operator: Operator) -> Lowered:
    x, output = centred(operator, operator.input(0)), centred(operator, operator.output)
    slope, bits = int8(operator, operator.input(1)), _bits(x)
    multiplier, shift = factor(operator, float(x.scale) / float(output.scale), bits)
    below = factor(operator, float(x.scale) * float(slope.scale) / float(output.scale), bits + DIFFERENCE_BITS)

    def pair(p: int, q: int) -> int:
        d = p - x.zero_point
        value = rescale(d, multiplier, shift) if d >= 0 else rescale(d * (q - slope.zero_point), *below)
        return value + output.zero_point

    fields: dict[str, Field] = {
        **_zero_points(x, slope, output),
        "multiplier": multiplier,
        "shift": shift,
        "slope_multiplier": below[0],
        "slope_shift": below[1],
    }
    return _call(operator, "gs_q8_prelu", "gs_q8_prelu_t", fields, pair)


def _zero_points(x: Tensor, y: Tensor, output: Tensor) -> dict[str, Field]:
    return {"zero_point0": x.zero_point, "zero_point1": y.zero_point, "zero_point": output.zero_point}


@lowers("MAXIMUM", "MINIMUM")
def _extreme(operator: Operator) -> Lowered:
    _operands(operator)  # whatever their scales are, the integers are compared
    better = max if operator.kind == "MAXIMUM" else min
    fields: dict[str, Field] = {"flip": 0 if operator.kind == "MAXIMUM" else -1}
    return _call(operator, "gs_q8_extreme", "gs_q8_extreme_t", fields, lambda p, q: better(p, q))


@lowers("SOFTMAX")
def _softmax(operator: Operator) -> Lowered:
    if is_wide(operator):
        return softmax16(operator)
    source = int8(operator, operator.input(0))
    to_int16 = operator.output.dtype is DType.INT16
    output = quantized(operator, operator.output, DType.INT16 if to_int16 else DType.INT8)
    same_shape(operator, output, source.shape)
    steps, zero_point = (65536, -32768) if to_int16 else (256, -128)
    # TensorFlow Lite Micro takes it for this scale if it is near.
    if abs(float(output.scale) * steps - 1) > (0.001 if to_int16 else 0) or output.zero_point != zero_point:
        raise OperatorError(
            operator,
            f"the output has scale {output.scale:g} and zero point {output.zero_point}, not 1/{steps} and {zero_point}",
            "convert the model again",
        )
    fields = _softmax_fields(operator, float(np.float32(operator.options_as(SoftmaxOptions).beta)))
    kernel, in_place = ("gs_q8_softmax_to16", ()) if to_int16 else ("gs_q8_softmax", (0,))
    return Call(operator, kernel, Struct("gs_q8_softmax_t", fields), (source,), (output,), in_place=in_place)


@lowers("LOG_SOFTMAX")
def _log_softmax(operator: Operator) -> Lowered:
    source, output = int8(operator, operator.input(0)), int8(operator, operator.output)
    if (float(output.scale), output.zero_point) != (1 / 16, 127):
        found = f"scale {output.scale:g} and zero point {output.zero_point}"
        raise OperatorError(operator, f"the output has {found}, not 1/16 and 127", "convert the model again")
    fields = as_member("softmax", _softmax_fields(operator, 1.0))
    multiplier, shift = _exponent_factor(operator, float(source.scale))
    back_multiplier, back_shift = split_multiplier((1 << 31 - shift) / multiplier)
    fields |= {"multiplier": multiplier, "shift": shift, "back_multiplier": back_multiplier, "back_shift": back_shift}
    return Call(
        operator, "gs_q8_log_softmax", Struct("gs_q8_log_softmax_t", fields), (source,), (output,), in_place=(0,)
    )


def _softmax_fields(operator: Operator, beta: float) -> dict[str, Field]:
    source = operator.input(0)
    depth = source.shape[-1] if source.shape else 1
    if not 1 <= depth <= _SOFTMAX_DEPTH_MAX:
        raise OperatorError(
            operator, f"a row has {depth} elements, not 1..{_SOFTMAX_DEPTH_MAX}", "split the classes, or drop the layer"
        )
    exps = _exps(operator, beta * float(source.scale))
    return {"exps": Table(exps, "table"), "levels": exps.size, "rows": source.size // depth, "depth": depth}


def _exponent_factor(operator: Operator, step: float) -> tuple[int, int]:
    """Return the multiplier and the shift that turn a difference of inputs into an exponent in Q5."""
    real = min(step * (1 << (31 - _SOFTMAX_BITS)), (1 << 31) - 1.0)
    if not real > 1:
        raise OperatorError(operator, f"a step of the input changes its exponent by {step:g}", EXTREME)
    return split_multiplier(real)


def _exps(operator: Operator, step: float) -> np.ndarray[tuple[int], np.dtype[np.int32]]:
    """Work out e^(-i * step) in Q0 for as many i as count; a difference of int8 is at most 255."""
    multiplier, shift = _exponent_factor(operator, step)
    radius = ((1 << _SOFTMAX_BITS) - 1 << 31 - _SOFTMAX_BITS) >> shift
    levels = min(radius, 255) + 1
    return np.array([q31.exp(rescale(-i, multiplier, shift), _SOFTMAX_BITS) for i in range(levels)], np.int32)


@lowers("QUANTIZE")
def _quantize(operator: Operator) -> Lowered:
    source, output = operator.input(0), operator.output
    if source.dtype is DType.FLOAT32:
        return _convert(operator, "gs_q8_quantize", output)
    if {source.dtype, output.dtype} <= {DType.INT8, DType.UINT8}:
        return requantize(operator)
    return _requantize_wide(operator)


def _requantize_wide(operator: Operator) -> Lowered:
    """Lower QUANTIZE between integers of which one has more than 8 bits."""
    source, output = operator.input(0), operator.output
    if not {source.dtype, output.dtype} <= {DType.INT8, DType.INT16, DType.INT32}:
        raise OperatorError(
            operator, f"it turns {source.dtype.value} into {output.dtype.value}", "use int8, or float32, between"
        )
    same_shape(operator, output, source.shape)
    for tensor in (source, output):
        quantized(operator, tensor, tensor.dtype)
    bits = 1 if source.dtype is DType.INT32 else _bits(source) + 1  # int32 has none to spare, and wraps
    multiplier, shift = factor(operator, float(source.scale) / float(output.scale), bits)
    fields: dict[str, Field] = {
        "count": source.size,
        "in_zero_point": source.zero_point,
        "multiplier": multiplier,
        "shift": shift,
        "zero_point": output.zero_point,
        "in_bytes": _bits(source) // 8,
        "out_bytes": _bits(output) // 8,
    }
    return Call(operator, "gs_q8_requantize", Struct("gs_q8_requantize_t", fields), (source,), (output,))


def _bits(tensor: Tensor) -> int:
    return 8 * tensor.dtype.numpy.itemsize


@lowers("DEQUANTIZE")
def _dequantize(operator: Operator) -> Lowered:
    if operator.output.dtype is not DType.FLOAT32:
        raise OperatorError(operator, f"the output is {operator.output.dtype.value}, not float32", "convert again")
    is_unsigned = operator.input(0).dtype is DType.UINT8
    return _convert(operator, "gs_q8_dequantize_unsigned" if is_unsigned else "gs_q8_dequantize", operator.input(0))


def _convert(operator: Operator, kernel: str, quantized_end: Tensor) -> Call:
    source, output = operator.input(0), operator.output
    if quantized_end.dtype is DType.INT16:
        kernel += "16"
    others = (DType.INT16, DType.UINT8) if quantized_end is source else (DType.INT16,)
    quantized(operator, quantized_end, quantized_end.dtype if quantized_end.dtype in others else DType.INT8)
    same_shape(operator, output, source.shape)
    fields: dict[str, Field] = {
        "scale": float(quantized_end.scale),
        "zero_point": quantized_end.zero_point,
        "count": source.size,
    }
    return Call(operator, kernel, Struct("gs_q8_convert_t", fields), (source,), (output,))
