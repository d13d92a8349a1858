"""Layers of every kind on the emulated chip's vector unit, against tflite-micro."""

from __future__ import annotations

import itertools
import re
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.codegen.emit import emit
from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import (
    ConvOptions,
    DType,
    FusedOptions,
    Graph,
    Operator,
    Options,
    Padding,
    PoolOptions,
    ReduceOptions,
)
from gossamer.codegen.kernels import sources_of
from gossamer.codegen.program import Settings, Target
from gossamer.codegen.vector import layers
from gossamer.codegen.vector.places import Ends
from gossamer.models import zoo
from gossamer.toolchain import BARE, Toolchain
from gossamer.twin_emu.checks import inference
from gossamer.twin_emu.checks.inference import run_sources
from tests.emu.on_chip import agree
from tests.tflite.layers import Drawn, in_bytes, windows
from tests.tflite.single import int32, one_operator, quantized

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

HERE = Path(__file__).parent


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 10))])
def test_layers_have_the_bits_of_tflite_micro(seed: int) -> None:
    """Any window, stride, dilation, groups, padding and number of channels."""
    draw = Drawn(20, seed)
    graphs = [draw.dense() for _ in range(4)]
    graphs += [draw.conv() for _ in range(6)]
    graphs += [draw.conv(dilation=draw.pair(1, 3)), draw.conv(groups=2), draw.conv(groups=3, channels=16, outputs=2)]
    graphs += [draw.conv(channels=16), draw.conv(taps=(1, 1), channels=32, stride=(1, 1)), draw.conv(channels=8)]
    graphs += [draw.depthwise(channels=channels) for channels in (16, 48, 8, 24, 5)]
    graphs += [draw.depthwise(2, channels=4), draw.depthwise(dilation=(2, 2), channels=16)]
    reasons = agree(graphs, offset=seed % 2)
    assert reasons[""] > 15, reasons


def test_weights_of_four_bits() -> None:
    """Unpacked for one output, for several, and for sixteen at once."""
    draw = Drawn(22)
    graphs = [draw.dense(4) for _ in range(3)] + [draw.dense(4, terms=1100, units=5)]
    graphs += [draw.conv(4) for _ in range(4)] + [draw.conv(4, groups=3, channels=16, outputs=2)]
    graphs += [draw.conv(4, channels=channels, taps=(1, 1), outputs=32) for channels in (5, 16, 64)]
    graphs += [draw.conv(4, channels=7, taps=(3, 3), outputs=16), draw.conv(4, channels=24, taps=(3, 3), outputs=48)]
    assert agree(graphs, judged=[in_bytes(graph) for graph in graphs])[""] > 10


@pytest.mark.parametrize("kind", ["MAX_POOL_2D", "AVERAGE_POOL_2D"])
def test_pools(kind: str) -> None:
    """Between a layer that aligns its output and one that reads it: windows over the edge, too."""
    draw, graphs = Drawn(23), []
    for channels, padding in itertools.product((16, 48, 8, 24, 5, 19), Padding):
        size, taps, stride = draw.pair(4, 9), draw.pair(1, 4), draw.pair(1, 3)
        x = draw.image("x", (2, *size, channels))
        y = replace(x, name="y", shape=(2, *windows(size, taps, stride, (1, 1), padding), channels))
        z = replace(y, name="z", shape=(2, *windows(y.shape[1:3], (2, 1), (1, 1), (1, 1), Padding.SAME), channels))
        first = Operator(kind, [x], [y], PoolOptions(padding, stride, taps, draw.activation()))
        then = Operator(kind, [y], [z], PoolOptions(Padding.SAME, (1, 1), (2, 1)))
        graphs.append(Graph("pools", [first, then], [x], [z]))
    assert agree(graphs, offset=1) == {"": 24}


def test_means_and_whole_images() -> None:
    """As the last pool of a classifier, for which there are two operators."""
    draw, graphs = Drawn(24), []
    for channels, size in itertools.product((16, 5, 24), ((7, 7), (25, 5), (1, 30), (19, 20))):
        x = draw.image("x", (1, *size, channels))
        y = replace(x, name="y", shape=(1, 1, 1, channels))
        graphs.append(one_operator("AVERAGE_POOL_2D", [x], y, PoolOptions(Padding.VALID, (1, 1), size)))
        z = draw.image("z", (1, channels), float(x.scale) / 3)
        graphs.append(one_operator("MEAN", [x, int32("axes", [1, 2])], z, ReduceOptions(False)))
    rows = draw.image("x", (17, 3))
    graphs.append(one_operator("MEAN", [rows, int32("axes", [1])], draw.image("z", (17,), 0.05), ReduceOptions(False)))
    assert agree(graphs) == {"": 25}


@pytest.mark.parametrize("kind", ["ADD", "SUB", "MUL"])
def test_functions_of_two_values(kind: str) -> None:
    """Of one shape, or one input for every pixel; behind them scales that change, and a clamp."""
    draw, graphs = Drawn(25), []
    for shape, other in (((2, 5, 7, 3), None), ((1, 4, 4, 32), (1, 1, 1, 32)), ((3, 50), None), ((1, 6, 6, 19), (19,))):
        x, y = draw.image("x", shape), draw.image("y", other or shape)
        reach = float(x.scale) * float(y.scale) * 64 if kind == "MUL" else max(float(x.scale), float(y.scale))
        z = draw.image("z", shape, reach * 1.3)
        ratio = 0.7 if other else 3.1
        last = [draw.image(name, shape, float(z.scale) * ratio) for name in ("u", "v")]
        operators = [
            Operator(kind, [x, y], [z], FusedOptions(draw.activation())),
            Operator("QUANTIZE", [z], last[:1], Options()),
            Operator("RELU", last[:1], last[1:], Options()),
        ]
        graphs.append(Graph("pairs", operators, [x, y], last[1:]))
    assert agree(graphs, offset=1)[""] >= 10


def test_a_constant_for_every_pixel_of_few_channels() -> None:
    """A batch normalization of RGB inputs has these. The constant comes first or last, and may differ by row."""
    draw, graphs = Drawn(26), []
    shapes = [((1, 8, 20, 3), (3,)), ((1, 51, 2), (1, 1, 2)), ((2, 4, 16, 3), (4, 1, 3)), ((1, 12, 12, 24), (24,))]
    for number, (shape, other) in enumerate([*shapes, *shapes, *shapes]):
        kind = ("ADD", "SUB", "MUL")[number % 3]
        x, y = draw.image("x", shape), draw.image("y", other)
        y = replace(y, data=np.random.default_rng(number).integers(-128, 128, other, np.int8))
        reach = float(x.scale) * float(y.scale) * 64 if kind == "MUL" else max(float(x.scale), float(y.scale))
        z = draw.image("z", shape, reach * 1.3)
        graphs.append(Graph("pairs", [Operator(kind, [x, y] if number < 6 else [y, x], [z], FusedOptions())], [x], [z]))
    assert agree(graphs) == {"": 12}


@pytest.mark.slow(after=1)
@pytest.mark.parametrize("channels", [6, 16, 24, 33])
def test_outputs_that_do_not_fill_vectors(channels: int) -> None:
    """Between layers that give and take any number of channels, and look them up in a table."""
    draw = Drawn(29, channels)
    graph = draw.conv(channels=3, outputs=channels, taps=(3, 3), size=(7, 9), stride=(1, 1))
    (operator,) = graph.operators
    x, y, w = operator.input(0), operator.output, draw.weights((9, 1, 1, channels), 0)
    looked_up = replace(y, name="looked up", quantization=quantized(1 / 128))
    z = draw.output((*y.shape[:3], 9), channels)
    operators = [
        operator,
        Operator("TANH", [y], [looked_up], Options()),
        Operator("CONV_2D", [looked_up, w], [z], ConvOptions(Padding.SAME)),
    ]
    assert agree([graph, Graph("chain", operators, [x], [z])], offset=1) == {"": 4}


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 6))])
def test_pixels_of_few_channels_side_by_side(seed: int) -> None:
    """Into the arena, where four or eight outputs of several pixels fill a vector."""
    draw, graphs, ways = Drawn(30, seed), [], set()
    for outputs, columns in ((8, 12), (8, 4), (4, 8), (4, 12), (6, 28), (2, 9), (3, 10), (1, 12)):
        stride, taps, dilation = draw.pair(1, 2), draw.pair(2, 4), draw.pair(1, 2)
        shape = {"size": (5, columns * stride[1]), "channels": draw.number(1, 2), "outputs": outputs}
        shape["per_channel"] = outputs % 4 != 0
        (first,) = draw.conv(taps=taps, stride=stride, dilation=dilation, padding=Padding.SAME, **shape).operators
        if not shape["per_channel"]:  # sums that the lanes of sixteen outputs hold
            scale = 200 * float(first.input(0).scale) * float(first.input(1).scale)
            first = replace(first, outputs=[draw.image("y", first.output.shape, scale)])
        last = replace(first.output, name="last")
        copied = Operator("MAX_POOL_2D", [first.output], [last], PoolOptions(Padding.VALID, (1, 1), (1, 1)))
        graphs.append(Graph("abreast", [first, copied], [first.input(0)], [last]))
        layer = layers.lower(layers.convolution(first), Ends(False, True))
        ways.add((layer.view.abreast > 1, layer.sixteens > 0))
    assert agree(graphs, offset=1) == {"": 16}
    assert ways >= {(True, False), (True, True)}


def test_ends_of_unsigned_bytes() -> None:
    """As images have them, and models that were made for them."""
    draw = Drawn(28)
    x, y = (replace(draw.image(name, (1, 9, 5, 3)), dtype=DType.UINT8) for name in ("x", "y"))
    x, y = (replace(end, quantization=quantized(0.1 * (1 + n), 120 + n)) for n, end in enumerate((x, y)))
    inner = [
        replace(draw.image(name, x.shape), quantization=quantized(scale, 3)) for name, scale in (("a", 0.1), ("b", 0.2))
    ]
    operators = [
        Operator("QUANTIZE", [x], inner[:1], Options()),
        Operator("QUANTIZE", inner[:1], inner[1:], Options()),
        Operator("QUANTIZE", inner[1:], [y], Options()),
    ]
    assert agree([Graph("unsigned", operators, [x], [y])], offset=1) == {"": 3}


def test_transposed_convolutions() -> None:
    """Windows shorter and longer than the strides; input channels that fill vectors and others."""
    draw = Drawn(26)
    graphs = [draw.transpose() for _ in range(8)]
    graphs += [draw.transpose(taps=taps, stride=(2, 2), channels=16, outputs=16) for taps in ((3, 3), (2, 2), (1, 4))]
    graphs += [draw.transpose(channels=32, outputs=outputs) for outputs in (5, 32)]
    assert agree(graphs, offset=1)[""] >= 11


def test_interrupts_that_use_the_unit_change_nothing(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A timer interrupts a model hundreds of times, not once a second, and its handler keeps the unit's state."""
    entry = zoo.get("digits_cnn")
    inputs = np.load(entry.inputs)["x"][:2]
    program = compile_file(entry.tflite, Settings("digits", target=Target.ESP32S3))
    board, *others = inference.RUN_TIME
    text, changed = re.subn(r"(#define TICK_CYCLES) \d+u", r"\1 100u", board.read_text())
    text, counted = re.subn(r"(if \(pending & INTERRUPT_TIMER\) \{)", r"\1 ++interrupted; gs_use_vectors(state);", text)
    assert changed == counted == 1
    more = "#include <stdint.h>\nextern volatile uint32_t interrupted;\nvoid gs_use_vectors(void *state);\n"
    more += "static _Alignas(16) uint8_t state[240];\n"
    (tmp_path / "board.c").write_text(more + text)
    for part in board.parent.glob("gs_ethernet.[ch]"):
        (tmp_path / part.name).write_bytes(part.read_bytes())
    state = (HERE / "vector_clobber.S", BARE / "gs_vector_state.S")
    monkeypatch.setattr(inference, "RUN_TIME", (tmp_path / "board.c", *state, *others))
    for file, written in emit(program).items():
        (tmp_path / file).write_text(written)
    invoke = """#include "digits.h"
volatile uint32_t interrupted;
static void job(const int8_t *in, int8_t *out, void *arena)
{
    interrupted = 0;
    digits_invoke(in, out, arena);
    out[DIGITS_OUT_COUNT] = (int8_t)(interrupted < 127 ? interrupted : 127);
}
#define JOB_INVOKE job
#define JOB_ARENA_BYTES DIGITS_ARENA_BYTES
"""
    sources = [tmp_path / "digits.c", tmp_path / "digits_vector.S", *sources_of({c.kernel for c in program.calls})]
    found = run_sources(tmp_path, sources, invoke, inputs, program.graph.outputs[0].bytes + 1).outputs
    judged = oracle.run(entry.tflite.read_bytes(), [[row[np.newaxis]] for row in inputs])
    assert found[:, -1].min() > 100, found[:, -1]
    np.testing.assert_array_equal(found[:, :-1], np.stack([outputs[0].reshape(-1) for outputs in judged.outputs]))


def test_routines_serve_the_windowed_convention(chain: Toolchain) -> None:
    """That of ESP-IDF and Arduino."""
    if chain.knows_chip:
        pytest.skip("the convention is chosen by bytes for an assembler that lacks it")
    draw = Drawn(21)
    graphs = [draw.conv(channels=16, outputs=16), draw.conv(), draw.dense(), draw.depthwise(channels=32)]
    graphs += [draw.depthwise(channels=8), draw.conv(channels=3, taps=(3, 3), outputs=16)]
    x, other, total = (draw.image(name, (1, 6, 6, 19), 0.1) for name in ("x", "other", "total"))
    pooled = replace(x, name="y", shape=(1, 3, 3, 19))
    graphs.append(one_operator("MAX_POOL_2D", [x], pooled, PoolOptions(Padding.SAME, (2, 2), (3, 3))))
    graphs.append(one_operator("ADD", [x, other], total, FusedOptions()))
    assert agree(graphs, is_windowed=True)[""] == len(graphs)


def test_weights_of_four_bits_in_the_windowed_convention(chain: Toolchain) -> None:
    """As above."""
    if chain.knows_chip:
        pytest.skip("the convention is chosen by bytes for an assembler that lacks it")
    draw = Drawn(27)
    graphs = [draw.dense(4), draw.conv(4, channels=16, outputs=32)]
    assert agree(graphs, is_windowed=True, judged=[in_bytes(graph) for graph in graphs])[""] == 2
