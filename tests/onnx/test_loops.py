"""Recurrent layers run as loops: in the generated C, and as a WHILE in the .tflite file."""

from __future__ import annotations

import re
from dataclasses import replace
from itertools import product
from pathlib import Path
from typing import Any

import numpy as np
import onnx
import pytest

import gossamer as gs
from gossamer.codegen.formats import scans, write
from gossamer.codegen.formats.read import parse_model
from gossamer.codegen.formats.write import write as write_tflite
from gossamer.codegen.inspection import onnx_runtime
from gossamer.codegen.ir import Graph, ModelError
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization.calibration import Wanted as Quantizing
from gossamer.codegen.quantization.quantize_file import quantize_on
from gossamer.codegen.quantization.simulator import Simulator
from tests.onnx.nets import Net, converted, errors
from tests.onnx.test_quantized_sequences import both, noise


def layer(net: Net, kind: str, features: int, units: int, *states: str, **attributes: Any) -> list[str]:
    """Add a recurrent layer behind the last node, and return its outputs."""
    directions = 1 + (attributes.get("direction") == "bidirectional")
    rows = units * {"RNN": 1, "GRU": 3, "LSTM": 4}[kind]
    weights = [net.weights(directions * rows, n).reshape(directions, rows, n) for n in (features, units)]
    inputs = [net.last, *weights, net.weights(directions, 2 * rows), "", *states]
    name = net.node(kind, *inputs, outputs=2 + (kind == "LSTM"), hidden_size=units, **attributes)
    return [name, f"{name}.1", f"{name}.2"][: 2 + (kind == "LSTM")]


def stacked(steps: int) -> onnx.ModelProto:
    """Return a bidirectional GRU, an LSTM of which only the last step is read, and a dense layer."""
    net = Net([steps, 1, 4])
    layer(net, "GRU", 4, 8, direction="bidirectional", linear_before_reset=1)
    net.then("Reshape", [steps, 1, 16])
    _, hidden, cell = layer(net, "LSTM", 16, 16)
    net.node("MatMul", net.node("Concat", hidden, cell, axis=2), net.weights(5, 32).T)
    return net.model()


def variants() -> list[onnx.ModelProto]:
    models = []
    for kind, direction, first in product(("RNN", "GRU", "LSTM"), ("forward", "reverse", "bidirectional"), (0, 1)):
        net, shape = Net([5, 2, 3]), [1 + (direction == "bidirectional"), 2, 4]
        states = [net.input(name, shape) for name in "hc"[: 1 + (kind == "LSTM")]] if first else []
        models.append(net.model(*layer(net, kind, 3, 4, *states, direction=direction)[first:]))
    return models


def test_tflite_micro_runs_the_loops_as_onnx_runtime_runs_the_layers() -> None:
    assert max(errors(variants())) < 1e-5


def test_the_quantizer_simulates_them_so_too() -> None:
    for model in variants():
        graph = converted(model)
        inputs = [noise(2, *tensor.shape, seed=seed) for seed, tensor in enumerate(graph.inputs)]
        simulated = Simulator(compile_graph(graph).graph).run(inputs)[0]
        exact = [onnx_runtime.runner(model.SerializeToString(), graph)(row)[0] for row in zip(*inputs, strict=True)]
        assert np.allclose(simulated, exact, atol=1e-5)


def test_the_code_does_not_grow_with_the_sequence() -> None:
    short, long = (compile_graph(parse_model(write_tflite(converted(stacked(n))), "net")) for n in (2, 900))
    assert len(long.calls) == len(short.calls) < 80
    assert long.flash_bytes == short.flash_bytes


def test_a_loop_that_does_something_else_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    def one_step_less(graph: Graph, first: int) -> list[Graph]:
        graphs = scans.as_loops(graph, first)
        (less,) = graphs[1].operators
        less.inputs[1] = replace(less.input(1), data=less.constant(1) - 1)
        return graphs

    monkeypatch.setattr(write, "as_loops", one_step_less)
    with pytest.raises(ModelError, match="WHILE"):
        parse_model(write_tflite(converted(stacked(4))), "net")


@pytest.mark.long
def test_a_quantized_loop_follows_the_float_one(tmp_path: Path) -> None:
    np.savez(tmp_path / "x.npz", x=noise(60, 12, 1, 4))
    graph, verdict = quantize_on(converted(stacked(12)), tmp_path / "x.npz", "net.onnx", Quantizing())
    assert {one.output.dtype.value for one in graph.all_operators()} == {"int8", "int16"}  # the cell is int16
    exact, ours = both(stacked(12), graph, noise(20, 12, 1, 4, seed=1))
    assert np.std(ours - exact) < np.std(exact, axis=0).mean() / 10 and not verdict.warnings


@pytest.mark.long
@pytest.mark.parametrize(
    "options",
    [
        {"layers": True},
        {"quantize": noise(20, 7, 1, 4), "target": "esp32s3"},
        {"quantize": noise(20, 7, 1, 4), "precision": "int16"},
        {"quantize": noise(20, 7, 1, 4), "weights": 4, "psram": True, "ram_limit": 200, "weights_file": True},
    ],
    ids=["float32", "vector unit", "int16", "memory"],
)
def test_the_c_has_the_bits_of_tflite_micro(tmp_path: Path, options: dict[str, Any]) -> None:
    onnx.save(stacked(7), tmp_path / "net.onnx")
    done = gs.export(tmp_path / "net.onnx", out=tmp_path / "out", check=True, samples=2, **options)
    assert re.search(r"^equal to .*tflite-micro", done.report, re.MULTILINE)
