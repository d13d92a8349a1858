"""Convert what computes element by element or along axes: activations, arithmetic, reductions, normalization."""

from __future__ import annotations

import functools
import math
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.formats.onnx.builder import Builder, Operand, converts
from gossamer.codegen.formats.onnx.network import Node, NodeError, require
from gossamer.codegen.formats.onnx.views import View, best_layout
from gossamer.codegen.ir import Array, DType, LeakyOptions, ReduceOptions, SoftmaxOptions

_FUNCTIONS: Final = {
    **{kind: kind.upper() for kind in "Abs Ceil Cos Exp Floor Log Neg Relu Round Sin Sqrt Tanh".split()},
    "HardSwish": "HARD_SWISH",
    "Sigmoid": "LOGISTIC",
}
_PAIRS: Final = {
    **{kind: kind.upper() for kind in ("Add", "Sub", "Mul", "PRelu")},
    **{"Max": "MAXIMUM", "Min": "MINIMUM", "Sum": "ADD"},
}
_REDUCTIONS: Final = {"ReduceMean": "MEAN", "ReduceSum": "SUM", "ReduceMax": "REDUCE_MAX", "ReduceMin": "REDUCE_MIN"}
_MOST: Final = float(np.finfo(np.float32).max)
# erf(x) is tanh(x * p(x^2)) within 3e-6: a minimax fit of p's coefficients, the highest first.
_ERF: Final = (3.22454023e-05, -4.15148416e-04, -4.96800184e-04, 0.102932913, 1.12835817)
_ERF_REACH: Final = 3.3  # erf is 1 beyond, within that error; clamping keeps the powers in a range that int8 can hold


@converts(" ".join(_FUNCTIONS))
def _function(builder: Builder, node: Node) -> View:
    return builder.map(_FUNCTIONS[node.kind], builder.real(node))


@converts(" ".join(_PAIRS))
def _pairs(builder: Builder, node: Node) -> View:
    operands = [builder.real(node, position) for position in range(len(node.inputs))]
    if node.kind not in ("Sub", "PRelu"):
        operands.sort(key=lambda view: view.tensor.data is not None)  # `fusing` looks for constants on the right
    return functools.reduce(functools.partial(builder.combine, _PAIRS[node.kind]), operands)


@converts("Mean")
def _mean(builder: Builder, node: Node) -> View:
    operands = [builder.real(node, position) for position in range(len(node.inputs))]
    return builder.combine(
        "MUL", functools.reduce(functools.partial(builder.combine, "ADD"), operands), 1 / len(operands)
    )


@converts("Div")
def _div(builder: Builder, node: Node) -> View:
    x, y = builder.real(node, 0), builder.real(node, 1)
    if y.tensor.data is not None and np.isfinite(inverse := 1 / node.constant(1)).all():
        return builder.combine("MUL", x, inverse)  # which is faster, and can be fused and quantized
    return builder.combine("DIV", x, y)


@converts("Reciprocal")
def _reciprocal(builder: Builder, node: Node) -> View:
    return builder.combine("DIV", 1, builder.real(node))


@converts("Pow")
def _pow(builder: Builder, node: Node) -> View:
    x, exponents = builder.real(node), np.unique(node.constant(1))
    if len(exponents) != 1 or exponents[0] not in (-0.5, 0.5, 1, 2, 3, 4) or x.tensor.size != math.prod(node.shape):
        raise NodeError("its exponent is not one of -0.5, 0.5, 1, 2, 3 and 4", "write the power with exp and log")
    x = x.reshaped(node.shape)
    if exponents[0] == 2 and x.tensor in builder.squares:  # This is how torchaudio computes a power spectrum.
        return replace(x, tensor=builder.squares[x.tensor])
    if exponents[0] < 1:
        return builder.map("SQRT" if exponents[0] > 0 else "RSQRT", x)
    return functools.reduce(functools.partial(builder.combine, "MUL"), [x] * int(exponents[0]))


@converts("Clip")
def _clip(builder: Builder, node: Node) -> View:
    x = builder.real(node)
    least = _bound(builder, node, 1, -_MOST)
    greatest = _bound(builder, node, 2, _MOST)
    if (least, greatest) == (0, 6):
        return builder.map("RELU6", x)
    if isinstance(least, View) or least > -_MOST:
        x = builder.map("RELU", x) if least == 0 else builder.combine("MAXIMUM", x, least)
    return builder.combine("MINIMUM", x, greatest) if isinstance(greatest, View) or greatest < _MOST else x


def _bound(builder: Builder, node: Node, position: int, default: float) -> View | float:
    """Return a bound of Clip: a number, or a view of one element if the model computes it."""
    given = node.optional(position)
    if given is None or given.data is not None:
        return node.scalar(position, default)
    require(math.prod(given.shape) == 1, f"input {position} is not a single number")
    return builder.real(node, position).reshaped(())


@converts("LeakyRelu")
def _leaky_relu(builder: Builder, node: Node) -> View:
    return builder.map("LEAKY_RELU", builder.real(node), LeakyOptions(node.attributes["alpha"]))


@converts("HardSigmoid")
def _hard_sigmoid(builder: Builder, node: Node) -> View:
    """Write it as relu6(6 alpha x + 6 beta) / 6, whose clamp fuses into the operator before it."""
    x, slope = builder.real(node), 6 * node.attributes["alpha"]
    if not math.isclose(slope, 1, rel_tol=1e-6):
        x = builder.combine("MUL", x, slope)
    return builder.combine("MUL", builder.map("RELU6", builder.combine("ADD", x, 6 * node.attributes["beta"])), 1 / 6)


@converts("Elu Selu")
def _elu(builder: Builder, node: Node) -> View:
    x, alpha, gamma = builder.real(node), node.attributes["alpha"], node.attributes.get("gamma", 1)
    found = builder.map("ELU", x)
    if alpha != 1:
        found = builder.map("LEAKY_RELU", found, LeakyOptions(alpha))
    return found if gamma == 1 else builder.combine("MUL", found, gamma)


@converts("Softplus Mish")
def _softplus(builder: Builder, node: Node) -> View:
    """Write it as relu(x) + log(1 + exp(-|x|)), which does not overflow."""
    x = builder.real(node)
    small = builder.map("EXP", builder.map("NEG", builder.map("ABS", x)))
    found = builder.combine("ADD", builder.map("RELU", x), builder.map("LOG", builder.combine("ADD", small, 1)))
    return builder.combine("MUL", x, builder.map("TANH", found)) if node.kind == "Mish" else found


@converts("Softsign")
def _softsign(builder: Builder, node: Node) -> View:
    x = builder.real(node)
    return builder.combine("DIV", x, builder.combine("ADD", builder.map("ABS", x), 1))


@converts("Swish")
def _swish(builder: Builder, node: Node) -> View:
    x, alpha = builder.real(node), node.attributes["alpha"]
    return builder.combine("MUL", x, builder.map("LOGISTIC", x if alpha == 1 else builder.combine("MUL", x, alpha)))


@converts("Erf")
def _erf(builder: Builder, node: Node) -> View:
    return _odd_tanh(builder, builder.real(node), _ERF)


@converts("Gelu")
def _gelu(builder: Builder, node: Node) -> View:
    x, root = builder.real(node), math.sqrt(math.pi)
    terms = (4 * 0.044715 / root, 2 / root) if node.attributes["approximate"] == "tanh" else _ERF
    curve = _odd_tanh(builder, builder.combine("MUL", x, math.sqrt(0.5)), terms)
    return builder.combine("MUL", x, builder.combine("MUL", builder.combine("ADD", curve, 1), 0.5))


def _odd_tanh(builder: Builder, x: View, coefficients: Sequence[float]) -> View:
    """Return tanh(x * p(x^2)), which stands in for erf: tflite-micro has no such operator."""
    x = builder.combine("MINIMUM", builder.combine("MAXIMUM", x, -_ERF_REACH), _ERF_REACH)
    square = builder.combine("MUL", x, x)
    total: Operand = coefficients[0]
    for coefficient in coefficients[1:]:
        total = builder.combine("ADD", builder.combine("MUL", square, total), coefficient)
    return builder.map("TANH", builder.combine("MUL", x, total))


@converts("Softmax LogSoftmax")
def _softmax(builder: Builder, node: Node) -> View:
    x = builder.real(node)
    layout = best_layout([x], last=node.axis(node.attributes["axis"]))
    kind, options = ("SOFTMAX", SoftmaxOptions()) if node.kind == "Softmax" else ("LOG_SOFTMAX", None)
    return View.of(builder.emit(kind, [builder.arranged(x, layout)], options), layout)


def reduce(builder: Builder, kind: str, x: View, axes: Iterable[int]) -> View:
    """Reduce some axes to length 1."""
    layout = best_layout([x])
    places = sorted({layout.index(axis) for axis in axes})
    if not places:
        return x
    inputs = [builder.arranged(x, layout), builder.integers(places)]
    return View.of(builder.emit(kind, inputs, ReduceOptions(keep_dims=True)), layout)


@converts(" ".join((*_REDUCTIONS, "ReduceL1", "ReduceL2", "ReduceSumSquare")))
def _reduce(builder: Builder, node: Node) -> View:
    x, axes = builder.real(node), [node.axis(axis) for axis in node.integers(1, "axes")]
    if not axes and not node.attributes.get("noop_with_empty_axes"):
        axes = list(range(x.rank))
    if node.kind not in _REDUCTIONS:
        x = builder.map("ABS", x) if node.kind == "ReduceL1" else builder.combine("MUL", x, x)
    found = reduce(builder, _REDUCTIONS.get(node.kind, "SUM"), x, axes).reshaped(node.shape)
    if node.kind != "ReduceL2":
        return found
    norm = builder.map("SQRT", found)
    builder.squares[norm.tensor] = found.tensor
    return norm


@converts("ArgMax ArgMin")
def _arg(builder: Builder, node: Node) -> View:
    if node.attributes["select_last_index"]:
        raise NodeError("it selects the last of equal values", "set select_last_index=0")
    x, axis = builder.real(node), node.axis(node.attributes["axis"])
    layout = best_layout([x])
    inputs = [builder.arranged(x, layout), builder.integers([layout.index(axis)])]
    found = builder.emit("ARG_MAX" if node.kind == "ArgMax" else "ARG_MIN", inputs, dtype=DType.INT32)
    left = tuple(place if place is None or place < axis else place - 1 for place in layout if place != axis)
    return View.of(found, left).reshaped(node.shape)


@converts("BatchNormalization")
def _batch_normalization(builder: Builder, node: Node) -> View:
    """Write it as a product and a sum, which `fusing` moves into the layer before."""
    if node.attributes.get("training_mode"):
        raise NodeError("it is in training mode", "call model.eval() before the export")
    x = builder.real(node)
    scale, bias, mean, variance = (_per_channel(node, position).astype(np.float64) for position in range(1, 5))
    factor = scale / np.sqrt(variance + node.attributes["epsilon"])
    return _affine(builder, x, factor, bias - mean * factor)


@converts("InstanceNormalization GroupNormalization")
def _instance_normalization(builder: Builder, node: Node) -> View:
    x, scale, bias = builder.real(node), _per_channel(node, 1), _per_channel(node, 2)
    groups = node.attributes.get("num_groups", len(scale))
    require(groups >= 1 and len(scale) % groups == 0, f"{len(scale)} channels cannot be divided into {groups} groups")
    grouped = x.reshaped((x.shape[0], groups, len(scale) // groups, math.prod(x.shape[2:])))
    return _affine(builder, _standardized(builder, node, grouped, (2, 3))[0].reshaped(x.shape), scale, bias)


@converts("LayerNormalization")
def _layer_normalization(builder: Builder, node: Node) -> list[View]:
    x = builder.real(node)
    found, *statistics = _standardized(builder, node, x, range(node.axis(node.attributes["axis"]), x.rank))
    found = builder.combine("MUL", found, builder.real(node, 1))
    return [builder.combine("ADD", found, builder.real(node, 2)) if node.optional(2) else found, *statistics]


def _standardized(builder: Builder, node: Node, x: View, axes: Sequence[int]) -> tuple[View, View, View]:
    """Return x with mean 0 and variance 1, its mean, and the inverse of its standard deviation."""
    mean = reduce(builder, "MEAN", x, axes)
    centred = builder.combine("SUB", x, mean)
    variance = reduce(builder, "MEAN", builder.combine("MUL", centred, centred), axes)
    inverse = builder.map("RSQRT", builder.combine("ADD", variance, node.attributes["epsilon"]))
    return builder.combine("MUL", centred, inverse), mean, inverse


def _affine(builder: Builder, x: View, factor: Operand, offset: Operand) -> View:
    return builder.combine("ADD", builder.combine("MUL", x, factor), offset)


def _per_channel(node: Node, position: int) -> Array:
    """Return a constant with one value for each channel, in a shape that broadcasts."""
    values, shape = node.constant(position), node.input(0).shape
    require(len(shape) > 1 and values.shape == shape[1:2], f"input {position} does not have one value for each channel")
    return values.reshape(-1, *[1] * (len(shape) - 2))
