"""Models and shards vary with the seed, and `set` and `grid` take the objects that an experiment takes."""

from __future__ import annotations

import random
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.runs import studying
from tests.study.small_study import Here

RANDOM = np.random.default_rng(0)
Y = np.arange(120) % 3
X = (RANDOM.normal(size=(120, 4)) + Y[:, None]).astype(np.float32)
BASE = {
    "experiment": {"nodes": 3, "rounds": 2},
    "data": {"x": X, "y": Y},
    "model": [4, 3],
    "train": {"batch": 4, "local_steps": 2, "lr": 0.2},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "ring"},
}
FILE = """
[experiment]
nodes = 3
rounds = 2
[data]
file = "samples.npz"
partition = "dirichlet"
alpha = 5.0
[model]
layers = [4, 3]
[train]
batch = 4
local_steps = 2
lr = 0.2
[policy]
name = "dpsgd"
[topology]
kind = "ring"
"""


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(studying, "on_cores", lambda jobs: Here())


@pytest.fixture
def torch():
    return pytest.importorskip("torch")


def shards(seed):
    return [(X[part], Y[part]) for part in np.array_split(np.random.default_rng(seed).permutation(120), 3)]


def study_of(experiment, seeds=2, head=None, **tables):
    head = {"experiment": experiment, "seeds": seeds, "references": False, **(head or {})}
    study = gs.study({"study": head, **tables}, show=False)
    assert not study.failed
    return study


def alone(seed, **tables):
    return gs.run(BASE | tables, set={"experiment.seed": seed}, show=False)


def results(study):
    return {path.name: path.stat().st_mtime_ns for path in study.folder.glob("trials/*")}


def test_each_seed_gets_its_own_shards_and_an_added_seed_keeps_the_others():
    experiment = BASE | {"data": {"shards": shards}}
    first = study_of(experiment, [5, 6])
    before = results(first)
    longer = study_of(experiment, [4, 5, 6])
    assert longer.folder == first.folder
    assert len(results(longer)) == 3
    assert results(longer).items() > before.items()
    for seed in 4, 6:
        assert gs.compare(alone(seed, data={"shards": shards(seed)}), longer.run("notebook", seed)).agree
    assert "Held fixed" not in str(longer)


@pytest.mark.long
def test_a_pytorch_class_draws_its_weights_from_the_seed(torch):
    class Net(torch.nn.Module):
        def __init__(self, hidden=5):
            super().__init__()
            self.layers = torch.nn.Sequential(torch.nn.Linear(4, hidden), torch.nn.ReLU(), torch.nn.Linear(hidden, 3))

        def forward(self, x):
            return self.layers(x)

    state = torch.get_rng_state()
    first = study_of(BASE | {"model": Net})
    assert torch.equal(torch.get_rng_state(), state)
    before = results(first)
    torch.rand(3)
    longer = study_of(BASE | {"model": Net}, 3)
    assert results(longer).items() > before.items()
    assert len(list(longer.folder.glob("given/*/data.npz"))) == 1
    assert "Held fixed" not in str(longer)
    torch.manual_seed(3)
    expected = alone(3, model=Net())
    assert gs.compare(expected, longer.run("notebook", 3)).agree
    assert gs.compare(expected, alone(3, model=lambda: Net(5))).agree

    mixed = study_of(BASE, 2, {"name": "mixed"}, grid={"model": [Net, Net(7), lambda seed: Net(9), [4, 2, 3]]})
    names = ['model="Net"', 'model="Net 2"', 'model="model 3"', 'model="[4, 2, 3]"']
    assert mixed.table["case"][::2].tolist() == names
    assert [len(mixed.run(name, 2).weights()) for name in names] == [8 * hidden + 3 for hidden in (5, 7, 9, 2)]
    assert 'Held fixed over the seeds: the initial weights (model="Net 2").' in str(mixed)


@pytest.mark.long
def test_an_opened_trial_takes_images_as_its_module_did(torch):
    def net():
        return torch.nn.Sequential(torch.nn.Conv2d(2, 2, 2), torch.nn.ReLU(), torch.nn.Flatten(), torch.nn.Linear(2, 3))

    images = RANDOM.normal(size=(120, 2, 2, 2)).astype(np.float32)
    run = study_of(BASE | {"model": net, "data": {"x": images, "y": Y}}).run("notebook", 2)
    expected = run.load_into(net())(torch.from_numpy(images)).detach().numpy()
    np.testing.assert_allclose(run.predict(images, 0, outputs=True), expected, atol=1e-5)


def test_a_function_draws_from_seeded_generators_which_are_restored():
    drawn = []

    def model():
        drawn.append((random.random(), np.random.rand()))  # noqa: NPY002
        return [4, 3]

    before = random.getstate(), np.random.get_state()[1].tolist()  # noqa: NPY002
    gs.check(BASE | {"model": model, "experiment": {"nodes": 3, "rounds": 2, "seed": 7}})
    assert drawn == [(random.Random(7).random(), np.random.RandomState(7).rand())]
    assert (random.getstate(), np.random.get_state()[1].tolist()) == before  # noqa: NPY002


def test_only_a_model_data_and_a_graph_are_functions_of_the_seed():
    experiment = gs.check(
        BASE | {"topology": lambda seed: {"kind": "star" if seed == 9 else "ring"}}, set={"experiment.seed": 9}
    )
    assert experiment.topology.kind == "star"
    with pytest.raises(gs.GossamerError, match="train.lr: is a function"):
        gs.check(BASE, set={"train.lr": lambda number: 1 / number})
    with pytest.raises(gs.GossamerError, match="experiment.seed: is -1"):
        gs.check(BASE | {"data": {"shards": shards}}, set={"experiment.seed": -1})


def test_functions_replace_each_other_and_one_with_further_parameters_is_refused():
    run = gs.run(BASE | {"data": lambda seed: {"x": -X, "y": Y}}, set={"data.shards": shards}, show=False)
    assert gs.compare(alone(1, data={"shards": shards(1)}), run).agree
    with pytest.raises(gs.GossamerError, match="cannot be called with only the seed: .*'hidden'"):
        gs.check(BASE | {"model": lambda hidden, seed=0: [4, hidden, 3]})


def test_the_summary_and_the_page_say_what_was_held_fixed():
    weights = np.linspace(-1, 1, 15, dtype=np.float32)
    experiment = BASE | {
        "data": {"shards": shards(1), "scaling": "none"},
        "model": {"layers": [4, 3], "weights": weights},
    }
    note = "Held fixed over the seeds: the initial weights and the partition of the data. The intervals"
    study = study_of(experiment)
    assert note in str(study)
    assert note in (study.folder / "report.html").read_text("utf-8")
    assert "Held fixed" not in str(study_of(experiment, 1))
    cases = [{"name": "a", "set": {"data.shards": shards}}, {"name": "b", "set": {"model.node_init": "he"}}]
    summary = str(study_of(experiment, case=cases))
    assert "seeds: the initial weights (a)." in summary
    assert "seeds: the partition of the data (b)." in summary


@pytest.mark.long
def test_situations_and_a_tuned_grid_take_objects(capsys):
    situations = [{"name": "given", "set": {"data.shards": iter(shards(3))}}, {"name": "even"}]
    case = {
        "name": "a",
        "set": {"train.lr": 0.1},
        "grid": {"train": [BASE["train"] | {"lr": lr} for lr in (1e-5, 0.5)]},
    }
    study = study_of(BASE, 2, {"name": "s"}, case=[case], situation=situations)
    train = BASE["train"] | {"lr": 0.5}
    assert gs.compare(alone(2, data={"shards": shards(3)}, train=train), study.run("a", 2, "given")).agree
    assert gs.compare(alone(1, train=train), study.run("a", 1, "even")).agree
    assert "the partition of the data (a with given)." in str(study)
    assert 'data.shards="shards 1"' in (study.folder / "report.html").read_text("utf-8")

    file = study.folder / "given/study.toml"
    assert main(["study", str(file)]) == 0
    assert "4 runs, 4 of them cached" in capsys.readouterr().err
    file.write_text(file.read_text().replace("seeds = 2", "seeds = 3"))
    assert main(["study", str(file)]) == 2
    assert "has no experiment for the case 'a' with the seed 3" in capsys.readouterr().err


def test_a_grid_takes_arrays_of_weights_and_of_samples_beside_plain_values():
    weights = np.linspace(-1, 1, 15, dtype=np.float32)
    split = np.where(np.arange(120) < 90, "train", "test")
    options = {"data.scaling": "none", "data.split": split, "model.layers": lambda: [4, 3]}
    study = study_of(BASE, 1, {"set": options}, grid={"model.weights": [weights, -weights], "data.validation": [0.1]})
    name = 'model.weights="weights 2", data.validation=0.1'
    assert study.table["case"][1] == name
    data = {"x": X, "y": Y, "scaling": "none", "split": split, "validation": 0.1}
    assert gs.compare(alone(1, data=data, model={"layers": [4, 3], "weights": -weights}), study.run(name, 1)).agree


@pytest.mark.long
def test_objects_replace_options_of_a_file_in_another_folder():
    Path("there").mkdir()
    np.savez("there/samples.npz", x=X, y=Y)
    np.savez("there/other.npz", x=-X, y=Y)
    Path("there/base.toml").write_text(FILE)
    cases = [
        {"name": "shards", "set": {"data.shards": shards}},
        {"name": "model", "set": {"model": [4, 2, 3], "data.file": "other.npz"}},
        {"name": "plain"},
    ]
    study = study_of("there/base.toml", [2], case=cases)
    assert gs.compare(alone(2, data={"shards": shards(2)}), study.run("shards", 2)).agree
    options = {"model.layers": [4, 2, 3], "data.file": "other.npz", "experiment.seed": 2}
    expected = gs.run("there/base.toml", set=options, show=False)
    assert gs.compare(expected, study.run("model", 2)).agree
    assert study.run("plain", 2).experiment.data.partition == "dirichlet"
    del options["model.layers"]
    assert gs.compare(expected, gs.run("there/base.toml", set=options | {"model": [4, 2, 3]}, show=False)).agree


def test_a_stored_rule_file_does_not_run_because_an_object_is_set():
    folder = gs.run(BASE | {"policy": {"name": "ditto"}}, show=False).folder
    with pytest.raises(gs.GossamerError, match="runs no Python by itself"):
        gs.check(folder / "experiment.toml", set={"model": [4, 2, 3]})


@pytest.mark.parametrize("where", ["file", "table"])
def test_a_private_study_stores_none_of_the_shards(where):
    private = BASE["train"] | {"dp_noise": 1.0, "dp_clip": 1.0, "dp_repeatable": True}
    options = {"data": lambda seed: {"shards": shards(seed), "test": (X, Y), "scaling": "none"}}
    Path("base.toml").write_text(
        FILE.replace("lr = 0.2", "lr = 0.2\ndp_noise = 1.0\ndp_clip = 1.0\ndp_repeatable = true")
    )
    study = study_of(
        "base.toml" if where == "file" else BASE,
        2,
        {"set": options | {"train": private} if where == "table" else options},
    )
    assert not list(study.folder.rglob("data.npz"))
    with pytest.raises(gs.GossamerError, match="does not store samples that were given in Python"):
        study.run("notebook", 1)


class Table:
    """As much of a Hugging Face data set as is read."""

    column_names = features = format = None

    def __init__(self, rows, *more):
        self.rows, self.more, self.features, self.format = rows, more, {}, {"type": None}

    def __len__(self):
        return len(self.rows)

    def __getitem__(self, _):
        return {"x": X[self.rows], "label": Y[self.rows]} | dict.fromkeys(self.more, self.rows)


class Partitioner:
    """The interface of flwr-datasets, which needs older libraries than the other tests."""

    num_partitions = 3

    def __init__(self, seed):
        self.seed = seed

    def is_dataset_assigned(self):
        return hasattr(self, "dataset")

    def load_partition(self, number):
        return Table(np.array_split(np.random.default_rng(self.seed).permutation(self.dataset.rows), 3)[number])


def test_an_opened_trial_predicts_from_the_columns_that_the_study_read():
    table = Table(np.arange(120), "number")
    data = {"x": table, "features": ["x"], "label": "label"}
    run = study_of(BASE | {"data": data}, 1, grid={"model": [[4, 3], [4, 2, 3]]}).run('model="[4, 2, 3]"', 1)
    np.testing.assert_array_equal(run.predict(table, 0, outputs=True), run.predict(X, 0, outputs=True))


def test_a_partitioner_without_a_data_set_divides_x():
    table, expected = Table(np.arange(120)), alone(4, data={"shards": shards(4)})
    assert gs.compare(expected, alone(4, data={"x": table, "shards": Partitioner})).agree
    given = Partitioner(4)
    options = {"data.shards": given, "experiment.seed": 4}
    assert gs.compare(expected, gs.run(BASE | {"data": {"x": table}}, set=options, show=False)).agree
    assert not given.is_dataset_assigned()
    with pytest.raises(gs.GossamerError, match="no data set that the partitioner can divide"):
        gs.check(BASE, set=options)
