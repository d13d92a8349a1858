"""Lower operators of int16 activations, as models of type 16x8 have them; their weights are int8."""

from __future__ import annotations

import math
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.ir import (
    Activation,
    ConvOptions,
    DenseOptions,
    DType,
    LeakyOptions,
    Operator,
    OperatorError,
    SoftmaxOptions,
    Tensor,
)
from gossamer.codegen.lower.calls import Call, Field, Lowered, Struct, Table, as_int8
from gossamer.codegen.lower.fixedpoint import quantize_multiplier, split_multiplier
from gossamer.codegen.lower.quantized import DAMAGED, EXTREME, clamp, factor, quantized, same_quantization, same_shape
from gossamer.codegen.lower.weights import check_elements, factors, read_weights
from gossamer.codegen.lower.windows import check_windows, member_fields, place_windows

_SHIFTS: Final = range(-31, 8)  # of a multiplier of 16 bits
_UNIT: Final = 2.0**-15  # of what the curves give


def layer16(operator: Operator) -> Lowered:
    """Lower a convolution, its transpose, or a dense layer, which is one of single pixels. Raises OperatorError."""
    is_transposed = operator.kind == "TRANSPOSE_CONV"
    source_at, bias_at = (2, 3) if is_transposed else (0, 2)
    source, output = _symmetric(operator, operator.input(source_at)), _symmetric(operator, operator.output)
    is_dense, is_deep = operator.kind == "FULLY_CONNECTED", operator.kind == "DEPTHWISE_CONV_2D"
    bias = operator.optional(bias_at)
    is_narrow = bias is not None and bias.dtype is DType.INT32 and not (is_deep or is_transposed)
    if bias is not None and not is_narrow and bias.dtype is not DType.INT64:
        raise OperatorError(operator, f"the bias ({bias.name}) is {bias.dtype.value}, not int64", "convert again")
    weights = read_weights(operator, 1, bias_at, axis=3 if is_deep else 0, rank=2 if is_dense else 4)
    check_elements(operator, source, output)
    values, options = weights.values, operator.options
    if isinstance(options, DenseOptions):
        values = values.reshape(len(values), 1, 1, -1)
        image, options = (
            (source.size // values.shape[3], 1, 1, values.shape[3]),
            ConvOptions(activation=options.activation),
        )
    else:
        image = (source.shape[0], source.shape[1], source.shape[2], source.shape[3])
    assert isinstance(options, ConvOptions)
    if is_deep:
        values = np.moveaxis(values, 3, 0)
        values = values.reshape(len(values), *values.shape[2:4], 1)
    groups = image[3] // values.shape[3]
    pairs = [split_multiplier(float(real)) for real in factors(source, weights, output)]
    if any(shift not in _SHIFTS for _, shift in pairs):
        raise OperatorError(operator, "sums would be shifted further than there are bits", EXTREME)
    least, greatest = clamp(operator, options.activation, output)
    fields: dict[str, Field] = {
        "weights": as_int8(values, "weights"),
        "bias": Table(weights.bias, "bias"),
        "multipliers": Table(np.array([multiplier for multiplier, _ in pairs], np.int32), "multipliers"),
        "shifts": Table(np.array([shift for _, shift in pairs], np.int8), "shifts"),
        "narrow": int(is_narrow),
        "groups": groups,
        "rows": len(values) // groups,
        "channels": values.shape[3],
        "images": image[0],
        **_places(operator, (output.shape if is_transposed else image)[1:3], values.shape[1:3], options),
        "least": least,
        "greatest": greatest,
    }
    kernel = "gs_q8_transpose_conv16" if is_transposed else "gs_q8_conv16"
    return Call(operator, kernel, Struct("gs_q8_conv16_t", fields), (source,), (output,))


def _symmetric(operator: Operator, tensor: Tensor) -> Tensor:
    if quantized(operator, tensor, DType.INT16).zero_point:
        raise OperatorError(operator, f"the zero point of {tensor.name} is not 0", "convert the model again")
    return tensor


def _places(
    operator: Operator, sizes: tuple[int, ...], taps: tuple[int, ...], options: ConvOptions
) -> dict[str, Field]:
    along = place_windows(options, sizes, taps)
    check_windows(operator, *along)
    return member_fields(along, "", "in_")


def rectify16(operator: Operator) -> Lowered:
    """Lower RELU, RELU6 and LEAKY_RELU. Raises OperatorError."""
    source, output = _symmetric(operator, operator.input(0)), _symmetric(operator, operator.output)
    slope = float(np.float32(operator.options.alpha)) if isinstance(operator.options, LeakyOptions) else 0.0
    if slope < 0:
        raise OperatorError(operator, f"the slope is {slope:g}", "train with a slope above 0")
    greatest = 32767
    if operator.kind == "RELU6":
        same_quantization(operator, source, output)
        _, greatest = clamp(operator, Activation.RELU6, output)
    sides = [factor(operator, float(source.scale) * gain / float(output.scale), 16) for gain in (1, slope)]
    multipliers, shifts = zip(*sides, strict=True)
    fields: dict[str, Field] = {"count": source.size, "multipliers": multipliers, "shifts": shifts}
    struct = Struct("gs_q8_rectify16_t", fields | {"greatest": greatest})
    return Call(operator, "gs_q8_rectify16", struct, (source,), (output,), in_place=(0,))


def curve16(operator: Operator) -> Lowered:
    """Lower LOGISTIC and TANH. Raises OperatorError."""
    source, output = _symmetric(operator, operator.input(0)), _symmetric(operator, operator.output)
    same_shape(operator, output, source.shape)
    if output.scale != _UNIT:
        raise OperatorError(operator, f"the scale of {output.name} is {output.scale:g}, not 2^-15", DAMAGED)
    fraction, exponent = math.frexp(float(source.scale))
    left = exponent - 1 + 12
    if fraction == 0.5 and (left == 0 or (left == 1 and operator.kind == "TANH")):
        multiplier, shift = 3 << left, 0
    else:
        real, shift = float(source.scale) * 4096 * 3, 0
        while real <= 32767 / 2 and shift <= 30:
            real, shift = real * 2, shift + 1
        multiplier = int(real)
    if multiplier > 32767:
        raise OperatorError(operator, f"the scale of {source.name} is {source.scale:g}", EXTREME)
    fields: dict[str, Field] = {
        "sigmoid": Table(sigmoid_table(), "table"),
        "count": source.size,
        "multiplier": multiplier,
        "shift": shift,
    }
    kernel = f"gs_q8_{operator.kind.lower()}16"
    return Call(operator, kernel, Struct("gs_q8_curve16_t", fields), (source,), (output,), in_place=(0,))


def softmax16(operator: Operator) -> Lowered:
    """Lower SOFTMAX from int16 to int16. Raises OperatorError."""
    source, output = _symmetric(operator, operator.input(0)), _symmetric(operator, operator.output)
    same_shape(operator, output, source.shape)
    if abs(float(output.scale) / _UNIT - 1) > 0.001:
        raise OperatorError(operator, f"the scale of {output.name} is {output.scale:g}, not 2^-15", DAMAGED)
    beta = float(np.float32(operator.options_as(SoftmaxOptions).beta))
    multiplier, shift = quantize_multiplier(float(source.scale) * beta / (10.0 / 65535.0))
    if shift + 17 > 31 or beta <= 0:
        raise OperatorError(operator, f"the scale of {source.name} is {source.scale:g}", EXTREME)
    depth = source.shape[-1] if source.shape else 1
    fields: dict[str, Field] = {
        "exps": Table(_curve(np.exp, 10, 32767), "table"),
        "inverses": Table(_curve(lambda x: np.float32(1) / (np.float32(1) + x), 1, -32768), "table"),
        "rows": source.size // depth,
        "depth": depth,
        "multiplier": multiplier,
        "shift": shift,
    }
    return Call(operator, "gs_q8_softmax16", Struct("gs_q8_softmax16_t", fields), (source,), (output,))


def _curve(function: Any, width: int, zero_point: int) -> NDArray[np.int16]:
    """Tabulate a function over a range of this width as TensorFlow Lite does: in float32, errors between halved."""
    one, steps, reach = np.float32(1), 512, np.float32(65535)
    scale, unit = np.float32(width) / reach, np.float32(2) / reach
    first, last = (scale * np.float32(end - zero_point) for end in (-32768, 32767))
    step = (last - first) / np.float32(steps)
    inverse = np.float32(65536) / (unit * np.float32(32767) - unit * np.float32(-32768))

    def value(x: Any) -> Any:
        return np.float32(function(np.float32(x))) * inverse

    found = []
    for index in range(steps):
        here = first + np.float32(index) * step
        after = first + np.float32(index + 1) * step
        sample = _round(value(here))
        between = _round((value(after) + sample) / np.float32(2))
        error = between - _round(value(here + step / np.float32(2)))
        found.append(sample - _round(error / np.float32(2)))
    found.append(_round(value(last)) * one)
    table: NDArray[np.int16] = np.clip(np.array(found), -32768, 32767).astype(np.int16)
    return table


def _round(value: Any) -> Any:
    """Round halves away from zero."""
    return np.float32(math.copysign(math.floor(abs(float(value)) + 0.5), float(value)))


# Where TensorFlow Lite's table of the logistic function is one above the rounded value.
_NUDGED = (
    *(4, 8, 12, 14, 15, 16, 17, 19, 20, 21, 22, 25, 27, 28, 29, 30, 31, 33, 34, 35, 37, 39, 40, 41, 43, 44, 45, 46),
    *(49, 50, 54, 62, 63, 64, 66, 82, 86, 93, 100, 103, 112, 116, 135, 255),
)


def sigmoid_table() -> NDArray[Any]:
    """Return the logistic function at i / 24 in units of 2^-16, as TensorFlow Lite tabulates it."""
    values = np.array([round(65536 / (1 + math.exp(-i / 24))) for i in range(256)])
    values[list(_NUDGED)] += 1
    return values.astype(np.uint16)
