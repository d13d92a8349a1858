"""Move what is computed for each frame of an STFT into its loop, such as the power and a mel filter bank.

Only one frame's spectrum then exists at a time. The whole spectrogram of a second of sound would not fit a chip's RAM
beside its square.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from math import prod
from typing import Final

import numpy as np

from gossamer.codegen.formats.onnx.builder import Builder
from gossamer.codegen.formats.onnx.views import View
from gossamer.codegen.ir import AxisOptions, DenseOptions, DType, Graph, Operator, ReshapeOptions, ScanOptions, Tensor
from gossamer.codegen.passes.shape_rules import Shape

_ELEMENTWISE: Final = ("ABS", "ADD", "DIV", "LOG", "MAXIMUM", "MINIMUM", "MUL", "RELU", "SQRT", "SUB")
_GROUPS: Final = 8  # A mel filter bank then keeps about a seventh of its weights, and fits the cache.
_REDUCING: Final = ("MEAN", "REDUCE_MAX", "SUM")


def with_framewise_loops(graph: Graph) -> Graph:
    """Return an equivalent graph in which each STFT's loop ends with the smallest result that it can compute."""
    for scan in list(graph.operators):
        if isinstance(scan.options, ScanOptions) and not scan.options.is_recurrent and scan.output.shape[1] == 1:
            graph = _grown(graph, scan, scan.options.body)
    return graph


def _grown(graph: Graph, scan: Operator, body: Graph) -> Graph:
    moved = _movable(graph, scan)
    if not moved:
        return graph
    frames = scan.output.shape[0]
    spectrum = _one_frame(scan.output, frames)
    inner: dict[Tensor | None, Tensor] = {scan.output: spectrum}
    steps = [*body.operators, _reshape(body.outputs[0], spectrum)]
    for operator in moved:
        inner[operator.output] = _one_frame(operator.output, frames)
        steps += _faster(_for_one_frame(operator, inner))

    result = moved[-1].output
    shape = (1, result.size // frames)
    before, after = (Tensor(f"{body.name}/result", shape, DType.FLOAT32) for _ in range(2))
    steps.append(_reshape(inner[result], after))
    body = Graph(body.name, steps, [body.inputs[0], before, *body.inputs[2:]], [after, *body.outputs[1:]])
    rows = replace(result, shape=(frames, *shape))
    zeros = replace(before, data=np.zeros(shape, np.float32))
    loop = Operator(scan.kind, [scan.inputs[0], zeros, *scan.inputs[2:]], [rows, *scan.outputs[1:]], ScanOptions(body))
    instead = {operator: list[Operator]() for operator in moved} | {scan: [loop, _reshape(rows, result)]}
    return replace(graph, operators=[new for old in graph.operators for new in instead.get(old, [old])])


def _movable(graph: Graph, scan: Operator) -> list[Operator]:
    """Return the operators to move. Only the output of the last one is needed outside."""
    frames = scan.output.shape[0]
    unread = Counter([*graph.outputs, *(tensor for operator in graph.operators for tensor in operator.inputs)])
    framed = {scan.output}
    found: list[Operator] = []
    best: list[Operator] = []
    for operator in graph.operators:
        if not _is_framewise(operator, framed, frames):
            continue
        found.append(operator)
        framed.add(operator.output)
        unread.subtract(operator.inputs)
        is_smaller = operator.output.size < (best[-1] if best else scan).output.size
        if is_smaller and [tensor for tensor in framed if unread[tensor]] == [operator.output]:
            best = list(found)
    return best


def _frame_axis(shape: Shape, frames: int) -> int | None:
    """Return the axis that counts the frames, which must be the first that is longer than 1."""
    return next((axis for axis, length in enumerate(shape) if length == frames and prod(shape[:axis]) == 1), None)


def _is_framewise(operator: Operator, framed: set[Tensor], frames: int) -> bool:
    """Tell whether each frame of the output depends only on constants and on the same frame of `framed` tensors."""
    inputs = [tensor for tensor in operator.inputs if tensor is not None]
    shape = operator.output.shape
    axis = _frame_axis(shape, frames)
    if axis is None or operator.output.dtype is not DType.FLOAT32 or framed.isdisjoint(inputs):
        return False
    if operator.kind in _ELEMENTWISE:
        return all(
            len(tensor.shape) == len(shape)
            and (
                tensor.shape[axis] == frames
                if tensor in framed
                else tensor.data is not None and tensor.shape[axis] == 1
            )
            for tensor in inputs
        )
    if operator.kind == "CONCATENATION":
        return framed.issuperset(inputs) and operator.options_as(AxisOptions).axis > axis
    if any(tensor.data is None for tensor in inputs[1:]):
        return False
    if operator.kind == "RESHAPE":
        return True
    if axis != _frame_axis(inputs[0].shape, frames):
        return False
    if operator.kind in _REDUCING:
        return bool(operator.constant(1).min() > axis)
    if operator.kind == "GATHER":
        return operator.options_as(AxisOptions).axis > axis
    return operator.kind == "SLICE" or (operator.kind == "FULLY_CONNECTED" and axis < len(shape) - 1)


def _one_frame(tensor: Tensor, frames: int) -> Tensor:
    axis = _frame_axis(tensor.shape, frames)
    return replace(tensor, shape=tuple(1 if at == axis else length for at, length in enumerate(tensor.shape)))


def _for_one_frame(operator: Operator, inner: dict[Tensor | None, Tensor]) -> Operator:
    output = inner[operator.output]
    if operator.kind == "RESHAPE":
        return _reshape(inner[operator.input(0)], output)
    inputs = [tensor and (inner.get(tensor) or replace(tensor, quantization=None)) for tensor in operator.inputs]
    if operator.kind == "SLICE":
        inputs[2] = _lengths(output)
    return replace(operator, inputs=inputs, outputs=[output])


def _faster(operator: Operator) -> list[Operator]:
    """Return operators that compute the same in less time, for the two that would take most of it."""
    x = operator.input(0)
    if operator.kind == "SUM" and x.shape[-1] == 2 and operator.output.shape == (*x.shape[:-1], 1):
        ones = Tensor(f"{x.name}/ones", (1, 2), DType.FLOAT32, data=np.ones((1, 2), np.float32))
        return [Operator("FULLY_CONNECTED", [x, ones, None], operator.outputs, DenseOptions(keep_dims=True))]
    return _banded(operator) if operator.kind == "FULLY_CONNECTED" else [operator]


def _banded(layer: Operator) -> list[Operator]:
    """Split a filter bank into groups of filters, each of which reads only the bins where it has weights."""
    weights = layer.constant(1)
    groups = np.array_split(np.arange(len(weights)), min(_GROUPS, len(weights)))
    used = [np.flatnonzero(weights[group].any(axis=0)) for group in groups]
    bands = [slice(int(bins[0]), int(bins[-1]) + 1) if bins.size else slice(0, 1) for bins in used]
    parts = [weights[group, band] for group, band in zip(groups, bands, strict=True)]
    if 2 * sum(part.size for part in parts) > weights.size:
        return [layer]
    builder = Builder()
    builder.name = layer.output.name
    x = View.of(layer.input(0))
    sums = []
    for group, band, part in zip(groups, bands, parts, strict=True):
        bins = builder.arranged(builder.slice(x, x.rank - 1, band.start, band.stop - band.start))
        constants = map(builder.constant, (part, layer.constant(2)[group]))
        sums.append(builder.emit("FULLY_CONNECTED", [bins, *constants], layer.options))
    return [*builder.operators, Operator("CONCATENATION", [*sums], layer.outputs, AxisOptions(x.rank - 1))]


def _reshape(source: Tensor, output: Tensor) -> Operator:
    return Operator("RESHAPE", [source, _lengths(output)], [output], ReshapeOptions(output.shape))


def _lengths(tensor: Tensor) -> Tensor:
    return Tensor(f"{tensor.name}/shape", (len(tensor.shape),), DType.INT32, data=np.array(tensor.shape, np.int32))
