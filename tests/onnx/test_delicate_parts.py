"""Plain `--quantize` keeps LSTM cells and the statistics of normalizations finer than int8."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import onnx
import pytest

from gossamer.codegen.ir import DType
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization.calibration import Wanted as Quantizing
from gossamer.codegen.quantization.delicate import find_delicate
from gossamer.codegen.quantization.pins import Pin
from gossamer.codegen.quantization.quantize_file import quantize_on
from tests.messages import mentions
from tests.onnx.nets import Net, converted
from tests.onnx.test_loops import layer
from tests.onnx.test_quantized_sequences import both, grid, noise


def counting(steps: int, *, has_states: bool = False) -> onnx.ModelProto:
    """Return an LSTM that never forgets. One cell gains 1 in each step, and the other adds up a twentieth of x."""
    net = Net([steps, 1, 1])
    states = [net.input(name, [1, 1, 2]) for name in ("h", "c")] if has_states else []
    weights = np.float32([0, 0, 0, 0, 0, 0, 0, 0.05]).reshape(1, 8, 1)
    bias = np.float32([[9, 9, 9, 9, 9, 9, 9, 0, *[0] * 8]])
    name = net.node("LSTM", "x", weights, np.zeros((1, 8, 2), np.float32), bias, "", *states, outputs=3, hidden_size=2)
    result = net.node("MatMul", f"{name}.1", np.float32([[0], [1]]))
    return net.model(result, f"{name}.1", f"{name}.2") if has_states else net.model(result)


@pytest.mark.long
@pytest.mark.parametrize(("pins", "is_kept"), [((), True), (("*lstm0=int8",), False)])
def test_a_cell_that_counts_does_not_swallow_small_updates(pins: tuple[str], is_kept: bool, tmp_path: Path) -> None:
    np.savez(tmp_path / "x.npz", x=noise(60, 60, 1, 1))
    wanted = Quantizing(pins=tuple(map(Pin.parse, pins)))
    graph, verdict = quantize_on(converted(counting(60)), tmp_path / "x.npz", "net.onnx", wanted)
    exact, ours = both(counting(60), graph, noise(20, 60, 1, 1, seed=1))
    assert (np.std(ours - exact) < np.std(exact) / 4) == is_kept
    assert bool(verdict.warnings) != is_kept
    assert {tensor.dtype for tensor in (*graph.inputs, *graph.outputs)} == {DType.INT8}


@pytest.mark.long
@pytest.mark.parametrize("steps", [1, 3])
def test_a_cell_that_the_caller_feeds_back_is_int16(steps: int, tmp_path: Path) -> None:
    np.savez(tmp_path / "x.npz", x=noise(20, steps, 1, 1))
    graph, verdict = quantize_on(converted(counting(steps, has_states=True)), tmp_path / "x.npz", "net", Quantizing())
    assert [tensor.dtype.value for tensor in graph.inputs] == ["int8", "int8", "int16"]
    assert list(map(grid, graph.inputs[1:])) == list(map(grid, graph.outputs[1:]))
    assert mentions(verdict.lines, "input 2", "int16")


def normalizing(form: str) -> onnx.ModelProto:
    net = Net([1, 8, 16])
    if form == "layer":
        return net.then("LayerNormalization", np.ones(16, np.float32)).model()
    if form == "instance":
        return net.then("InstanceNormalization", np.ones(8, np.float32), np.zeros(8, np.float32)).model()
    net.then("Pow", 2.0).then("ReduceMean", [2]).then("Add", 1e-6).then("Sqrt")
    return net.model(net.node("Div", "x", net.last))


@pytest.mark.long
@pytest.mark.parametrize("form", ["layer", "instance", "root mean square"])
def test_a_quiet_row_is_normalized_beside_a_loud_one(form: str, tmp_path: Path) -> None:
    x = noise(60, 1, 8, 16) * np.float32([1, *[0.08] * 7])[:, None]
    np.savez(tmp_path / "x.npz", x=x[:40])
    graph, verdict = quantize_on(converted(normalizing(form)), tmp_path / "x.npz", "net.onnx", Quantizing())
    exact, ours = both(normalizing(form), graph, x[40:])
    assert np.std(ours - exact.reshape(ours.shape)) < 0.15 and not verdict.warnings
    assert graph.outputs[0].dtype is (DType.FLOAT32 if form == "root mean square" else DType.INT8)  # DIV has no int8


def test_similar_operators_stay_int8() -> None:
    recurrent = Net([5, 1, 4])
    layer(recurrent, "GRU", 4, 8)
    magnitude = Net([1, 8, 2]).then("Pow", 2.0).then("ReduceSum", [2]).then("Sqrt")
    for net, count in ((recurrent.model(), 0), (magnitude.model(), 0), (counting(4), 2)):
        assert len(find_delicate(compile_graph(converted(net)).graph).types) == count
