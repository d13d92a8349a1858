"""`gs.export` of PyTorch modules, and the advice for PyTorch's files. PyTorch's forward pass is the reference."""

from __future__ import annotations

import importlib.util
import pickle
import re
import subprocess
import zipfile
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from tests.api.torch_modules import Net, pretrained
from tests.messages import mentions
from tests.pages import read_section

torch = pytest.importorskip("torch")
pytest.importorskip("onnxscript")
nn = torch.nn
pytestmark = pytest.mark.filterwarnings("ignore::DeprecationWarning", "ignore::FutureWarning")  # within PyTorch
PAGE = read_section("models/onnx.md", "PyTorch")


def largest_differences(report: str) -> list[float]:
    return [float(found) for found in re.findall(r"largest difference from PyTorch[^:]*: ([^ ,]+)", report)]


@pytest.mark.long
def test_the_c_computes_what_the_module_does(tmp_path: Path) -> None:
    def forward(self: Any, x: Any) -> Any:
        x = self.stem(x)
        return self.head(x + x * self.gate(x.mean((2, 3), keepdim=True)))

    net = Net(
        forward,
        stem=nn.Sequential(nn.Conv2d(3, 4, 3, 2, 1, bias=False), nn.BatchNorm2d(4), nn.Hardswish()),
        gate=nn.Sequential(nn.Conv2d(4, 4, 1), nn.Hardsigmoid()),
        head=nn.Sequential(nn.MaxPool2d(3, 2, 1), nn.Flatten(), nn.Dropout(), nn.Linear(24, 3)),
    )
    x = torch.randn(1, 3, 8, 12, generator=torch.Generator().manual_seed(0))
    done = gs.export(pretrained(net), x, out=tmp_path, with_core=True, check=True, samples=4)
    assert all(part.training for part in net.modules())
    assert 0 < largest_differences(done.report)[0] < 1e-4 and "ONNX Runtime" not in done.report
    (tmp_path / "main.c").write_text(
        """#include <stdio.h>
#include "model.h"
static _Alignas(16) uint8_t arena[MODEL_ARENA_BYTES];
int main(void) {
    float in[MODEL_IN_ROWS][MODEL_IN_COLUMNS][MODEL_IN_CHANNELS], out[MODEL_OUT_COUNT];
    return !fread(in, sizeof in, 1, stdin) || model_invoke(**in, out, arena) || !fwrite(out, sizeof out, 1, stdout);
}
"""
    )
    subprocess.run(["cc", *tmp_path.glob("*.c"), "-o", tmp_path / "main"], check=True)
    pixels = x.permute(0, 2, 3, 1).numpy().tobytes()
    found = subprocess.run([tmp_path / "main"], input=pixels, check=True, capture_output=True).stdout
    assert np.frombuffer(found, np.float32) == pytest.approx(net.eval()(x).detach().numpy()[0], rel=1e-4, abs=1e-5)


@pytest.mark.long
def test_the_examples_of_the_page(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    names: dict[str, Any] = {}
    for block in re.findall(r"```python\n(.*?)```", PAGE, re.DOTALL):
        exec(block, names)
    report = names["done"].report
    before, after = map(float, re.search(r"accuracy ([\d.]+)% -> ([\d.]+)%", report).groups())
    correct = names["model"](names["x"]).argmax(1) == names["y"]
    assert "held-out" in report  # so its accuracy is that of a sample of these
    assert before == pytest.approx(100 * correct.float().mean().item(), abs=2) and after > before - 2 > 90
    assert largest_differences(report)[0] < 0.5 and "equal to tflite-micro" in report
    assert names["run"].final_accuracy.min() > 0.9


class Two(nn.Module):
    def forward(self, a: Any, b: Any) -> Any:
        return {"z": a - b, "a": a * b}


@pytest.mark.long
def test_the_advice_for_a_saved_program_works(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    example = torch.ones(1, 3), torch.ones(1, 3)
    torch.export.save(torch.export.export(Two(), example), "m.pt2")
    with pytest.raises(gs.GossamerError, match="if you trust the file") as caught:
        gs.export("m.pt2")
    call = caught.value.mend.rpartition(": ")[2].removesuffix(")") + ", check=True, samples=2)"
    assert largest_differences(eval(call, {"gs": gs, "torch": torch, "example": example}).report) == [0, 0]


def test_a_torchscript_file_is_sent_to_a_pytorch_that_loads_it(tmp_path: Path) -> None:
    with zipfile.ZipFile(tmp_path / "m.pt", "w") as archive:
        for name in "data.pkl", "code/__torch__.py", "constants.pkl":
            archive.writestr(f"m/{name}", b"")
    with pytest.raises(gs.GossamerError, match="TorchScript.*older PyTorch.*torch.onnx.export"):
        gs.export(tmp_path / "m.pt")


class Touching:
    """Creates a file when it is unpickled."""

    def __init__(self, path: Path) -> None:
        self.path = path

    def __reduce__(self) -> Any:
        return Path.touch, (self.path,)


@pytest.mark.long(after=3)
@pytest.mark.parametrize("name", ["m.pt", "m.pth", "m.ckpt", "pytorch_model.bin", "m.pkl", "m.joblib"])
@pytest.mark.parametrize("is_archive", [True, False])
def test_checkpoints_are_never_unpickled(
    name: str, is_archive: bool, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    torch.save(Touching(tmp_path / "touched"), tmp_path / name, _use_new_zipfile_serialization=is_archive)
    assert main(["codegen", str(tmp_path / name), "-o", str(tmp_path / "out")]) == 2
    (line,) = capsys.readouterr().err.splitlines()
    assert "weights_only=True)); gs.export(module, example)" in line
    assert [path.name for path in tmp_path.iterdir()] == [name]


def test_other_files_of_pytorch(tmp_path: Path) -> None:
    with zipfile.ZipFile(tmp_path / "whole.pt", "w") as archive:
        archive.writestr("m/archive_format", "pt2")
    (tmp_path / "half.pt2").write_bytes((tmp_path / "whole.pt").read_bytes()[:40])
    (tmp_path / "m.safetensors").write_bytes(b"\2\0\0\0\0\0\0\0{}")
    (tmp_path / "plain.pth").write_bytes(pickle.dumps(Touching(tmp_path / "touched")))
    advice = {"whole.pt": "export.load", "half.pt2": "export.load", "m.safetensors": "load_model", "plain.pth": "class"}
    for name, said in advice.items():
        with pytest.raises(gs.GossamerError, match=said):
            gs.export(tmp_path / name, out=tmp_path / "out")
    assert len(list(tmp_path.iterdir())) == len(advice)


def counting() -> Any:
    net = Net(lambda self, x: x + self.count.add_(1))
    net.register_buffer("count", torch.zeros(1))
    return net


@pytest.mark.parametrize(
    ("source", "example", "said"),
    [
        (nn.Linear(3, 2), None, "needs an example of its input"),
        (nn.Linear(3, 2), (1, 3), "needs an example of its input"),
        (nn.Linear(3, 2), np.zeros((1, 4)), r"fails on \[1, 4\] of float32: addmm: mat1 and mat2"),
        (counting(), torch.zeros(1), "changes the buffer count"),
        ("model.tflite", "folder", "applies only to a PyTorch module"),
        pytest.param(
            Net(lambda _, x: x if x.sum() > 0 else -x),
            torch.ones(1, 3),
            "cannot export it to ONNX",
            marks=pytest.mark.long,
        ),
    ],
)
def test_refusals(source: Any, example: Any, said: str, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(gs.GossamerError, match=said) as caught:
        gs.export(source, example, out=tmp_path / "out")
    assert "\n" not in str(caught.value) and not (tmp_path / "out").exists() and capfd.readouterr() == ("", "")


def test_a_missing_exporter_is_named(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    find = importlib.util.find_spec
    monkeypatch.setattr(importlib.util, "find_spec", lambda name: None if name == "onnxscript" else find(name))
    with pytest.raises(gs.GossamerError, match=r"extra 'torch'"):
        gs.export(nn.Linear(3, 2), torch.zeros(8, 3))
    assert mentions(capsys.readouterr().err, "axis of 8", "x[:1]")
