"""Recurrent layers, BATCH_MATMUL, PRELU, moves, QUANTIZE and SOFTMAX on the emulated chip, against tflite-micro."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np
import pytest

from gossamer.codegen import ir
from gossamer.codegen.emit import emit
from gossamer.codegen.ir import Array, DType, Graph, Tensor
from gossamer.codegen.kernels import sources_of
from gossamer.codegen.program import Settings, Target, compile_graph
from tests.emu.on_chip import agree, run_together
from tests.tflite import test_recurrent as recurrent
from tests.tflite.moves import all_moves, move
from tests.tflite.single import every_int8, int8, int32, one_operator, plain, quantized, random_inputs

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

SEEDS = [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 6))]
ZERO_POINTS = (-128, 127, 0, -3, 41)


def with_extremes(graph: Graph) -> list[list[Array]]:
    """Draw inputs, among them all of the least value, all of the greatest, and a mixture of both."""
    sets = random_inputs(graph, 7, graph.inputs[0].size)
    for number, given in enumerate(sets[2:5]):
        for x in given:
            x[...] = np.where(x < 0, -128, 127) if number == 2 else (-128, 127)[number]
    return sets


def all_have_routines(graphs: Sequence[Graph], **options: Any) -> None:
    agree(graphs, **options)
    programs = [compile_graph(graph, Settings(target=Target.ESP32S3)) for graph in graphs]
    portable = {call.kernel for program in programs for call in program.calls if "vector" not in call.kernel}
    assert portable <= {"gs_q8_gather", "gs_q8_scatter", "gs_q8_pick"}


def long_svdf(draw: np.random.Generator, inputs: int, rank: int, memory: int, dtype: DType) -> Graph:
    units, limit = 3, np.iinfo(dtype.numpy).max
    time = draw.integers(-limit, limit, (units * rank, memory), dtype.numpy, endpoint=True)
    scale = 0.03 * inputs**0.5 * 127 / limit
    given = [
        int8("x", (2, inputs), 0.05, -128),
        recurrent.weights(draw, "feature", (units * rank, inputs), 0.003),
        Tensor("time", time.shape, dtype, quantized(0.5 / limit), time),
        int32("bias", draw.integers(-2000, 2000, units), float(np.float32(scale) * np.float32(0.5 / limit))),
        recurrent.state("state", (2, units * rank * memory), dtype, scale),
    ]
    return one_operator("SVDF", given, int8("y", (2, units), scale * limit / 200, 5), ir.SvdfOptions(rank))


@pytest.mark.parametrize("seed", SEEDS)
def test_recurrent_layers(seed: int) -> None:
    """Vectors in registers and in a stage, factors above 1, and sums of int16 that wrap."""
    draw = np.random.default_rng(seed)
    graphs = [recurrent.lstm(4 * seed + number) for number in range(4)]
    shapes = [
        recurrent.LstmShape(1, 3, 97, 5, (0.001, 0.004)),
        recurrent.LstmShape(1, 2, 3, 113, (0.001, 0.004), -15),
        recurrent.LstmShape(2, 3, 96, 3, (0.05, 2.0), -9, 2.5),
    ]
    graphs += [recurrent.lstm_of(draw, shape) for shape in shapes]
    for dtype in (DType.INT8, DType.INT16):
        graphs += [recurrent.svdf(3 * seed + number, dtype) for number in range(3)]
        graphs += [long_svdf(draw, 128, 2, 53, dtype), long_svdf(draw, 40, 1, 1, dtype)]
    graphs += [recurrent.echo(seed, True), recurrent.echo(seed, False)]
    all_have_routines(graphs, offset=1 - seed % 2, is_windowed=seed % 2 == 0, draw=with_extremes)


def matmul(draw: np.random.Generator, rows: int, terms: int, columns: int, number: int) -> Graph:
    transposed = bool(number & 1), bool(number & 2)
    x = int8("x", (2, *((rows, terms)[:: -1 if transposed[0] else 1])), 0.05, int(draw.choice(ZERO_POINTS)))
    shape = (1 + number % 3 // 2, *((terms, columns)[:: -1 if transposed[1] else 1]))
    data = draw.integers(-128, 128, shape) if number == 5 else None
    y = int8("y", shape, 0.03, int(draw.choice(ZERO_POINTS)), data)
    scale = 0.0007 if terms == 1 else 0.0015 * terms * draw.uniform(20, 200)
    output = int8("z", (2, rows, columns), scale, int(draw.integers(-50, 50)))
    return one_operator("BATCH_MATMUL", [x, y], output, ir.MatmulOptions(transposed))


@pytest.mark.parametrize("seed", SEEDS)
def test_products_of_matrices(seed: int) -> None:
    """Every order of both factors, broadcast batches, and columns in several tiles."""
    draw = np.random.default_rng(seed)
    sizes = [(3, 16, 4), (5, 7, 3), (2, 33, 20), (4, 100, 6), (1, 1, 9), (3, 20, 37), (2, 129, 1), (2, 50, 12)]
    graphs = [matmul(draw, *size, number + seed) for number, size in enumerate(sizes)]
    all_have_routines(graphs, offset=1 - seed % 2, is_windowed=seed % 2 == 0, draw=with_extremes)


@pytest.mark.parametrize("seed", SEEDS)
def test_prelu_of_every_input(seed: int) -> None:
    """Slopes of both signs per channel, per row and per element, and factors from 1/300 to 40."""
    draw, graphs = np.random.default_rng(seed), []
    shapes = [((3, 5, 10), (1, 1, 10)), ((1, 2, 16), (16,)), ((2, 3, 3), (2, 1, 1)), ((2, 3, 7), (2, 3, 7))]
    shapes += [((1, 3, 33), (1, 1, 33)), ((4, 2, 2), (1, 2, 1))]
    for (shape, slopes), ratio in zip(shapes, draw.permutation([1, 0.5, 0.77, 1.31, 40, 1 / 300]), strict=True):
        x, y = (
            int8(name, (1, *shape), scale, int(draw.choice(ZERO_POINTS))) for name, scale in [("x", ratio), ("y", 1)]
        )
        scale = float(draw.choice([1 / 128, 0.0031, 0.02]))
        slope = int8("slope", slopes, scale, int(draw.choice(ZERO_POINTS)), draw.integers(-128, 128, slopes))
        graphs.append(one_operator("PRELU", [x, slope], y, ir.Options()))
    all_have_routines(graphs, offset=seed % 2, draw=every_int8)


def large_moves() -> list[Graph]:
    """Make moves of long runs, of every alignment, and transpositions in tiles of 2, 4 and 8 rows."""
    moves = [
        move("TRANSPOSE", order, [shape], [int32("order", order)], ir.Options(), lambda x, o=order: [x.transpose(o)])
        for shape, order in [
            *(((3, rows, 24), (0, 2, 1)) for rows in (2, 3, 4, 8, 16)),
            ((24, 2), (1, 0)),
            ((2, 3, 300), (1, 0, 2)),
            ((2, 3, 560), (1, 0, 2)),
        ]
    ]
    for start, size in (0, 48), (16, 553), (8, 24), (4, 60), (2, 70), (7, 33), (1, 500):
        cut = [int32("begin", [1, start]), int32("size", [2, size])]
        moves.append(move("SLICE", start, [(3, 576)], cut, ir.Options(), lambda x, n=size: [x[:2, :n]]))
    for widths in (16, 32), (24, 8, 16), (30, 60, 1, 77):
        shapes = [(3, width) for width in widths]
        moves.append(move("CONCATENATION", widths, shapes, [], ir.AxisOptions(1), lambda *x: [np.hstack(x)]))
    around = [[1, 2], [3, 5]]
    moves.append(move("PAD", "long", [(3, 90)], [int32("around", around)], ir.Options(), lambda x: [np.pad(x, around)]))
    return [each.graph for each in moves]


def aligned(graph: Graph) -> bool:
    return all(tensor.bytes % 16 == 0 for tensor in (*graph.inputs, *graph.outputs))


@pytest.mark.parametrize("offset", [0, 3])
def test_long_moves(offset: int) -> None:
    """The buffers of the first graphs are aligned, if the offset is 0, and those of the others are not."""
    all_have_routines(
        sorted(large_moves(), key=lambda graph: not aligned(graph)), offset=offset, is_windowed=offset > 0
    )


@pytest.mark.parametrize("part", [0, *(pytest.param(part, marks=pytest.mark.slow) for part in range(1, 8))])
def test_moves_of_every_kind(part: int) -> None:
    graphs = [each.graph for each in all_moves()][part::8]
    widest_first = sorted(graphs, key=lambda graph: -graph.outputs[0].dtype.numpy.itemsize)
    all_have_routines(widest_first, count=1)


def enlarged(shape: tuple[int, ...], size: tuple[int, int], centers: bool = False) -> Graph:
    x, y = int8("x", shape), int8("y", (shape[0], *size, shape[3]))
    return one_operator("RESIZE_NEAREST_NEIGHBOR", [x, int32("size", list(size))], y, ir.ResizeOptions(False, centers))


@pytest.mark.parametrize("offset", [0, 3])
def test_enlarging_by_whole_factors(offset: int) -> None:
    whole = [((1, 3, 4, 32), (6, 8)), ((1, 2, 8, 1), (4, 16)), ((1, 2, 8, 1), (2, 64)), ((1, 1, 1, 560), (2, 3))]
    whole += [((2, 3, 5, 3), (9, 10)), ((1, 2, 3, 40), (4, 3))]
    graphs = [enlarged(shape, size, number % 2 == 0) for number, (shape, size) in enumerate(whole)]
    assert {compile_graph(one, Settings(target=Target.ESP32S3)).calls[0].kernel for one in graphs} == {
        "gs_q8_vector_copy"
    }
    others = [enlarged((1, 2, 3, 4), (4, 7)), enlarged((1, 4, 4, 4), (2, 8))]
    reasons = agree([*graphs, *others], offset=offset)
    assert reasons == {f"it does not repeat all {name} equally often": 1 for name in ("rows", "columns")}


def test_the_list_of_files_is_that_of_the_portable_model() -> None:
    """Users name these files in their builds."""
    draw = np.random.default_rng(0)
    moves = large_moves()[-1], enlarged((1, 2, 2, 4), (4, 4))
    for graph in recurrent.lstm(0), recurrent.svdf(0, DType.INT8), matmul(draw, 2, 3, 4, 0), *moves:
        portable, fast = (compile_graph(graph, Settings(target=target)) for target in Target)
        assert emit(fast).keys() == emit(portable).keys()
        assert sources_of([fast.calls[0].kernel]) == sources_of([portable.calls[0].kernel])


def near_steps(graph: Graph) -> list[list[Array]]:
    """Make the floats around every tie, and some beyond both ends."""
    output = graph.outputs[0]
    ties = ((np.arange(-130, 131) - output.zero_point + 0.5) * float(output.scale)).astype(np.float32)
    return [[(ties.view(np.int32) + step).view(np.float32)] for step in (-3, -2, -1, 0, 1, 2, 3, 1000)]


def quantize(count: int, scale: float, zero_point: int) -> Graph:
    x, y = plain("x", (count,), DType.FLOAT32), int8("y", (count,), scale, zero_point)
    return one_operator("QUANTIZE", [x], y, ir.Options())


def test_quantizing_floats_at_every_tie() -> None:
    scales = (1 / 255, 2 / 255, 0.5, 0.1, 3e-15, 7e11, 1 / 3)
    all_have_routines([quantize(261, scale, ZERO_POINTS[at % 5]) for at, scale in enumerate(scales)], draw=near_steps)


def test_floats_out_of_range_saturate() -> None:
    """tflite-micro leaves these undefined; gs_q8_convert.h states the results."""
    given = np.array([[np.inf, -np.inf, np.nan, -np.nan, 3e38, -3e38, 1e9, -1e9, -0.0, 1e-44]], np.float32)
    program = compile_graph(quantize(10, 0.01, 7), Settings(target=Target.ESP32S3))
    assert program.calls[0].kernel == "gs_q8_vector_quantize"
    found = run_together([program], given.view(np.int8), 0, True)
    assert found.tolist() == [[127, -128, -128, -128, 127, -128, 127, -128, 7, 7]]


@pytest.mark.parametrize("seed", SEEDS)
def test_softmax(seed: int) -> None:
    draw, graphs = np.random.default_rng(seed), []
    for dtype, steps in (DType.INT16, 65536), (DType.INT8, 256):
        for shape in (40, 2), (20, 3), (6, 12), (1, 1), (2, 255):
            x = int8("x", shape, float(10 ** draw.uniform(-3, 0.5)), int(draw.choice(ZERO_POINTS)))
            y = Tensor("y", shape, dtype, quantized(1 / steps, -steps // 2))
            graphs.append(one_operator("SOFTMAX", [x], y, ir.SoftmaxOptions(1.0)))
    all_have_routines(graphs, is_windowed=seed % 2 == 0, draw=with_extremes)


def test_rows_whose_sum_shifts_everything_out() -> None:
    """From a sum of 512 on, tflite-micro's shift is undefined; 1 / 600 rounds to 0 in units of 1 / 256."""
    x, y = int8("x", (1, 600)), int8("y", (1, 600), 1 / 256, -128)
    program = compile_graph(one_operator("SOFTMAX", [x], y, ir.SoftmaxOptions(1.0)), Settings(target=Target.ESP32S3))
    assert (run_together([program], np.zeros((1, 600), np.int8), 0, False) == -128).all()
