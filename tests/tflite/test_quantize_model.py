"""`codegen --quantize`: an int8 model near the float32 one it came from, and exactly what tflite-micro computes."""

from __future__ import annotations

import math
import re
import sys
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.codegen import ir
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import host, oracle
from gossamer.codegen.inspection.accuracy import quantize
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.ir import DType, Graph, ModelError, Operator, Options
from gossamer.codegen.program import Settings, compile_graph
from gossamer.codegen.quantization.calibration import Wanted
from gossamer.codegen.quantization.quantize_file import quantize_on
from gossamer.codegen.quantization.quantize_model import measure_ranges
from gossamer.codegen.quantization.quantizer import fitted, to_int8
from gossamer.errors import GossamerError
from tests.tflite.reals import Drawn, draw_lstm, real, small_net
from tests.tflite.single import int8, of_operators


def quantize_graph(graph: Graph, inputs: list, file: str) -> Graph:
    """Quantize a graph to int8, with the whole range that each activation has on the inputs."""
    folded, ranges = measure_ranges(graph, inputs, file)
    return to_int8(folded, {tensor: fitted(np.array(ends)) for tensor, ends in ranges.items()})


def samples(graph: Graph, count: int = 60) -> list[list[np.ndarray]]:
    random = np.random.default_rng(1)
    return [[random.normal(0, 1, t.shape).astype(np.float32) for t in graph.inputs] for _ in range(count)]


def fresh(model: host.HostModel) -> host.HostModel:
    model.forget()
    return model


def both(graph: Graph) -> tuple[Graph, np.ndarray, np.ndarray]:
    """Return the int8 graph, and what both make of the same samples, as real numbers."""
    inputs = samples(graph)
    small = quantize_graph(graph, inputs, "net")
    models = host.build([compile_graph(graph, Settings("whole")), compile_graph(small, Settings("small"))])
    output = small.outputs[0]
    exact = np.stack([fresh(models[0]).invoke(given)[0] for given in inputs])
    found = np.stack([fresh(models[1]).invoke([quantize(given[0], small.inputs[0])])[0] for given in inputs])
    if output.quantization is not None:
        found = (found.astype(np.float32) - output.zero_point) * output.scale
    return small, exact, found


@pytest.mark.long
@pytest.mark.parametrize("seed", [3, 5, 8])
def test_a_network_stays_near_its_floats(seed: int) -> None:
    graph = small_net(seed)
    small, exact, found = both(graph)
    assert all(tensor.dtype is DType.INT8 for tensor in (*small.inputs, *small.outputs))
    assert np.abs(found - exact).mean() < 0.05  # of probabilities
    inputs = random_inputs(small, 20)
    (model,) = host.build([compile_graph(small)])
    for given, theirs in zip(inputs, oracle.run(write(small), inputs).outputs, strict=True):
        assert model.invoke(given)[0].tobytes() == theirs[0].tobytes()


@pytest.mark.long
def test_what_has_no_int8_form_stays_float() -> None:
    """A layer, then SQUARE and LOG_SOFTMAX, which stay together: no rounding lies between them."""
    draw = Drawn(4)
    x, y, square, end = (
        real(name, shape) for name, shape in zip("xysz", [(1, 9), (1, 4), (1, 4), (1, 4)], strict=True)
    )
    graph = of_operators(
        [
            Operator("FULLY_CONNECTED", [x, draw.constant("w", (4, 9))], [y], ir.DenseOptions()),
            Operator("SQUARE", [y], [square], Options()),
            Operator("LOG_SOFTMAX", [square], [end], Options()),
        ],
        [end],
    )
    small, exact, found = both(graph)
    assert [operator.kind for operator in small.operators] == ["FULLY_CONNECTED", "DEQUANTIZE", "SQUARE", "LOG_SOFTMAX"]
    assert small.outputs[0].dtype is DType.FLOAT32
    assert np.abs(found - exact).mean() < 0.02 * np.ptp(exact)


@pytest.mark.long
def test_an_lstm_stays_float() -> None:
    draw = Drawn(2)
    graph = draw_lstm(draw, "UNIDIRECTIONAL_SEQUENCE_LSTM")
    sequence = graph.outputs[0]
    weights, y = draw.constant("w", (3, sequence.shape[-1])), real("end", (math.prod(sequence.shape[:2]), 3))
    graph.operators.append(Operator("FULLY_CONNECTED", [sequence, weights], [y], ir.DenseOptions()))
    graph.outputs = [y]
    small, exact, found = both(graph)
    kinds = [operator.kind for operator in small.operators]
    assert kinds == ["DEQUANTIZE", "UNIDIRECTIONAL_SEQUENCE_LSTM", "QUANTIZE", "FULLY_CONNECTED"]
    assert np.abs(found - exact).mean() < 0.02 * np.ptp(exact)


@pytest.mark.long
@pytest.mark.parametrize(("older", "is_sound"), [(1, False), (0.001, True)])
def test_ranges_that_a_full_svdf_memory_leaves_get_a_warning(tmp_path: Path, older: float, is_sound: bool) -> None:
    draw, x, inner, y = Drawn(2), real("x", (1, 6)), real("inner", (1, 4)), real("y", (1, 3))
    time = replace(real("time", (4, 32)), data=np.tile(np.float32([older] * 31 + [1]), (4, 1)))
    inputs = [x, draw.constant("feature", (4, 6)), time, None, replace(real("state", (1, 128)), variable=True)]
    filters = Operator("SVDF", inputs, [inner], ir.SvdfOptions(1, ir.Activation.NONE))
    dense = Operator("FULLY_CONNECTED", [inner, draw.constant("w", (3, 4))], [y], ir.DenseOptions())
    (tmp_path / "net.tflite").write_bytes(write(Graph("net", [filters, dense], [x], [y])))
    np.savez(tmp_path / "x.npz", x=np.random.default_rng(0).normal(size=(100, 6)))
    warnings = quantize_on(read_model(tmp_path / "net.tflite"), tmp_path / "x.npz", "net", Wanted())[1].warnings
    assert ["SVDF" in warning for warning in warnings] == ([] if is_sound else [True])


def test_a_hybrid_model_becomes_int8() -> None:
    x, y = real("x", (1, 6)), real("y", (1, 3))
    weights = int8("w", (3, 6), [0.01, 0.02, 0.03], data=np.random.default_rng(0).integers(-127, 128, (3, 6)))
    graph = of_operators([Operator("FULLY_CONNECTED", [x, weights], [y], ir.DenseOptions())], [y])
    small = quantize_graph(graph, samples(graph), "net")
    kept = small.operators[0].input(1)
    assert kept.data is not None and weights.data is not None and kept.quantization is not None
    scales = kept.quantization.scales[:, None]
    assert np.abs(kept.data * scales - weights.data * np.array([[0.01], [0.02], [0.03]])).max() <= scales.max() / 2


def test_a_quantized_model_is_refused() -> None:
    x = int8("x", (1, 4))
    graph = of_operators([Operator("ABS", [x], [replace(x, name="y")], Options())], [])
    graph.outputs = [graph.operators[0].output]
    with pytest.raises(ModelError, match="already quantized"):
        quantize_graph(graph, [], "net")


@pytest.fixture
def model(tmp_path: Path) -> Path:
    path = tmp_path / "float.tflite"
    path.write_bytes(write(small_net(3)))
    return path


@pytest.mark.long
def test_the_command_tells_what_it_costs(
    model: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    graph = small_net(3)
    rows = np.concatenate([given[0] for given in samples(graph)]).reshape(60, *graph.inputs[0].shape)
    np.savez("data.npz", x=rows, y=np.arange(60) % 5)
    assert main(["codegen", str(model), "--quantize", "data.npz", "-o", "out", "--name", "net"]) == 0
    assert {path.name for path in Path("out").iterdir()} == {"net.c", "net.h", "net_io.h", "net.tflite"}
    assert "accuracy" in capsys.readouterr().out
    np.savez("data.npz", x=rows[:, :, :1])
    assert main(["codegen", str(model), "--quantize", "data.npz", "-o", "bad"]) == 2
    assert "the model takes samples of" in capsys.readouterr().err and not Path("bad").exists()


def test_a_model_of_keras(model: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """What TensorFlow converts is read; what it does not like is told in one line."""

    class TensorFlow:
        __version__ = "2.21.0"
        keras = lite = layers = models = TFLiteConverter = property(lambda self: self)
        RNN = Embedding = ()

        def load_model(self, path: Path, compile: bool) -> SimpleNamespace:
            if path.stem == "bad":
                raise ValueError("Unknown layer: 'Mine'\nand more")
            return SimpleNamespace(inputs=[], outputs=[])

        from_keras_model = staticmethod(lambda path: Converter())

    class Converter:
        convert = staticmethod(model.read_bytes)

    monkeypatch.setattr("gossamer.models.frameworks.keras.tensorflow", TensorFlow)
    for name in ("good.keras", "bad.h5"):
        (tmp_path / name).write_bytes(b"of Keras")
    assert read_model(tmp_path / "good.keras").operators
    with pytest.raises(ModelError, match=r"bad\.h5: Keras 2\.21\.0 cannot load it: Unknown layer: 'Mine';"):
        read_model(tmp_path / "bad.h5")


def test_keras_without_tensorflow(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "tensorflow", None)
    (tmp_path / "m.keras").write_bytes(b"of Keras")
    with pytest.raises(GossamerError, match=r"extra 'tf'"):
        read_model(tmp_path / "m.keras")


def test_several_inputs_and_real_labels(tmp_path: Path) -> None:
    """The sum of two inputs, judged by the sums: the float model errs by nothing, the int8 one by part of a step."""
    x, other, y = real("x", (1, 3)), real("other", (1, 3)), real("y", (1, 3))
    graph = of_operators([Operator("ADD", [x, other], [y], ir.FusedOptions())], [y])
    (tmp_path / "sum.tflite").write_bytes(write(graph))
    x0, x1 = np.random.default_rng(0).uniform(-1, 1, (2, 50, 3)).astype(np.float32)
    np.savez(tmp_path / "data.npz", x0=x0, x1=x1, y=x0 + x1)
    line = quantize_on(read_model(tmp_path / "sum.tflite"), tmp_path / "data.npz", "sum", Wanted())[1].lines[0]
    before, after = map(float, re.findall(r"mean error (\S+) -> (\S+) ", line)[0])
    assert before == 0 < after < 4 / 255
