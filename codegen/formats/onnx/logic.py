"""Convert comparisons, logic and selection."""

from __future__ import annotations

from typing import Final

from gossamer.codegen.formats.onnx.builder import Builder, converts
from gossamer.codegen.formats.onnx.network import Node
from gossamer.codegen.formats.onnx.views import View
from gossamer.codegen.ir import DType

_COMPARISONS: Final = {
    "Equal": "EQUAL",
    "Greater": "GREATER",
    "GreaterOrEqual": "GREATER_EQUAL",
    "Less": "LESS",
    "LessOrEqual": "LESS_EQUAL",
}


@converts(" ".join(_COMPARISONS))
def _compare(builder: Builder, node: Node) -> View:
    take = builder.take if builder.take(node).tensor.dtype is DType.INT32 else builder.real
    return builder.combine(_COMPARISONS[node.kind], take(node, 0), take(node, 1), dtype=DType.BOOL)


@converts("And Or")
def _connect(builder: Builder, node: Node) -> View:
    return builder.combine(f"LOGICAL_{node.kind.upper()}", builder.take(node, 0), builder.take(node, 1))


@converts("Not")
def _not(builder: Builder, node: Node) -> View:
    return builder.map("LOGICAL_NOT", builder.take(node))


@converts("Where")
def _where(builder: Builder, node: Node) -> View:
    if builder.take(node, 1).tensor.dtype is DType.INT32:
        # tflite-micro selects no int32. This is y + condition * (x - y), which is exact even if the difference wraps.
        condition = builder.map("CAST", builder.take(node, 0), dtype=DType.INT32)
        difference = builder.combine("SUB", builder.take(node, 1), builder.take(node, 2))
        return builder.combine("ADD", builder.combine("MUL", condition, difference), builder.take(node, 2))
    operands = builder.take(node, 0), builder.real(node, 1), builder.real(node, 2)
    return builder.combine("SELECT_V2", *operands, dtype=DType.FLOAT32)
