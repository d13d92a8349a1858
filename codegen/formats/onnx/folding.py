"""Fix every shape, and compute what does not depend on the inputs' values.

The onnx package does both, node by node, so that a shape which the model computes is a constant by the time the next
node needs it. Its shape inference also checks each node against the operator's schema.
"""

from __future__ import annotations

import warnings
from collections.abc import Collection, Iterable, Sequence
from math import prod
from typing import Any, Final

import numpy as np
import onnx
from onnx import helper, numpy_helper

from gossamer.codegen.formats.fixed import Fixed
from gossamer.codegen.formats.onnx import open_inputs
from gossamer.codegen.formats.onnx.loading import REJECTED, STANDARD, opset_of
from gossamer.codegen.formats.onnx.network import FIXED, Network, Node, NodeError, Value, one_line, require
from gossamer.codegen.formats.onnx.qoperators import expanded
from gossamer.codegen.ir import Array, ModelError, Quantization, shape_text
from gossamer.codegen.passes.shape_rules import DAMAGED, Shape

_KEEPING_GRID: Final = ("Flatten", "Identity", "Reshape", "Squeeze", "Transpose", "Unsqueeze")
_NEVER_FOLDED: Final = ("Bernoulli", "Loop", "Multinomial", "Random", "Scan", "Sequence")  # how their names begin
_PARAMETER_MOST: Final = 1 << 10  # elements of a constant that shape inference gets to see
_ELEMENTS_MOST: Final = 1 << 26  # of one tensor, and of all computed constants together
_RANK_MOST: Final = 8


def unsupported(model: onnx.ModelProto, supported: Collection[str], fixed: Fixed) -> list[onnx.NodeProto]:
    """List the nodes that the outputs need, and that can be neither converted nor computed now."""
    varying = {one.name for one in _inputs(model.graph) if one_line(one.name) not in fixed.constants}
    found = []
    for node in _needed(model.graph):
        is_varying = node.op_type not in open_inputs.MEASURING and not varying.isdisjoint(node.input)
        is_foreign = node.domain not in STANDARD or str(node.op_type).startswith(_NEVER_FOLDED)
        if is_foreign or (is_varying and node.op_type not in supported):
            found.append(node)
        if is_varying or node.op_type == "If":
            varying.update(node.output)
    return found


def kind_of(node: onnx.NodeProto) -> str:
    """Name a node's operator, with its domain unless that is the standard one."""
    return one_line(node.op_type if node.domain in STANDARD else f"{node.domain}.{node.op_type}")


def settle_inputs(model: onnx.ModelProto, fixed: Fixed, file: str) -> tuple[list[Value], list[str]]:
    """Return the inputs with fixed shapes, constants among them, and notes for the user.

    Raises ModelError, which names every option that is still needed.
    """
    declared = _inputs(model.graph)
    if not declared:
        raise ModelError("the model has no inputs", file, "export it with an example input")
    fixed.check_names([one_line(one.name) for one in declared])
    shapes, notes, needs = open_inputs.shapes_of(declared, fixed)
    needs += open_inputs.switches(declared, _needed(model.graph), model.graph.initializer, fixed)
    if needs:
        raise ModelError("; ".join(need.reason for need in needs), file, f"add {' '.join(n.option for n in needs)}")
    return [_input(one, shape, fixed, file) for one, shape in zip(declared, shapes, strict=True)], notes


def fold(model: onnx.ModelProto, inputs: Sequence[Value], notes: list[str], file: str) -> Network:
    """Return the nodes that depend on the values of the inputs, which `settle_inputs` gave. Raises ModelError."""
    folder = _Folder(opset_of(model), file)
    folder.values |= {one.name: value for one, value in zip(_inputs(model.graph), inputs, strict=True)}
    outputs = list(zip((one_line(one.name) for one in model.graph.output), folder.run(model.graph), strict=True))
    return Network(folder.nodes, [value for value in inputs if value.data is None], outputs, notes)


def _inputs(graph: onnx.GraphProto) -> list[onnx.ValueInfoProto]:
    """List the inputs without the initializers, which old files name as inputs too."""
    constant = {tensor.name for tensor in graph.initializer}
    return [one for one in graph.input if one.name not in constant]


def _needed(graph: onnx.GraphProto) -> list[onnx.NodeProto]:
    """List the nodes that the outputs depend on."""
    needed, found = {one.name for one in graph.output}, []
    for node in reversed(list(expanded(graph.node))):
        if not needed.isdisjoint(node.output):
            needed.update(filter(None, read_by(node)))
            found.append(node)
    return found[::-1]


def read_by(node: onnx.NodeProto) -> Iterable[str]:
    """Yield the names of the tensors that a node reads, also within its subgraphs."""
    yield from node.input
    for attribute in node.attribute:
        for inner in attribute.g.node:
            yield from read_by(inner)


def _input(declared: onnx.ValueInfoProto, shape: Shape, fixed: Fixed, file: str) -> Value:
    name = one_line(declared.name)
    try:
        require(0 not in shape, "it has no elements")
        shape, dtype = _checked(shape), _dtype(declared.type.tensor_type.elem_type)
    except NodeError as refused:
        raise ModelError(refused.reason, f"{file}: input {name}", refused.mend) from None
    return Value(name, shape, dtype, fixed.values(name, shape, dtype) if name in fixed.constants else None)


def _checked(shape: Shape) -> Shape:
    require(min(shape, default=0) >= 0 and len(shape) <= _RANK_MOST, f"a tensor is {one_line(shape_text(shape))}")
    if prod(filter(None, shape)) > _ELEMENTS_MOST:
        raise NodeError(f"a tensor of {shape_text(shape)} is too large", "no microcontroller holds this model")
    return shape


def _dtype(code: int) -> np.dtype[Any]:
    require(code in helper.get_all_tensor_dtypes(), f"the element type {code} is unknown")
    return np.dtype(helper.tensor_dtype_to_np_dtype(code))


def _array(tensor: onnx.TensorProto) -> Array:
    _checked(tuple(tensor.dims))
    _dtype(tensor.data_type)
    require(tensor.data_location != tensor.EXTERNAL, "its data are missing")
    try:
        return numpy_helper.to_array(tensor)
    except (*REJECTED, TypeError, OverflowError, IndexError) as error:
        raise NodeError(f"its data do not match its shape: {one_line(error)}", DAMAGED) from None


class _Folder:
    def __init__(self, opset: int, file: str) -> None:
        self.opset = opset
        self.file = file
        self.values: dict[str, Value] = {}
        self.nodes: list[Node] = []
        self.elements = 0

    def run(self, graph: onnx.GraphProto) -> list[Value]:
        """Take the nodes of the main graph or of a branch, and return its outputs."""
        where = self.file
        try:
            for tensor in graph.initializer:
                where = f"{self.file}: constant {one_line(tensor.name)}"
                data = _array(tensor)
                self.values[tensor.name] = Value(one_line(tensor.name), data.shape, data.dtype, data)
            for node in _needed(graph):
                where = f"{self.file}: node {_label(node)} ({one_line(node.op_type)})"
                outputs = self._take(node, [self._value(name) if name else None for name in node.input])
                self.values |= {name: value for name, value in zip(node.output, outputs, strict=False) if value}
            where = self.file
            return [self._value(one.name) for one in graph.output]
        except NodeError as refused:
            raise ModelError(refused.reason, where, refused.mend) from None

    def _value(self, name: str) -> Value:
        require(name in self.values, f"no earlier node computes {one_line(name)}")
        return self.values[name]

    def _take(self, node: onnx.NodeProto, inputs: list[Value | None]) -> Sequence[Value | None]:
        """Return a node's outputs; keep the node unless they are constant."""
        is_known = node.domain in STANDARD and isinstance(node.op_type, str) and onnx.defs.has(node.op_type, self.opset)
        if not is_known or node.op_type.startswith(_NEVER_FOLDED):
            raise NodeError(f"this operator is not supported in opset {self.opset}")
        if node.op_type == "If":
            return self.run(_branch(node, inputs))
        schema = onnx.defs.get_schema(node.op_type, _opset_for(node, self.opset))
        outputs = self._inferred(node, schema, inputs)
        if node.op_type in open_inputs.MEASURING or all(value is None or value.data is not None for value in inputs):
            return self._computed(node, inputs, outputs)
        if not all(value or not name for name, value in zip(node.output, outputs, strict=True)):
            raise NodeError("the shape of its output depends on the values of the inputs", FIXED)
        self.nodes.append(Node(node.op_type, _label(node), inputs, outputs, _attributes(node, schema)))
        return outputs

    def _inferred(self, node: onnx.NodeProto, schema: Any, inputs: list[Value | None]) -> list[Value | None]:
        """Return the outputs, with None for those whose shape stays open."""
        given = {name: value for name, value in zip(node.input, inputs, strict=True) if value}
        if node.op_type == "STFT" and inputs and (signal := inputs[0]) and len(signal.shape) == 2:
            # PyTorch's older exporter leaves out the last axis, and ONNX Runtime accepts that.
            given[node.input[0]] = Value(signal.name, (*signal.shape, 1), signal.dtype)
        try:
            types = {
                name: helper.make_tensor_type_proto(helper.np_dtype_to_tensor_dtype(value.dtype), value.shape)
                for name, value in given.items()
            }
            data = {
                name: numpy_helper.from_array(value.data)
                for name, value in given.items()
                if value.data is not None and value.data.size <= _PARAMETER_MOST
            }
            opsets = [helper.make_opsetid("", _opset_for(node, self.opset))]
            found = onnx.shape_inference.infer_node_outputs(schema, node, types, data, opset_imports=opsets)
        except (*REJECTED, IndexError, TypeError) as error:
            raise NodeError(one_line(error), "export the model again, with fixed shapes") from None
        return [_typed(name, found[name].tensor_type) if name and name in found else None for name in node.output]

    def _computed(self, node: onnx.NodeProto, inputs: list[Value | None], outputs: list[Value | None]) -> list[Value]:
        if outputs[0] is None and node.op_type != "NonZero":  # whose result is hardly larger than its input
            raise NodeError("the shape of its output cannot be inferred", FIXED)
        self.elements += sum(prod(value.shape) for value in outputs if value)
        if self.elements > _ELEMENTS_MOST:
            raise NodeError("the model computes too many constants", "no microcontroller holds this model")
        feeds = {
            name: np.broadcast_to(np.zeros((), value.dtype), value.shape) if value.data is None else value.data
            for name, value in zip(node.input, inputs, strict=True)
            if value
        }
        arrays = _evaluated(node, self.opset, feeds)
        for data, value in zip(arrays, outputs, strict=False):
            require(value is None or value.shape == data.shape, "its result does not have the expected shape")
        typed = [data.astype(value.dtype) if value else data for data, value in zip(arrays, outputs, strict=False)]
        grid = _grid(node.op_type, inputs)
        return [Value(one_line(name), a.shape, a.dtype, a, grid) for name, a in zip(node.output, typed, strict=False)]


def _opset_for(node: onnx.NodeProto, opset: int) -> int:
    """Read conversions in an opset that has 16 bits, as ONNX Runtime's own ones do; earlier ones are special cases."""
    return max(opset, 21) if node.op_type in ("QuantizeLinear", "DequantizeLinear") else opset


def _evaluated(node: onnx.NodeProto, opset: int, feeds: dict[str, Array]) -> list[Array]:
    if node.op_type == "Constant" and node.attribute and node.attribute[0].HasField("t"):
        return [_array(node.attribute[0].t)]
    from onnx.reference import ReferenceEvaluator  # slow to import, and many files do without

    try:
        given, results = (
            [*map(helper.make_empty_tensor_value_info, filter(None, ends))] for ends in (feeds, node.output)
        )
        graph = helper.make_graph([node], "node", given, results)
        with warnings.catch_warnings(), np.errstate(all="ignore"):
            warnings.simplefilter("ignore")
            return [
                np.asarray(result)
                for result in ReferenceEvaluator(graph, {"": _opset_for(node, opset)}).run(None, feeds)
            ]
    except Exception as error:  # it passes on whatever numpy raises
        raise NodeError(f"its constant result cannot be computed: {one_line(error)}", DAMAGED) from None


def _grid(kind: str, inputs: list[Value | None]) -> Quantization | None:
    """Return the scales of a dequantized constant. Zero points are those of int8."""
    if kind != "DequantizeLinear":
        return inputs[0].grid if kind in _KEEPING_GRID and inputs[0] else None
    integers, scales, zeros = (value.data if value else None for value in (*inputs, None)[:3])
    assert integers is not None and scales is not None
    zeros = np.zeros(scales.size, np.int32) if zeros is None else zeros.astype(np.int32).reshape(-1)
    return Quantization(scales.astype(np.float32).reshape(-1), zeros - 128 * (integers.dtype == np.uint8))


def _branch(node: onnx.NodeProto, inputs: list[Value | None]) -> onnx.GraphProto:
    """Return the branch of an If whose condition follows from constants and shapes."""
    condition = inputs[0].data if inputs and inputs[0] else None
    if condition is None or condition.size != 1:
        raise NodeError("its condition is computed at run time", "export only one branch, or give --constant")
    name = "then_branch" if condition.any() else "else_branch"
    found: list[onnx.GraphProto] = [attribute.g for attribute in node.attribute if attribute.name == name]
    require(found, f"it has no {name}")
    return found[0]


def _typed(name: str, declared: onnx.TypeProto.Tensor) -> Value | None:
    if not declared.HasField("shape") or not all(dim.HasField("dim_value") for dim in declared.shape.dim):
        return None
    shape = _checked(tuple(dim.dim_value for dim in declared.shape.dim))
    return Value(one_line(name), shape, _dtype(declared.elem_type))


def _attributes(node: onnx.NodeProto, schema: Any) -> dict[str, Any]:
    defaults = [one.default_value for one in schema.attributes.values() if one.default_value.name]
    require(not any(one.ref_attr_name for one in node.attribute), "an attribute has no value")
    return {one.name: _decoded(helper.get_attribute_value(one)) for one in (*defaults, *node.attribute)}


def _decoded(value: Any) -> Any:
    if isinstance(value, list):
        return [_decoded(item) for item in value]
    return one_line(value.decode(errors="replace")) if isinstance(value, bytes) else value


def _label(node: onnx.NodeProto) -> str:
    return one_line(node.name or next(filter(None, node.output), ""))
