"""Move constant factors, offsets and clamps into the operator before them, as TensorFlow Lite's converter does.

This folds batch normalization, the bias of MatMul and Gemm, and ReLU.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.formats.onnx.builder import per_tensor
from gossamer.codegen.ir import Activation, Array, ConvOptions, DenseOptions, FusedOptions, Graph, Operator, Tensor

# The axis of the weights that counts the output channels. Weights are input 1, and the bias is the last input.
LAYERS: Final = {"CONV_2D": 0, "DEPTHWISE_CONV_2D": 3, "FULLY_CONNECTED": 0, "TRANSPOSE_CONV": 0}
_CLAMPS: Final = {"RELU": Activation.RELU, "RELU6": Activation.RELU6}


def fuse(graph: Graph) -> Graph:
    """Return an equivalent graph with fewer operators."""
    readers = Counter([*graph.outputs, *(tensor for operator in graph.operators for tensor in operator.inputs)])
    makers: dict[Tensor, Operator] = {}  # in the order in which they run
    for operator in graph.operators:
        source = operator.input(0)
        fused = _fused(makers[source], operator) if source in makers and readers[source] == 1 else None
        if fused is not None:
            del makers[source]
        makers[operator.output] = operator if fused is None else replace(fused, outputs=operator.outputs)
    return replace(graph, operators=list(makers.values()))


def along(values: Array, axis: int, rank: int) -> Array:
    """Return values [n] in a shape that broadcasts them along one axis."""
    return values.reshape([-1 if place == axis else 1 for place in range(rank)])


def _fused(first: Operator, second: Operator) -> Operator | None:
    """Return one operator that does the work of both, or None."""
    options = first.options
    if not isinstance(options, ConvOptions | DenseOptions | FusedOptions) or options.activation is not Activation.NONE:
        return None
    if second.kind in _CLAMPS:
        return replace(first, options=replace(options, activation=_CLAMPS[second.kind]))
    values = _channel_values(second)
    if values is None:
        return None
    if first.kind == "MUL" and second.kind == "ADD":
        first = _as_depthwise(first) or first
    if first.kind not in LAYERS:
        return None
    weights, bias = first.input(1), first.input(len(first.inputs) - 1)
    assert bias.data is not None
    if second.kind == "MUL":
        weights, bias = _scaled(weights, values, LAYERS[first.kind]), replace(bias, data=bias.data * values)
    else:
        bias = replace(bias, data=bias.data + values if second.kind == "ADD" else bias.data - values)
    return replace(first, inputs=[first.inputs[0], weights, *first.inputs[2:-1], bias])


def _channel_values(operator: Operator) -> Array | None:
    """Return the constant [channels] that an operator adds, subtracts or multiplies with, if it is of that kind."""
    if operator.kind not in ("ADD", "SUB", "MUL"):
        return None
    x, data = operator.input(0), operator.input(1).data
    if data is None or not x.shape or x.shape != operator.output.shape or data.size not in (1, data.shape[-1]):
        return None
    return np.broadcast_to(data.reshape(-1), x.shape[-1]) if np.isfinite(data).all() else None


def _scaled(weights: Tensor, factors: Array, axis: int) -> Tensor:
    """Multiply each output channel. Weights that came from integers keep them, under other scales."""
    assert weights.data is not None
    grid = weights.quantization
    if grid is not None and len(grid.scales) in (1, len(factors)):
        grid = replace(grid, scales=grid.scales * np.abs(factors))
    return replace(weights, quantization=grid, data=weights.data * along(factors, axis, weights.data.ndim))


def _as_depthwise(product: Operator) -> Operator | None:
    """Write a factor for each channel of an image as a depthwise layer, which has a scale for each under int8."""
    x, factors = product.input(0), _channel_values(product)
    if factors is None or len(x.shape) != 4 or product.input(1).size == 1:
        return None
    shape = (1, 1, 1, len(factors))
    ones = replace(product.input(1), shape=shape, quantization=per_tensor(1 / 127, 0), data=np.ones(shape, np.float32))
    bias = replace(ones, shape=factors.shape, quantization=None, data=np.zeros_like(factors))
    return Operator("DEPTHWISE_CONV_2D", [x, _scaled(ones, factors, 3), bias], product.outputs, ConvOptions())
