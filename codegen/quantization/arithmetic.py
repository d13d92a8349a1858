"""Compute the common float32 operators with numpy, for many samples at once.

Every array has a leading axis of samples, whose length is 1 for a constant. Long sums and functions such as EXP are
computed in float64 and then rounded, so that the results do not depend on the processor's BLAS or vector routines.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from gossamer.codegen import ir
from gossamer.codegen.ir import Activation, Array, DType, Operator
from gossamer.codegen.lower.windows import windows_of
from gossamer.codegen.passes.cuts import cuts_of
from gossamer.codegen.passes.evaluate import fill_of
from gossamer.codegen.passes.move_rules import pairs

Rule = Callable[[Operator, Sequence[Any]], Array]  # of an operator and its inputs, None where one is left out

CLAMPS: Final = {Activation.RELU: (0, np.inf), Activation.RELU6: (0, 6), Activation.RELU_N1_TO_1: (-1, 1)}


def rule_for(operator: Operator) -> Rule | None:
    """Return how to compute an operator before its fused activation, or None if that is not known here."""
    if operator.kind == "GATHER" and (operator.options_as(ir.AxisOptions).batch_dims or operator.input(1).data is None):
        return None
    if operator.kind in MOVES:
        return MOVES[operator.kind]
    is_real = operator.output.dtype is DType.FLOAT32 and operator.input(0).dtype is DType.FLOAT32
    return _RULES.get(operator.kind) if is_real else None


def aligned(values: Array, rank: int) -> Array:
    """Insert axes behind the samples, so that values broadcast against those of a tensor with `rank` axes."""
    return values.reshape(len(values), *[1] * (rank + 1 - values.ndim), *values.shape[1:])


def _axis(operator: Operator, rank: int) -> int:
    return operator.options_as(ir.AxisOptions).axis % rank + 1


def _together(inputs: Sequence[Array]) -> list[Array]:
    count = max(map(len, inputs))
    return [np.broadcast_to(values, (count, *values.shape[1:])) for values in inputs]


def _same(_: Operator, inputs: Sequence[Array]) -> Array:
    return inputs[0]


def _padded(operator: Operator, inputs: Sequence[Array]) -> Array:
    widths = [(0, 0), *pairs(operator, 1, inputs[0].ndim - 1)]
    return np.pad(inputs[0], widths, constant_values=fill_of(operator))


def _cut(operator: Operator, inputs: Sequence[Array]) -> Array:
    return inputs[0][(slice(None), *(cut.indices for cut in cuts_of(operator)[0]))]


def _broadcast(operator: Operator, inputs: Sequence[Array]) -> Array:
    shape = operator.output.shape
    return np.broadcast_to(aligned(inputs[0], len(shape)), (len(inputs[0]), *shape))


# These only move elements. The caller gives the result the shape of the output.
MOVES: Final[Mapping[str, Rule]] = {
    "RESHAPE": _same,
    "SQUEEZE": _same,
    "EXPAND_DIMS": _same,
    "SLICE": _cut,
    "STRIDED_SLICE": _cut,
    "PAD": _padded,
    "PADV2": _padded,
    "BROADCAST_TO": _broadcast,
    "TRANSPOSE": lambda op, x: x[0].transpose(0, *op.constant(1).reshape(-1) % (x[0].ndim - 1) + 1),
    "CONCATENATION": lambda op, x: np.concatenate(_together(x), _axis(op, x[0].ndim - 1)),
    "PACK": lambda op, x: np.stack(_together(x), _axis(op, x[0].ndim)),
    "GATHER": lambda op, x: np.take(x[0], op.constant(1), _axis(op, x[0].ndim - 1)),
    "TILE": lambda op, x: np.tile(x[0], (1, *op.constant(1).reshape(-1))),
}


def _windows(operator: Operator, x: Array, fill: float = 0) -> Array:
    """Return a view [images, rows, columns, tap rows, tap columns, channels] of the windows of a layer or pool."""
    rows, columns = windows_of(operator)
    x = x.reshape(-1, *x.shape[2:])
    if rows.pad or rows.pad_after or columns.pad or columns.pad_after:
        widths = [(0, 0), (rows.pad, rows.pad_after), (columns.pad, columns.pad_after), (0, 0)]
        x = np.pad(x, widths, constant_values=fill)
    view = sliding_window_view(x, (rows.reach, columns.reach), (1, 2))
    view = view[:, :: rows.stride, :: columns.stride, :, :: rows.dilation, :: columns.dilation]
    return np.moveaxis(view[:, : rows.count, : columns.count], 3, -1)


def _product(rows: Array, weights: Array) -> Array:
    """Multiply rows [..., terms], of any shape, by weights [channels, terms]."""
    matrix = weights.reshape(len(weights), -1).astype(np.float64)
    return np.asarray(np.ascontiguousarray(rows, np.float64).reshape(-1, matrix.shape[1]) @ matrix.T, np.float32)


def _biased(sums: Array, inputs: Sequence[Any]) -> Array:
    if len(inputs) > 2 and inputs[2] is not None:
        sums += inputs[2].reshape(-1)
    return sums


def _conv(operator: Operator, inputs: Sequence[Any]) -> Array:
    windows, weights = _windows(operator, inputs[0]), inputs[1][0]
    groups = windows.shape[-1] // weights.shape[-1]
    sums = list(map(_product, np.split(windows, groups, -1), np.split(weights, groups), strict=True))
    return _biased(sums[0] if groups == 1 else np.concatenate(sums, -1), inputs)


def _depthwise(operator: Operator, inputs: Sequence[Any]) -> Array:
    x, weights = inputs[0], inputs[1][0, 0]
    multiplier = weights.shape[-1] // x.shape[-1]
    windows = _windows(operator, x if multiplier == 1 else np.repeat(x, multiplier, -1))
    sums = np.zeros((*windows.shape[:3], weights.shape[-1]), np.float32)
    for row, column in np.ndindex(*weights.shape[:2]):
        sums += windows[:, :, :, row, column] * weights[row, column]
    return _biased(sums, inputs)


def _average_pool(operator: Operator, inputs: Sequence[Array]) -> Array:
    counts = _windows(operator, np.ones_like(inputs[0][:1, :1, ..., :1])).sum((3, 4))
    return np.asarray(_windows(operator, inputs[0]).sum((3, 4), np.float64) / counts)


def _matmul(operator: Operator, inputs: Sequence[Array]) -> Array:
    turned = operator.options_as(ir.MatmulOptions).transposed
    sides = [np.swapaxes(x, -1, -2) if is_turned else x for x, is_turned in zip(inputs, turned, strict=True)]
    left, right = (aligned(x, len(operator.output.shape)).astype(np.float64) for x in sides)
    return np.asarray(left @ right)


def _softmax(operator: Operator, inputs: Sequence[Array]) -> Array:
    x = inputs[0].astype(np.float64)
    powers = np.exp((x - x.max(-1, keepdims=True)) * operator.options_as(ir.SoftmaxOptions).beta)
    return np.asarray(powers / powers.sum(-1, keepdims=True))


def _reduction(function: Callable[..., Any]) -> Rule:
    def reduce(operator: Operator, inputs: Sequence[Array]) -> Array:
        axes = {int(axis) % (inputs[0].ndim - 1) + 1 for axis in operator.constant(1).reshape(-1)}
        return np.asarray(function(inputs[0].astype(np.float64), tuple(axes)))

    return reduce


def _pair(function: Callable[[Array, Array], Array]) -> Rule:
    return lambda operator, inputs: function(*(aligned(x, len(operator.output.shape)) for x in inputs))


def _each(function: Callable[[Array], Array], dtype: type = np.float32) -> Rule:
    return lambda _, inputs: function(np.asarray(inputs[0], dtype))


def _rfft(operator: Operator, inputs: Sequence[Array]) -> Array:
    spectrum = np.fft.rfft(inputs[0].astype(np.float64), operator.options_as(ir.SignalOptions)["fft_length"])
    return np.stack([spectrum.real, spectrum.imag], -1)


_RULES: Final[Mapping[str, Rule]] = {
    "SignalRfft": _rfft,
    "QUANTIZE": _same,
    "DEQUANTIZE": _same,
    "CONV_2D": _conv,
    "DEPTHWISE_CONV_2D": _depthwise,
    "FULLY_CONNECTED": lambda _, x: _biased(_product(x[0], x[1][0]), x),
    "BATCH_MATMUL": _matmul,
    "AVERAGE_POOL_2D": _average_pool,
    "MAX_POOL_2D": lambda op, x: np.asarray(_windows(op, x[0], -np.inf).max((3, 4))),
    "SOFTMAX": _softmax,
    "MEAN": _reduction(np.mean),
    "SUM": _reduction(np.sum),
    "REDUCE_MAX": _reduction(np.max),
    "REDUCE_MIN": _reduction(np.min),
    "ADD": _pair(np.add),
    "SUB": _pair(np.subtract),
    "MUL": _pair(np.multiply),
    "DIV": _pair(np.divide),
    "MAXIMUM": _pair(np.maximum),
    "MINIMUM": _pair(np.minimum),
    "SQUARED_DIFFERENCE": _pair(lambda x, y: np.square(x - y)),
    "PRELU": _pair(lambda x, slope: np.where(x < 0, x * slope, x)),
    "LEAKY_RELU": lambda op, x: np.where(x[0] < 0, x[0] * op.options_as(ir.LeakyOptions).alpha, x[0]),
    "ABS": _each(np.abs),
    "NEG": _each(np.negative),
    "SQUARE": _each(np.square),
    "SQRT": _each(np.sqrt),
    "RSQRT": _each(lambda x: 1 / np.sqrt(x)),
    "RELU": _each(lambda x: np.maximum(x, 0)),
    "RELU6": _each(lambda x: np.clip(x, 0, 6)),
    "HARD_SWISH": _each(lambda x: x * np.clip(x + 3, 0, 6) / 6),
    "LOGISTIC": _each(lambda x: 1 / (1 + np.exp(-x)), np.float64),
    "TANH": _each(np.tanh, np.float64),
    "EXP": _each(np.exp, np.float64),
    "LOG": _each(np.log, np.float64),
}
