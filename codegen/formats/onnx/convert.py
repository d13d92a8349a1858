"""Run the stages that make a `Graph` of an ONNX file, and choose the layouts of its inputs and outputs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.codegen.formats import channels
from gossamer.codegen.formats.fixed import Fixed
from gossamer.codegen.formats.onnx import (
    conversions,
    folding,
    loading,
    logic,
    metadata,
    recurrent,
    spectra,
    trimming,
    windows,
)
from gossamer.codegen.formats.onnx.builder import CONVERTERS, Builder, dtype_of, per_tensor, unscaled
from gossamer.codegen.formats.onnx.framewise import with_framewise_loops
from gossamer.codegen.formats.onnx.fusing import fuse
from gossamer.codegen.formats.onnx.integers import to_integers
from gossamer.codegen.formats.onnx.network import Network, Node, NodeError, Value, one_line, require
from gossamer.codegen.formats.onnx.views import View, channels_last, laid_out
from gossamer.codegen.ir import DType, Graph, ModelError, Operator, OperatorError, Quantization, Tensor, shape_text
from gossamer.codegen.passes import cutting
from gossamer.codegen.passes.evaluate import same_quantization

__all__ = ["logic", "read_graph", "recurrent", "spectra", "windows"]  # importing these modules registers all converters

_CONVERSIONS: Final = ("QUANTIZE", "DEQUANTIZE")
_FREE: Final = ("DEQUANTIZE", "RESHAPE")  # of the operators with a float32 output, those that compute nothing
_NAMED_MOST: Final = 20  # operators in one message
_DYNAMIC: Final = ("ConvInteger", "DynamicQuantizeLinear", "MatMulInteger")


def read_graph(data: bytes, path: Path, fixed: Fixed | None = None, *, is_for_cut: bool = False) -> Graph:
    """Return the graph of an ONNX file's bytes; external data lie beside `path`. Raises ModelError.

    With `is_for_cut`, the graph ends before any node that cannot be converted.
    """
    file, fixed = str(path), fixed or Fixed()
    model = loading.load(data, path)
    supported = {*CONVERTERS, "Upsample"}  # `upgraded` makes that a Resize.
    dropped = []
    if is_for_cut:  # --constant may settle an If, so that is still reported.
        nodes = [node for node in folding.unsupported(model, supported, fixed) if node.op_type != "If"]
        dropped = [folding.kind_of(node) for node in nodes]
        if nodes:
            trimming.end_model_before(model, nodes)
    refused = [folding.kind_of(node) for node in folding.unsupported(model, supported, fixed)]
    if set(refused) - {"If"}:  # no option helps
        _check_operators(refused, file)
    inputs, notes = folding.settle_inputs(model, fixed, file)
    _check_operators(refused, file)
    network = folding.fold(loading.upgraded(model, file), inputs, notes, file)
    network = conversions.with_wide_pairs_joined(network)
    with np.errstate(all="ignore"):  # weights that are no finite numbers stay so
        if is_for_cut:
            network = _convertible_part(network, dropped, file)
        graph, rounded = to_integers(fuse(_with_best_layouts(network, file)))
    graph = _named(with_framewise_loops(_without_idle(_without_copies(graph))))
    graph = replace(graph, descriptions=metadata.descriptions_of(model, graph))
    return replace(graph, name=path.stem, notes=(*network.notes, *_notes(graph, network, rounded)))


def _convertible_part(network: Network, dropped: Sequence[str], file: str) -> Network:
    """End a network before its refused nodes. `dropped` are the kinds of those that the model has already lost."""
    refused: list[Node] = []
    with suppress(ModelError):
        _converted(network, [], file, refused.append)
    if not refused and not dropped:
        return network
    part = trimming.network_before(network, refused)
    if not part.outputs:
        _check_operators(dropped, file)
        return network
    kinds = _counted([*(node.kind for node in refused), *dropped])
    return replace(part, notes=[*part.notes, f"the model is read only up to its unsupported nodes: {kinds}"])


def _check_operators(kinds: Sequence[str], file: str) -> None:
    if not kinds:
        return
    if any(kind in _DYNAMIC for kind in kinds):
        mend = "the model is quantized dynamically: give its float32 file with --quantize, or use quantize_static"
    elif any(kind.startswith("ai.onnx.ml.") for kind in kinds):
        mend = "these are not neural network layers; for trees, give the file of scikit-learn, XGBoost or LightGBM"
    elif any("." in kind for kind in kinds):
        mend = "export the model with standard operators only, and before any runtime has optimized it"
    else:
        mend = "replace them, or end the model before them with --cut; --cut list shows the places"
    raise ModelError(f"unsupported operators: {_counted(kinds)}", file, mend)


def _counted(kinds: Sequence[str]) -> str:
    named = [kind + f" ({count} times)" * (count > 1) for kind, count in Counter(kinds).items()]
    return ", ".join(named[:_NAMED_MOST]) + ", ..." * (len(named) > _NAMED_MOST)


def _with_best_layouts(network: Network, file: str) -> Graph:
    """Convert a network, making each input channels last if the graph is cheaper then."""
    turned: list[Value] = []
    best = _converted(network, turned, file)
    for value in network.inputs:
        if len(value.shape) in (3, 4):
            other = _converted(network, [*turned, value], file)
            if _cost(other) < _cost(best) and _keeps_channels(other, other.inputs[network.inputs.index(value)]):
                best, turned = other, [*turned, value]
    return best


def _keeps_channels(graph: Graph, tensor: Tensor) -> bool:
    """Tell whether the last axis of an input holds channels; not so if a model swaps a spectrogram's two axes."""
    alike = {tensor}
    for operator in graph.operators:
        if operator.input(0) in alike:
            shape = operator.output.shape
            if operator.kind == "RESHAPE" and len(shape) == 4 and shape[-1] != tensor.shape[-1]:
                return False
            alike.update([operator.output] if shape == tensor.shape else [])
    return True


def _cost(graph: Graph) -> tuple[int, int]:
    return sum(one.output.size for one in graph.operators if one.kind == "TRANSPOSE"), len(graph.operators)


def _converted(
    network: Network, turned: Collection[Value], file: str, on_refusal: Callable[[Node], None] = lambda node: None
) -> Graph:
    """Convert every node, and name all that are refused."""
    read = {value for node in network.nodes for value in node.inputs if value}
    builder = Builder(read | {value for _, value in network.outputs})
    refusals: dict[tuple[str, str], tuple[str, str]] = {}
    try:
        inputs = [_input(builder, network, value, value in turned) for value in network.inputs]
        for node in network.nodes:
            try:
                _convert(builder, node)
            except (NodeError, OperatorError) as refused:
                on_refusal(node)
                refusals.setdefault((node.kind, one_line(refused.reason)), (node.name, refused.mend))
                builder.views |= {value: _stand_in(value) for value in node.outputs if value}
                builder.operators.clear()
        if refusals:
            named = [f"node {name} ({kind}): {reason}" for (kind, reason), (name, _) in refusals.items()]
            raise ModelError("; ".join(named[:_NAMED_MOST]), file, next(iter(refusals.values()))[1])
        outputs: list[Tensor] = []
        for name, value in network.outputs:
            outputs.append(_output(builder, name, value, [*inputs, *outputs]))
    except (NodeError, OperatorError) as refused:
        raise ModelError(refused.reason, file, refused.mend) from None
    return _without_idle(Graph("", builder.operators, inputs, outputs))


def _convert(builder: Builder, node: Node) -> None:
    if node.kind not in CONVERTERS:
        raise NodeError("this operator is not supported")
    builder.name = next(value.name for value in node.outputs if value)
    found = CONVERTERS[node.kind](builder, node)
    views = [found] if isinstance(found, View) else found
    for position, value in enumerate(node.outputs):
        if value is None or value not in builder.needed:
            continue
        if position < len(views):
            view = builder.views[value] = views[position]
            require(view.shape == value.shape, f"its output is {shape_text(view.shape)}, not {shape_text(value.shape)}")
            require(view.tensor.dtype is dtype_of(value), f"its output is not {value.dtype.name}")
        else:
            raise NodeError(f"its output {position} is not supported")


def _stand_in(value: Value) -> View:
    """Return a view for the output of a refused node, so that later nodes can be examined."""
    try:
        return View.of(Tensor(value.name, value.shape, dtype_of(value), unscaled(value)))
    except NodeError:
        return View.of(Tensor(value.name, value.shape, DType.FLOAT32))


def _input(builder: Builder, network: Network, value: Value, is_turned: bool) -> Tensor:
    layout = channels_last(len(value.shape)) if is_turned else tuple(range(len(value.shape)))
    builder.name = value.name
    tensor = Tensor(value.name, laid_out(value.shape, layout), dtype_of(value), _input_scale(network, value))
    builder.views[value] = View.of(tensor, layout)
    if value.dtype == np.uint8:
        signed, tensor = tensor, _unsigned(tensor)
        builder.operators.append(Operator("QUANTIZE", [tensor], [signed]))
    tensor.name = channels.marked(value.name) if is_turned else value.name
    return tensor


def _input_scale(network: Network, value: Value) -> Quantization | None:
    """Return the quantization of an input of bytes: that of the first DequantizeLinear that they reach."""
    reached: set[Value | None] = {value}
    for node in network.nodes if dtype_of(value) is DType.INT8 else ():
        if node.optional(0) in reached:
            if node.kind == "DequantizeLinear":
                return conversions.quantization_of(node, value)
            reached.update(output for output in node.outputs if output and output.dtype == value.dtype)
    return unscaled(value)


def _output(builder: Builder, name: str, value: Value, ends: Collection[Tensor]) -> Tensor:
    """Return an output as a tensor of its own: channels last if it lies so, and otherwise as in the file."""
    builder.name, view = name, builder.view(value)
    own, turned = tuple(range(view.rank)), channels_last(view.rank)
    is_turned = view.rank in (3, 4) and view.cost(turned) < view.cost(own) and not view.cost(turned)[0]
    tensor = builder.arranged(view, turned if is_turned else own)
    if value.dtype == np.uint8:
        builder.operators.append(Operator("QUANTIZE", [tensor], [tensor := _unsigned(tensor)]))
    elif tensor in ends or tensor.data is not None:
        tensor = builder.reshape(tensor, tensor.shape)
    tensor.name = channels.marked(name) if is_turned else name
    return tensor


def _unsigned(tensor: Tensor) -> Tensor:
    return Tensor(tensor.name, tensor.shape, DType.UINT8, per_tensor(tensor.scale, tensor.zero_point + 128))


def _without_copies(graph: Graph) -> Graph:
    """Drop requantization to the same scale."""
    same: dict[Tensor | None, Tensor] = {}
    operators = []
    for operator in graph.operators:
        mine = replace(operator, inputs=[same.get(tensor, tensor) for tensor in operator.inputs])
        source, output = mine.input(0), mine.output
        is_copy = mine.kind == "QUANTIZE" and source.dtype is output.dtype and same_quantization(source, output)
        if is_copy and output not in graph.outputs:
            same[output] = source
        else:
            operators.append(mine)
    return replace(graph, operators=operators)


def _without_idle(graph: Graph) -> Graph:
    """Drop the operators that no output needs, but no input."""
    return replace(cutting.head(graph, graph.outputs), inputs=graph.inputs)


def _named(graph: Graph) -> Graph:
    """Give operators their numbers and tensors distinct names; inputs and outputs keep theirs where they can."""
    for number, operator in enumerate(graph.operators):
        operator.index = number
        _mark_integer_end(graph, operator)
    taken: set[str] = set()
    counts: Counter[str] = Counter()
    for tensor in dict.fromkeys([*graph.inputs, *graph.outputs, *reversed(graph.tensors())]):
        name = tensor.name
        while tensor.name in taken:
            counts[name] += 1
            tensor.name = f"{counts[name]}:{name}"
        taken.add(tensor.name)
        if tensor.dtype is DType.FLOAT32:
            tensor.quantization = None  # the grid of a constant that stayed float32
    return graph


def _mark_integer_end(graph: Graph, operator: Operator) -> None:
    """Let the tensor that becomes an input or output under `--integer-ends` tell its layout, too."""
    if operator.kind in _CONVERSIONS:
        real, integers = (operator.input(0), operator.output)[:: 1 if operator.kind == "QUANTIZE" else -1]
        if real in (*graph.inputs, *graph.outputs) and integers not in (*graph.inputs, *graph.outputs):
            integers.name = f"quantized {real.name}"


def _notes(graph: Graph, network: Network, rounded: int) -> Iterator[str]:
    """Say where the C code differs from the file."""
    values = [*((value.name, value) for value in network.inputs), *network.outputs]
    for (name, value), tensor in zip(values, (*graph.inputs, *graph.outputs), strict=True):
        end, shape = f"{'input' if tensor in graph.inputs else 'output'} {name}", shape_text(tensor.shape)
        if channels.is_channels_last(tensor):
            ours, theirs = ("NHWC", "NCHW") if len(value.shape) == 4 else ("NLC", "NCL")
            yield f"{end} is {shape}, channels last ({ours}); the file has {shape_text(value.shape)} ({theirs})"
        elif len(value.shape) > 2:
            yield f"{end} is {shape}, as in the file"
        if value.dtype == np.int64:
            yield f"{end} is int32; the file has int64"
    if any(operator.output.dtype in (DType.INT8, DType.INT16) for operator in graph.operators):
        reals = [one.kind for one in graph.operators if one.output.dtype is DType.FLOAT32 and one.kind not in _FREE]
        if reals:
            yield f"the model is quantized, but these operators compute in float32: {_counted(reals)}"
    if rounded:
        yield f"the weights of {rounded} layer{'s' * (rounded > 1)} are not symmetric int8, and were rounded again"
