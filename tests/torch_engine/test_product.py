"""What surrounds the engine torch: time, memory, refusals and comparisons."""

import json
import math
import re
import sys

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment import load_experiment
from gossamer.runs import memory
from gossamer.util.memory import Memory
from tests.messages import mentions

pytest.importorskip("torch")
from gossamer.models.modules.learner import Learner
from tests.torch_engine.test_against_core import BASE, CNN

pytestmark = pytest.mark.long

CODE = """
from torch import nn

def gelu():
    return nn.Sequential(nn.Linear(64, 6), nn.GELU(), nn.Linear(6, 10))
def plain():
    return nn.Sequential(nn.Linear(64, 6), nn.ReLU(), nn.Linear(6, 10))
def normed():
    return nn.Sequential(nn.Linear(64, 3), nn.LayerNorm(3), nn.Linear(3, 10))
def wide():
    return nn.Sequential(nn.Linear(64, 4000), nn.GELU(), nn.Linear(4000, 10))
class Rows(nn.Module):
    def __init__(self):
        super().__init__()
        self.gru = nn.GRU(8, 10, batch_first=True)
    def forward(self, x):
        return self.gru(x.view(-1, 8, 8))[0][:, -1]
mixed = [gelu, normed, gelu, plain]
"""
RULES = """
from gossamer.rules import Rules

class Doubled(Rules):
    def predict(self, model, x):
        return 2 * model(x)
"""
FILE = """
[experiment]
nodes = 4
rounds = 3
[data]
set = "digits"
test_max = 20
samples_per_node = 20
[model]
module = "net.py:gelu"
[train]
batch = 4
local_steps = 2
lr = 0.1
[policy]
name = "dpsgd"
[topology]
kind = "ring"
"""
LAYERS = {"model.layers": [64, 6, 10]}
HOOK = {**LAYERS, "schedule.policy": "hook.py:Doubled"}
FREE = {"experiment.pace": "free", "time.step_s": 0.5}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name, text in {"net.py": CODE, "hook.py": RULES, "e.toml": FILE}.items():
        (tmp_path / name).write_text(text)


def run(options=None, experiment="e.toml", threads=1, **arguments):
    return gs.run(experiment, set=options, show=False, threads=threads, **arguments)


def refusal(capsys, *command):
    assert main(list(command)) == 2
    return capsys.readouterr().err


# --- time ---


@pytest.mark.parametrize("options", [{}, HOOK, FREE])
def test_airtime_is_reported_without_seconds_and_joules(options, capsys):
    found = run({**options, "link.bandwidth_kbps": [80, 80]})
    assert found.cost is None
    np.testing.assert_allclose(found.airtime_s, found.columns["bytes_sent"].sum(axis=0) / 10_000, rtol=1e-3)
    page = (found.folder / "report.html").read_text("utf-8")
    assert "Airtime (modelled)" in page and "Time and energy (modelled)" not in page
    assert main(["run", str(found.folder), "--json", "--max-joules=1e9"]) == 4
    out, said = capsys.readouterr()
    figures = json.loads(out)
    assert figures["modelled_seconds"] is figures["joules"] is None and figures["airtime_s"] == list(found.airtime_s)
    assert mentions(said, "--max-joules", "PyTorch") and "no seconds or joules" in figures["untranslated_note"]


def test_an_ordinary_model_keeps_its_cost():
    core, own = (run(LAYERS, engine=engine).cost for engine in ("native", "torch"))
    assert (own.seconds, own.joules) == (core.seconds, core.joules)


def test_free_nodes_take_the_stated_steps():
    slow = [{"at": "round 1", "do": "slow", "nodes": [0], "factor": 10}]
    found = run({**FREE, "time.slowest": 4, "time.checkpoint_every": 1, "faults.event": slow, "policy.name": "local"})
    np.testing.assert_allclose(found.at_s, [[1, 2, 3, 4], [11, 4, 6, 8], [21, 6, 9, 12]], atol=1e-5)


@pytest.mark.parametrize("model", [{}, HOOK])
def test_what_needs_the_cost_of_computing_is_refused(model, capsys):
    for options, key in ({"experiment.pace": "free"}, "time.step_s"), ({"energy.battery_mah": 1}, "battery_mah"):
        with pytest.raises(ExperimentError, match=f"{key}.*PyTorch"):
            gs.check("e.toml", set=model | options)
    sets = [f"--set={key}={value}" for key, value in model.items()]
    assert mentions(refusal(capsys, "run", "e.toml", "--max-seconds=9", *sets), "--max-seconds", "PyTorch")


@pytest.mark.parametrize(
    ("options", "key"),
    [
        ({**LAYERS, "train.device": "cpu"}, "train.device"),
        (LAYERS | FREE, "time.step_s"),
        ({"time.spread": 2}, "spread"),
    ],
)
def test_options_without_effect(options, key):
    with pytest.warns(gs.GossamerWarning, match=f"{key}: has no effect"):
        run(options)


# --- memory ---


def test_memory_counts_instances_and_activations(monkeypatch):
    def needed_mb(options):
        with pytest.raises(ExperimentError, match="experiment.nodes") as error:
            gs.check(
                "e.toml", set={"model.module": "net.py:wide", "experiment.nodes": 100, "train.device": "cpu", **options}
            )
        return int(re.search(r"about ([\d,]+) MB", str(error.value))[1].replace(",", ""))

    monkeypatch.setattr(memory, "free_memory", lambda: Memory(1e6, math.inf))
    batch = {"train.batch": 4000}
    alone = needed_mb(batch)
    assert needed_mb({**batch, "schedule.policy": "hook.py:Doubled"}) - alone > 100  # An instance has 1.2 MB.
    assert alone - needed_mb({"train.batch": 1000}) > 96  # 3,000 samples keep 8,000 floats each.


def test_each_worker_needs_pytorch(monkeypatch):
    monkeypatch.setattr(memory, "free_memory", lambda: Memory(1e9, math.inf))
    draft, ordinary = load_experiment("e.toml"), load_experiment("e.toml", ["model.layers=[64,6,10]"])
    jobs = [memory.jobs_that_fit([one], 4, print, engine) for one, engine in [(draft, "auto"), (ordinary, "torch")]]
    assert jobs == [1, 1] and memory.jobs_that_fit([ordinary], 4, print) == 4


# --- refusals ---


@pytest.mark.parametrize(
    "command",
    ["run --on=host", "run --on=emu", "experiment check", "experiment size", "board build", "emu renode", "codegen"],
)
def test_other_backends_list_the_layers(command, capsys, tmp_path):
    assert mentions(refusal(capsys, *command.split(), "e.toml"), "only the simulator", "GELU")
    assert not (tmp_path / "runs").exists()


def test_python_lists_a_layer_without_what_follows_from_it():
    _, cause = gs.check("e.toml", set={"model.module": "net.py:Rows"}).obstacles
    assert "(GRU) is not supported" in cause
    assert gs.check("e.toml", set={"model.module": "net.py:plain"}).obstacles == ()


def test_each_cause_is_listed(capsys):
    check = "experiment", "check", "e.toml"
    said = refusal(capsys, *check, "--set=model.module=net.py:mixed", "--set=policy.name=local")
    assert mentions(said, "4 modules", "LayerNorm") and said.count("(GELU)") == 1
    assert mentions(refusal(capsys, *check, "--set=schedule.policy=hook.py:Doubled"), "GELU", "`predict`", "hook.py")
    assert main([*check, "--set=model.module=net.py:plain"]) == 0
    assert gs.check("e.toml", set={"model.module": "net.py:plain"}).network.parameters == 460
    assert main(["run", "e.toml", "--check-boards"]) == 4 and "GELU" in capsys.readouterr().err


@pytest.mark.parametrize(("options", "cause"), [({}, "GELU"), (HOOK, "`predict`")])
def test_a_run_is_neither_exported_nor_given_to_a_fleet(options, cause, capsys, tmp_path):
    where = str(run(options).folder.resolve())
    assert cause in refusal(capsys, "codegen", where)
    assert cause in refusal(capsys, "new", "sketch", where, "--from=arduino")
    front = '[fleet.front]\nkind = "raw"\nchannels = 1\nwindow = 64\nstep = 64\nrate_hz = 100\n'
    fleet = f"name = 'f'\n[fleet]\nclasses = {list('0123456789')}\n{front}"
    (tmp_path / "f.toml").write_text(f"{fleet}[model]\nweights = '{where}'\n")
    assert cause in refusal(capsys, "fleet", "build", "f.toml")


@pytest.mark.parametrize("engine", ["native", "numpy"])
def test_other_engines_refuse_a_draft(engine):
    with pytest.raises(GossamerError, match="cannot compute a PyTorch module"):
        run(FREE, engine=engine)


@pytest.mark.parametrize(("options", "engine"), [({}, "auto"), (HOOK, "auto"), (LAYERS, "torch")])
def test_without_pytorch_the_error_names_the_extra(options, engine, monkeypatch):
    monkeypatch.setitem(sys.modules, "torch", None)
    with pytest.raises(GossamerError, match="extra 'torch'"):
        run(options, engine=engine)


# --- comparisons ---

LONG = BASE | {
    "experiment": {"nodes": 4, "rounds": 12},
    "model": CNN,
    "train": {"batch": 8, "local_steps": 6, "lr": 0.1, "momentum": 0.9},
    "policy": {"name": "gist", "bits": 8},
}


def test_runs_that_drift_apart_agree():
    core, own = (run({"train.local_steps": 20}, LONG, engine=engine) for engine in ("native", "torch"))
    assert np.abs(core.weights() - own.weights()).max() > 1e-3
    assert gs.compare(core, own).agree and "within the tolerance of 1e-05" in str(gs.compare(own, core))


@pytest.mark.parametrize("pace", ["lockstep", "free"])
def test_a_wrong_step_is_found(pace, monkeypatch):
    descend = Learner.descend

    def wrong(self, tasks):
        for task in tasks:
            task.rate *= 1.01 if (task.node, task.round) == (2, 1) else 1
        return descend(self, tasks)

    monkeypatch.setattr(Learner, "descend", wrong)
    core, own = (run({**LAYERS, "experiment.pace": pace}, engine=engine) for engine in ("native", "torch"))
    (found,) = gs.compare(core, own)
    assert not found.agrees and found.port.obstacle is None and found.parting.round == 1


def test_a_wrong_evaluation_is_found(monkeypatch):
    outputs = Learner.outputs
    monkeypatch.setattr(Learner, "outputs", lambda *arguments: [1.2 * z for z in outputs(*arguments)])
    found = gs.compare(*(run(LAYERS, engine=engine) for engine in ("native", "torch")))
    assert not found.agree and "test loss" in str(found)


def test_the_device_makes_no_other_experiment():
    first, second = run(), run({"train.device": "cpu"})
    (found,) = gs.compare(first, second)
    assert not found.keys and found.agrees and first.experiment.identity() == second.experiment.identity()


def test_a_module_is_held_against_its_run_with_other_threads(monkeypatch):
    descend = Learner.descend

    def by_threads(self, tasks):
        for task in tasks:
            task.rate *= 1 + 1e-6 * sys.modules["torch"].get_num_threads()
        return descend(self, tasks)

    monkeypatch.setattr(Learner, "descend", by_threads)
    (found,) = gs.compare(run(), run(threads=2))
    assert found.agrees and 0 < found.port.difference < 1e-5
