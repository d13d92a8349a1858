"""`--integer-ends` drops the conversions at a model's ends, and changes nothing between them."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DType, FusedOptions, Graph, Operator, Options
from gossamer.codegen.passes.float_ends import drop_float_ends
from tests.tflite.single import int8, of_operators, plain, tflite_micro


def squared(shares_input: bool = False) -> Graph:
    x, y, z = (plain(name, (1, 6), DType.FLOAT32) for name in "xyz")
    q, square = int8("q", (1, 6), 0.25, -3), int8("square", (1, 6), 0.5, 9)
    operators = [
        Operator("QUANTIZE", [x], [q], Options()),
        Operator("MUL", [q, q], [square], FusedOptions()),
        Operator("DEQUANTIZE", [square], [y], Options()),
        *[Operator("ADD", [x, x], [z], FusedOptions())] * shares_input,
    ]
    return of_operators(operators, [y, z] if shares_input else [y])


def test_the_integer_model_computes_the_same(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "floats.tflite").write_bytes(write(squared()))
    assert main(["codegen", str(tmp_path / "floats.tflite"), "-o", str(tmp_path / "out"), "--integer-ends"]) == 0
    said = capsys.readouterr().out
    assert "input 0 is int8 now: real = (q + 3) * 0.25" in said
    assert "output 0 is int8 now: real = (q - 9) * 0.5" in said
    assert "model_invoke(const int8_t *" in (tmp_path / "out/model.h").read_text("utf-8")
    q = np.array([[-128, -20, -3, 0, 7, 127]], np.int8)
    [[found]] = tflite_micro(read_model(tmp_path / "out/model.tflite"), [[q]])
    [[expected]] = tflite_micro(squared(), [[(q.astype(np.float32) + 3) * 0.25]])
    assert ((found.astype(np.float32) - 9) * 0.5).tolist() == expected.tolist()


def test_an_end_that_is_also_used_as_floats_stays(tmp_path: Path) -> None:
    graph = drop_float_ends(squared(shares_input=True), "file")
    assert [tensor.name for tensor in (*graph.inputs, *graph.outputs)] == ["x", "square", "z"]
    report = gs.export(write(squared(shares_input=True)), out=tmp_path, integer_ends=True).report
    assert "input 0 stays float32" in report and "output 1 stays float32" in report


def test_a_model_without_float_ends_is_refused(tmp_path: Path) -> None:
    with pytest.raises(gs.GossamerError, match="leave out --integer-ends"):
        gs.export(write(drop_float_ends(squared(), "file")), out=tmp_path, integer_ends=True)
