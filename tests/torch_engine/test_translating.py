"""A module that a file names runs on the exact engines if nodes can compute it, as one from Python does."""

import runpy
import shutil
import sys

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import dump

torch = pytest.importorskip("torch")

pytestmark = pytest.mark.long
NETS = """
import torch
from torch import nn

def dense():
    return nn.Sequential(nn.Linear(64, 6).requires_grad_(False), nn.ReLU(), nn.Linear(6, 10))

def images():
    return nn.Sequential(nn.Conv2d(2, 3, 2), nn.BatchNorm2d(3), nn.ReLU(), nn.Flatten(), nn.Linear(18, 3))

def signal():
    return nn.Sequential(nn.Conv1d(2, 3, 2), nn.ReLU(), nn.Flatten(), nn.Linear(12, 3))

def flat():
    return nn.Sequential(nn.Unflatten(1, (2, 3, 4)), *images())

def smooth():
    return nn.Sequential(nn.Linear(64, 6), nn.GELU(), nn.Linear(6, 10))

def trained():
    "It takes a and b around 1000, and its outputs are 'up' and 'down'."
    layer = nn.Linear(2, 2)
    layer.weight.data, layer.bias.data = torch.tensor([[2.0, 0.0], [-2.0, 0.0]]), torch.tensor([-2000.0, 2000.0])
    return layer
"""


@pytest.fixture(autouse=True)
def nets(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("sys.path", list(sys.path))
    (tmp_path / "nets.py").write_text(NETS)
    return runpy.run_path("nets.py")


def tables(data, model):
    return {
        "experiment": {"nodes": 2, "rounds": 2},
        "data": data,
        "model": model,
        "train": {"batch": 4, "local_steps": 2, "lr": 0.01},
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "full"},
    }


def file_of(data, name, **options):
    with open("a.toml", "w") as file:
        file.write(dump(tables(data, {"module": f"nets.py:{name}", **options})))
    return "a.toml"


def run(experiment, out, *place, **options):
    return gs.run(experiment, *place, out=out, show=False, **options)


def test_a_built_in_set_needs_no_input(nets, tmp_path, monkeypatch):
    digits = {"set": "digits"}
    expected = run(tables(digits, {"layers": nets["dense"], "input": [1, 1, 64]}), "declared")
    monkeypatch.setattr("gossamer.experiment.kept_files._COPIED_BYTES_MOST", 10)
    for found in run(tables(digits, nets["dense"]), "python"), run(file_of(digits, "dense"), "file"):
        assert found.info["engine"] == "native" and found.experiment.train.trainable == ("2",)
        np.testing.assert_array_equal(found.weights(), expected.weights())
    longer = {"experiment.rounds": 3}
    assert run("a.toml", "file", set=longer, resume=True).rounds == 3
    assert run(tables(digits, nets["dense"]), "python", set=longer, resume=True).rounds == 3
    (tmp_path / "nets.py").unlink()
    moved = gs.load(shutil.move("file", "moved"))
    assert moved.experiment.model.weights.startswith(str(tmp_path / "moved")) and not list(moved.folder.rglob("*.py"))
    np.testing.assert_array_equal(run("moved/experiment.toml", "again").weights(), moved.weights())
    shorter = run("moved/experiment.toml", "shorter", set={"experiment.rounds": 2})
    np.testing.assert_array_equal(shorter.weights(), expected.weights())


@pytest.mark.parametrize(("name", "shape"), [("images", (2, 3, 4)), ("signal", (2, 5)), ("flat", (24,))])
def test_a_file_has_its_samples_as_the_module_takes_them(name, shape, nets):
    x, y = np.random.default_rng(0).normal(size=(30, *shape)).astype(np.float32), np.arange(30) % 3
    np.savez("a.npz", x=x, y=y)
    expected = run(tables({"x": x, "y": y}, nets[name]), "python")
    found = run(file_of({"file": "a.npz", "scaling": "none"}, name), "file")
    np.testing.assert_array_equal(found.weights(), expected.weights())
    module = found.load_into(nets[name]()).eval()
    np.testing.assert_allclose(found.predict(x, 0, outputs=True), module(torch.from_numpy(x)).detach(), atol=1e-5)


def test_scaled_samples_are_rearranged_with_their_scaling():
    x = np.random.default_rng(0).normal(np.arange(24) * 10, 1 + np.arange(24), (30, 24)).reshape(30, 2, 3, 4)
    np.savez("a.npz", x=x, y=np.arange(30) % 3)
    np.savez("last.npz", x=x.transpose(0, 2, 3, 1), y=np.arange(30) % 3)
    first = run(file_of({"file": "a.npz"}, "images"), "first")
    last = run(file_of({"file": "last.npz"}, "images", input=[3, 4, 2]), "last")
    np.testing.assert_array_equal(first.predict(x, outputs=True), last.predict(x.transpose(0, 2, 3, 1), outputs=True))
    with pytest.raises(gs.GossamerError, match="another order than height, width and channels"):
        gs.fit("first/experiment.toml", show=False)


@pytest.mark.filterwarnings("ignore:by its answers")
def test_a_trained_module_keeps_its_units_and_its_classes(nets, tmp_path):
    x = np.random.default_rng(0).normal(1000, 5, (200, 2))
    labels = np.where(x[:, 0] > 1000, "up", "down")
    rows = (f"{a},{b},{label}\n" for (a, b), label in zip(x, labels, strict=True))
    (tmp_path / "a.csv").write_text("a,b,label\n" + "".join(rows))
    found = run(file_of({"file": "a.csv"}, "trained"), "file")
    assert (found.predict(x, 0) == labels).mean() > 0.95
    expected = run(tables({"file": "a.csv"}, {"layers": nets["trained"], "input": [1, 1, 2]}), "python")
    np.testing.assert_array_equal(found.weights(), expected.weights())


def test_the_run_names_the_first_cause_of_a_draft(nets, capsys):
    assert main(["run", file_of({"set": "digits"}, "smooth"), "--threads", "1"]) == 0
    gs.run(tables({"x": np.eye(64), "y": np.arange(64) % 10}, nets["smooth"]), threads=1)
    notes = [line for line in "".join(capsys.readouterr()).splitlines() if "the model runs in PyTorch" in line]
    assert len(notes) == 2 and all("GELU" in note for note in notes)
    with pytest.raises(gs.ExperimentError, match="GELU"):
        gs.check(file_of({"set": "digits"}, "smooth", batch_norm="fold"))


def test_another_mistake_does_not_ask_for_trust():
    with pytest.raises(gs.ExperimentError, match=r"policy\.name") as raised:
        gs.check(file_of({"set": "digits"}, "never_run"), set={"policy.name": "fedavgg"})
    assert "GOSSAMER_TRUST" not in str(raised.value)


@pytest.mark.slow
def test_all_backends_exports_and_fleets_take_it():
    x, y = np.random.default_rng(0).normal(size=(300, 2, 5)).astype(np.float32), np.arange(300) % 3
    np.savez("a.npz", x=x + y[:, None, None], y=y)
    file = file_of({"file": "a.npz", "scaling": "none"}, "signal")
    simulated = run(file, "sim")
    for place, options in ("host", {}), ("emu", {}), ("hil", {"virtual": 2}):
        found = run(file, place, place, **options)
        np.testing.assert_array_equal(found.columns["weights_crc"], simulated.columns["weights_crc"])
    gs.export(simulated, out="c", name="net")
    assert main(["new", "project", "sim", "--from", "arduino"]) == 0
