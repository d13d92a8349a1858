"""`gossamer models esphome` writes one file, the same every time, and replaces only its own."""

from __future__ import annotations

import json
import shutil
import zipfile

import pytest

from gossamer.cli import main
from gossamer.codegen.formats.write import write
from gossamer.codegen.ir import DType, Options
from gossamer.models import zoo
from tests.esphome.conftest import ROOT
from tests.tflite.single import one_operator, plain


def test_the_file_describes_the_model(tmp_path):
    out, model = tmp_path / "new" / "digits.zip", zoo.get("digits_mlp").tflite
    assert main(["models", "esphome", str(model), "-o", str(out)]) == 0
    first = out.read_bytes()
    assert main(["models", "esphome", str(model), "-o", str(out)]) == 0
    assert out.read_bytes() == first
    with zipfile.ZipFile(out) as archive:
        about = json.loads(archive.read("model.json"))
        assert archive.read("model.tflite") == model.read_bytes()
    assert (about["input"]["shape"], about["output"]["shape"]) == ([1, 64], [1, 10])
    assert "q8/gs_q8_dense.c" in about["targets"]["portable"]["kernels"]


@pytest.mark.long
def test_the_text_encoder_of_another_model_is_refused(tmp_path, capsys):
    shutil.copy(ROOT / "models" / "speech" / "english_1.tflite", tmp_path / "mine.tflite")
    shutil.copy(ROOT / "models" / "speech" / "english_2.text", tmp_path / "mine.text")
    assert main(["models", "esphome", str(tmp_path / "mine.tflite"), "-o", str(tmp_path / "mine.zip")]) == 2
    assert "mine.text belongs to another model" in capsys.readouterr().err


@pytest.mark.long
@pytest.mark.parametrize(
    ("model", "out", "expected"),
    [
        ("digits", "model.bin", "does not end in .zip"),
        ("digits", "mine.zip", "did not generate"),
        ("flags.tflite", "model.zip", "has a bool input"),
        ("mine.zip", "model.zip", "holds no model"),
        ("absent.tflite", "model.zip", "absent.tflite"),
    ],
)
def test_refusals(model, out, expected, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    x, y = (plain(name, (1, 4), DType.BOOL) for name in "xy")
    (tmp_path / "flags.tflite").write_bytes(write(one_operator("LOGICAL_NOT", [x], y, Options())))
    with zipfile.ZipFile("mine.zip", "w") as archive:
        archive.writestr("notes.txt", "mine")
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    assert (
        main(["models", "esphome", str(zoo.get("digits_mlp").tflite) if model == "digits" else model, "-o", out]) == 2
    )
    assert expected in capsys.readouterr().err
    assert {path: path.read_bytes() for path in tmp_path.iterdir()} == before
