"""Operators of int8, int16 and float32 in one model: near the float32 model, and exactly tflite-micro's results."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import numpy as np
import pytest

from gossamer.codegen import ir
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import source
from gossamer.codegen.inspection.accuracy import quantize
from gossamer.codegen.ir import DType, Graph, Operator, Options, Tensor
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization import quantizer
from gossamer.codegen.quantization.quantize_model import measure_ranges
from gossamer.codegen.quantization.quantizer import Mix, fitted, to_mixed
from tests.tflite.agree import ours
from tests.tflite.reals import real, small_net
from tests.tflite.single import int32, of_operators, tflite_micro
from tests.tflite.together import both_ways

TYPES = (DType.INT8, DType.INT16, DType.FLOAT32)
SHAPE = (1, 4, 4, 4)


def every_kind() -> Graph:
    """Return a graph with an output for each kind of operator that has an integer form."""
    random, x, z = np.random.default_rng(0), real("x", SHAPE), real("z", SHAPE)

    def constant(values: Any) -> Tensor:
        data = np.asarray(values, np.float32)
        return Tensor(f"c{random.integers(1 << 30)}", data.shape, DType.FLOAT32, None, data)

    def weights(*shape: int) -> Tensor:
        """Draw weights that int8 holds exactly, so that only the activations are rounded."""
        return constant(random.choice([-0.5, 0.5], shape))

    def numbers(*values: Any) -> Tensor:
        return int32(f"n{random.integers(1 << 30)}", values)

    def cases() -> Iterator[tuple[str, list[Tensor | None], tuple[int, ...], Options]]:
        bias, sides = constant(random.normal(size=4)), numbers([0, 0], [1, 0], [0, 1], [0, 0])
        for kind in "ABS ELU HARD_SWISH LOGISTIC RELU RELU6 TANH".split():
            yield kind, [x], SHAPE, Options()
        for kind in ("ADD", "SUB", "MUL"):
            yield kind, [x, z], SHAPE, ir.FusedOptions()
            yield kind, [x, constant(random.normal(size=4))], SHAPE, ir.FusedOptions()
        for kind in ("MAXIMUM", "MINIMUM"):
            yield kind, [x, z], SHAPE, Options()
        for kind in ("MEAN", "SUM", "REDUCE_MAX", "REDUCE_MIN"):
            yield kind, [x, numbers(1, 2)], (1, 4), ir.ReduceOptions()
        for kind in ("AVERAGE_POOL_2D", "MAX_POOL_2D"):
            yield kind, [x], (1, 3, 3, 4), ir.PoolOptions(window=(2, 2))
        for kind in ("RESIZE_BILINEAR", "RESIZE_NEAREST_NEIGHBOR"):
            yield kind, [x, numbers(8, 8)], (1, 8, 8, 4), ir.ResizeOptions()
        for slope in (0.1, -0.25):
            yield "LEAKY_RELU", [x], SHAPE, ir.LeakyOptions(slope)
        yield "CONV_2D", [x, weights(4, 3, 3, 4), bias], (1, 2, 2, 4), ir.ConvOptions()
        yield "DEPTHWISE_CONV_2D", [x, weights(1, 3, 3, 4), bias], (1, 2, 2, 4), ir.ConvOptions()
        yield "FULLY_CONNECTED", [x, weights(3, 64)], (1, 3), ir.DenseOptions()
        yield "TRANSPOSE_CONV", [numbers(1, 5, 5, 4), weights(4, 2, 2, 4), x, bias], (1, 5, 5, 4), ir.ConvOptions()
        yield "BATCH_MATMUL", [x, z], SHAPE, ir.MatmulOptions()
        yield "PRELU", [x, constant([0, 0.2, 0.4, 1])], SHAPE, Options()
        yield "SOFTMAX", [x], SHAPE, ir.SoftmaxOptions()
        yield "CONCATENATION", [x, z], (1, 4, 4, 8), ir.AxisOptions(3)
        yield "PACK", [x, z], (2, *SHAPE), ir.AxisOptions(0, 2)
        yield "PAD", [x, sides], (1, 5, 5, 4), Options()
        yield "PADV2", [x, sides, constant([1])], (1, 5, 5, 4), Options()
        yield "MIRROR_PAD", [x, sides], (1, 5, 5, 4), ir.MirrorOptions()
        yield "BROADCAST_TO", [x, numbers(2, 4, 4, 4)], (2, 4, 4, 4), Options()
        yield "DEPTH_TO_SPACE", [x], (1, 8, 8, 1), ir.BlockOptions(2)
        yield "SPACE_TO_DEPTH", [x], (1, 2, 2, 16), ir.BlockOptions(2)
        yield "EXPAND_DIMS", [x, numbers(0)], (1, *SHAPE), Options()
        yield "SQUEEZE", [x], SHAPE[1:], ir.ReshapeOptions((0,))
        yield "GATHER", [x, numbers(3, 0)], (1, 2, 4, 4), ir.AxisOptions(1)
        yield "REVERSE_V2", [x, numbers(1)], SHAPE, Options()
        yield "SLICE", [x, numbers(0, 1, 0, 0), numbers(1, 2, 4, 4)], (1, 2, 4, 4), Options()
        ends = [numbers(0, 0, 0, 0), numbers(*SHAPE), numbers(1, 2, 1, 1)]
        yield "STRIDED_SLICE", [x, *ends], (1, 2, 4, 4), ir.SliceOptions()
        yield "TRANSPOSE", [x, numbers(0, 3, 1, 2)], SHAPE, Options()
        yield "RESHAPE", [x, numbers(1, 64)], (1, 64), ir.ReshapeOptions((1, 64))

    operators = [
        Operator(kind, inputs, [real(f"{kind}_{number}", shape)], options)
        for number, (kind, inputs, shape, options) in enumerate(cases())
    ]
    operators.append(Operator("HARD_SWISH", [operators[-1].output], [real("flat_swish", (1, 64))]))
    return of_operators(operators, [operator.output for operator in operators])


def errors(graph: Graph, types: list[DType], end: DType) -> dict[str, float]:
    """Return the largest error of each output of a mix over its range, after comparing the C with tflite-micro."""
    random = np.random.default_rng(1)
    inputs = [[random.normal(0, 2, t.shape).astype(np.float32) for t in graph.inputs] for _ in range(8)]
    folded, ranges = measure_ranges(graph, inputs, "net")
    chosen = {operator.output: types[number % len(types)] for number, operator in enumerate(folded.operators)}
    mix = Mix(chosen, dict.fromkeys(folded.inputs, end), ranges)
    mixed = parse_model(write(to_mixed(folded, {t: fitted(np.array(ends)) for t, ends in ranges.items()}, mix)), "net")
    given = [list(map(quantize, each, mixed.inputs, strict=True)) for each in inputs]
    (found,), theirs = ours([mixed], [given]), tflite_micro(compile_graph(mixed).graph, given)
    assert all(
        a.tobytes() == b.tobytes()
        for both in zip(found, theirs, strict=True)
        for a, b in zip(*both, strict=True)
        if a.dtype != np.float32
    )
    exact, result = tflite_micro(folded, inputs), {}
    for number, tensor in enumerate(mixed.outputs):
        wanted, mine = (np.stack([each[number] for each in outputs]) for outputs in (exact, found))
        result[tensor.name] = float(np.abs(source.real(mine, tensor) - wanted).max() / np.ptp(wanted))
    return result


@both_ways
def test_every_operator_has_a_form_that_is_finer_than_int8() -> None:
    graph = every_kind()
    elsewhere = {"TILE", "SCAN"}  # tflite-micro lacks the first, and tests/onnx/test_loops.py has the second
    assert {operator.kind for operator in graph.operators} == quantizer._INTEGER_KINDS - elsewhere
    found = errors(graph, [DType.INT16], DType.INT16)
    assert {name: error for name, error in found.items() if error > 1 / 2000} == {}


@pytest.mark.long
@pytest.mark.parametrize("order", [(0, 1, 2), (2, 1, 0), (1, 1, 0)])
def test_neighbours_may_have_any_types(order: tuple[int, ...]) -> None:
    (error,) = errors(small_net(3), [TYPES[place] for place in order], TYPES[order[0]]).values()
    assert error < 0.2  # of probabilities
