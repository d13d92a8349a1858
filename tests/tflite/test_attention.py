"""What attention, layer norms and embeddings are made of, in int8: against tflite-micro. Floats are in test_reals."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.codegen import ir
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection.check import check
from gossamer.codegen.ir import DType, Graph, ModelError, Operator, Options, Tensor
from gossamer.codegen.program import Settings, compile_graph
from tests.node.test_parts_checked import run_checked
from tests.tflite.agree import agree, drawn_scale, drawn_zero_point, ours
from tests.tflite.conftest import Compared
from tests.tflite.moves import reversals
from tests.tflite.reals import Drawn, draw_matmul, draw_pair, real
from tests.tflite.single import every_int8, int8, of_operators, one_operator, plain, random_inputs
from tests.tflite.test_quantize_model import quantize_graph


def in_int8(graph: Graph, draw: Drawn, out_scale: float) -> Graph:
    """Return an operator of floats with tensors of int8; the inputs' scales are about 0.05."""
    (operator,) = graph.operators

    def like(tensor: Tensor, scale: float) -> Tensor:
        data = None if tensor.data is None else draw.random.integers(-128, 128, tensor.shape)
        scale = drawn_scale(draw.random, scale / 3, scale * 3)
        return int8(tensor.name, tensor.shape, scale, drawn_zero_point(draw.random), data)

    inputs = [like(tensor, 0.05) for tensor in operator.inputs]
    return one_operator(operator.kind, inputs, like(operator.output, out_scale), operator.options)


@pytest.mark.long
def test_products_of_matrices_agree(compared: Compared) -> None:
    graphs = [in_int8(draw_matmul(draw, "BATCH_MATMUL"), draw, 0.5) for draw in map(Drawn, range(60))]
    assert len({graph.operators[0].options.transposed for graph in graphs}) == 4
    agree(graphs, lambda graph: random_inputs(graph, 30), compared, "BATCH_MATMUL")


@pytest.mark.long
def test_squared_differences_agree(compared: Compared) -> None:
    graphs = [in_int8(draw_pair(draw, "SQUARED_DIFFERENCE"), draw, 0.5) for draw in map(Drawn, range(40))]
    agree(graphs, every_int8, compared, "SQUARED_DIFFERENCE")


@pytest.mark.long
def test_inverse_roots_agree(compared: Compared) -> None:
    draw, graphs = np.random.default_rng(0), []
    for _ in range(40):
        x = int8("x", (1, 256), drawn_scale(draw, 1e-4, 1), -128)
        y = int8("y", (1, 256), drawn_scale(draw, 0.0002, 0.01) / np.sqrt(x.scale), drawn_zero_point(draw))
        graphs.append(one_operator("RSQRT", [x], y, Options()))
    agree(graphs, lambda graph: every_int8(graph)[:1], compared, "RSQRT")


def test_the_inverse_root_of_what_is_negative_is_the_greatest() -> None:
    graph = one_operator("RSQRT", [int8("x", (4,), 0.25, 10)], int8("y", (4,), 0.02, -128), Options())
    [[[found]]] = ours([graph], [[[np.int8([-128, 9, 10, 14])]]])
    assert found.tolist() == [127, 127, 127, 50 - 128]


def unit_rows() -> list[Graph]:
    shapes = [(50, 1), (200, 2), (3, 40, 3), (1, 5, 7, 64), (9000,), (1, 32768)]
    return [
        one_operator("L2_NORMALIZATION", [int8("x", shape, 0.1, zero)], int8("y", shape, 1 / 128), ir.FusedOptions())
        for shape in shapes
        for zero in (-128, 3)
    ]


def near_and_far(graph: Graph) -> list[list[np.ndarray]]:
    """Draw rows near the zero point, which have the least sums of squares, and at an end, which have the greatest."""
    (x,), draw = graph.inputs, np.random.default_rng(0)
    near = [x.zero_point + draw.integers(-most, most + 1, x.shape) for most in (0, 1, 1, 2, 5, 20, 80, 255)]
    return [[np.clip(values, -128, 127).astype(np.int8)] for values in (*near, np.full(x.shape, 127))]


@pytest.mark.long
def test_rows_of_length_1_agree(compared: Compared) -> None:
    agree(unit_rows(), near_and_far, compared, "L2_NORMALIZATION")


def embedding(table: Tensor, axis: int) -> Graph:
    """Look up numbers that come as floats, as Keras has it."""
    words, indices = real("words", (1, 6)), plain("indices", (1, 6), DType.INT32)
    y = replace(table, name="y", shape=(*table.shape[:axis], 1, 6, *table.shape[axis + 1 :]), data=None)
    return of_operators(
        [Operator("CAST", [words], [indices]), Operator("GATHER", [table, indices], [y], ir.AxisOptions(axis))], [y]
    )


@pytest.mark.long
@pytest.mark.parametrize(("table", "axis"), [(Drawn(1).constant("table", (9, 4)), 0), (int8("x", (3, 5, 2)), 1)])
def test_computed_indices_are_checked_with_ones_that_exist(table: Tensor, axis: int, tmp_path: Path) -> None:
    (tmp_path / "m.tflite").write_bytes(write(embedding(table, axis)))
    assert check(tmp_path / "m.tflite", Settings(), samples=20).equal


def test_an_index_that_leads_out_names_the_nearest_end() -> None:
    graph = embedding(int8("table", (3, 1), data=[10, 20, 30]), 0)
    [[[found]]] = ours([graph], [[[np.float32([[-2e9, -1, 1, 2, 3, 2e9]])]]])
    assert found.ravel().tolist() == [10, 10, 20, 30, 30, 30]


@pytest.mark.long
def test_quantizing_keeps_what_turns_floats_into_indices() -> None:
    values = np.float32([[-1], [0], [1]])
    graph = embedding(Tensor("table", (3, 1), DType.FLOAT32, data=values), 0)
    small = quantize_graph(graph, [[np.float32([[0, 1, 2, 2, 1, 0]])]], "net")
    [[[found]]] = ours([small], [[[np.int8([[-128, 127, 127, -128, -128, 127]])]]])
    (y,) = small.outputs
    assert (found.ravel() * 1.0 - y.zero_point) * y.scale == pytest.approx([-1, 1, 1, -1, -1, 1], abs=0.01)


@pytest.mark.parametrize(
    ("x", "y", "out", "says"),
    [
        ((2, 3), (4, 5), (2, 5), "it multiplies matrices of 2x3 and 4x5"),
        ((2, 1, 3), (3, 3, 1), (2, 1, 1), "the shapes 2 and 3 are incompatible"),
        ((3,), (3, 1), (1,), "it needs 2 or 3 or 4 or 5 dimensions"),
        ((1, 40_000), (40_000, 1), (1, 1), "an output sums 40,000 products; split the layer"),
        ((300, 1, 1, 1), (300, 1, 1), (300, 300, 1, 1), "it multiplies 90,000 matrices"),
    ],
)
def test_products_that_are_refused(x: tuple[int, ...], y: tuple[int, ...], out: tuple[int, ...], says: str) -> None:
    graph = one_operator("BATCH_MATMUL", [int8("a", x), int8("b", y)], int8("y", out, 9.0), ir.MatmulOptions())
    with pytest.raises(ModelError, match=says):
        compile_graph(graph)


def some_of_each() -> list[Graph]:
    """List small graphs, for sanitizers and for the fuzzer."""
    reals = [draw_matmul(Drawn(seed), "BATCH_MATMUL") for seed in range(6)]
    pairs = [draw_pair(Drawn(seed), "SQUARED_DIFFERENCE") for seed in range(3)]
    root = one_operator("RSQRT", [int8("x", (4,), 0.25, 10)], int8("y", (4,), 0.02, -128), Options())
    others = [root, unit_rows()[0], embedding(int8("x", (3, 5, 2)), 1), next(reversals()).graph]
    return [*reals, *(in_int8(graph, Drawn(1), 0.01) for graph in (*reals, *pairs)), *others]


UNDER_SANITIZERS = """
from gossamer.native import CHECKED
from tests.tflite.test_attention import *

ours(some_of_each(), [random_inputs(graph, 3) for graph in some_of_each()], CHECKED)
ours(unit_rows(), [near_and_far(graph) for graph in unit_rows()], CHECKED)
"""


@pytest.mark.long
def test_nothing_overflows_or_is_touched_outside() -> None:
    done = run_checked("gcc", "-c", UNDER_SANITIZERS)
    assert done.returncode == 0, done.stderr[-4000:]
