"""Convert between element types. A uint8 tensor of the file is int8 here, with values and zero point less 128.

An activation of 16 bits becomes int16 with a zero point of 0, which is the only form that tflite-micro computes with.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.formats.onnx.builder import Builder, converts, dtype_of, per_tensor, unscaled
from gossamer.codegen.formats.onnx.network import Network, Node, NodeError, Value, require
from gossamer.codegen.formats.onnx.views import View
from gossamer.codegen.ir import Array, DType, Quantization, Tensor
from gossamer.codegen.passes.evaluate import same_quantization

_STATIC = "quantize it with onnxruntime.quantization.quantize_static and 8-bit or 16-bit activations"
_WIDE: Final = (np.int16, np.uint16)
_BOUND_UNIT: Final = 0.05  # the bounds that people give to a Clip are multiples of it


def with_wide_pairs_joined(network: Network) -> Network:
    """Make one node of each QuantizeLinear to 16 bits and its DequantizeLinear: a QuantizeLinear with a real output.

    Our integers are not the file's, so nothing else may read them.
    """
    makers, nodes = {}, []
    for node in network.nodes:
        output = node.outputs[0]
        if node.kind == "QuantizeLinear" and output and output.dtype in _WIDE:
            zero = node.optional(2) or Value(output.name, (), output.dtype, np.zeros((), output.dtype))
            makers[output] = replace(node, inputs=[*node.inputs[:2], zero])
        elif node.kind == "DequantizeLinear" and node.inputs[0] in makers:
            maker = makers[node.input(0)]
            if all(np.array_equal(_parameter(node, at), _parameter(maker, at)) for at in (1, 2)):
                node = replace(maker, outputs=node.outputs)
        nodes.append(node)
    read = {value for node in nodes for value in node.inputs} | {value for _, value in network.outputs}
    return replace(network, nodes=[node for node in nodes if node.outputs[0] in read or node.outputs[0] not in makers])


def _parameter(node: Node, position: int) -> Array:
    value = node.optional(position)
    return np.ravel(0 if value is None else np.nan if value.data is None else value.data)


def quantization_of(node: Node, integers: Value) -> Quantization:
    """Return the scale and zero point that a QuantizeLinear or DequantizeLinear gives an activation."""
    if integers.dtype in _WIDE and integers is not node.optional(2):
        what = f"an activation of {integers.dtype.name} is used for more than DequantizeLinear with the same scale"
        raise NodeError(what, "use the QDQ format with float32 inputs and outputs; --integer-ends removes those")
    if integers.dtype not in (np.int8, np.uint8, *_WIDE):
        raise NodeError(f"an activation is {integers.dtype.name}", _STATIC)
    if node.constant(1).size != 1:
        raise NodeError("an activation has several scales", _STATIC)
    scale, zero_point = node.scalar(1, 1), int(node.scalar(2, 0))
    require(0 < scale < np.inf, f"its scale is {scale:g}")
    return per_tensor(scale, zero_point - 128 * (integers.dtype == np.uint8))


@converts("QuantizeLinear")
def _quantize(builder: Builder, node: Node) -> View:
    assert node.outputs[0] is not None
    if node.outputs[0].dtype == np.float32:
        return _rounded_to_int16(builder, node)
    quantization = quantization_of(node, node.outputs[0])
    found = builder.map("QUANTIZE", builder.real(node), dtype=DType.INT8)
    found.tensor.quantization = quantization
    return found


def _rounded_to_int16(builder: Builder, node: Node) -> View:
    """Round to a symmetric scale that covers the file's range, which costs up to one bit.

    ONNX Runtime's quantizer removes a Relu or Clip whose work the ends of the range do. The end that is nearer to 0 no
    longer saturates here, so it is clamped if it looks like such a bound; other ends only tell what calibration saw.
    """
    x, grid, limits = builder.real(node), quantization_of(node, node.input(2)), np.iinfo(node.input(2).dtype)
    near, far = sorted((limits.min - grid.zero_point, limits.max - grid.zero_point), key=abs)
    bound = near * float(grid.scale)

    def clamped(view: View) -> View:
        if abs(far) - abs(near) <= 1 or abs(bound - round(bound / _BOUND_UNIT) * _BOUND_UNIT) > grid.scale:
            return view
        if near == 0 and far > 0:
            return builder.map("RELU", view)
        return builder.combine("MAXIMUM" if far > 0 else "MINIMUM", view, bound)

    # A layer takes the clamp in. An input of the model is clamped as integers, so that it is converted first.
    is_computed = any(x.tensor in operator.outputs for operator in builder.operators)
    found = builder.map("QUANTIZE", clamped(x) if is_computed else x, dtype=DType.INT16)
    found.tensor.quantization = per_tensor(float(grid.scale) * abs(far) / (32767 if far > 0 else 32768), 0)
    found = builder.map("DEQUANTIZE", found, dtype=DType.FLOAT32)
    return found if is_computed else clamped(found)


@converts("DequantizeLinear")
def _dequantize(builder: Builder, node: Node) -> View:
    return _dequantized(builder, builder.take(node), quantization_of(node, node.input(0)))


def _dequantized(builder: Builder, x: View, wanted: Quantization) -> View:
    """Dequantize, also with another scale than the integers were made with."""
    own, found = x.tensor, builder.map("DEQUANTIZE", x, dtype=DType.FLOAT32)
    if own.scale != wanted.scale:
        found = builder.combine("MUL", found, wanted.scale / own.scale)
    if own.zero_point != wanted.zero_point:
        found = builder.combine("ADD", found, (own.zero_point - wanted.zero_point) * wanted.scale)
    return found


def rescaled_like(x: View, other: Tensor) -> View:
    """Return integers that are joined with others, under the others' scale. Raises NodeError."""
    if other.dtype is not DType.INT8 or same_quantization(x.tensor, other):
        return x
    if x.tensor.data is None:
        raise NodeError("it joins integers of different scales", "dequantize them first")
    return replace(x, tensor=replace(x.tensor, quantization=other.quantization))


@converts("Cast CastLike")
def _cast(builder: Builder, node: Node) -> View:
    x, given, wanted = builder.take(node), node.input(0), node.outputs[0]
    assert wanted is not None
    ends = x.tensor.dtype, dtype_of(wanted)
    if given.dtype == wanted.dtype or ends == (DType.INT32, DType.INT32):
        return x
    if (quantization := unscaled(given)) and ends[1] in (DType.FLOAT32, DType.INT32):
        x = _dequantized(builder, x, quantization)
        return x if ends[1] is DType.FLOAT32 else builder.map("CAST", x, dtype=DType.INT32)
    if DType.INT8 in ends or ends[1] is DType.BOOL:
        raise NodeError(f"it casts {given.dtype.name} to {wanted.dtype.name}", "leave the cast to the application")
    return builder.map("CAST", x, dtype=ends[1])
