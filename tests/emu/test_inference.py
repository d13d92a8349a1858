"""Generated C of int8 models on the processor that knows no unaligned word, against tflite-micro."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.codegen.export import compile_file
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import oracle
from gossamer.codegen.ir import DType, Operator, Tensor
from gossamer.codegen.program import Settings, Target
from gossamer.models import zoo
from gossamer.twin_emu.checks.inference import run_model
from tests.messages import mentions
from tests.tflite.single import quantized
from tests.tflite.test_variables import window

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("chain")]

QUICK = [
    ("digits_cnn", 0, Target.PORTABLE),
    ("patterns_mobilenet", 1, Target.PORTABLE),
    ("digits_cnn", 1, Target.ESP32S3),
    ("mnist_lenet5", 0, Target.ESP32S3),
]
ALL = [(name, offset, target) for name in zoo.names() for offset in (0, 1) for target in Target]
MOST = {  # instructions with the vector unit
    "digits_cnn": 45_000,
    "mnist_lenet5": 200_000,
    "motions_cnn": 30_000,
    "patterns_mobilenet": 270_000,
    "keywords_dscnn": 530_000,
}


@pytest.mark.parametrize(
    ("name", "offset", "target"),
    [*QUICK, *(pytest.param(*case, marks=pytest.mark.slow) for case in ALL if case not in QUICK)],
)
def test_the_same_bits_as_tflite_micro(name: str, offset: int, target: Target) -> None:
    entry = zoo.get(name)
    inputs = np.load(entry.inputs)["x"][:3]
    judged = oracle.run(entry.tflite.read_bytes(), [[row[np.newaxis]] for row in inputs])
    modelled = target is Target.ESP32S3 and (name, offset, target) not in QUICK
    found = run_model(compile_file(entry.tflite, Settings(target=target)), inputs, offset=offset, modelled=modelled)
    for mine, theirs in zip(found.outputs, judged.outputs, strict=True):
        np.testing.assert_array_equal(mine, theirs[0][0])
    assert found.instructions > inputs[0].size
    if target is Target.ESP32S3 and name in MOST:
        assert found.instructions <= MOST[name]


def test_the_command_checks_on_the_emulated_chip(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    model = str(zoo.get("digits_mlp").tflite)
    given = ["codegen", model, "-o", str(tmp_path), "--name", "digits", "--target", "esp32s3", "--check"]
    assert main([*given, "--samples", "3"]) == 0
    said = capsys.readouterr().out
    assert "digits_vector.S" in said and "2 of 2 eligible layers" in said
    assert mentions(said, "equal to", "portable C", "tflite-micro", "emulated", "3 inputs, 30 elements")
    assert main([*given, "--layers"]) == 2
    assert main([*given[:-1], "--weights", "2"]) == 0
    said = capsys.readouterr().out
    assert mentions(said, "(FULLY_CONNECTED)", "portable", "2 bits")
    assert "bytes of constants as portable C;" in said


def test_a_model_with_a_state_and_a_uint8_output(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The state starts from its initial values, which are no zeros."""
    graph = window()
    (y,) = graph.outputs
    graph.outputs = [Tensor("bytes", y.shape, DType.UINT8, quantized(0.07, 131))]
    graph.operators.append(Operator("QUANTIZE", [y], graph.outputs))
    path = tmp_path / "window.tflite"
    path.write_bytes(write(graph))
    assert main(["codegen", str(path), "-o", str(tmp_path), "--target", "esp32s3", "--check", "--samples", "6"]) == 0
    assert mentions(capsys.readouterr().out, "tflite-micro", "emulated", "6 inputs, 24 elements")
