"""Convert products of matrices: dense layers where one factor is constant, BATCH_MATMUL otherwise."""

from __future__ import annotations

from math import prod

import numpy as np

from gossamer.codegen.formats.onnx.builder import Builder, converts
from gossamer.codegen.formats.onnx.network import Node, require
from gossamer.codegen.formats.onnx.views import View, best_layout, offsets
from gossamer.codegen.ir import DenseOptions, MatmulOptions, Tensor


def dense(builder: Builder, x: View, weights: Tensor, bias: Tensor | None = None) -> View:
    """Multiply the last axis of x with constant weights [units, terms]."""
    units, terms = weights.shape
    require(x.shape[-1:] == (terms,), f"its weights do not match {x.shape[-1:]} inputs")
    rows = x.reshaped((x.tensor.size // terms, terms))
    outer, inner = rows.axes() or ([], [])
    if len(inner) > 1 and offsets(inner).max() < terms:  # each row lies together, but in another order
        assert weights.data is not None
        weights = builder.constant(weights.data[:, np.argsort(offsets(inner))], grid=weights.quantization)
        x = View.from_runs(x.tensor, x.shape, [*outer, (terms, 1)])
    layout = best_layout([x], last=x.rank - 1)
    inputs = [builder.arranged(x, layout), weights, bias or builder.constant(np.zeros(units))]
    return View.of(builder.emit("FULLY_CONNECTED", inputs, DenseOptions(keep_dims=len(layout) != 2)), layout)


def _product(builder: Builder, x: View, y: View) -> View:
    """Multiply stacks of matrices."""
    if y.tensor.data is not None and prod(y.shape[:-2]) == 1:
        return dense(builder, x, builder.arranged(y.reshaped(y.shape[-2:]), (1, 0)))
    if x.tensor.data is not None and prod(x.shape[:-2]) == 1:
        found = dense(builder, _swapped(builder, y), builder.arranged(x.reshaped(x.shape[-2:])))
        return _swapped(builder, found)
    factors, is_swapped = [], []
    for view in (x, y):
        is_swapped.append(not view.is_dense and _swapped(builder, view).is_dense)
        factors.append(builder.arranged(_swapped(builder, view) if is_swapped[-1] else view))
    return View.of(builder.emit("BATCH_MATMUL", factors, MatmulOptions((is_swapped[0], is_swapped[1]))))


def _swapped(builder: Builder, x: View) -> View:
    return builder.transposed(x, (*range(x.rank - 2), x.rank - 1, x.rank - 2))


@converts("MatMul")
def _matmul(builder: Builder, node: Node) -> View:
    x, y = builder.real(node, 0), builder.real(node, 1)
    x, y = x.reshaped((1, *x.shape)) if x.rank == 1 else x, y.reshaped((*y.shape, 1)) if y.rank == 1 else y
    return _product(builder, x, y).reshaped(node.shape)


@converts("Gemm")
def _gemm(builder: Builder, node: Node) -> View:
    """A constant alpha and bias end up in the layer's weights when the graph is fused."""
    attributes = node.attributes
    require(len(node.input(0).shape) == len(node.input(1).shape) == 2, "its factors are not matrices")
    x, y = (
        _swapped(builder, builder.real(node, position)) if attributes[name] else builder.real(node, position)
        for position, name in enumerate(("transA", "transB"))
    )
    found = _product(builder, x, y)
    if attributes["alpha"] != 1:
        found = builder.combine("MUL", found, attributes["alpha"])
    if node.optional(2) is None or attributes["beta"] == 0:
        return found
    bias = builder.real(node, 2)
    if attributes["beta"] == 1:
        return builder.combine("ADD", found, bias)
    if bias.tensor.data is not None:
        return builder.combine("ADD", found, node.constant(2) * attributes["beta"])
    return builder.combine("ADD", found, builder.combine("MUL", bias, attributes["beta"]))
