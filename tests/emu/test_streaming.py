"""Streaming models on the emulated chip's vector unit: their depthwise layers, and what a wake word takes."""

from __future__ import annotations

from dataclasses import replace

import numpy as np
import pytest

from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection import oracle
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.ir import AxisOptions, ConvOptions, Graph, Operator, Padding
from gossamer.codegen.program import Settings, Target, compile_graph
from gossamer.twin_emu.checks.inference import run_model
from tests.emu.on_chip import agree
from tests.outside import outside
from tests.tflite.layers import Drawn, Pair
from tests.tflite.single import int32

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]


def one_pixel(channels: int, size: Pair, taps: Pair) -> Graph:
    """Draw a depthwise layer whose output lies in the arena."""
    draw = Drawn(channels)
    x, w = draw.image("x", (1, *size, channels)), draw.weights((1, *taps, channels), 3)
    y = draw.output((1, 1, 1, channels), taps[0] * taps[1])
    z, bias = replace(y, name="z", shape=(2, 1, 1, channels)), int32("b", draw.random.integers(-999, 999, channels))
    layer = Operator("DEPTHWISE_CONV_2D", [x, w, bias], [y], ConvOptions(Padding.SAME, size))
    return Graph("pixel", [layer, Operator("CONCATENATION", [y, y], [z], AxisOptions(0))], [x], [z])


def test_depthwise_layers_of_one_pixel_take_sixteen_channels_at_once() -> None:
    graphs = [one_pixel(17, (1, 1), (1, 1)), one_pixel(60, (21, 1), (21, 1)), one_pixel(24, (2, 3), (2, 3))]
    graphs += [one_pixel(31, (2, 2), (4, 5)), one_pixel(35, (4, 4), (2, 3))]  # over the edge, and short of it
    calls = [compile_graph(graph, Settings(target=Target.ESP32S3)).calls[0] for graph in graphs]
    assert [call.parameters.number("part_count") for call in calls] == [2, 4, 2, 2, 3]
    assert agree(graphs, offset=1) == {"": 5}


@pytest.mark.parametrize(("name", "instructions"), [("wake_hey_jarvis", 19_500), ("audio_features_int8", 31_000)])
def test_public_models_keep_their_bits_and_their_speed(name: str, instructions: int) -> None:
    path = outside(f"models/{name}.tflite")
    program = compile_file(path, Settings(target=Target.ESP32S3))
    inputs = random_inputs(program.graph, 10)
    found = run_model(program, np.array(inputs).view(np.int8))
    assert found.outputs.tobytes() == np.array(oracle.run(path.read_bytes(), inputs).outputs).tobytes()
    assert found.instructions < instructions
