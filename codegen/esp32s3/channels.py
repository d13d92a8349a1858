"""Drop channels that have the same value for every input, so that their weights are neither stored nor read.

Interval arithmetic finds them. A channel is dropped from the layer that makes it up to the next one that mixes
channels, and what it added there moves into that layer's bias. Every output keeps its bits.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.ir import (
    Array,
    ConvOptions,
    DenseOptions,
    DType,
    Graph,
    Operator,
    Padding,
    PoolOptions,
    Quantization,
    ReshapeOptions,
    Tensor,
)
from gossamer.codegen.lower.fixedpoint import clamp_range, rescale, split_multiplier
from gossamer.codegen.lower.weights import Weights, factors, read_weights

Bounds = NDArray[np.int64]  # [2, channels]: the least and the greatest value along a tensor's last axis
_LANES: Final = 16  # channels are kept in whole vectors
_INT32_END: Final = 1 << 31


def drop_constant_channels(graph: Graph) -> Graph:
    """Return an equivalent graph with fewer channels, or the same object if there are none to drop.

    The graph must have been lowered once, which checks its operators.
    """
    bounds = _all_bounds(graph)
    now = {id(operator): operator for operator in graph.operators}
    smaller: dict[int, Tensor] = {}
    for *chain, reader in _chains(graph):
        least, greatest = bounds[id(reader.input(0))]
        needed = (least != greatest) | (_is_padded(reader) & (least != reader.input(0).zero_point))
        count = max(1, -(-int(needed.sum()) // _LANES)) * _LANES
        if count >= len(needed):
            continue
        kept = np.sort(np.argsort(~needed, kind="stable")[:count])
        absorbed = _with_fewer_inputs(now[id(reader)], kept, least)
        if absorbed is None:
            continue
        now[id(reader)] = absorbed
        for operator in chain:
            smaller[id(operator.output)] = replace(operator.output, shape=(*operator.output.shape[:-1], count))
            now[id(operator)] = _with_fewer_outputs(now[id(operator)], kept)
    if not smaller:
        return graph
    operators = [
        replace(
            operator,
            inputs=[tensor and smaller.get(id(tensor), tensor) for tensor in operator.inputs],
            outputs=[smaller.get(id(tensor), tensor) for tensor in operator.outputs],
        )
        for operator in now.values()
    ]
    return replace(graph, operators=operators)


# --- what an operator does with channels ------------------------------------------------------------------------------


def _is_int8(operator: Operator) -> bool:
    ends = (operator.optional(0), operator.output)
    return all(end and end.dtype is DType.INT8 and end.size and end.shape and end.quantization for end in ends)


def _mixes(operator: Operator) -> bool:
    """Tell whether every output channel is a weighted sum over all input channels."""
    is_layer = operator.kind in ("CONV_2D", "FULLY_CONNECTED") and _is_int8(operator)
    return is_layer and operator.input(1).shape[-1] == operator.input(0).shape[-1]


def _keeps_apart(operator: Operator) -> bool:
    """Tell whether every output channel depends on the input channel of the same number alone."""
    kinds = ("DEPTHWISE_CONV_2D", "AVERAGE_POOL_2D", "MAX_POOL_2D", "RESHAPE")
    return operator.kind in kinds and _is_int8(operator) and operator.input(0).shape[-1] == operator.output.shape[-1]


def _makes(operator: Operator) -> bool:
    """Tell whether any output channel can be left out by leaving out its weights."""
    return _mixes(operator) or (operator.kind == "FULLY_CONNECTED" and _is_int8(operator))


def _is_padded(operator: Operator) -> bool:
    options = operator.options
    is_same = isinstance(options, ConvOptions) and options.padding is Padding.SAME
    return is_same and operator.input(1).shape[1:3] != (1, 1)


def _output_axis(operator: Operator) -> int:
    return 3 if operator.kind == "DEPTHWISE_CONV_2D" else 0


def _weights(operator: Operator) -> Weights:
    return read_weights(operator, 1, 2, _output_axis(operator), len(operator.input(1).shape))


def _chains(graph: Graph) -> Iterator[list[Operator]]:
    """List the runs from a layer that makes channels to one that mixes them, whose tensors nothing else reads."""
    uses = Counter(id(tensor) for operator in graph.operators for tensor in operator.inputs)
    uses.update(map(id, graph.results))
    leading_to: dict[int, list[Operator]] = {}
    for operator in graph.operators:
        source = operator.optional(0)
        before = leading_to.get(id(source), []) if uses[id(source)] == 1 else []
        if before and _mixes(operator):
            yield [*before, operator]
        if _makes(operator):
            leading_to[id(operator.output)] = [operator]
        elif before and _keeps_apart(operator):
            leading_to[id(operator.output)] = [*before, operator]


# --- intervals --------------------------------------------------------------------------------------------------------


def _all_bounds(graph: Graph) -> dict[int, Bounds]:
    found: dict[int, Bounds] = {}
    for operator in graph.operators:
        if not (_makes(operator) or _keeps_apart(operator)):
            continue
        source = operator.input(0)
        bounds = found.get(id(source))
        if bounds is None or not (_mixes(operator) or _keeps_apart(operator)):
            channels = operator.input(1).shape[-1] if _makes(operator) else source.shape[-1]
            bounds = np.tile(np.array([[-128], [127]], np.int64), channels)
        if isinstance(operator.options, ConvOptions | DenseOptions):
            bounds = _layer_bounds(operator, bounds)
        if isinstance(operator.options, ConvOptions | DenseOptions | PoolOptions):
            bounds = bounds.clip(*clamp_range(operator.options.activation, operator.output))
        found[id(operator.output)] = bounds
    return found


def _layer_bounds(operator: Operator, inputs: Bounds) -> Bounds:
    """Bound a layer's outputs before their clamp. Requantization is monotonic as long as nothing wraps around."""
    source, weights = operator.input(0), _weights(operator)
    ends = inputs - source.zero_point
    if _is_padded(operator):  # padding adds nothing to a sum
        low, high = np.minimum(ends[0], 0), np.maximum(ends[1], 0)
        ends = np.array([low, high])
    sums = np.array([weights.bias, weights.bias])
    for part, paired in ((weights.values.clip(0, None), ends), (weights.values.clip(None, 0), ends[::-1])):
        if operator.kind == "DEPTHWISE_CONV_2D":
            sums += paired * part.sum((0, 1, 2), np.int64)
        else:
            sums += paired @ part.reshape(weights.channels, -1, ends.shape[1]).sum(1, np.int64).T
    found = []
    for (least, greatest), factor in zip(sums.T.tolist(), factors(source, weights, operator.output), strict=True):
        multiplier, shift = split_multiplier(float(factor))
        if max(-least, greatest) << max(shift, 0) >= _INT32_END:
            found.append((-_INT32_END, _INT32_END))
        else:
            found.append((rescale(least, multiplier, shift), rescale(greatest, multiplier, shift)))
    return np.array(found, np.int64).T + operator.output.zero_point


# --- rewriting --------------------------------------------------------------------------------------------------------


def _with_fewer_outputs(operator: Operator, kept: Array) -> Operator:
    if operator.kind == "RESHAPE":
        options = ReshapeOptions((*operator.output.shape[:-1], len(kept)))
        return replace(operator, inputs=operator.inputs[:1], options=options)
    if isinstance(operator.options, PoolOptions):
        return operator
    bias = operator.optional(2)
    weights = _taken(operator.input(1), kept, _output_axis(operator))
    return replace(operator, inputs=[operator.input(0), weights, bias and _taken(_flat(bias), kept, 0)])


def _with_fewer_inputs(operator: Operator, kept: Array, values: Array) -> Operator | None:
    """Move what the other input channels add into the bias; return None if that is too large for it."""
    source, weights = operator.input(0), _weights(operator)
    offsets = values - source.zero_point
    offsets[kept] = 0
    sums = weights.bias + weights.values.reshape(weights.channels, -1, len(offsets)).sum(1, np.int64) @ offsets
    if np.abs(sums).max() >= _INT32_END:
        return None
    scales = Quantization(source.scale * weights.scales, np.zeros(len(weights.scales), np.int32))
    bias = Tensor(f"{weights.tensor.name}_bias", sums.shape, DType.INT32, scales, sums.astype(np.int32))
    return replace(operator, inputs=[source, _taken(weights.tensor, kept, len(weights.tensor.shape) - 1), bias])


def _flat(bias: Tensor) -> Tensor:
    assert bias.data is not None
    quantization = bias.quantization and replace(bias.quantization, axis=0)
    return replace(bias, shape=(bias.size,), data=bias.data.reshape(-1), quantization=quantization)


def _taken(constant: Tensor, kept: Array, axis: int) -> Tensor:
    assert constant.data is not None
    data, scales = constant.data.take(kept, axis), constant.quantization
    if scales is not None and scales.axis == axis and len(scales.scales) == constant.shape[axis]:
        scales = replace(scales, scales=scales.scales[kept], zero_points=scales.zero_points[kept])
    return replace(constant, shape=data.shape, data=data, quantization=scales)
