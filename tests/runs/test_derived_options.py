"""A run's own experiment file holds the choices, and its run.json the values that were derived from them."""

from __future__ import annotations

import json
import tomllib
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.results.recorded import different_keys
from gossamer.runs.trials import trial_folders
from tests.compatibility.test_stored import folder, unpack  # noqa: F401

RING = """
experiment = { nodes = 4, rounds = 2 }
data = { set = "digits", partition = "iid" }
model = { layers = [64, 10] }
train = { batch = 4, local_steps = 1, lr = 0.1 }
policy = { name = "dpsgd" }
topology = { kind = "ring" }
"""
FULL = {"topology.kind": "full"}
OWN = "run/experiment.toml"


@pytest.fixture(autouse=True)
def ring(folder):  # noqa: F811
    Path("ring.toml").write_text(RING)


def run(experiment, out, options=None, **more):
    return gs.run(experiment, set=options, out=out, engine="numpy", show=False, **more)


def sets(options):
    return [f"{key}={value}" for key, value in options.items()]


def derive_otherwise(monkeypatch):
    """Stand for a later release, with other queues, frames and tori."""
    monkeypatch.setattr("gossamer.experiment._model.fifo_places", lambda *_: 1)
    monkeypatch.setattr("gossamer.experiment.defaults.can_have_independent_frames", lambda _: False)
    monkeypatch.setattr("gossamer.experiment._load.squarest", lambda nodes: (1, nodes))


def test_the_file_has_the_choices_and_runs_on_another_graph_as_the_original():
    first = run("ring.toml", "run", {"train.lr": 0.2})
    expected = tomllib.loads(RING.replace("0.1", "0.2").replace("nodes", 'name = "ring", nodes'))
    assert tomllib.loads(Path(OWN).read_text()) == expected
    assert first.info["derived"]["options"]["policy"]["fifo"] == first.experiment.policy.fifo == 2
    original = run("ring.toml", "original", {"train.lr": 0.2, **FULL})
    run(OWN, "again")
    for number, source in enumerate([OWN, "again/experiment.toml", first.experiment]):
        changed = run(source, f"changed-{number}", FULL)
        assert changed.experiment.policy.fifo == 3 and np.array_equal(changed.tensor_crcs, original.tensor_crcs)
    Path(OWN).write_text(Path(OWN).read_text().replace('"ring"\n', '"full"\n'))
    assert load_experiment(OWN).resolved().policy.fifo == 3


@pytest.mark.long
@pytest.mark.parametrize(
    ("chosen", "change"),
    [
        ({"policy.fifo": 2}, FULL),
        ({"experiment.pace": "free"}, FULL),
        ({}, {"experiment.pace": "free"}),
        ({}, {"experiment.nodes": 6}),
        ({"topology.kind": "torus"}, {"experiment.nodes": 9}),
        ({}, {"policy.name": "gist"}),
        ({}, {"policy.name": "push_sum"}),
        ({"policy.name": "krum"}, FULL),
        ({"policy.name": "krum"}, {"policy.name": "dpsgd"}),
        ({}, {"link.mtu_bytes": 64}),
        ({}, {"link.bandwidth_kbps": [100, 100]}),
        ({"link.bandwidth_kbps": [100, 100]}, {"link.loss": 0.1}),
        ({}, {"train.optimizer": "adam"}),
        ({}, {"emu.machine": "esp32s3"}),
        ({"faults.liars": 1}, {"faults.attack": "alie"}),
    ],
    ids=lambda options: ",".join(sets(options)),
)
def test_a_change_has_the_same_effect_as_on_the_original(chosen, change):
    gs.run("ring.toml", set=chosen, out="run", show=False)
    own = load_experiment(OWN, sets(change)).resolved()
    original = load_experiment("ring.toml", sets(chosen | change)).resolved()
    assert different_keys(own, original) == {} and own.emu == original.emu


@pytest.mark.long
@pytest.mark.parametrize("file", ["ring.toml", OWN])
def test_a_run_keeps_its_values_when_a_later_release_derives_others(file, monkeypatch):
    torus = {"topology.kind": "torus"}
    whole = run("ring.toml", "whole", torus | {"experiment.rounds": 3})
    run("ring.toml", "run", torus)
    derive_otherwise(monkeypatch)
    today = gs.check("ring.toml", set=torus)
    assert (today.policy.fifo, today.policy.frames, today.topology.rows) == (1, "joined", 1)
    resumed = run(file, "run", torus | {"experiment.rounds": 3}, resume=True)
    for one in resumed, gs.load("run"), run(OWN, "again"):
        then = one.experiment
        assert (then.policy.fifo, then.policy.frames, then.topology.rows) == (2, "independent", 2)
        assert np.array_equal(one.tensor_crcs, whole.tensor_crcs)


@pytest.mark.long
def test_a_trial_opens_with_its_values_and_its_file_has_only_choices(monkeypatch):
    Path("s.toml").write_text('study = { name = "s", experiment = "ring.toml", seeds = 1, references = false }')
    gs.study("s.toml", out="s", jobs=1, show=False)
    (trial,) = trial_folders(Path("s"))
    with monkeypatch.context() as later:
        derive_otherwise(later)
        assert main(["report", str(trial)]) == 0
    assert gs.load(trial).experiment.policy.fifo == 2
    assert "fifo" not in (trial / "experiment.toml").read_text()
    assert load_experiment(trial / "experiment.toml", sets(FULL)).resolved().policy.fifo == 3


@pytest.mark.parametrize(("stated", "expected"), [(2, 3), (1, 1)])
def test_a_default_queue_in_an_older_record_follows_the_graph(stated, expected):
    complete = load_experiment("ring.toml", [f"policy.fifo={stated}"]).resolved()
    unpack("run")
    Path(OWN).write_text(complete.dumps())
    assert load_experiment(OWN).policy.fifo == stated
    assert load_experiment(OWN, sets(FULL)).policy.fifo == expected


@pytest.mark.parametrize("damage", [{"derived": None}, {"derived": {"options": {"policy": 1}, "choices": ""}}])
def test_a_record_without_its_derived_values_is_refused(damage):
    info = run("ring.toml", "run").info
    Path("run/run.json").write_text(json.dumps({**info, **damage}))
    with pytest.raises(gs.GossamerError, match="damaged"):
        gs.load("run")


@pytest.mark.long
def test_a_stored_run_and_trial_repeat_with_their_derived_values(monkeypatch):
    unpack("derived-1")
    derive_otherwise(monkeypatch)
    assert main(["run", "stored/experiment.toml", "--engine=numpy", "--equal-to=stored"]) == 0
    assert main(["report", *map(str, trial_folders(Path("s-stored")))]) == 0
