"""Files that Keras saved become C that computes what Keras does."""

from __future__ import annotations

import importlib.util
import re
import subprocess
import sys
import warnings
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection import host
from gossamer.codegen.inspection.check import check
from gossamer.codegen.program import Settings
from gossamer.models.tensorflow import tensorflow
from tests.messages import mentions

pytestmark = pytest.mark.skipif(
    importlib.util.find_spec("tensorflow") is None, reason="TensorFlow is missing (scripts/setup tf makes .venv-tf)"
)


def network(kind: str) -> Any:
    keras = tensorflow().keras
    keras.utils.set_random_seed(1)
    layers, x = keras.layers, keras.Input((6, 4))
    match kind:
        case "convolution":
            y = layers.Conv1D(4, 3, activation="relu")(x)
        case "recurrent":
            inner = keras.Sequential([layers.Bidirectional(layers.LSTM(3, return_sequences=True, dropout=0.2))])
            y = layers.GRU(5, recurrent_dropout=0.1)(inner(x))
        case "attention":
            normal = layers.LayerNormalization()(x)
            y = layers.UnitNormalization()(x + layers.MultiHeadAttention(2, 3)(normal, normal))
    return keras.Model(x, layers.Dense(3, activation="softmax")(layers.Flatten()(y)))


@pytest.mark.parametrize("file", ["convolution.keras", "convolution.h5", "recurrent.keras", "attention.keras"])
def test_the_c_computes_what_keras_does(file: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    model, path = network(Path(file).stem), tmp_path / file
    model.save(path)
    capfd.readouterr()
    (built,) = host.build([compile_file(path, Settings())])
    assert capfd.readouterr() == ("", "")
    x = np.random.default_rng(0).normal(0, 1, (1, 6, 4)).astype(np.float32)
    np.testing.assert_allclose(built.invoke([x])[0], model(x).numpy(), atol=1e-6)
    assert check(path, Settings(), samples=6).equal


@pytest.mark.parametrize(("saved", "name"), [("model.h5", "model.hdf5"), ("model.keras", "model.zip")])
def test_a_long_sequence_is_a_loop_whatever_the_file_is_called(saved: str, name: str, tmp_path: Path) -> None:
    keras = tensorflow().keras
    model = keras.Sequential([keras.Input((500, 2)), keras.layers.LSTM(3)])
    model.save(tmp_path / saved)
    program = compile_file((tmp_path / saved).rename(tmp_path / name), Settings())
    assert len(program.calls) < 40
    (built,) = host.build([program])
    x = np.random.default_rng(0).normal(0, 1, (1, 500, 2)).astype(np.float32)
    np.testing.assert_allclose(built.invoke([x])[0], model(x), atol=1e-6)


def test_inputs_and_outputs_keep_their_order(tmp_path: Path) -> None:
    keras = tensorflow().keras
    inputs = [keras.Input((2,), name=name) for name in ("Accel", "gyro", "temp", "2nd")]
    joined = keras.layers.Concatenate()(inputs)
    model = keras.Model(inputs, [keras.layers.Dense(2)(joined) for _ in range(12)])
    model.save(tmp_path / "many.keras")
    (built,) = host.build([compile_file(tmp_path / "many.keras", Settings())])
    x = list(np.random.default_rng(0).normal(0, 1, (4, 1, 2)).astype(np.float32))
    np.testing.assert_allclose(built.invoke(x), model(x), atol=1e-6)


@pytest.mark.parametrize("dtype", ["int32", "float32"])
def test_words_are_looked_up(dtype: str, tmp_path: Path) -> None:
    keras = tensorflow().keras
    model = keras.Sequential([keras.Input((5,), dtype=dtype), keras.layers.Embedding(30, 4), keras.layers.GRU(2)])
    model.save(tmp_path / "words.keras")
    (built,) = host.build([compile_file(tmp_path / "words.keras", Settings())])
    x = np.array([[0, 29, 7, 7, 12]], dtype)
    np.testing.assert_allclose(built.invoke([x])[0], model(x), atol=1e-6)
    assert check(tmp_path / "words.keras", Settings(), samples=6).equal


def test_what_does_not_convert_is_one_line(tmp_path: Path) -> None:
    keras = tensorflow().keras
    keras.Sequential([keras.Input((None, 4)), keras.layers.LSTM(3)]).save(tmp_path / "open.keras")
    command = [sys.executable, "-m", "gossamer.cli", "codegen", "open.keras", "-o", "out"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    (line,) = (done.stdout + done.stderr).splitlines()
    assert done.returncode == 2 and line.startswith("error: ")
    assert mentions(line, "open.keras", "dynamic dimension", "fixed shape")
    assert not (tmp_path / "out").exists()


def test_a_model_in_memory_is_exported_as_its_file_is(tmp_path: Path) -> None:
    model = network("recurrent")
    model.save(tmp_path / "model.keras")
    before = model.to_json()
    gs.export(model, out=tmp_path / "object")
    gs.export(tmp_path / "model.keras", out=tmp_path / "file")
    assert model.to_json() == before
    one, other = ((tmp_path / name / "model.c").read_text() for name in ("object", "file"))
    comments = re.compile(r"/\*.*?\*/", re.DOTALL)  # they name layers, which Keras numbers through a session
    assert comments.sub("", one) == comments.sub("", other)


def keras2() -> Any:
    tensorflow()
    keras = pytest.importorskip("tf_keras")
    warnings.filterwarnings("ignore", "You are saving your model as an HDF5 file")
    keras.utils.set_random_seed(1)
    return keras


@pytest.mark.parametrize(
    "file", ["gate.h5", "gate.keras", "separable.h5", "recurrent.h5", "recurrent.keras", "expression.h5"]
)
def test_the_c_computes_what_keras_2_does(file: str, tmp_path: Path) -> None:
    keras = keras2()
    layers, x = keras.layers, keras.Input((60, 4))
    match Path(file).stem:
        case "gate":
            y = layers.Dense(3, activation="hard_sigmoid")(x)
        case "separable":
            y = layers.SeparableConv1D(2, 3)(layers.DepthwiseConv1D(3)(x))
        case "recurrent":
            y = layers.Bidirectional(layers.LSTM(3, return_sequences=True, dropout=0.2))(x)
            y = layers.SimpleRNN(2)(layers.GRU(3, return_sequences=True)(y))
        case "expression":
            y = (x / 127.5 - 1)[:, :3]
    model = keras.Model(x, y)
    model.save(tmp_path / file)
    program = compile_file(tmp_path / file, Settings())
    assert len(program.calls) < 150  # Recurrent layers are loops.
    (built,) = host.build([program])
    for window in np.random.default_rng(0).normal(0, 1, (2, 1, 60, 4)).astype(np.float32):
        np.testing.assert_allclose(built.invoke([window])[0], model(window), atol=1e-5)


@pytest.mark.parametrize("file", ["model.h5", "model.keras"])
def test_code_in_a_file_of_keras_2_is_not_run(file: str, tmp_path: Path) -> None:
    keras = keras2()
    inner = keras.layers.TimeDistributed(keras.layers.Lambda(lambda x: x * 2))
    keras.Sequential([keras.Input((2, 3)), inner]).save(tmp_path / file)
    with pytest.raises(gs.GossamerError, match="contains a Lambda"):
        gs.export(tmp_path / file, out=tmp_path)


def test_keras_3_does_not_stand_in_where_it_differs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    keras = keras2()
    for name in ("relu", "hard_sigmoid"):
        keras.Sequential([keras.Input((3,)), keras.layers.Dense(2, name)]).save(tmp_path / f"{name}.h5")
    monkeypatch.setitem(sys.modules, "tf_keras", None)
    gs.export(tmp_path / "relu.h5", out=tmp_path)
    with pytest.raises(gs.GossamerError, match=r"install the extra 'tf' with .*tf-keras"):
        gs.export(tmp_path / "hard_sigmoid.h5", out=tmp_path)


@pytest.mark.parametrize("version", [2, 3])
def test_outputs_keep_their_names(version: int, tmp_path: Path) -> None:
    keras = keras2() if version == 2 else tensorflow().keras
    x = keras.Input((2,))
    sizes = {"temperature": 1, "humidity": 2, "pressure": 3}
    model = keras.Model(x, [keras.layers.Dense(size, name=name)(x) for name, size in sizes.items()])
    report = gs.export(model, out=tmp_path).report
    assert mentions(report, "out0", " temperature, 1x1", "out1", " humidity, 1x2", "out2", " pressure, 1x3")
