"""Group normalization on the emulated chip, against tflite-micro, which runs its twelve operators one by one."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from gossamer.codegen.ir import Activation, Array, FusedOptions, Graph
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization.quantize import quantize_by_ranges
from gossamer.spec.constants import Init, LayerKind, Padding
from gossamer.spec.nn import Layer, Model, Network, Shape
from tests.emu.on_chip import agree
from tests.tflite.single import random_inputs

COPY = Layer(LayerKind.POOL_MAX, kernel=(1, 1), stride=(1, 1), padding=Padding.VALID)


def normalizing(shape: Shape, groups: int, *, relu: bool = False, in_arena: bool = True, seed: int = 0) -> Graph:
    """Make a model of one normalization; copies before and after it put its tensors `in_arena`."""
    norm = Layer(LayerKind.NORM, relu=relu, groups=groups)
    model = Model(shape, (COPY, norm, COPY) if in_arena else (norm,))
    flat, frozen = model.start(7, Init.GLOROT, np.zeros(0, np.float32))
    random = np.random.default_rng(seed)
    ranges = random.uniform(1, 4, (1 + len(model.layers), 2)).astype(np.float32) * np.float32([-1, 1])
    weights = random.uniform(-1.5, 1.5, flat.shape).astype(np.float32)
    return quantize_by_ranges(Network(model, frozen), weights, ranges, "net")


def pictures(graph: Graph) -> list[list[Array]]:
    """Return noise of less and less contrast, which makes the lines steeper, then flat pictures and one with a dot."""
    shifts = (0, 2, 4, 6, 8)
    found = [
        (x.astype(np.int16) + 128 >> shift).astype(np.int8)
        for shift, (x,) in zip(shifts, random_inputs(graph, 5), strict=True)
    ]
    grey, dotted = found[-1] + 37, found[-1].copy()
    dotted.flat[-1] = 1
    return [[x] for x in (*found, grey, dotted)]


@pytest.mark.long
@pytest.mark.usefixtures("chain")
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 5))])
def test_normalizations_have_the_bits_of_tflite_micro(seed: int) -> None:
    shapes = [((20, 20, 16), 8), ((7, 5, 24), 1), ((5, 3, 5), 5), ((3, 3, 288), 8), ((1, 1, 40), 2), ((1, 1, 3), 1)]
    graphs = [
        normalizing(Shape(*shape), groups, relu=number % 2 == seed % 2, seed=10 * seed + number)
        for number, (shape, groups) in enumerate(shapes)
    ]
    graphs.append(normalizing(Shape(4, 4, 12), 4, in_arena=False, seed=seed))
    assert set(agree(graphs, offset=1, is_windowed=seed == 0, draw=pictures)) == {""}


def test_no_tensor_of_floats_is_kept() -> None:
    program = compile_graph(normalizing(Shape(20, 20, 16), 8))
    assert [call.operator.kind for call in program.calls] == ["MAX_POOL_2D", "NORMALIZATION", "MAX_POOL_2D"]
    assert program.arena.peak_bytes == 20 * 20 * 16 + 192 + 8 * 16


def test_other_arithmetic_is_not_taken_for_a_normalization() -> None:
    graph = normalizing(Shape(4, 4, 8), 2)
    for number, operator in enumerate(graph.operators):
        if isinstance(operator.options, FusedOptions):
            operators = list(graph.operators)
            operators[number] = replace(operator, options=FusedOptions(Activation.RELU6))
            calls = compile_graph(replace(graph, operators=operators)).calls
            assert "gs_q8_normalize" not in [call.kernel for call in calls], operator.output.name
