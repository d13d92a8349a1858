"""A new model format is one reader and one line that registers it: here, a dense layer written as JSON."""

from __future__ import annotations

import hashlib
import json
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer import toolchain
from gossamer.cli import main
from gossamer.codegen.export import compile_file
from gossamer.codegen.formats import model_file
from gossamer.codegen.formats.reader import Reader
from gossamer.codegen.inspection import host
from gossamer.codegen.ir import DenseOptions, DType, Graph, ModelError, Operator, OperatorError, Tensor
from gossamer.codegen.program import Settings
from tests.messages import mentions

LAYER = {"toy": 1, "weights": [[1, 2, 3], [-1, 0, 0.5]], "bias": [10, 20]}


def read_toy(data: bytes, path: Path) -> Graph:
    stored = json.loads(data)
    weights, bias = (np.array(stored[name], np.float32) for name in ("weights", "bias"))
    x, y = Tensor("x", (1, weights.shape[1]), DType.FLOAT32), Tensor("y", (1, len(weights)), DType.FLOAT32)
    constants = [Tensor(name, array.shape, DType.FLOAT32, data=array) for name, array in (("w", weights), ("b", bias))]
    dense = Operator("FULLY_CONNECTED", [x, *constants], [y], DenseOptions(), 0)
    if stored["toy"] != 1:
        raise OperatorError(dense, "its version is unknown", "save it as version 1")
    return Graph(path.stem, [dense], [x], [y])


@pytest.fixture(autouse=True)
def registered(monkeypatch: pytest.MonkeyPatch) -> None:
    reader = Reader(read_toy, (".toy",), lambda data: data.startswith(b'{"toy"'))
    monkeypatch.setattr(model_file, "READERS", [*model_file.READERS, reader])


@pytest.fixture
def toy(tmp_path: Path) -> Path:
    path = tmp_path / "layer.toy"
    path.write_text(json.dumps(LAYER))
    return path


def test_the_c_computes_the_layer(toy: Path) -> None:
    (model,) = host.build([compile_file(toy, Settings())])
    assert model.invoke([np.array([[1, 1, 2]], np.float32)])[0].tolist() == [[19, 20]]


@pytest.mark.parametrize(("name", "indent"), [("by_suffix.TOY", 1), ("by_content", None), ("like_xgboost.json", None)])
def test_a_file_finds_its_reader(name: str, indent: int | None, tmp_path: Path) -> None:
    path = tmp_path / name
    path.write_text(json.dumps(LAYER, indent=indent))
    assert main(["codegen", str(path), "-o", str(tmp_path / "out")]) == 0
    digest = hashlib.sha256(path.read_bytes()).hexdigest()
    assert f"Model: {name}, SHA-256 {digest}" in (tmp_path / "out" / "model.h").read_text()


@pytest.mark.parametrize("name", ["model", "model.onnx", "model.h5", "model.txt"])
@pytest.mark.parametrize("as_array", [False, True])
def test_contents_count_more_than_the_suffix(name: str, as_array: bool, toy: Path, tmp_path: Path) -> None:
    content = model_file.model_bytes(toy)
    text = f"unsigned char model[] = {{{', '.join(f'{byte:#04x}' for byte in content)}}};"
    (tmp_path / name).write_bytes(text.encode() if as_array else content)
    assert main(["codegen", str(tmp_path / name), "-o", str(tmp_path / "out")]) == 0


@pytest.mark.parametrize("option", ["check", "layers"])
def test_the_check_works_from_the_graph(option: str, toy: Path, tmp_path: Path) -> None:
    pytest.importorskip("tflite_micro")
    assert "equal to tflite-micro: 3 inputs, 6 elements" in str(
        gs.export(toy, out=tmp_path, samples=3, **{option: True})
    )


@pytest.mark.long
def test_the_emulated_check_works_from_the_graph(toy: Path, tmp_path: Path) -> None:
    pytest.importorskip("tflite_micro")
    try:
        toolchain.find()
        toolchain.find_emulator()
    except gs.GossamerError as error:
        pytest.skip(str(error))
    report = gs.export(toy, out=tmp_path, target="esp32s3", check=True, samples=2).report
    assert mentions(report, "equal to", "portable C", "tflite-micro", "emulated")


def test_it_can_be_quantized(toy: Path, tmp_path: Path) -> None:
    gs.export(toy, out=tmp_path, quantize=np.eye(3))
    assert "const int8_t *in" in (tmp_path / "model.h").read_text()


def test_a_refused_operator_is_named_with_its_file(toy: Path) -> None:
    toy.write_text(json.dumps(LAYER | {"toy": 2}))
    with pytest.raises(ModelError, match=r"layer.toy: operator 0 \(FULLY_CONNECTED\) y.*version"):
        compile_file(toy, Settings())
