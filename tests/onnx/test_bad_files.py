"""Each bad file gets one line that names the fix, and nothing is written."""

from __future__ import annotations

import importlib.util
import os
import re
from collections.abc import Callable
from pathlib import Path

import numpy as np
import onnx
import pytest

from gossamer.cli import main
from tests.messages import mentions
from tests.onnx import backend, fuzz
from tests.onnx.nets import Net

Refusal = Callable[[onnx.ModelProto | bytes | None], str]


@pytest.fixture
def refusal(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> Refusal:
    """Export a model, or for None the file that is there already, and return the error."""

    def run(model: onnx.ModelProto | bytes | None) -> str:
        path = tmp_path / "net.onnx"
        if model is not None:
            path.write_bytes(model if isinstance(model, bytes) else model.SerializeToString())
        assert main(["codegen", str(path), "-o", str(tmp_path / "out")]) == 2
        (line,) = capsys.readouterr().err.splitlines()
        assert str(path) in line and not (tmp_path / "out").exists()
        return line

    return run


def dense(opset: int = 20) -> Net:
    net = Net([1, 64], opset)
    return net.then("MatMul", net.weights(64, 64))


def test_a_dynamic_shape(refusal: Refusal) -> None:
    line = refusal(Net(["n", 3, "height", "width"]).then("Relu").model())
    assert mentions(line, "input x", "[n, 3, height, width]") and "--shape x=1x3xNxN" in line


def test_a_shape_that_depends_on_values(refusal: Refusal) -> None:
    net = Net([1, 6])
    assert "depends on the values" in refusal(net.then("Reshape", net.input("shape", [2], np.int64)).model())


@pytest.mark.parametrize("opset", [0, 99])
def test_an_unknown_opset(refusal: Refusal, opset: int) -> None:
    assert "opset_version=" in refusal(dense(opset).model())


def test_all_unsupported_operators_are_named(refusal: Refusal) -> None:
    net = Net([1, 4, 4]).then("Det").then("Relu").then("Atan").then("Atan").then("NonZero")
    net.node("Add", net.last, net.node("Acos", 0.5))  # a constant needs no kernel
    assert "unsupported operators: Det, Atan (2 times), NonZero; replace them" in refusal(net.model())


def test_all_unsupported_forms_are_named(refusal: Refusal) -> None:
    line = refusal(Net([1, 1, 6, 6]).then("MaxPool", kernel_shape=[2, 2], dilations=[2, 2]).then("Pow", 0.3).model())
    assert mentions(line, "maxpool0 (MaxPool)", "dilated", "pow1 (Pow)", "exponent")


def test_a_custom_operator(refusal: Refusal) -> None:
    line = refusal(dense().then("Relu", domain="org.example").model())
    assert mentions(line, "org.example.Relu", "standard operators")


def test_dynamic_quantization(refusal: Refusal) -> None:
    assert "quantized dynamically" in refusal(Net([1, 4]).then("DynamicQuantizeLinear", outputs=3).model())


def test_half_precision(refusal: Refusal) -> None:
    assert "x is float16; export the model in float32" in refusal(Net([1, 4], dtype=np.float16).then("Relu").model())


@pytest.mark.parametrize("data", [b"", b"<html>", dense().model().SerializeToString()[:9000]], ids=len)
def test_a_damaged_file(refusal: Refusal, data: bytes) -> None:
    assert "this is not an ONNX" in refusal(data)


def test_weights_that_are_cut_short(refusal: Refusal) -> None:
    model = dense().model()
    model.graph.initializer[0].raw_data = bytes(40)
    assert mentions(refusal(model), "matmul0_1", "shape")


def test_a_huge_file(refusal: Refusal, tmp_path: Path) -> None:
    (tmp_path / "net.onnx").touch()
    os.truncate(tmp_path / "net.onnx", 1 << 31)
    assert "more than 64 MiB" in refusal(None)


def test_a_small_file_with_a_huge_constant(refusal: Refusal) -> None:
    net = Net([1])
    net.node("Add", "x", net.node("ConstantOfShape", [1 << 20, 1 << 20]))
    assert "1048576x1048576 is too large" in refusal(net.model())


@pytest.mark.long
def test_external_data(refusal: Refusal, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path, data = tmp_path / "net.onnx", tmp_path / "net.data"
    onnx.save(dense().model(), path, save_as_external_data=True, location=data.name)
    assert main(["codegen", str(path), "-o", str(tmp_path / "good")]) == 0
    assert "16,640 bytes of flash" in capsys.readouterr().out  # 65 x 64 floats
    os.truncate(data, 100)
    assert re.search("in net.data cannot be read|data do not match its shape", refusal(None))  # by onnx's version
    data.unlink()
    assert mentions(refusal(None), "net.data", "missing")


@pytest.mark.parametrize(
    ("location", "size_bytes", "message"),
    [("../outside", 4 * 64 * 64, "../outside cannot be read"), ("huge", 1 << 30, "more than 64 MiB of external data")],
)
def test_external_data_out_of_bounds(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], location: str, size_bytes: int, message: str
) -> None:
    model, folder = dense().model(), tmp_path / "model"
    folder.mkdir()
    (folder / location).touch()
    os.truncate(folder / location, size_bytes)
    onnx.external_data_helper.set_external_data(model.graph.initializer[0], location)
    model.graph.initializer[0].ClearField("raw_data")
    (folder / "net.onnx").write_bytes(model.SerializeToString())
    assert main(["codegen", str(folder / "net.onnx"), "-o", str(tmp_path / "out")]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.long
def test_too_many_operators(refusal: Refusal) -> None:
    net = Net([1, 2])
    for _ in range(240):
        net.then("Erf")
    assert mentions(refusal(net.model()), "3,000 operators", "state")


def test_without_the_package(refusal: Refusal, monkeypatch: pytest.MonkeyPatch) -> None:
    find = importlib.util.find_spec
    monkeypatch.setattr(importlib.util, "find_spec", lambda name, *more: None if name == "onnx" else find(name, *more))
    assert "extra 'onnx'" in refusal(dense().model())


@pytest.mark.long
def test_random_damage(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)  # where a file that fails would be left
    models = [*fuzz.seeds(100), *(case.model for case in backend.cases() if case.model.ByteSize() < 4096)]
    assert fuzz.run(models, seed=1, count=3000) == 3000
