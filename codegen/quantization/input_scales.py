"""Give each channel of an input its own scale and zero point, where the channels have different units.

The model then reads the normalized input, in which all channels are about equally wide. Its first operator is a
RESHAPE, which keeps the integers and gives them that single scale, so tflite-micro needs no kernel for the change.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from gossamer.codegen.ir import (
    Activation,
    Array,
    DType,
    FusedOptions,
    Graph,
    Operator,
    Quantization,
    ReshapeOptions,
    Tensor,
)
from gossamer.codegen.lower.windows import windows_of
from gossamer.codegen.quantization.arithmetic import MOVES
from gossamer.codegen.quantization.equalization import (
    bias_of,
    is_channelwise,
    is_layer,
    response,
    with_constants,
    with_inputs_times,
)
from gossamer.codegen.quantization.quantizer import LAYERS
from gossamer.codegen.quantization.ranges import readers_of
from gossamer.codegen.quantization.simulator import Batch

_GAIN_LEAST: Final = 2.0  # by which the steps of some channel must become finer
_ZERO_POINT_MOST: Final = 1 << 20  # float32 tells the steps of a value this far from 0 apart
_REARRANGING: Final = ("EXPAND_DIMS", "RESHAPE", "SQUEEZE", "TRANSPOSE")


@dataclass(frozen=True, eq=False)
class Normalization:
    """Say that the graph takes factors * x + offsets in place of an input x; both broadcast against it."""

    factors: Array  # positive
    offsets: Array
    axis: int

    def apply(self, values: Array) -> Array:
        """Normalize samples of the input."""
        return np.asarray(values * self.factors + self.offsets, np.float32)


def normalize_inputs(graph: Graph, inputs: Batch) -> tuple[Graph, dict[int, Normalization]]:
    """Move the normalization of inputs out of a graph, where that gives finer steps; return them by position."""
    found = {}
    for position, (tensor, values) in enumerate(zip(graph.inputs, inputs, strict=True)):
        if tensor.dtype is DType.FLOAT32 and tensor not in graph.outputs and position not in dict(graph.states):
            axes = sorted(range(len(tensor.shape)), key=tensor.shape.__getitem__)
            options = [_moved_out(graph, tensor, axis, values) for axis in axes]
            gains = np.array([_gain(normalization, values) for _, normalization in options])
            if axes and gains.max() >= _GAIN_LEAST:  # the fewest scales that give most of the gain
                graph, found[position] = options[int(np.argmax(gains > gains.max() / _GAIN_LEAST))]
    return graph, found


def with_normalizations(graph: Graph, normalizations: Mapping[int, Normalization]) -> Graph:
    """Make a quantized graph of `normalize_inputs` take the original inputs again."""
    inputs, operators = list(graph.inputs), []
    for position, normalization in normalizations.items():
        inner = inputs[position]
        outer = replace(inner)
        factors, offsets = normalization.factors, normalization.offsets
        if inner.quantization is None:
            product = replace(inner, name=f"scaled {outer.name}")
            operators.append(
                Operator("MUL", [outer, _constant(product, factors, np.float32)], [product], FusedOptions())
            )
            operators.append(Operator("ADD", [product, _constant(inner, offsets, np.float32)], [inner], FusedOptions()))
        else:
            zeros = np.rint(inner.zero_point + offsets.reshape(-1) / inner.scale).astype(np.int32)
            outer.quantization = Quantization(
                (inner.scale / factors).reshape(-1).astype(np.float32), zeros, normalization.axis
            )
            shape = _constant(inner, np.array(inner.shape), np.int32)
            operators.append(Operator("RESHAPE", [outer, shape], [inner], ReshapeOptions(inner.shape)))
        inputs[position] = outer
    return replace(graph, inputs=inputs, operators=[*operators, *graph.operators])


def _constant(owner: Tensor, values: Array, dtype: type) -> Tensor:
    data: Array = values.astype(dtype)
    return Tensor(f"{owner.name} constant", data.shape, DType(data.dtype.name), data=data)


def _gain(normalization: Normalization, values: Array) -> float:
    """Return the largest factor by which a normalization makes the steps of a channel finer."""
    normalized = normalization.apply(values)
    before, after = (max(float(x.max()), 0) - min(float(x.min()), 0) for x in (values, normalized))
    if not after or np.abs(normalization.offsets).max() * 255 / after > _ZERO_POINT_MOST:
        return 0
    return float(normalization.factors.max() * before / after)


def _moved_out(graph: Graph, tensor: Tensor, axis: int, values: Array) -> tuple[Graph, Normalization]:
    """Drop the arithmetic with one constant for each index of `axis` that follows an input; then even out the rest."""
    count, readers = tensor.shape[axis], readers_of(graph)
    along = [count if other == axis else 1 for other in range(len(tensor.shape))]
    channel_of = np.broadcast_to(np.arange(count).reshape(along), tensor.shape)
    factors, offsets, end = np.ones(count), np.zeros(count), tensor
    changed: dict[Operator, Operator] = {}
    while len(readers[end]) == 1 and (operator := readers[end][0]).output not in graph.outputs:
        if operator.kind in _REARRANGING:
            channel_of = MOVES[operator.kind](operator, [channel_of[None]]).reshape(operator.output.shape)
        elif step := _affine(operator, end, channel_of, count):
            factors, offsets = factors * step[0], offsets * step[0] + step[1]
            shape = _constant(operator.output, np.array(end.shape), np.int32)
            changed[operator] = replace(
                operator, kind="RESHAPE", inputs=[end, shape], options=ReshapeOptions(end.shape)
            )
        else:
            break
        end = operator.output
    layers, has_padding = _layers_behind(end, readers, graph)
    last = channel_of.reshape(-1, channel_of.shape[-1])
    if layers and (last == last[0]).all():
        rows = np.moveaxis(values, axis + 1, -1).reshape(-1, count)
        least, most = (ends * factors + offsets for ends in (rows.min(0), rows.max(0)))
        middle = np.zeros(count) if has_padding else (least + most) / 2  # a padding of 0 must keep its meaning
        reach = np.maximum(most - middle, middle - least)
        reach = np.where(reach > 0, reach, np.where(middle != 0, np.abs(middle), 1))
        factors, offsets = factors / reach, (offsets - middle) / reach
        for layer in layers:
            bias = bias_of(layer) + response(layer, layer.constant(1), middle[last[0]])
            changed[layer] = with_constants(with_inputs_times(layer, reach[last[0]]), bias=bias)
    operators = [changed.get(operator, operator) for operator in graph.operators]
    return replace(graph, operators=operators), Normalization(factors.reshape(along), offsets.reshape(along), axis)


def _affine(operator: Operator, x: Tensor, channel_of: Array, count: int) -> tuple[Array, Array] | None:
    """Return the positive factor and the offset that an operator applies to each channel of x, if it does no more."""
    kind = operator.kind
    if kind not in ("ADD", "SUB", "MUL", "DIV") or operator.options_as(FusedOptions).activation is not Activation.NONE:
        return None
    is_first = operator.input(0) is x
    constant = operator.input(int(is_first)).data
    if constant is None or operator.output.shape != x.shape or not (is_first or kind in ("ADD", "MUL")):
        return None
    spread, each = np.broadcast_to(constant, x.shape), np.zeros(count)
    each[channel_of] = spread
    if not np.array_equal(each[channel_of], spread) or not np.isfinite(each).all():
        return None
    if kind in ("ADD", "SUB"):
        return np.ones(count), each if kind == "ADD" else -each
    return (each if kind == "MUL" else 1 / each, np.zeros(count)) if (each > 0).all() else None


def _layers_behind(x: Tensor, readers: Mapping[Tensor, list[Operator]], graph: Graph) -> tuple[list[Operator], bool]:
    """Return the layers that read a tensor, and whether any pads it; none if anything else reads it."""
    first = readers[x][0] if len(readers[x]) == 1 else None
    if first and first.kind == "PAD" and first.output.shape[-1] == x.shape[-1] and first.output not in graph.outputs:
        return _layers_behind(first.output, readers, graph)[0], True
    layers = readers[x]
    if not all(is_layer(one) and is_channelwise(one) and one.input(LAYERS[one.kind][0]) is x for one in layers):
        return [], False
    windows = (along for one in layers if one.kind in ("CONV_2D", "DEPTHWISE_CONV_2D") for along in windows_of(one))
    is_padded = any(along.pad or along.pad_after for along in windows)
    return layers, is_padded or any(one.kind == "TRANSPOSE_CONV" for one in layers)
