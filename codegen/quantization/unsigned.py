"""Convert a model of TensorFlow 1's uint8 scheme to int8.

Activations keep their scales, and their zero points move by 128. No calibration is needed, and a range that stands for
a RELU6 keeps clamping. Weights of uint8 have a zero point, which int8 weights lack: a channel whose weights lie within
127 steps of it keeps them exactly, and the other channels are rounded to a coarser scale.
"""

from __future__ import annotations

from dataclasses import replace

import numpy as np

from gossamer.codegen.ir import DType, Graph, Operator, Quantization, Tensor
from gossamer.codegen.quantization.quantizer import LAYERS, Array, quantize_weights


def is_unsigned(graph: Graph) -> bool:
    """Tell whether a model computes in uint8, as opposed to one that only has uint8 inputs or outputs."""
    return any(one.kind != "QUANTIZE" and _is_uint8(one.output) for one in graph.operators)


def to_signed(graph: Graph) -> Graph:
    """Return the int8 form of a uint8 graph whose shapes are known. Raises OperatorError."""
    signed = {tensor: _shifted(tensor) for tensor in graph.tensors() if _is_uint8(tensor)}
    operators: list[Operator] = []
    for operator in graph.operators:
        inputs = [tensor and signed.get(tensor, tensor) for tensor in operator.inputs]
        mine = replace(operator, inputs=inputs, outputs=[signed.get(tensor, tensor) for tensor in operator.outputs])
        if operator.kind in LAYERS and _is_uint8(operator.output):
            mine = _with_symmetric_weights(mine)
        elif operator.kind == "CONCATENATION" and _is_uint8(operator.output):  # only its uint8 kernel rescales
            mine.inputs = [_rescaled(mine, position, operators) for position in range(len(inputs))]
        operators.append(mine)
    inputs_, outputs = ([signed.get(tensor, tensor) for tensor in ends] for ends in (graph.inputs, graph.outputs))
    return replace(graph, operators=operators, inputs=inputs_, outputs=outputs)


def to_reals(graph: Graph) -> Graph:
    """Return a uint8 graph in float32, with the same weights and clamps but without rounding of activations."""
    reals = {
        tensor: replace(
            tensor, dtype=DType.FLOAT32, quantization=None, data=None if tensor.data is None else _values(tensor)
        )
        for tensor in graph.tensors()
        if tensor.quantization is not None and tensor.dtype in (DType.UINT8, DType.INT32) and _is_value(tensor, graph)
    }
    operators = []
    for operator in graph.operators:
        inputs = [tensor and reals.get(tensor, tensor) for tensor in operator.inputs]
        mine = replace(operator, inputs=inputs, outputs=[reals.get(tensor, tensor) for tensor in operator.outputs])
        if operator.kind in ("QUANTIZE", "DEQUANTIZE"):
            shape = Tensor(f"{mine.output.name}/shape", (len(mine.output.shape),), DType.INT32)
            shape.data = np.array(mine.output.shape, np.int32)
            mine = Operator("RESHAPE", [inputs[0], shape], mine.outputs, index=operator.index)
        is_clamped = len(operator.outputs) == 1 and _is_uint8(operator.output)
        operators += _clamped(mine, operator.output) if is_clamped else [mine]
    inputs_, outputs = ([reals.get(tensor, tensor) for tensor in ends] for ends in (graph.inputs, graph.outputs))
    return replace(graph, operators=operators, inputs=inputs_, outputs=outputs)


def real_range(tensor: Tensor) -> tuple[float, float]:
    """Return the least and the greatest real number that a quantized tensor holds."""
    limits = np.iinfo(tensor.dtype.numpy)
    return float(tensor.scale) * (limits.min - tensor.zero_point), float(tensor.scale) * (
        limits.max - tensor.zero_point
    )


def _is_uint8(tensor: Tensor) -> bool:
    return tensor.dtype is DType.UINT8 and tensor.quantization is not None and tensor.quantization.is_per_tensor


def _is_value(tensor: Tensor, graph: Graph) -> bool:
    """Tell real numbers from shapes and axes, to which old converters sometimes gave a scale."""
    return _is_uint8(tensor) or any(
        operator.optional(LAYERS[operator.kind][2]) is tensor for operator in graph.operators if operator.kind in LAYERS
    )


def _values(tensor: Tensor) -> Array:
    assert tensor.data is not None and tensor.quantization is not None
    steps = tensor.data.astype(np.float64) - tensor.quantization.zero_points
    values: Array = (steps * tensor.quantization.scales).astype(np.float32).reshape(tensor.shape)
    return values


def _shifted(tensor: Tensor) -> Tensor:
    assert tensor.quantization is not None
    data = None if tensor.data is None else (tensor.data ^ np.uint8(128)).view(np.int8)
    quantization = Quantization(tensor.quantization.scales, tensor.quantization.zero_points - np.int32(128))
    return replace(tensor, dtype=DType.INT8, quantization=quantization, data=data)


def _with_symmetric_weights(operator: Operator) -> Operator:
    at, weights_at, bias_at, axis = LAYERS[operator.kind]
    x, weights = operator.input(at), operator.input(weights_at)
    channels = operator.constant(weights_at).shape[axis]
    bias = np.zeros(channels, np.float32)
    if operator.optional(bias_at) is not None:  # its scale is this product, whether or not the file says so
        bias = (operator.constant(bias_at).reshape(-1) * (float(x.scale) * float(weights.scale))).astype(np.float32)
    inputs = [*operator.inputs[:bias_at], None]
    inputs[weights_at], inputs[bias_at] = quantize_weights(
        operator.output.name, x, _values(weights), bias, axis, least_scale=weights.scale
    )
    return replace(operator, inputs=inputs)


def _rescaled(join: Operator, position: int, operators: list[Operator]) -> Tensor:
    """Return an input of a concatenation in the output's scale, after appending the operator that rescales it."""
    x, y = join.input(position), join.output
    if (x.scale, x.zero_point) == (y.scale, y.zero_point):
        return x
    scaled = replace(x, name=f"{y.name}/in{position}", quantization=y.quantization, data=None)
    operators.append(Operator("QUANTIZE", [x], [scaled]))
    return scaled


def _clamped(operator: Operator, stored: Tensor) -> list[Operator]:
    """Return an operator of float32, followed by those that limit its output to the range of `stored`."""
    y = operator.output
    free, floored = (replace(y, name=f"{y.name}/{step}") for step in ("free", "floored"))
    least, most = (
        Tensor(f"{y.name}/{name}", (), DType.FLOAT32, data=np.array(value, np.float32))
        for name, value in zip(("least", "most"), real_range(stored), strict=True)
    )
    return [
        replace(operator, outputs=[free]),
        Operator("MAXIMUM", [free, least], [floored]),
        Operator("MINIMUM", [floored, most], [y]),
    ]
