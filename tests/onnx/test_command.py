"""`gossamer codegen` takes ONNX files with its usual options, and compares the C code with ONNX Runtime."""

from __future__ import annotations

import re
from pathlib import Path

import numpy as np
import onnx
import onnxruntime
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.formats.onnx import products
from tests.messages import mentions
from tests.onnx.nets import Net
from tests.onnx.test_conversion import pytorch_cnn
from tests.outside import outside

pytestmark = pytest.mark.long


def export(model: Path, capsys: pytest.CaptureFixture[str], tmp_path: Path, *options: str) -> tuple[str, float]:
    """Return the command's output, and the largest difference from ONNX Runtime in it."""
    assert main(["codegen", str(model), "-o", str(tmp_path / "out"), "--check", "--samples", "8", *options]) == 0
    said = capsys.readouterr().out
    assert "equal to tflite-micro" in said
    (difference,) = re.findall(r"largest difference from ONNX Runtime: ([-+.e\d]+)", said)
    return said, float(difference)


@pytest.fixture
def cnn(tmp_path: Path) -> Path:
    onnx.save(pytorch_cnn().model(), tmp_path / "cnn.onnx")
    return tmp_path / "cnn.onnx"


def test_float32(cnn: Path, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    said, difference = export(cnn, capsys, tmp_path, "--layers")
    assert difference < 1e-5 and "more than float32 usually rounds" not in said
    assert mentions(said, "1x12x10x3", "NHWC", "1x3x12x10", "NCHW")
    assert "/* x (channels last): float32 1x12x10x3 */" in (tmp_path / "out" / "model.h").read_text()


def test_a_wrong_conversion_shows(
    cnn: Path, capsys: pytest.CaptureFixture[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(products, "offsets", lambda runs: np.arange(48))  # as if flattening changed no order
    said, difference = export(cnn, capsys, tmp_path)
    assert difference > 0.01 and "more than float32 usually rounds" in said


def test_quantize_takes_samples_in_the_files_layout(
    cnn: Path, capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    x = np.random.default_rng(0).normal(size=(100, 3, 12, 10)).astype(np.float32) * 3
    session = onnxruntime.InferenceSession(cnn)
    np.savez(tmp_path / "data.npz", x=x, y=session.run(None, {"x": x})[0].argmax(axis=1))
    said, difference = export(cnn, capsys, tmp_path, "--quantize", str(tmp_path / "data.npz"))
    assert re.search(r"accuracy 100.00% -> (100|9\d)", said) and "channels last (NHWC)" in said
    assert difference < 0.2
    assert "/* x (channels last): int8 1x12x10x3 */" in (tmp_path / "out" / "model.h").read_text()


@pytest.mark.parametrize("option", ["--quantize", "--data"])
def test_samples_with_swapped_axes_are_refused(
    cnn: Path, capsys: pytest.CaptureFixture[str], tmp_path: Path, option: str
) -> None:
    good, swapped, x = tmp_path / "good.npz", tmp_path / "swapped.npz", np.ones((2, 3, 12, 10))
    np.savez(good, x=x)
    np.savez(swapped, x=x.swapaxes(2, 3), y=[0, 1])
    others = ["--weights", "4", "--quantize", str(good)] if option == "--data" else []
    assert main(["codegen", str(cnn), "-o", str(tmp_path / "out"), *others, option, str(swapped)]) == 2
    assert "x is 2x3x10x12, but the model takes 1x3x12x10" in capsys.readouterr().err


def test_labels_that_count_from_1_show(cnn: Path, tmp_path: Path) -> None:
    done = gs.export(cnn, out=tmp_path, quantize={"x": np.ones((4, 3, 12, 10)), "y": [1, 2, 3, 4]}, precision="int8")
    assert mentions(done.warnings, "labels from 1 to 4", "0 to 3")


@pytest.mark.parametrize(("form", "activations"), [("QDQ", "QInt8"), ("QOperator", "QUInt8")])
def test_files_of_onnx_runtimes_quantizer(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, form: str, activations: str
) -> None:
    from onnxruntime import quantization

    net = Net([1, 3, 8, 8])
    skip = net.then("Conv", net.weights(4, 3, 3, 3), net.weights(4), pads=[1] * 4).then("Relu").last
    net.then("Conv", net.weights(4, 4, 1, 1)).then("Sigmoid").then("Mul", skip).then("Add", skip)
    net.then("Concat", skip, axis=1).then("AveragePool", kernel_shape=[2, 2]).then("GlobalAveragePool").then("Flatten")
    net.then("Gemm", net.weights(3, 8), net.weights(3), transB=1)
    onnx.save(onnx.shape_inference.infer_shapes(net.model()), tmp_path / "float.onnx")
    samples = iter([{"x": x} for x in net.draw.normal(size=(8, 1, 3, 8, 8)).astype(np.float32)])
    reader = type("Reader", (), {"get_next": lambda _: next(samples, None)})()
    options = {"quant_format": quantization.QuantFormat[form], "activation_type": quantization.QuantType[activations]}
    options["reduce_range"] = activations == "QUInt8"  # without VNNI, ONNX Runtime's own kernels saturate otherwise
    quantization.quantize_static(tmp_path / "float.onnx", tmp_path / "int8.onnx", reader, per_channel=True, **options)
    said, _ = export(tmp_path / "int8.onnx", capsys, tmp_path, "--integer-ends")
    assert "compute in float32" not in said
    assert float(re.findall(r"\(([.\d]+) times its scale\)", said)[0]) <= 4
    assert "x (channels last): int8 1x8x8x3 */" in (tmp_path / "out" / "model.h").read_text()


def test_a_public_keyword_model(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    said, difference = export(outside("exporter/refused/kws_qdq.onnx"), capsys, tmp_path)
    assert "input x is 1x49x10x1, channels last" in said
    assert difference < 0.5  # three steps, of outputs that reach 20
