"""Rewrite the operators of the QOperator format, such as QLinearConv, as QDQ: dequantize, compute, quantize."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

import onnx
from onnx.helper import make_node

from gossamer.codegen.formats.onnx.loading import STANDARD

_RUNTIME: Final = "com.microsoft"  # the domain of ONNX Runtime's own operators


@dataclass(frozen=True)
class _Form:
    """Say where a quantized operator has its inputs. Each operand is followed by its scale and zero point."""

    kind: str  # in float32
    operands: Sequence[int]
    result: int  # the output's scale, followed by its zero point
    bias: int | None = None


FORMS: Final = {
    "QLinearConv": _Form("Conv", (0, 3), 6, bias=8),
    "QLinearMatMul": _Form("MatMul", (0, 3), 6),
    "QGemm": _Form("Gemm", (0, 3), 7, bias=6),
    "QLinearConcat": _Form("Concat", range(2, 1 << 10, 3), 0),
    **{f"QLinear{kind}": _Form(kind, (0, 3), 6) for kind in ("Add", "Mul")},
    **{
        f"QLinear{kind}": _Form(kind, (0,), 3)
        for kind in ("AveragePool", "GlobalAveragePool", "LeakyRelu", "Sigmoid", "Softmax")
    },
}


def expanded(nodes: Iterable[onnx.NodeProto]) -> Iterator[onnx.NodeProto]:
    """Yield the nodes, those of the QOperator format as several standard ones."""
    for node in nodes:
        attributes = {attribute.name: attribute for attribute in node.attribute}
        is_plain = node.domain in (*STANDARD, _RUNTIME) and len(node.output) == 1
        if "channels_last" in attributes:
            is_plain &= not attributes.pop("channels_last").i
        if "opset" in attributes:  # before opset 13, Softmax took all axes from its own to the last
            is_plain &= attributes.pop("opset").i >= 13 or "axis" not in attributes or attributes["axis"].i in (-1, 1)
        if is_plain and node.op_type in ("QuantizeLinear", "DequantizeLinear"):
            node.domain = ""
        if is_plain and node.op_type in FORMS:
            yield from _as_qdq(node, FORMS[node.op_type], attributes)
        else:
            yield node


def _as_qdq(node: onnx.NodeProto, form: _Form, attributes: dict[str, onnx.AttributeProto]) -> Iterator[onnx.NodeProto]:
    given, (output,) = [*node.input, *[""] * 9], node.output
    is_transposed = form.kind == "Conv" or ("transB" in attributes and attributes["transB"].i)
    operands = []
    for position in (position for position in form.operands if position < len(node.input)):
        operands.append(f"{output}/operand{position}")
        axis = 0 if is_transposed else -1  # of weights with a scale for each output channel
        yield make_node("DequantizeLinear", given[position : position + 3], operands[-1:], node.name, axis=axis)
    if form.bias is not None and given[form.bias]:
        scale = f"{output}/bias_scale"
        operands.append(f"{output}/bias")
        yield make_node("Mul", [given[1], given[4]], [scale], node.name)
        yield make_node("DequantizeLinear", [given[form.bias], scale], operands[-1:], node.name, axis=-1)
    real = make_node(form.kind, operands, [f"{output}/real" if given[form.result] else output], node.name)
    real.attribute.extend(attributes.values())
    if form.kind == "Gemm" and "alpha" in attributes:  # QGemm scales its bias, too
        real.attribute.append(onnx.helper.make_attribute("beta", attributes["alpha"].f))
    yield real
    if given[form.result]:
        yield make_node("QuantizeLinear", [*real.output, *given[form.result : form.result + 2]], [output], node.name)
