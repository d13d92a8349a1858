"""By default, an export keeps what the model can do, or writes nothing."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.codegen.formats.read import read_model
from gossamer.codegen.formats.write import write
from gossamer.codegen.inspection import host
from gossamer.codegen.program import compile_graph
from gossamer.codegen.quantization import from_job
from gossamer.codegen.quantization.quantize import float_graph
from gossamer.codegen.quantization.quantize_file import real_outputs
from gossamer.runs.jobs import prepare
from gossamer.spec.nn import Model, Network

SKEWED = np.random.default_rng(1).lognormal(0, 2, (400, 2)).astype(np.float32)
IS_FIRST = SKEWED[:, 0] > SKEWED[:, 1]
DIFFERENCES = np.float32([-1, 1, 1, -1, 0, 0])  # A dense layer: x1 - x0, and x0 - x1.


@pytest.fixture(autouse=True)
def _folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("net.tflite").write_bytes(write(float_graph(Network(Model.dense((2, 2))), DIFFERENCES, "net")))
    np.savez("skewed.npz", x=SKEWED, y=IS_FIRST.astype(int))


def run(data: dict[str, Any], task: str = "classification", weights: Any = DIFFERENCES) -> gs.Run:
    """Record a run whose nodes keep the given weights of one dense layer."""
    train: dict[str, Any] = {"task": task, "batch": 4, "local_steps": 1, "lr": 1e-12}
    if task == "regression":
        train["task_options"] = {"standardize": False}
    tables = {
        "experiment": {"nodes": 2, "rounds": 1},
        "data": {"scaling": "none", **data},
        "model": {"layers": [2, 2], "weights": weights},
        "train": train,
        "policy": {"name": "local"},
        "topology": {"kind": "full"},
    }
    return gs.run(tables, out="run", engine="numpy", show=False)


def outputs(folder: str, x: Any) -> Any:
    (model,) = host.build([compile_graph(read_model(Path(folder, "model.tflite")))])
    return real_outputs(model, [[row.reshape(model.program.graph.inputs[0].shape)] for row in x])


def contents(folder: str) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in Path(folder).iterdir()}


def test_every_node_is_calibrated_on_all_shards() -> None:
    near, far = (np.random.default_rng(0).uniform(0, most, (40, 2)).astype(np.float32) for most in (1, 10))
    shards = [(x, (x[:, 0] > x[:, 1]).astype(int)) for x in (near, far)]
    done = gs.export(run({"shards": shards, "test": shards[0]}), out="c", node=0)
    assert ", int8 " in done.report
    assert outputs("c", far)[:, 1] == pytest.approx(far[:, 0] - far[:, 1], abs=0.15)


def test_few_samples_include_a_small_shard_and_the_extremes() -> None:
    large, small = np.arange(2000.0).reshape(-1, 2), np.full((5, 2), 0.5)
    large[333, 1] = -7
    large[777, 0] = 9999
    shards = [(x, np.arange(len(x)) % 2) for x in (large, small)]
    run({"shards": shards, "test": shards[1]})
    x, _ = from_job.calibration_samples(prepare(Path("run/experiment.toml"), [], print), 10)
    assert len(x) <= 14 and (x[:, 0] == 0.5).sum() == 5 and (x.min(), x.max()) == (-7, 9999)


@pytest.mark.long
@pytest.mark.parametrize("labels", [{}, {"y": IS_FIRST.astype(int)}], ids=["unlabelled", "labelled"])
def test_a_file_gets_the_precision_that_it_needs(labels: dict[str, Any]) -> None:
    assert not gs.export("net.tflite", out="c", quantize={"x": SKEWED, **labels}).warnings
    assert (outputs("c", SKEWED).argmax(1) == IS_FIRST).mean() > 0.98


@pytest.mark.long
@pytest.mark.parametrize("task", ["classification", "multi_label", "regression"])
def test_a_run_gets_the_precision_that_it_needs(task: str) -> None:
    exact = (SKEWED[:, ::-1] - SKEWED).astype(np.float64)
    noisy = exact + np.random.default_rng(0).normal(0, 0.1, exact.shape)
    y = {"classification": IS_FIRST.astype(int), "multi_label": (exact > 0).astype(int), "regression": noisy}[task]
    done = run({"x": SKEWED, "y": y}, task)
    assert not gs.export(done, out="c").warnings
    assert np.abs(outputs("c", SKEWED) - exact).mean() < 0.05
    (warning, *_) = gs.export(done, out="c", precision="int8").warnings
    assert "loses accuracy" in warning and "test samples" in warning


@pytest.mark.long
def test_a_regression_without_error_is_not_lost_to_rounding() -> None:
    exact = SKEWED[:, ::-1] - SKEWED
    assert not gs.export(run({"x": SKEWED, "y": exact}, "regression"), out="c").warnings
    assert outputs("c", SKEWED) == pytest.approx(exact, abs=1e-3)


@pytest.mark.long
def test_a_run_is_judged_on_its_test_samples_too() -> None:
    x = np.random.default_rng(0).uniform(0, 1, (200, 2)).astype(np.float32)
    y = (x[:, 0] > x[:, 1]).astype(int)
    gs.export(run({"x": x, "y": y, "test": (x + 5, y)}), out="c")
    assert (outputs("c", x + 5).argmax(1) == y).mean() > 0.97


@pytest.mark.long
def test_a_sound_model_has_the_files_of_int8() -> None:
    x = np.random.default_rng(0).normal(size=(200, 2)).astype(np.float32)
    done = run({"x": x, "y": (x[:, 0] > x[:, 1]).astype(int)})
    for source, options in ("net.tflite", {"quantize": x}), (done, {}):
        for precision in None, "int8", "auto":
            gs.export(source, out=str(precision), precision=precision, **options)
        assert contents("None") == contents("int8") == contents("auto")
        assert read_model(Path("auto/model.tflite")).inputs[0].dtype.value == "int8"


@pytest.mark.long
@pytest.mark.parametrize("share", [0.002, 1.0], ids=["lost decisions", "lost signal"])
def test_a_lost_model_is_written_only_in_chosen_types(share: float, capsys: pytest.CaptureFixture[str]) -> None:
    """The second input decides. Its share is small beside the first one's, or its values are beside an offset."""
    x = np.random.default_rng(0).normal(size=(400, 32)).astype(np.float32)
    weights = np.zeros((2, 32), np.float32)
    weights[:, :2] = [[share < 1, share], [share < 1, -share]]
    flat = np.concatenate([weights.ravel(), np.full(2, 1000 * (share == 1), np.float32)])
    Path("net.tflite").write_bytes(write(float_graph(Network(Model.dense((32, 2))), flat, "net")))
    np.savez("x.npz", x=x, y=(x[:, 1] < 0).astype(int))
    command = ["codegen", "net.tflite", "--quantize", "x.npz", "-o", "c"]
    assert main([*command, "--weights", "4", "--json"]) == 0
    result = json.loads(capsys.readouterr().out)
    assert "loses accuracy" in result["warnings"][0] and result["equal"] is None
    limit = gs.export("net.tflite", out="c", quantize="x.npz", precision="int8").flash_bytes
    gs.export("net.tflite", out="c", quantize="x.npz")
    before = contents("c")
    capsys.readouterr()

    assert main([*command, "--flash-limit", str(limit), "--json"]) == 1
    printed = capsys.readouterr()
    assert json.loads(printed.out)["files"] == [] and "flash" in printed.err
    with pytest.raises(gs.GossamerError, match="flash"):
        gs.export("net.tflite", out="c", quantize="x.npz", flash_limit=limit)
    assert contents("c") == before


def test_one_sample_cannot_show_that_a_model_is_kept() -> None:
    np.savez("one.npz", x=SKEWED[:1])
    assert main(["codegen", "net.tflite", "--quantize", "one.npz", "-o", "c"]) == 1
    assert not Path("c").exists()
