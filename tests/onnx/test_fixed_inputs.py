"""`--constant` and `--shape` settle what a file leaves open about its inputs."""

from __future__ import annotations

import re
from pathlib import Path

import numpy as np
import onnx
import pytest
from onnx import helper

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.formats.fixed import Fixed
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.formats.write import write as write_tflite
from gossamer.codegen.inspection import oracle
from tests.messages import mentions
from tests.onnx.nets import Net, converted


def _branch(kind: str) -> onnx.GraphProto:
    node = helper.make_node(kind, ["x", "state_row"], [kind])
    return helper.make_graph([node], kind, [], [helper.make_empty_tensor_value_info(kind)])


@pytest.fixture
def model(tmp_path: Path) -> Path:
    """Save a model with the inputs of Silero VAD: x + state at a rate of 16000, and otherwise x - state."""
    net = Net([None, None])
    net.input("state", [1, None, 4])
    net.proto.graph.node.append(helper.make_node("Flatten", ["state"], ["state_row"]))
    is_wide = net.node("Equal", net.input("sr", [], np.int64), np.int64(16000))
    net.node("If", is_wide, then_branch=_branch("Add"), else_branch=_branch("Sub"))
    onnx.save(net.model(), tmp_path / "vad.onnx")
    return tmp_path / "vad.onnx"


def refusal(model: Path, capsys: pytest.CaptureFixture[str], *options: str) -> str:
    assert main(["codegen", str(model), "-o", str(model.parent / "out"), *options]) == 2
    assert not (model.parent / "out").exists()
    (line,) = capsys.readouterr().err.splitlines()
    return line


def test_one_error_names_every_option_that_is_needed(model: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert mentions(refusal(model, capsys), "--shape x=1xN", "--constant sr=16000")
    assert "--shape" not in refusal(model, capsys, "--shape", "x=1x4")


def test_a_branch_on_the_data_gets_no_such_advice(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    net = Net([1, 4])
    net.input("state_row", [1, 4])
    net.then("ReduceMax", keepdims=0).then("Less", 0.5).then(
        "If", then_branch=_branch("Add"), else_branch=_branch("Sub")
    )
    onnx.save(net.model(), tmp_path / "net.onnx")
    line = refusal(tmp_path / "net.onnx", capsys)
    assert "unsupported operators: If" in line and "--constant" not in line


@pytest.mark.parametrize(("rate", "kind"), [(16000, "ADD"), (8000, "SUB")])
def test_the_constant_selects_the_branch(model: Path, rate: int, kind: str) -> None:
    graph = read_model(model, fixed=Fixed.parse([f"sr={rate}"], ["x=1x4"]))
    assert [(one.name, one.shape) for one in graph.inputs] == [("x", (1, 4)), ("state", (1, 1, 4))]
    assert graph.operators[-1].kind == kind


def test_a_named_axis_has_one_length_in_all_inputs(tmp_path: Path) -> None:
    net = Net(["batch", "time"])
    onnx.save(net.then("Add", net.input("y", ["batch", "time"])).model(), tmp_path / "net.onnx")
    assert read_model(tmp_path / "net.onnx", fixed=Fixed.parse([], ["x=2x5"])).inputs[1].shape == (2, 5)


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ("--constant rate=1", ["no input rate", "x, state, sr"]),
        ("--constant 16000", ["sr=16000"]),
        ("--constant sr=fast", ["sr=fast"]),
        ("--constant sr=nan", ["sr=nan"]),
        ("--constant sr=0.5 --shape x=1x4", ["sr", "int64"]),
        ("--constant sr=1,2 --shape x=1x4", ["2 values", "scalar"]),
        ("--constant sr=1 --constant sr=2", ["twice"]),
        ("--constant sr=1 --constant x=0 --constant state=0", ["no input would be left"]),
        ("--shape x=4", ["x", "[?, ?]"]),
        ("--shape state=1x1x5", ["1x1x5", "[1, ?, 4]"]),
        ("--shape x=1x0", ["input=1x576"]),
    ],
)
def test_wrong_options(model: Path, capsys: pytest.CaptureFixture[str], options: str, words: list[str]) -> None:
    assert mentions(refusal(model, capsys, *options.split()), options.split()[0], *words)


@pytest.mark.long
def test_export_compares_with_the_original_file(model: Path, tmp_path: Path) -> None:
    constants = {"sr": 8000, "state": np.arange(4)}
    done = gs.export(model, out=tmp_path / "out", constant=constants, shape={"x": (1, 4)}, check=True, samples=2)
    assert re.search(r"from ONNX Runtime: 0,", done.report)
    answer = oracle.run((tmp_path / "out" / "model.tflite").read_bytes(), [[np.full((1, 4), 10, np.float32)]])
    assert answer.outputs[0][0].tolist() == [[10, 9, 8, 7]]


def test_a_tflite_file_takes_constants_too(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    net, path = Net([1, 2]), tmp_path / "net.tflite"
    path.write_bytes(write_tflite(converted(net.then("Mul", net.input("gain", [1, 2])).model())))
    graph = read_model(path, fixed=Fixed.parse(["gain=2,-0.5"], []))
    assert len(graph.inputs) == 1 and graph.operators[0].constant(1).tolist() == [[2, -0.5]]
    assert mentions(refusal(path, capsys, "--shape", "x=1x3"), "1x2", "1x3", "leaves open")
