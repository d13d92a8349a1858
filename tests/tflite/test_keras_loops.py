"""The loops that TensorFlow's converter writes for recurrent layers become C that computes what Keras does."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import flatbuffers
import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.inspection import host
from gossamer.codegen.ir import SCAN, DType, ModelError
from gossamer.codegen.program import compile_graph
from tests.messages import mentions
from tests.tflite.keras_loops import CALLS, STEPS, STORE
from tests.tflite.test_read import schema

STORED = dict(np.load(STORE))
LOOPS = {
    "keras3_stacked": 2,
    "keras3_bidirectional": 3,
    "keras3_open_batch": 2,
    "keras3_states": 1,
    "keras3_stateful": 1,
    "keras2_bidirectional": 3,
    "keras2_open_batch": 2,
}


def stored(prefix: str) -> list[Any]:
    return [values for key, values in STORED.items() if key.startswith(prefix)]


@pytest.mark.long
def test_the_c_computes_what_keras_does() -> None:
    programs = [compile_graph(parse_model(STORED[name].tobytes(), name)) for name in LOOPS]
    for name, program in zip(LOOPS, programs, strict=True):
        (model,) = host.build([program])
        for call in range(CALLS):
            for ours, theirs in zip(model.invoke(stored(f"{name}/{call}/x")), stored(f"{name}/{call}/y"), strict=True):
                assert ours.shape == theirs.shape, name
                np.testing.assert_allclose(ours, theirs, atol=2e-6, err_msg=name)


@pytest.mark.parametrize(("name", "loops"), LOOPS.items())
def test_each_layer_stays_a_loop(name: str, loops: int) -> None:
    kinds = [operator.kind for operator in parse_model(STORED[name].tobytes(), name).operators]
    assert kinds.count(SCAN) == loops


@pytest.mark.long
def test_a_quantized_loop_has_an_int16_cell_and_the_bits_of_tflite_micro(tmp_path: Path) -> None:
    pytest.importorskip("ai_edge_litert")
    (tmp_path / "lstm.tflite").write_bytes(STORED["keras3_stacked"].tobytes())
    samples = np.random.default_rng(0).normal(size=(100, STEPS, 3))
    done = gs.export(tmp_path / "lstm.tflite", out=tmp_path / "out", quantize=samples, check=True, samples=2)
    assert "equal to tflite-micro" in done.report and not done.warnings
    error, reach = re.search(r"from LiteRT: .* on average (\S+), .* up to (\S+)", done.report).groups()
    assert float(error) < float(reach) / 20
    graph = parse_model((tmp_path / "out" / "model.tflite").read_bytes(), "model")
    assert [scan.input(2).dtype for scan in graph.operators if scan.kind == SCAN] == [DType.INT16] * 2


def test_a_mask_is_refused_with_a_way_out() -> None:
    with pytest.raises(ModelError) as refusal:
        parse_model(STORED["keras3_masked"].tobytes(), "masked", keep_unsupported=True)
    assert mentions(str(refusal.value), "WHILE", "mask", "unroll=True")


def replace_constant(model: Any, subgraph: Any, old: int, new: int) -> None:
    """Give each scalar of int32 that has one value a buffer of its own with another."""
    for tensor in subgraph.tensors:
        data = model.buffers[tensor.buffer].data
        if tensor.type == schema.TensorType.INT32 and data is not None and bytes(data) == np.int32(old).tobytes():
            tensor.buffer = len(model.buffers)
            model.buffers.append(schema.BufferT())
            model.buffers[-1].data = np.frombuffer(np.int32(new).tobytes(), np.uint8)


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda model: replace_constant(model, model.subgraphs[1], STEPS, STEPS - 1), "once for each"),
        (lambda model: replace_constant(model, model.subgraphs[2], 1, 2), "count its steps"),
    ],
    ids=["one step less", "every second step"],
)
def test_another_loop_is_not_mistaken_for_a_layer(change: Callable[[Any], None], reason: str) -> None:
    model = schema.ModelT.InitFromPackedBuf(STORED["keras3_states"].tobytes(), 0)
    change(model)
    builder = flatbuffers.Builder(0)
    builder.Finish(model.Pack(builder), file_identifier=b"TFL3")
    with pytest.raises(ModelError, match=reason):
        parse_model(bytes(builder.Output()), "changed")
