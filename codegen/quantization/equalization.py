"""Change the constants of a float32 graph so that int8 loses less of it.

Source: Nagel and others, Data-free quantization through weight equalization and bias correction, 2019; the share of
the factor that dense readers allow is that of Xiao and others, SmoothQuant, 2023; balanced rounding is the
kernel-wise step of Guo and others, SQuant, 2022.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

import numpy as np

from gossamer.codegen.ir import Activation, Array, DType, Graph, Operator, Tensor
from gossamer.codegen.quantization.quantizer import LAYERS
from gossamer.codegen.quantization.ranges import Seen, readers_of

_FACTOR_MOST: Final = 4096.0
# A stretched channel stays below the widest, for what the samples did not show: by half if it was active so few times.
_FEW_VALUES: Final = 400
# A positive factor on a channel of the first input comes out as a factor on that channel. A stretched channel stays
# below the widest one, so RELU6 does not clip it.
_PASSING: Final = frozenset(
    """
    AVERAGE_POOL_2D EXPAND_DIMS LEAKY_RELU MAX_POOL_2D PRELU RELU RELU6 RESHAPE RESIZE_BILINEAR
    RESIZE_NEAREST_NEIGHBOR SQUEEZE
    """.split()
)
_REDUCING: Final = frozenset({"MEAN", "REDUCE_MAX", "REDUCE_MIN", "SUM"})
_CLAMPING: Final = (Activation.NONE, Activation.RELU, Activation.RELU6)


@dataclass
class _Group:
    """Hold activations whose channels must be scaled together, between the layers that write and read them."""

    tensors: list[Tensor] = field(default_factory=list)
    writers: list[Operator] = field(default_factory=list)
    readers: list[Operator] = field(default_factory=list)


def equalize(graph: Graph, seen: Seen) -> tuple[Graph, Seen] | None:
    """Stretch the narrow channels of layers, and shrink the weights that read them. None if there are none.

    The new graph has the same activation tensors, and the same outputs.
    """
    layers = {operator: operator for operator in graph.operators if is_layer(operator)}
    seen, is_changed = dict(seen), False
    for group in _groups(graph):
        factors = _factors(group, [layers[reader] for reader in group.readers], seen)
        if (factors == 1).all():
            continue
        for writer in group.writers:
            layers[writer] = _with_outputs_times(layers[writer], factors)
        for reader in group.readers:
            layers[reader] = with_inputs_times(layers[reader], 1 / factors)
        seen |= {tensor: seen[tensor].times(np.resize(factors, tensor.shape[-1])) for tensor in group.tensors}
        is_changed = True
    operators = [layers.get(operator, operator) for operator in graph.operators]
    return (replace(graph, operators=operators), seen) if is_changed else None


def corrected_layers(graph: Graph, seen: Seen, *, balances: bool) -> dict[Tensor, Operator]:
    """Return, by their outputs, layers whose weights are rounded to int8 and whose bias cancels the mean error of that.

    Rounding that `balances` keeps the sum of each window's weights, which suits inputs that change slowly.
    """
    layers = {}
    for layer in filter(is_layer, graph.operators):
        if layer.kind != "TRANSPOSE_CONV" and is_channelwise(layer) and (channels := seen.get(layer.input(0))):
            weights, axis = layer.constant(1).astype(np.float64), LAYERS[layer.kind][3]
            steps = np.abs(weights).max(_others(weights, axis), keepdims=True) / 127
            exact = weights / np.where(steps > 0, steps, 1)
            rounded = (_balanced(exact) if balances and has_windows(layer) else np.rint(exact)) * steps
            bias = bias_of(layer) - response(layer, rounded - weights, channels.total / channels.count)
            layers[layer.output] = with_constants(layer, rounded, bias)
    return layers


def has_windows(layer: Operator) -> bool:
    """Tell whether a layer sums over several positions of its input."""
    return layer.kind != "FULLY_CONNECTED" and layer.input(1).shape[1:3] != (1, 1)


def _balanced(weights: Array) -> Array:
    """Round weights [n, rows, columns, m] so that the errors of each window add up to at most half a step."""
    rounded = np.rint(weights)
    errors = (weights - rounded).reshape(len(weights), -1, weights.shape[-1])
    missing = np.rint(errors.sum(1, keepdims=True))
    ranks = np.argsort(np.argsort(-errors * np.sign(missing), 1, kind="stable"), 1)  # nearest to the other side first
    return np.asarray(rounded + (np.sign(missing) * (ranks < np.abs(missing))).reshape(weights.shape))


def is_layer(operator: Operator) -> bool:
    """Tell whether an operator is a convolution or dense layer of float32 with constant weights."""
    if operator.kind not in LAYERS or operator.output.dtype is not DType.FLOAT32:
        return False
    constants = (operator.optional(position) for position in LAYERS[operator.kind][1:3])
    return all(tensor is None or tensor.data is not None for tensor in constants)


def is_channelwise(layer: Operator) -> bool:
    """Tell whether the last axis of a layer's weights runs over the channels of its input, once or several times."""
    shape = layer.input(LAYERS[layer.kind][0]).shape
    return bool(shape) and layer.input(1).shape[-1] % shape[-1] == 0


def bias_of(layer: Operator) -> Array:
    """Return the bias of a layer; zeros if it has none."""
    _, _, position, axis = LAYERS[layer.kind]
    if layer.optional(position) is None:
        return np.zeros(layer.input(1).shape[axis], np.float32)
    return layer.constant(position).reshape(-1)


def response(layer: Operator, weights: Array, values: Array) -> Array:
    """Return the sums of a layer with these weights, for an input that has one value in each channel."""
    return np.asarray((weights * _per_weight(layer, values)).sum(_others(weights, LAYERS[layer.kind][3]), np.float64))


def with_constants(layer: Operator, weights: Array | None = None, bias: Array | None = None) -> Operator:
    """Return a layer with other weights or another bias."""
    position = LAYERS[layer.kind][2]
    inputs = [*layer.inputs, None][: position + 1]
    if weights is not None:
        inputs[1] = replace(layer.input(1), data=weights.astype(np.float32))
    if bias is not None:
        inputs[position] = Tensor(f"{layer.output.name}_bias", bias.shape, DType.FLOAT32, data=bias.astype(np.float32))
    return replace(layer, inputs=inputs)


def with_inputs_times(layer: Operator, factors: Array) -> Operator:
    """Return a layer that multiplies each channel of its input by a factor first."""
    return with_constants(layer, layer.constant(1) * _per_weight(layer, factors))


def _with_outputs_times(layer: Operator, factors: Array) -> Operator:
    weights = layer.constant(1)
    along = np.expand_dims(factors, _others(weights, LAYERS[layer.kind][3]))
    return with_constants(layer, weights * along, bias_of(layer) * factors)


def _per_weight(layer: Operator, values: Array) -> Array:
    """Spread one value for each input channel over the last axis of a layer's weights."""
    length = layer.input(1).shape[-1]
    if layer.kind == "DEPTHWISE_CONV_2D":
        channels = layer.input(0).shape[-1]
        return np.repeat(np.resize(values, channels), length // channels)
    return np.resize(values, length)


def _others(weights: Array, axis: int) -> tuple[int, ...]:
    return tuple(other for other in range(weights.ndim) if other != axis)


def _groups(graph: Graph) -> Iterator[_Group]:
    makers, readers = {operator.output: operator for operator in graph.operators}, readers_of(graph)
    done: set[Tensor] = set()
    for layer in filter(is_layer, graph.operators):
        if layer.output in done or not layer.output.shape:
            continue
        group, is_closed = _Group([layer.output]), True
        for tensor in group.tensors:  # which grows
            maker = makers.get(tensor)
            linked = _passed(maker, makers) if maker else []
            if maker and is_layer(maker) and _is_clamping(maker):
                group.writers.append(maker)
            elif not linked:
                is_closed = False
            for reader in readers[tensor]:
                if is_layer(reader) and is_channelwise(reader):
                    group.readers.append(reader)
                elif tensor in _passed(reader, makers):
                    linked.append(reader.output)
                else:
                    is_closed = False
            group.tensors += [other for other in dict.fromkeys(linked) if other not in group.tensors]
        done.update(group.tensors)
        count = layer.input(1).shape[LAYERS[layer.kind][3]]
        # Flattening keeps the channels in their order, so a last axis may hold them several times.
        is_aligned = all(tensor.shape and tensor.shape[-1] % count == 0 for tensor in group.tensors)
        is_even = all(writer.input(1).shape[LAYERS[writer.kind][3]] == count for writer in group.writers)
        if is_closed and is_aligned and is_even and group.readers and not set(group.tensors) & set(graph.results):
            yield group


def _is_clamping(operator: Operator) -> bool:
    return getattr(operator.options, "activation", Activation.NONE) in _CLAMPING


def _passed(operator: Operator, makers: Mapping[Tensor, Operator]) -> list[Tensor]:
    """Return the inputs whose channels, if all are scaled alike, scale the operator's output in the same way."""
    kind, given = operator.kind, [tensor for tensor in operator.inputs if tensor is not None]
    if not _is_clamping(operator) or not given[0].shape or not operator.output.shape:
        return []
    if kind in ("ADD", "SUB"):
        return given if all(tensor.shape[-1:] == operator.output.shape[-1:] for tensor in given) else []
    if kind == "MUL" and given[0] is not given[1]:  # one side, which is no gate
        sides = [tensor for tensor in given if tensor.shape == operator.output.shape and tensor in makers]
        return [tensor for tensor in sides if makers[tensor].kind != "LOGISTIC"][:1]
    last = len(given[0].shape) - 1
    if kind in _REDUCING:
        is_passing = last not in operator.constant(1) % (last + 1)
    elif kind in ("PAD", "MIRROR_PAD"):
        is_passing = given[0].shape[-1] == operator.output.shape[-1]
    else:
        is_passing = kind in _PASSING or (kind == "TRANSPOSE" and operator.constant(1).flat[-1] % (last + 1) == last)
    return given[:1] if is_passing and given[0] not in given[1:] else []


def _factors(group: _Group, readers: Sequence[Operator], seen: Seen) -> Array:
    """Return a factor of at least 1 for each channel of a group."""
    writer = group.writers[0]
    count = writer.input(1).shape[LAYERS[writer.kind][3]]
    widths, room = np.zeros(count), np.full(count, _FACTOR_MOST)
    for tensor in group.tensors:
        channels = seen[tensor]
        reach = np.maximum(channels.most, -channels.least).reshape(-1, count).max(0).astype(np.float64)
        active = channels.active.reshape(-1, count).sum(0)
        width = reach / (reach.max() or 1)
        headroom = 1 + np.sqrt(_FEW_VALUES / np.maximum(active, 1))
        widths = np.maximum(widths, width)
        room = np.minimum(room, np.where(width > 0, 1 / np.maximum(width * headroom, 1e-30), _FACTOR_MOST))
    # A depthwise layer has a scale for each channel. Other readers round the shrunken weights more coarsely, so the
    # channel and its weights get the same share of their ranges.
    if dense := [reader for reader in readers if reader.kind != "DEPTHWISE_CONV_2D"]:
        weights = np.max([_weight_widths(reader, count) for reader in dense], 0)
        shares = np.sqrt(widths * weights)
        room = np.minimum(room, shares / np.maximum(shares.max() * widths, 1e-30))
    room = np.where(widths > 0, room, 1)
    octaves = np.log2(np.maximum(room, 1))
    # Steps of a sixteenth of an octave keep the result the same if a range changes in its last bit.
    sixteenths = np.floor(16 * octaves)
    return np.asarray(np.exp2(sixteenths / 16), np.float32)


def _weight_widths(layer: Operator, count: int) -> Array:
    """Return the largest share of an output channel's range of weights that each input channel takes."""
    weights = np.abs(layer.constant(1))
    weights = weights.reshape(len(weights), -1, count).max(1)
    return np.asarray((weights / np.maximum(weights.max(1, keepdims=True), 1e-30)).max(0))
