"""An experiment file without a name and a seed, and the advice for an epoch's fraction."""

from __future__ import annotations

import json
import tomllib
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.experiment import load_experiment
from gossamer.rules import Rules
from gossamer.trials import load_study
from tests.experiment.minimal import MINIMAL

NAMED = MINIMAL.replace("seed = 7", "seed = 1").replace("[4, 3, 2]", "[64, 10]").replace("rounds = 30", "rounds = 2")
BARE = NAMED.replace('name = "small"\nseed = 1\n', "")


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(name, text):
    Path(name).write_text(text)
    return Path(name)


@pytest.mark.parametrize(
    ("file", "name"),
    [("a_1.5.toml", "a_1.5"), ("_my run (2).toml", "my-run-2"), ("実験.toml", "experiment"), ("a" * 70, "a" * 64)],
)
def test_the_name_is_that_of_the_file_and_the_seed_is_one(file, name):
    head = load_experiment(write(file, BARE)).experiment
    assert (head.name, head.seed) == (name, 1)


def test_defaults_make_the_same_experiment_as_written_values():
    bare, named = load_experiment(write("small.toml", BARE)), load_experiment(write("other.toml", NAMED))
    assert bare.identity() == named.identity() and bare.identity()["experiment"]["seed"] == 1
    assert load_experiment(write("copy.toml", bare.dumps())) == named
    assert load_experiment("small.toml", ["experiment.name=b"]).experiment.name == "b"


def test_a_study_has_the_same_trials_without_them():
    def digests(file, text):
        study = f'[study]\nname = "s"\nseeds = [1, 2]\nexperiment = "{write(file, text)}"\n'
        return [trial.digest for trial in load_study(write("study.toml", study)).trials]

    assert digests("bare.toml", BARE) == digests("named.toml", NAMED)
    assert len(set(digests("bare.toml", BARE))) == 2


def test_editors_do_not_ask_for_them():
    schema = json.loads((Path(__file__).parents[2] / "docs/reference/experiment.schema.json").read_text("utf-8"))
    assert schema["properties"]["experiment"]["required"] == ["nodes"]


@pytest.mark.long
def test_a_run_records_them_and_resumes():
    run = gs.run(write("mine.toml", BARE), show=False)
    assert run.folder.name == "mine-sim"
    head = tomllib.loads((run.folder / "experiment.toml").read_text())["experiment"]
    assert (head["name"], run.info["derived"]["options"]["experiment"]["seed"]) == ("mine", 1)
    assert gs.compare(run, gs.run(tomllib.loads(BARE), show=False)).agree
    assert len(gs.run("mine.toml", set={"experiment.rounds": 3}, resume=True, show=False).score) == 3


class Quarter(Rules):
    def begin_round(self):
        self.local_steps = self.local_steps // 4


@pytest.mark.long
def test_the_advice_for_part_of_an_epoch_works():
    file = write("e.toml", BARE.replace("local_steps = 2", "local_epochs = 0.25"))
    with pytest.raises(gs.ExperimentError, match=r"is 0\.25.*local_epochs = 1.*begin_round.*self\.local_steps"):
        gs.check(file)
    run = gs.run(file, set={"train.local_epochs": 1, "schedule.policy": Quarter}, show=False)
    assert set(run.extra["local_steps"].ravel()) == {6}  # Each node has about 215 samples, or 27 batches.


@pytest.mark.parametrize("value", ["2.0", "-0.5", '"all"'])
def test_other_mistakes_in_the_epochs_get_no_such_advice(value):
    with pytest.raises(gs.ExperimentError, match=r"allowed a whole number$"):
        load_experiment(write("e.toml", BARE.replace("local_steps = 2", f"local_epochs = {value}")))
