"""Build ONNX models, by hand and at random, and hold what the reader makes of them against ONNX Runtime."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import prod
from pathlib import Path
from typing import Any

import numpy as np
import onnx
from onnx import helper, numpy_helper

from gossamer.codegen.formats.channels import to_file_layout
from gossamer.codegen.formats.onnx.convert import read_graph
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import onnx_runtime, oracle, source
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.ir import Array, Graph

Shape = tuple[int, ...]


class Net:
    """A model that grows node by node. Its input is "x"; arrays and lists among a node's inputs become constants."""

    def __init__(self, shape: Sequence[int | str], opset: int = 20, dtype: type = np.float32, seed: int = 0) -> None:
        self.draw = np.random.default_rng(seed)
        graph = helper.make_graph([], "net", [], [])
        self.proto = helper.make_model(graph, opset_imports=[helper.make_opsetid("", opset)], ir_version=10)
        self.last = self.input("x", shape, dtype)

    def input(self, name: str, shape: Sequence[int | str], dtype: type = np.float32) -> str:
        code = helper.np_dtype_to_tensor_dtype(np.dtype(dtype))
        self.proto.graph.input.append(helper.make_tensor_value_info(name, code, shape))
        return name

    def weights(self, *shape: int) -> Array:
        return (self.draw.normal(size=shape) / np.sqrt(prod(shape[1:]))).astype(np.float32)

    def node(self, kind: str, *inputs: Any, outputs: int = 1, **attributes: Any) -> str:
        """Add a node and return its first output; the others have the suffixes ".1", ".2"."""
        graph = self.proto.graph
        name = f"{kind.lower()}{len(graph.node)}"
        names = [one if isinstance(one, str) else f"{name}_{at}" for at, one in enumerate(inputs)]
        for label, one in zip(names, inputs, strict=True):
            if not isinstance(one, str):
                values = np.float32(one) if isinstance(one, float) else one
                graph.initializer.append(numpy_helper.from_array(np.asarray(values), label))
        results = [name, *(f"{name}.{number}" for number in range(1, outputs))]
        graph.node.append(helper.make_node(kind, names, results, name, **attributes))
        self.last = name
        return name

    def then(self, kind: str, *inputs: Any, **attributes: Any) -> Net:
        """Add a node that reads the last one."""
        self.node(kind, self.last, *inputs, **attributes)
        return self

    def rounded(self, scale: float, zero_point: np.integer[Any]) -> Net:
        return self.then("QuantizeLinear", scale, zero_point).then("DequantizeLinear", scale, zero_point)

    def integers(self, weights: Array, axis: int = 0) -> str:
        """Add weights as int8 with a scale for each channel, and return their dequantized form."""
        last, others = self.last, tuple(other for other in range(weights.ndim) if other != axis)
        scales = np.abs(weights).max(axis=others, keepdims=True) / 127
        found = self.node("DequantizeLinear", np.rint(weights / scales).astype(np.int8), scales.ravel(), axis=axis)
        self.last = last
        return found

    def shapes(self) -> dict[str, Shape]:
        graph = onnx.shape_inference.infer_shapes(self.proto, strict_mode=True).graph
        declared = (*graph.input, *graph.value_info)
        return {one.name: tuple(dim.dim_value for dim in one.type.tensor_type.shape.dim) for one in declared}

    def model(self, *outputs: str) -> onnx.ModelProto:
        model = onnx.ModelProto()
        model.CopyFrom(self.proto)
        model.graph.output.extend(map(helper.make_empty_tensor_value_info, outputs or [self.last]))
        return model


def converted(model: onnx.ModelProto) -> Graph:
    return read_graph(model.SerializeToString(), Path("net.onnx"))


def kinds(graph: Graph) -> list[str]:
    """List the operators that take time."""
    return [operator.kind for operator in graph.operators if operator.kind != "RESHAPE"]


def errors(models: Sequence[onnx.ModelProto], samples: int = 2) -> list[float]:
    """Return for each model how far tflite-micro, on the converted graph, is from ONNX Runtime on the file."""
    graphs = list(map(converted, models))
    inputs = [random_inputs(graph, samples) for graph in graphs]
    answers = oracle.run_many([(write(graph), given) for graph, given in zip(graphs, inputs, strict=True)])
    found = []
    for number, (model, graph, given, answer) in enumerate(zip(models, graphs, inputs, answers, strict=True)):
        assert isinstance(answer, oracle.Answer), f"model {number}, {kinds(graph)}: {answer}"
        run, largest = onnx_runtime.runner(model.SerializeToString(), graph), 0.0
        for values, ours in zip(given, answer.outputs, strict=True):
            expected = run(_as_in_file(values, graph.inputs))
            for mine, theirs in zip(_as_in_file(ours, graph.outputs), expected, strict=True):
                assert mine.shape == theirs.shape, number
                largest = max(largest, np.nan_to_num(np.abs(mine.astype(float) - theirs), nan=np.inf).max())
        found.append(float(largest))
    return found


def _as_in_file(arrays: Sequence[Array], tensors: Sequence[Any]) -> list[Array]:
    return [to_file_layout(source.real(one, tensor), tensor) for one, tensor in zip(arrays, tensors, strict=True)]


def random_net(seed: int, layers: int = 6, between: Callable[[Net], object] | None = None) -> Net:
    """Chain random layers, so that each meets whatever layout the ones before it left."""
    draw = np.random.default_rng(seed)
    net = Net([int(draw.choice([1, 1, 2])), *draw.choice([1, 2, 3, 4, 6, 8], draw.integers(2, 4)).tolist()], seed=seed)
    for _ in range(layers):
        if between:
            between(net)
        shapes, count = net.shapes(), len(net.proto.graph.node)
        while len(net.proto.graph.node) == count:
            _LAYERS[draw.integers(len(_LAYERS))](net, shapes[net.last], shapes, between is not None)
    if between:
        between(net)
    return net


def _numbers(net: Net, least: int, most: int, count: int) -> list[int]:
    return net.draw.integers(least, most + 1, count).tolist()


def _conv(net: Net, shape: Shape, _: Any, quantized: bool) -> None:
    rank = len(shape) - 2
    if rank not in (1, 2) or prod(shape) > 2000:
        return
    groups = int(net.draw.choice([count for count in (1, 1, 2, shape[1]) if shape[1] % count == 0]))
    taps, strides, dilations = (_numbers(net, 1, most, rank) for most in (3, 2, 2))
    outputs, pads = int(net.draw.integers(1, 4)), _numbers(net, 0, 2, 2 * rank)
    reach = (np.array(taps) - 1) * dilations + 1
    attributes = {"strides": strides, "dilations": dilations, "pads": pads, "group": groups}
    if net.draw.random() < 0.7:
        kind, weights, axis = "Conv", net.weights(groups * outputs, shape[1] // groups, *taps), 0
        fits = np.array(shape[2:]) + pads[:rank] + pads[rank:] >= reach
    else:
        kind, weights, axis = "ConvTranspose", net.weights(shape[1], outputs, *taps), 1
        attributes["output_padding"] = [int(net.draw.integers(stride)) for stride in strides]
        fits = (np.array(shape[2:]) - 1) * strides + reach > np.add(pads[:rank], pads[rank:])
    if fits.all():
        net.then(
            kind, net.integers(weights, axis) if quantized else weights, net.weights(groups * outputs), **attributes
        )


def _pool(net: Net, shape: Shape, *_: Any) -> None:
    rank = len(shape) - 2
    if rank in (1, 2) and min(shape[2:]) >= 3:
        taps, strides, pads = _numbers(net, 2, 3, rank), _numbers(net, 1, 2, rank), _numbers(net, 0, 1, 2 * rank)
        # Before opset 22, shape inference and the runtimes disagree on a last window that begins in the padding.
        ceil_mode = int(not any(pads[rank:]) and net.draw.random() < 0.5)
        counting = {"count_include_pad": int(net.draw.integers(2))} if net.draw.random() < 0.5 else {}
        kind = "AveragePool" if counting else "MaxPool"
        net.then(kind, kernel_shape=taps, strides=strides, pads=pads, ceil_mode=ceil_mode, **counting)


def _transpose(net: Net, shape: Shape, *_: Any) -> None:
    net.then("Transpose", perm=net.draw.permutation(len(shape)).tolist())


def _reshape(net: Net, shape: Shape, *_: Any) -> None:
    kept = int(net.draw.integers(min(len(shape), 3)))
    lengths, rest = list(shape[:kept]), prod(shape[kept:])
    for _ in range(net.draw.integers(1, 4 - kept)):
        lengths.append(int(net.draw.choice([n for n in range(1, rest + 1) if rest % n == 0])))
        rest //= lengths[-1]
    net.then("Reshape", [*lengths, -1])


def _constant(net: Net, shape: Shape, *_: Any) -> None:
    own = [length if net.draw.random() < 0.4 else 1 for length in shape][net.draw.integers(len(shape)) :]
    values = net.draw.normal(size=own).astype(np.float32)
    kind, operands = str(net.draw.choice(["Add", "Mul", "Sub", "Max", "PRelu"])), [net.last, values]
    net.node(kind, *(operands if kind == "PRelu" or net.draw.random() < 0.7 else operands[::-1]))


def _branch(net: Net, shape: Shape, shapes: dict[str, Shape], _: bool) -> None:
    names = [name for name, other in shapes.items() if other == shape and not name.startswith("quantize")]
    kind, other = str(net.draw.choice(["Add", "Sub", "Concat"])), str(net.draw.choice(names))
    net.then(kind, other, **({"axis": int(net.draw.integers(len(shape)))} if kind == "Concat" else {}))


def _normalization(net: Net, shape: Shape, *_: Any) -> None:
    variance = net.draw.uniform(0.5, 2, shape[1]).astype(np.float32)
    net.then("BatchNormalization", *(net.weights(shape[1]) for _ in range(3)), variance)


def _activation(net: Net, *_: Any) -> None:
    choices = [("Relu",), ("Clip", 0.0, 6.0), ("Clip", -0.5, 0.7), ("HardSigmoid",), ("Tanh",), ("LeakyRelu",)]
    net.then(*choices[net.draw.integers(len(choices))])


def _dense(net: Net, shape: Shape, _: Any, quantized: bool) -> None:
    if net.draw.random() < 0.5:
        net.then("Flatten")
        shape = (shape[0], prod(shape[1:]))
    weights = net.weights(int(net.draw.integers(1, 7)), shape[-1]).T
    net.then("MatMul", net.integers(weights, 1) if quantized else weights)


def _along_axis(net: Net, shape: Shape, *_: Any) -> None:
    axis, choice = int(net.draw.integers(len(shape))), net.draw.integers(5)
    length = shape[axis]
    if choice == 0:
        net.then("Softmax", axis=axis)
    elif choice == 1:
        net.then(str(net.draw.choice(["ReduceMean", "ReduceMax"])), [axis], keepdims=int(len(shape) < 3))
    elif choice == 2:
        net.then("Gather", _numbers(net, -length, length - 1, 3), axis=axis)
    elif choice == 3:
        step = int(net.draw.choice([1, 2, -1, -2]))
        net.then("Slice", [int(net.draw.integers(-length, length))], [step * 10**6], [axis], [step])
    else:
        mode = str(net.draw.choice(["constant", "edge", "reflect" if length > 2 else "constant"]))
        net.then("Pad", _numbers(net, 0, 2, 2), float(net.draw.choice([0, 0.5])), [axis], mode=mode)


def _resize(net: Net, shape: Shape, *_: Any) -> None:
    if len(shape) == 4 and prod(shape) < 500:
        sizes = [*shape[:2], *(length * int(net.draw.choice([1, 2, 4])) for length in shape[2:])]
        mode, coordinates = (str(net.draw.choice(names)) for names in (["nearest", "linear"], _COORDINATES))
        net.then("Resize", "", "", sizes, mode=mode, coordinate_transformation_mode=coordinates, nearest_mode="floor")


_COORDINATES = ["half_pixel", "asymmetric", "align_corners"]
_LAYERS = [_conv, _conv, _conv, _pool, _pool, _transpose, _reshape, _constant, _branch, _normalization, _activation]
_LAYERS += [_dense, _along_axis, _along_axis, _resize]


def random_rounding(net: Net) -> None:
    """Quantize the last tensor with a scale of 0.03 to 0.05: to int8 or to uint8, by the rank of the model's input."""
    is_signed = len(net.proto.graph.input[0].type.tensor_type.shape.dim) == 3
    zero_point = int(net.draw.integers(-20, 20))
    net.rounded(float(net.draw.uniform(0.03, 0.05)), np.int8(zero_point) if is_signed else np.uint8(zero_point + 128))
