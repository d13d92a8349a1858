"""Models of type 16x8: int16 activations and int8 weights, against tflite-micro."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import pytest

from gossamer.codegen import ir
from gossamer.codegen.ir import DType, Graph, ModelError, Options, Tensor
from gossamer.codegen.program import compile_graph
from tests.tflite.agree import agree, drawn_scale
from tests.tflite.conftest import Compared
from tests.tflite.layers import CLAMPS, windows
from tests.tflite.reals import Drawn, draw_transpose_conv
from tests.tflite.single import int8, int32, one_operator, quantized, random_inputs
from tests.tflite.together import both_ways

ROUNDS = 10


def int16(name: str, shape: Sequence[int], scale: float) -> Tensor:
    return Tensor(name, tuple(shape), DType.INT16, quantized(scale))


def scale(draw: Drawn, least: float = 1e-4, most: float = 1e-3) -> float:
    return drawn_scale(draw.random, least, most)


def weights(draw: Drawn, shape: tuple[int, ...], axis: int) -> Tensor:
    scales = [drawn_scale(draw.random, 0.002, 0.02) for _ in range(shape[axis] if draw.number(0, 1) else 1)]
    return int8("w", shape, scales, 0, draw.random.integers(-127, 128, shape), axis)


def bias(draw: Drawn, count: int, dtype: type[np.signedinteger[Any]] = np.int64) -> Tensor:
    values = draw.random.integers(-(1 << 20), 1 << 20, count).astype(dtype)
    return Tensor("b", (count,), DType(values.dtype.name), None, values)


def layer(draw: Drawn, kind: str) -> Graph:
    activation = CLAMPS[draw.number(0, 3)]
    if kind == "FULLY_CONNECTED":
        rows, terms, units = draw.number(1, 4), draw.number(1, 60), draw.number(1, 12)
        given = [int16("x", (rows, terms), scale(draw)), weights(draw, (units, terms), 0)]
        width = np.int32 if draw.number(0, 1) else np.int64
        end = int16("y", (rows, units), scale(draw, 3e-4, 3e-3))
        return one_operator(kind, [*given, bias(draw, units, width)], end, ir.DenseOptions(activation))
    taps, stride, is_deep = draw.pair(1, 4), draw.pair(1, 3), kind == "DEPTHWISE_CONV_2D"
    depth, each = draw.number(1, 6), draw.number(1, 3)
    shape = (draw.number(1, 2), *draw.pair(1, 8), depth)
    outputs = depth * each if is_deep else each * 2
    size = (shape[1], shape[2])
    padding = draw.window(size, taps, (1, 1))
    w = weights(draw, (1, *taps, outputs) if is_deep else (outputs, *taps, depth), 3 if is_deep else 0)
    options = ir.ConvOptions(padding, stride, (1, 1), each if is_deep else 1, activation)
    y = int16("y", (shape[0], *windows(size, taps, stride, (1, 1), padding), outputs), scale(draw, 3e-4, 3e-3))
    width = np.int64 if is_deep or draw.number(0, 1) else np.int32
    return one_operator(kind, [int16("x", shape, scale(draw)), w, bias(draw, outputs, width)], y, options)


def pair(draw: Drawn, kind: str) -> Graph:
    shape = draw.shape(draw.number(1, 4))
    other = tuple(1 if draw.number(0, 2) == 0 else length for length in shape)
    ends = [int16("x", shape, scale(draw)), int16("y", other, scale(draw))]
    out = scale(draw, 3e-3, 3e-2) if kind == "MUL" else scale(draw, 3e-4, 3e-3)
    return one_operator(kind, ends, int16("z", shape, out), ir.FusedOptions(CLAMPS[draw.number(0, 3)]))


def pool(draw: Drawn, kind: str) -> Graph:
    taps, stride, shape = draw.pair(1, 4), draw.pair(1, 3), (2, *draw.pair(1, 8), draw.number(1, 5))
    size, one = (shape[1], shape[2]), scale(draw)
    padding = draw.window(size, taps, (1, 1))
    y = int16("y", (2, *windows(size, taps, stride, (1, 1), padding), shape[3]), one)
    return one_operator(
        kind, [int16("x", shape, one)], y, ir.PoolOptions(padding, stride, taps, CLAMPS[draw.number(0, 3)])
    )


def mean(draw: Drawn, kind: str) -> Graph:
    shape = (1, *draw.pair(1, 8), draw.number(1, 5))
    ends = int16("x", shape, scale(draw)), int16("y", (1, shape[3]), scale(draw))
    return one_operator(kind, [ends[0], int32("axes", [1, 2])], ends[1], ir.ReduceOptions())


def curve(draw: Drawn, kind: str) -> Graph:
    shape = (2, draw.number(1, 300))
    given = int16("x", shape, float(draw.random.choice([2**-12, 2**-11, 2**-13, 1e-4, 3e-4, 7e-4])))
    options = ir.SoftmaxOptions() if kind == "SOFTMAX" else Options()
    return one_operator(kind, [given], int16("y", shape, 2**-15), options)


def rectifier(draw: Drawn, kind: str) -> Graph:
    x = int16("x", (2, 500), scale(draw))
    y = int16("y", x.shape, float(x.scale) if kind == "RELU6" else scale(draw))
    return one_operator(kind, [x], y, ir.LeakyOptions(draw.number(0, 9) / 10) if kind == "LEAKY_RELU" else Options())


def transposed(draw: Drawn, kind: str) -> Graph:
    """Draw one whose shape may be an input of the model, which nobody reads."""
    (real,) = draw_transpose_conv(draw, kind).operators
    shape, w, x = map(real.input, range(3))
    shape.data = shape.data if draw.number(0, 1) else None
    given = [shape, weights(draw, w.shape, 0), int16("x", x.shape, scale(draw)), bias(draw, w.shape[0])]
    return one_operator(kind, given, int16("y", real.output.shape, scale(draw, 3e-4, 3e-3)), real.options)


FAMILIES: dict[Callable[[Drawn, str], Graph], str] = {
    layer: "CONV_2D DEPTHWISE_CONV_2D FULLY_CONNECTED",
    pair: "ADD SUB MUL",
    pool: "AVERAGE_POOL_2D MAX_POOL_2D",
    mean: "MEAN",
    rectifier: "RELU RELU6 LEAKY_RELU",
    transposed: "TRANSPOSE_CONV",
    curve: "LOGISTIC TANH SOFTMAX",
}


@both_ways
@pytest.mark.parametrize("family", FAMILIES, ids=lambda family: family.__name__)
def test_operators_agree(family: Callable[[Drawn, str], Graph], compared: Compared) -> None:
    graphs = [family(Drawn(seed, 16), kind) for kind in FAMILIES[family].split() for seed in range(ROUNDS)]
    agree(graphs, lambda graph: random_inputs(graph, 4), compared, "int16 operators")


def test_moves_agree(compared: Compared) -> None:
    x, around = int16("x", (1, 3, 4, 2), 0.001), int32("around", [[0, 0], [1, 0], [0, 2], [0, 0]])
    graph = one_operator("PAD", [x, around], int16("y", (1, 4, 6, 2), 0.001), Options())
    agree([graph], lambda graph: random_inputs(graph, 4), compared, "int16 operators")


def test_zero_points_are_refused() -> None:
    x = Tensor("x", (1, 4), DType.INT16, quantized(0.001, 3))
    w, y = int8("w", (2, 4), data=np.ones((2, 4))), int16("y", (1, 2), 0.01)
    with pytest.raises(ModelError, match="zero point of x is not 0"):
        compile_graph(one_operator("FULLY_CONNECTED", [x, w], y, ir.DenseOptions()))
