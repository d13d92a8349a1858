"""Layers of int16 activations on the emulated chip's vector unit, against tflite-micro."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import numpy as np
import pytest

from gossamer.codegen.export import write_program
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import (
    Activation,
    Array,
    DenseOptions,
    DType,
    FusedOptions,
    Graph,
    Operator,
    Options,
    Padding,
    PoolOptions,
    ReduceOptions,
    Tensor,
)
from gossamer.codegen.program import Settings, Target, compile_graph
from gossamer.spec.nn import Shape
from gossamer.twin_emu.cycles import link, time_model
from tests.emu.on_chip import agree
from tests.emu.test_vector_normalization import normalizing
from tests.tflite.cameras import inverted_residuals, limited
from tests.tflite.layers import Drawn
from tests.tflite.single import int8, int32, of_operators, one_operator, quantized, random_inputs
from tests.tflite.test_int16 import int16, mean, rectifier, scale

pytestmark = pytest.mark.usefixtures("chain")


def widened(draw: Drawn, graph: Graph, bias_type: DType = DType.INT64, *, in_arena: bool = False) -> Graph:
    """Make a layer of int16 from one of int8. Copies before and after it put its tensors `in_arena`."""
    (layer,) = graph.operators
    source, weights, output = layer.input(0), layer.input(1), layer.output
    x = int16("x", source.shape, 1e-4)
    y = int16("y", output.shape, 1e-4 * math.sqrt(weights.size / output.shape[-1]))
    values = draw.random.integers(-(1 << 22), 1 << 22, output.shape[-1]).astype(bias_type.numpy)
    assert weights.quantization is not None
    constants = [
        weights,
        Tensor("b", values.shape, bias_type, quantized(weights.quantization.scales * x.scale), values),
    ]
    if not in_arena:
        return one_operator(layer.kind, [x, *constants], y, layer.options)
    first, last, copy = replace(x, name="first"), replace(y, name="last"), PoolOptions(Padding.VALID, (1, 1), (1, 1))
    operators = [
        Operator("MAX_POOL_2D", [x], [first], copy),
        Operator(layer.kind, [first, *constants], [last], layer.options),
        Operator("MAX_POOL_2D", [last], [y], copy),
    ]
    return Graph("layer", operators, [x], [y])


@pytest.mark.long
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 10))])
def test_layers_have_the_bits_of_tflite_micro(seed: int) -> None:
    """Any window, stride, dilation, groups, padding and number of channels, in the arena and in the caller's memory."""
    draw = Drawn(40, seed)
    layers = [draw.conv() for _ in range(2)] + [draw.conv(channels=channels) for channels in (1, 3, 8, 64)]
    layers += [draw.conv(dilation=draw.pair(1, 3)), draw.conv(groups=2), draw.conv(groups=3, channels=8, outputs=4)]
    layers += [draw.conv(taps=(1, 1), channels=32, stride=(1, 1), outputs=16)]
    graphs = [
        widened(draw, each, DType.INT64 if draw.chance(0.7) else DType.INT32, in_arena=draw.chance(0.6))
        for each in layers
    ]
    layers = [draw.depthwise(channels=channels) for channels in (1, 5, 12, 24)]
    layers += [draw.depthwise(2, channels=4), draw.depthwise(dilation=(2, 2), channels=16, low=True)]
    graphs += [widened(draw, each, in_arena=draw.chance(0.6)) for each in layers]
    graphs += [widened(draw, draw.dense(), bias_type) for bias_type in (DType.INT64, DType.INT32)]
    graphs += [widened(draw, draw.dense(terms=1603, units=3))]
    assert agree(graphs, offset=2 * (seed % 2), is_windowed=seed == 0) == {"": len(graphs)}


def dense(factors: list[float], weights: Array, bias: Array, activation: Activation = Activation.NONE) -> Graph:
    """Make a layer of one row whose sums are multiplied with these factors."""
    given = [int16("x", (1, weights.shape[1]), 2**-12), int8("w", weights.shape, factors, 0, weights)]
    given.append(Tensor("b", bias.shape, DType(bias.dtype.name), None, bias))
    return one_operator("FULLY_CONNECTED", given, int16("y", (1, len(bias)), 2**-12), DenseOptions(activation))


def extremes(graph: Graph) -> list[list[Array]]:
    """Return inputs that give the greatest sums of both signs, small sums, and random ones."""
    weights = graph.operators[0].input(1).data
    assert weights is not None
    greatest = np.where(weights[:1] > 0, 32767, -32768).astype(np.int16)
    drawn = [inputs[0] for inputs in random_inputs(graph, 8)]
    return [[x] for x in (greatest, ~greatest, 0 * greatest, *(x >> 2 * shift for shift, x in enumerate(drawn)))]


@pytest.mark.long
def test_factors_far_apart_and_sums_beyond_32_bits() -> None:
    """Nearly dead channels have tiny factors and huge biases. Powers of two make sums end exactly on a half."""
    random, graphs = np.random.default_rng(41), []
    factors = [2.3, 2**-1, 2**-3, 3e-3, 2**-14, 4e-5, 2**-15, 1e-5, 3e-7, 2**-24, 1e-9]
    for terms, activation in ((1, Activation.NONE), (9, Activation.RELU_N1_TO_1), (300, Activation.RELU6)):
        weights = random.integers(-127, 128, (len(factors), terms))
        bias = random.uniform(-20000, 20000, len(factors)) / factors
        graphs.append(dense(factors, weights, bias.astype(np.int64), activation))
        graphs.append(dense(factors[1:], weights[1:], (bias[1:] / 100).clip(-1e8, 1e8).astype(np.int32), activation))
    weights = np.tile(random.choice([-128, 127], 3000), (8, 1))
    graphs.append(dense([1e-3, *factors[4:]], weights, random.integers(-(1 << 30), 1 << 30, 8)))
    assert agree(graphs, draw=extremes) == {"": len(graphs)}


@pytest.mark.long
@pytest.mark.parametrize(
    ("factor", "bias_type", "reason"), [(1e-3, np.int64, ""), (1e-3, np.int32, "32 bits"), (17, np.int64, "too large")]
)
def test_what_stays_portable_says_why(factor: float, bias_type: type, reason: str) -> None:
    """With a bias of int32, tflite-micro's sum of 600 products of 127 and 32,767 wraps."""
    graph = dense([1e-3, factor], np.array([[127] * 600, [1] * 600]), np.zeros(2, bias_type))
    program = compile_graph(graph, Settings(target=Target.ESP32S3))
    assert reason in program.choices[0].reason
    assert program.calls[0].kernel == ("gs_q8_conv16" if reason else "gs_q8_vector16")


def padded_layer() -> Graph:
    draw = Drawn(43)
    return widened(draw, draw.conv(padding=Padding.SAME, taps=(3, 3), channels=32))


@pytest.mark.long
@pytest.mark.parametrize("limit", ["ram_limit_bytes", "flash_limit_bytes"])
def test_limits_that_the_portable_kernel_meets_are_met(limit: str) -> None:
    portable = compile_graph(padded_layer())
    most: Any = {limit: portable.flash_bytes if limit == "flash_limit_bytes" else portable.arena.peak_bytes}
    program = compile_graph(padded_layer(), Settings(target=Target.ESP32S3, **most))
    assert program.calls[0].kernel == "gs_q8_conv16" and "limit" in program.choices[0].reason


def in_int16(graph: Graph) -> Graph:
    """Replace the int8 activations of a model by int16 ones of the same ranges."""
    wide: dict[Tensor | None, Tensor] = {
        each: int16(each.name, each.shape, each.scale / 256) for each in graph.tensors() if each.data is None
    }
    for bias in (operator.input(2) for operator in graph.operators if operator.kind.endswith("CONV_2D")):
        assert bias.data is not None
        wide[bias] = Tensor(bias.name, bias.shape, DType.INT64, None, bias.data.astype(np.int64) << 8)
    operators = [
        replace(each, inputs=[wide.get(end, end) for end in each.inputs], outputs=[wide[each.output]])
        for each in graph.operators
    ]
    return of_operators(operators, [wide[graph.outputs[0]]])


@pytest.mark.long
def test_layers_run_row_by_row_also_beside_psram() -> None:
    graph = in_int16(inverted_residuals(side=24))
    inputs = random_inputs(graph, 1)
    expected = oracle.run(write(graph), inputs).outputs
    assert len(np.unique(expected)) > 50
    rows = limited(graph, 0, Settings(target=Target.ESP32S3))
    both = compile_graph(graph, replace(rows.settings, ram_limit_bytes=rows.arena.peak_bytes - 512, psram=True))
    assert both.psram.peak_bytes
    for program in (rows, both):
        assert {"gs_q8_vector16", "gs_q8_vector_pairs16"} <= {call.kernel for call in program.calls}
        assert program.layout.loops and np.array_equal(time_model(program, inputs=inputs).outputs, expected)


KINDS: Final[dict[str, Callable[[], Graph]]] = {
    "normalization": lambda: normalizing(Shape(4, 4, 8), 2, in_arena=False),
    "convolution": padded_layer,
    "sum": lambda: paired(Drawn(44), "ADD", (16,), (16,), 1),
    "mean": lambda: mean(Drawn(42), "MEAN"),
    "rectifier": lambda: rectifier(Drawn(44), "RELU"),
    "conversion": lambda: one_operator("QUANTIZE", [int16("x", (16,), 2**-12)], int8("y", (16,), 2**-4), Options()),
}


@pytest.mark.long
@pytest.mark.parametrize("name", KINDS)
def test_an_export_links_with_the_kernels_that_it_copies(name: str, tmp_path: Path) -> None:
    program = compile_graph(KINDS[name](), Settings(target=Target.ESP32S3))
    assert not any(choice.reason for choice in program.choices)
    write_program(program, tmp_path, with_core=True)
    (tmp_path / "main.c").write_text(
        '#include "model.h"\nvoid gs_board_on_fault(void) {}\nint main(void) { return (int)&model_invoke; }\n'
    )
    image = link(sorted(tmp_path.glob("*.c")), tmp_path / "model.elf")
    assert "model_invoke" in image.symbols


def paired(draw: Drawn, kind: str, first: tuple[int, ...], second: tuple[int, ...], ratio: float) -> Graph:
    x = int16("x", first, scale(draw))
    y = int16("y", second, float(x.scale) * ratio)
    reach = float(x.scale * y.scale) * 9000 if kind == "MUL" else float(max(x.scale, y.scale)) * 1.25
    z = int16("z", np.broadcast_shapes(first, second), reach)
    return one_operator(kind, [x, y], z, FusedOptions(draw.activation()))


@pytest.mark.long
@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 5))])
def test_functions_of_values_have_the_bits_of_tflite_micro(seed: int) -> None:
    """Either input may be repeated, and may have the greater scale; a ratio of 2^-15 rounds many halves."""
    draw, whole = Drawn(42, seed), (1, 5, 4, 19)
    graphs = [
        paired(draw, "MUL", whole, (19,), 0.7),
        paired(draw, "MUL", (5, 4, 1), whole, 1),
        paired(draw, "ADD", whole, whole, draw.random.uniform(0.3, 3)),
        paired(draw, "SUB", whole, whole, 2**-15),
        paired(draw, "SUB", whole, (1,), 2.9),
        mean(draw, "MEAN"),
        one_operator(
            "SUM", [int16("x", (2, 90, 24), 1e-4), int32("axes", [1])], int16("y", (2, 24), 2e-3), ReduceOptions()
        ),
        rectifier(draw, "RELU"),
    ]
    wide, narrow = int16("x", (406,), 2**-12), draw.image("y", (406,), 2**-4 if seed % 2 else 0.043)
    graphs += [one_operator("QUANTIZE", [x], y, Options()) for x, y in ((wide, narrow), (narrow, wide))]
    assert agree(graphs, offset=2 * (seed % 2), is_windowed=seed == 0) == {"": 8}
