"""Studies of draft models, and of the engine torch."""

import pickle
import sys
from contextlib import nullcontext
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import dump
from gossamer.rules import Rules
from gossamer.runs import studying
from tests.local_ray import local_ray

torch = pytest.importorskip("torch")
from torch import nn  # noqa: E402
from torch.nn import functional  # noqa: E402

from tests.torch_engine import plain  # noqa: E402

pytestmark = pytest.mark.long
DATA = plain.shards_of((4,), sizes=(12, 12))


class Net(nn.Module):
    def __init__(self, activation=nn.ReLU):
        super().__init__()
        self.body, self.head = nn.Sequential(nn.Linear(4, 5), activation()), nn.Linear(5, 3)

    def forward(self, x):
        return self.head(self.body(x))


def smooth():
    return Net(nn.GELU)


class SmallFeatures(Rules):
    def loss(self, model, x, y):
        return functional.cross_entropy(model(x), y) + model.body(x).square().mean()


class Here:
    """Workers in this process, which get copies of their arguments. It lists the trials that they have run."""

    def __init__(self):
        self.trials, self.before = [], lambda: None

    def map(self, function, calls):
        self.before()
        self.trials += calls if function is studying.run_trial else []
        return enumerate(function(*pickle.loads(pickle.dumps(call))) for call in calls)


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("sys.path", list(sys.path))


@pytest.fixture
def workers(monkeypatch):
    monkeypatch.setattr(studying, "on_cores", lambda jobs: nullcontext(here))
    return (here := Here())


def study(experiment, *, head=None, options=None, **tables):
    head = {"experiment": experiment, "seeds": 1, "references": False, **(head or {})}
    found = gs.study({"study": head, **tables}, out="out", show=False, **(options or {}))
    assert not found.failed
    return found


def test_modules_are_values_of_a_grid_and_their_trials_open(workers):
    fixed = smooth()
    grid = {"model": [fixed, smooth, [smooth, lambda: Net(nn.Softplus)]]}
    experiment = plain.experiment([4, 3], DATA, policy="local", experiment={"rounds": 1})
    found = study(experiment, head={"seeds": 2}, grid=grid)
    assert len(workers.trials) == 6 and "Held fixed over the seeds: the initial weights" in str(found)
    stored = [len(list(Path("out").rglob(name))) for name in ("given_model.npz", "data.npz")]
    assert stored == [1 + 2 + 2, 1]
    study(experiment, head={"seeds": 2}, grid=grid)
    assert len(workers.trials) == 6
    opened, x = found.run(found.table["case"][-1], 2), DATA["test"][0]
    expected = opened.load_into(Net(nn.Softplus), 1)(torch.from_numpy(x)).detach()
    np.testing.assert_allclose(opened.predict(x, 1, outputs=True), expected, atol=1e-6)
    assert opened.info["facts"]["threads"] == 1
    fixed.head.bias.data += 1
    study(experiment, head={"seeds": 2}, grid=grid)
    assert len(workers.trials) == 8


def test_only_the_case_with_a_loss_gets_the_module_itself(workers):
    experiment, cases = plain.experiment(model := Net(), DATA, experiment={"seed": 1}), [{"name": "plain"}]
    study(experiment, case=cases)
    found = study(experiment, case=[*cases, {"name": "own", "set": {"schedule.policy": SmallFeatures}}])
    assert [one.model.module is None for one, *_ in workers.trials] == [True, False]
    single = plain.run("single", model, DATA, experiment={"seed": 1}, schedule=SmallFeatures)
    np.testing.assert_array_equal(found.run("own", 1).weights(), single.weights())


def test_a_case_chooses_the_engine_torch(workers):
    cases = [{"name": "exact"}, {"name": "torch", "engine": "torch"}]
    found = study(plain.experiment([4, 5, 3], DATA), case=cases)
    assert [found.run(case["name"], 1).info["engine"] for case in cases] == ["native", "torch"]
    assert (
        study(plain.experiment([4, 5, 3], DATA), head={"engine": "torch"}).run("notebook", 1).info["engine"] == "torch"
    )
    assert len(workers.trials) == 2
    with pytest.raises(gs.GossamerError, match=r'write engine = "torch" in \[study\]'):
        study(plain.experiment([4, 3], DATA), options={"engine": "torch"})
    with pytest.raises(gs.ExperimentError, match="does not apply to the place 'host'"):
        study(plain.experiment([4, 3], DATA), case=[{"name": "a", "engine": "torch", "place": "host"}])


def test_the_baselines_of_a_case_with_a_loss(workers):
    experiment = plain.experiment(Net, DATA, policy=SmallFeatures, metrics={"built_in": ["local_test"]})
    assert study(experiment, head={"references": True}).references[""].keys() == {"constant", "alone", "pooled"}


NET = """
import numpy as np
from torch import nn

class Net(nn.Linear):
    def __init__(self):
        super().__init__(64, 10)
        self.scale = float(np.loadtxt("scale.txt"))

    def forward(self, x):
        from study_parts import bend
        return self.scale * bend(super().forward(x))

def dense():
    return nn.Linear(64, 10)
"""
STUDY = """
[study]
name = "nets"
experiment = "a.toml"
seeds = 1
references = false
[[case]]
name = "draft"
[[case]]
name = "dense"
set = { "model.module" = "net.py:dense" }
"""


def write_project(folder):
    folder.mkdir(exist_ok=True)
    model = {"module": "net.py:Net", "state": "state.npz"}
    tables = plain.experiment(model, DATA, policy={"name": "fedavg"}, topology={"kind": "full"})
    (folder / "a.toml").write_text(dump(tables | {"data": {"set": "digits"}}))
    (folder / "study.toml").write_text(STUDY)
    (folder / "net.py").write_text(NET)
    (folder / "study_parts.py").write_text("from torch import sin as bend\n")
    Path("scale.txt").write_text("2")
    write_state(folder, 0)
    return folder / "study.toml"


def write_state(folder, bias):
    np.savez(folder / "state.npz", weight=np.zeros((10, 64), np.float32), bias=np.full(10, bias, np.float32))


def test_a_study_of_files_works_on_copies_and_notices_edits(workers, tmp_path):
    file = write_project(tmp_path)

    def edit():
        (tmp_path / "study_parts.py").write_text("from torch import cos as bend\n")
        write_state(tmp_path, 1)

    def again():
        workers.trials.clear()
        found = gs.study(file, out="out", show=False)
        assert not found.failed
        return found

    single = gs.run("a.toml", set={"experiment.seed": 1}, out="single", show=False, threads=1)
    sys.modules.pop("study_parts", None)
    workers.before = edit
    found = again()
    workers.before = lambda: None
    np.testing.assert_array_equal(found.run("draft", 1).weights(), single.weights())
    assert found.run("dense", 1).info["engine"] == "native"
    for change, trials in (lambda: None, 1), (lambda: None, 0), (lambda: Path("scale.txt").write_text("3"), 1):
        change()
        again()
        assert [one.model.module is not None for one, *_ in workers.trials] == [True] * trials


@pytest.mark.slow
@pytest.mark.parametrize("engine", ["local", "ray"])
def test_other_processes_give_the_bits_of_an_opened_trial(engine, tmp_path, monkeypatch):
    if engine == "ray":
        local_ray(monkeypatch, tmp_path / "home")
    file = write_project(tmp_path / "project")
    file.write_text(STUDY.replace("references = false", ""))
    assert main(["study", str(file), "--out", "out", "--engine", engine]) == 0
    found = gs.study(file, out="out", show=False)
    assert found.run("draft", 1).rounds == found.run("dense", 1).rounds == plain.ROUNDS
    cases = [{"name": "plain"}, {"name": "own", "set": {"policy.name": SmallFeatures}}]
    found = study(plain.experiment(smooth, DATA), head={"references": True}, options={"engine": engine}, case=cases)
    assert found.run("own", 1).rounds == plain.ROUNDS and "pooled" in found.references[""]
