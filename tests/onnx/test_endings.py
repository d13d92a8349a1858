"""Models that choose their class themselves, end in something unsupported, or state the range of their pixels."""

from __future__ import annotations

import numpy as np
import onnx
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection import host
from gossamer.codegen.ir import ModelError
from gossamer.codegen.program import Settings, compile_graph
from tests.messages import mentions
from tests.onnx.nets import Net, converted
from tests.tflite.test_package import run_example

pytestmark = pytest.mark.long


def chooser():
    return Net([1, 3]).then("Relu").then("ArgMax", axis=1)


def with_unknown():
    net = chooser()
    best = net.last
    net.node("Where", net.node("Greater", net.node("ReduceMax", "x"), 10.0), best, np.int64(3))
    return net


@pytest.mark.parametrize(
    ("net", "labels", "expected"),
    [
        (chooser(), "abc", "c"),
        (chooser().then("Cast", to=onnx.TensorProto.FLOAT), "abc", "c"),
        (Net([1, 3]).then("ArgMin", axis=1), "abc", "b"),
        (with_unknown(), "abcd", "d"),
    ],
)
def test_an_output_that_is_the_class_has_labels(net, labels, expected, tmp_path):
    path = tmp_path / "net.onnx"
    onnx.save(net.model(), path)
    gs.export(path, out=tmp_path / "net", labels=list(labels), package="esp-idf", data=[[2.0, 1.0, 5.0]], check=True)
    assert run_example(tmp_path / "net").stdout.startswith(f"class: {expected}\n")
    with pytest.raises(ModelError, match="among 3 classes"):
        gs.export(path, out=tmp_path / "other", labels=["no", "yes"])


def test_where_keeps_every_bit_of_its_integers():
    net = Net([2, 1])
    net.node("Where", net.node("Greater", "x", 0.0), [2**31 - 1, 7], [-(2**31) + 1, 2**24 + 1])
    (built,) = host.build([compile_graph(converted(net.model()))])
    assert built.invoke([np.float32([[1], [-1]])])[0].tolist() == [[2**31 - 1, 7], [-(2**31) + 1, 2**24 + 1]]


@pytest.mark.parametrize(
    ("net", "kind"),
    [
        (Net([1, 3]).then("Relu").then("TopK", [2], outputs=2).then("Neg"), "TopK"),
        (chooser().then("Mul", np.int64(2)), "Mul"),
        (Net([1, 3]).then("Relu").then("Pow", 1.7).then("NonZero"), "NonZero"),
    ],
)
def test_an_unsupported_ending_can_be_cut_off(net, kind, tmp_path, capsys):
    path = tmp_path / "net.onnx"
    onnx.save(net.model(), path)
    with pytest.raises(ModelError, match=kind):
        gs.export(path, out=tmp_path)
    assert main(["codegen", str(path), "--cut", "list"]) == 0
    said = capsys.readouterr()
    assert "relu0" in said.out and kind in said.err
    gs.export(path, out=tmp_path, cut="relu0")
    (built,) = host.build([compile_file(tmp_path / "model.tflite", Settings())])
    assert built.invoke([np.float32([[-1, 2, 3]])])[0].tolist() == [[0, 2, 3]]


def test_the_stated_pixel_range_is_compared_with_camera(tmp_path):
    model = Net([1, 3, 4, 4]).then("Relu").model()
    onnx.helper.set_model_props(
        model, {"Image.NominalPixelRange": "NominalRange_0_255", "Image.BitmapPixelFormat": "Bgr8"}
    )
    onnx.save(model, tmp_path / "net.onnx")
    assert mentions(gs.export(tmp_path / "net.onnx", out=tmp_path, camera="0..255").warnings, "--camera bgr:0..255")
