"""A few models from each family that the long tests draw by the hundred, against tflite-micro."""

from __future__ import annotations

import pytest

from gossamer.codegen import emit
from gossamer.codegen.esp32s3.cores import Split
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import host
from gossamer.codegen.program import Settings, compile_graph
from tests.emu.test_two_cores import awkward
from tests.tflite import random_graphs, reals
from tests.tflite.agree import agree
from tests.tflite.conftest import Compared
from tests.tflite.layers import Drawn
from tests.tflite.single import random_inputs, tflite_micro
from tests.tflite.test_random_graphs import kinds_to_draw
from tests.tflite.test_reals import KINDS

pytestmark = pytest.mark.usefixtures("together")

ONE_CORE = """typedef int gs_helper_t;
#define gs_helper_take() NULL
#define gs_helper_start(helper, half, in, out, scratch) half(in, out, scratch)
#define gs_helper_wait(helper)
#define gs_helper_release(helper)"""


def test_layers(compared: Compared) -> None:
    draw = Drawn(50)
    graphs = [draw.conv(dilation=(2, 3)), draw.conv(groups=3), draw.conv(4), draw.dense(4, False)]
    graphs += [draw.depthwise(low=True), draw.depthwise(3, dilation=(1, 2)), *(draw.transpose() for _ in range(4))]
    agree(graphs, lambda graph: random_inputs(graph, 2), compared, "convolutions and dense layers")


def test_every_operator_of_float32(compared: Compared) -> None:
    graphs = [reals.DRAW.get(kind, reals.draw_map)(reals.Drawn(8, place), kind) for place, kind in enumerate(KINDS)]
    agree(graphs, reals.inputs_of, compared, "float32 operators")


def test_random_models(compared: Compared) -> None:
    graphs = [parse_model(write(random_graphs.random_graph(seed, kinds_to_draw())), "m") for seed in range(25)]
    agree(graphs, lambda graph: random_graphs.inputs_of(graph, 0), compared, "random models")


def test_the_halves_of_layers_for_two_cores(monkeypatch: pytest.MonkeyPatch) -> None:
    """One core computes both, the second half first."""
    pasted, graph = emit.pasted, awkward()
    monkeypatch.setattr(emit, "pasted", lambda name: [ONE_CORE] if name == "gs_helper.h" else pasted(name))
    program = compile_graph(graph, Settings(cores=2))
    assert [isinstance(call, Split) for call in program.calls] == [True] * 7 + [False]
    inputs = random_inputs(graph, 1)
    assert host.build([program])[0].invoke(inputs[0])[0].tolist() == tflite_micro(graph, inputs)[0][0].tolist()
