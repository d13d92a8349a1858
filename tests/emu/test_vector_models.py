"""Models whose layers the emulated chip's vector unit computes, against tflite-micro."""

from __future__ import annotations

import zipfile
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest

from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DType, Graph, ModelError, Operator, Padding, PoolOptions
from gossamer.codegen.passes import shapes
from gossamer.codegen.program import Settings, Target, compile_graph
from gossamer.twin_emu.checks.model_check import check_on_chip
from tests.emu.on_chip import agree
from tests.outside import outside
from tests.tflite.random_graphs import random_graph
from tests.tflite.single import one_operator
from tests.tflite.test_tf_corpus import UNRUN_KINDS

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["person_detect", "vww96"])
def test_every_layer_of_a_known_model(name: str) -> None:
    """Each by itself, so that no difference is lost on the way to two outputs."""
    path = outside(f"models/{name}.tflite")
    operators = shapes.infer(parse_model(path.read_bytes(), name)).operators
    graphs = [alone(operator) for operator in operators if operator.kind not in ("RESHAPE", "SOFTMAX")]
    reasons: Counter[str] = Counter()
    for first in range(0, len(graphs), 2):  # the board has no room for more
        reasons += agree(graphs[first : first + 2], count=1)
    assert reasons == {"": sum(len(graph.operators) for graph in graphs)}
    assert check_on_chip(path, Settings(target=Target.ESP32S3), 1).equal


def alone(operator: Operator) -> Graph:
    """Make a model of a layer between pools of single pixels, so that it stands in the arena as in its own model."""
    source, output = operator.input(0), operator.output
    if len(source.shape) != 4:
        return one_operator(operator.kind, operator.inputs, output, operator.options)
    x, y = replace(source, name="first"), replace(output, name="last")
    pool = PoolOptions(Padding.VALID, (1, 1), (1, 1))
    ends = [Operator("MAX_POOL_2D", [x], [source], pool), Operator("MAX_POOL_2D", [output], [y], pool)]
    return Graph("alone", [ends[0], operator, ends[1]], [x], [y])


KINDS = frozenset(
    "ADD AVERAGE_POOL_2D CONCATENATION CONV_2D DEPTHWISE_CONV_2D FULLY_CONNECTED MAX_POOL_2D MEAN MUL PAD QUANTIZE "
    "RELU RESHAPE SOFTMAX SUB TRANSPOSE_CONV".split()
)


@pytest.mark.parametrize("first", [0, *(pytest.param(n, marks=pytest.mark.slow) for n in range(20, 220, 20))])
def test_random_models(first: int) -> None:
    """Layers between others: in arenas whose parts are used again, some in the caller's buffers."""
    graphs = [random_graph(seed, KINDS) for seed in range(first, first + 20)]
    agree([parse_model(write(graph), graph.name) for graph in graphs], offset=1)


@pytest.mark.slow
def test_models_that_tensorflow_converted() -> None:
    """All of the corpus with a layer for the unit, no state, ends of int8, and operators that tflite-micro knows."""
    graphs = []
    with zipfile.ZipFile(Path(__file__).parents[1] / "tflite" / "corpus_tf.zip") as corpus:
        for name in corpus.namelist():
            try:
                program = compile_graph(parse_model(corpus.read(name), name), Settings(target=Target.ESP32S3))
            except ModelError:
                continue  # tests/tflite says which
            ends = (*program.graph.inputs, *program.graph.outputs)
            has_vectors = any(not choice.reason for choice in program.choices)
            if any(operator.kind in UNRUN_KINDS for operator in program.graph.operators):
                continue
            if has_vectors and not program.layout.state_bytes and all(end.dtype is DType.INT8 for end in ends):
                graphs.append(shapes.infer(parse_model(corpus.read(name), name)))  # tflite-micro infers none
    assert len(graphs) > 250
    for first in range(0, len(graphs), 16):  # the code of more does not fit the board
        agree(graphs[first : first + 16], offset=1)
