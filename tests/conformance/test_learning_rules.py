"""Rules that change weights, gradients and merges hold the same bits in every place and pace, and when resumed."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

import gossamer as gs
from gossamer import twin_sim
from gossamer.cli import main
from gossamer.experiment import dump
from tests.conformance.test_equal import PLACES, assert_equal_everywhere, first_difference, prepare, run
from tests.outside import outside
from tests.rules.test_learning import LEARNING, assert_stops_and_resumes, mistaken_job, mistakes

pytestmark = pytest.mark.long

CNN = {
    "input": [8, 8, 1],
    "layers": [
        {"kind": "conv", "filters": 2, "kernel": 3, "activation": "relu"},
        {"kind": "max_pool", "size": 2},
        {"kind": "dense", "width": 6},
        {"kind": "dropout", "rate": 0.2},
        {"kind": "dense", "width": 10},
    ],
}
WANTED = {
    "beer": ["Beer"],
    "dis_pfl": ["DisPfl"],
    "distil": ["Distil"],
    "exact_diffusion": ["ExactDiffusion"],
    "exponential": ["Exponential"],
    "jwins": ["Jwins"],
    "local_steps": ["FedProx", "DFedAvgM", "QuasiGlobal", "DFedSam"],
    "pens": ["Pens"],
    "private": ["Private"],
    "relay_sum": ["RelaySum"],
    "robust": ["Attacked", "ClippedGossip", "Krum"],
}


def tables(name: str = "Everything", **changes: dict[str, Any]) -> dict[str, Any]:
    base: dict[str, dict[str, Any]] = {
        "experiment": {"name": "learning", "seed": 5, "nodes": 6, "rounds": 4},
        "data": {"set": "digits", "partition": "iid", "test_fraction": 0.02, "validation": 0.04},
        "model": {"layers": [64, 4, 10]},
        "train": {"batch": 19, "local_steps": 2, "lr": 0.2},
        "policy": {"name": name if ":" in name else f"{LEARNING / 'everything.py'}:{name}", "bits": 8},
        "topology": {"kind": "full"},
        "link": {"loss": 0.05},
        "churn": {"away": 0.15},
        "faults": {"liars": 2},
    }
    return {section: {**own, **changes.get(section, {})} for section, own in base.items()}


CASES = {
    "perceptron": tables(),
    "cnn": tables(model=CNN, train={"batch": 3, "trainable": 2, "optimizer": "adam", "lr": 0.01}, policy={"bits": 32}),
    "redrawn": tables(topology={"kind": "erdos_renyi", "probability": 0.5, "redraw": True}, policy={"bits": 1}),
    "directed": tables(topology={"kind": "ring", "directed": True}, policy={"bits": 16}),
    "sparse": tables("Sparse", policy={"bits": 4}, faults={"lie": "noise"}),
}


@pytest.mark.parametrize("case", CASES)
def test_python_and_c_hold_the_same_bits(case: str, tmp_path: Path) -> None:
    assert_equal_everywhere(CASES[case], tmp_path)


@pytest.mark.parametrize("name", PLACES)
def test_a_run_that_was_cut_goes_on(name: str, tmp_path: Path) -> None:
    job = prepare(tables(), tmp_path)
    whole, rows = run(job, "numpy", tmp_path / "whole"), []
    assert all(sum(row[f"messages_{what}"] for own in whole for row in own) for what in ("merged", "evicted"))
    for first, last in ((0, 2), (2, 4)):
        with twin_sim.open_place(job, *PLACES[name], tmp_path / "cut", threads=1) as place:
            assert place.start(first) == first
            rows += [place.round(number) for number in range(first, last)]
            place.save()
    assert first_difference(whole, rows) is None


@pytest.mark.slow(after=2)
@pytest.mark.parametrize(("file", "name"), [(file, name) for file, names in WANTED.items() for name in names])
def test_published_methods_run_as_a_researcher_wrote_them(file: str, name: str, tmp_path: Path) -> None:
    options = tables(f"{outside('research/wanted') / file}.py:{name}")
    assert_equal_everywhere(options, tmp_path, ("numpy", "native"))


@pytest.mark.parametrize("name", ["native", "host"])
def test_a_mistake_names_file_and_line(name: str, tmp_path: Path) -> None:
    for mistake, said in mistakes():
        assert_stops_and_resumes(mistaken_job(mistake, tmp_path), *PLACES[name], tmp_path / str(mistake), said)


def test_free_processes_are_replayed_and_a_free_simulation_is_resumed(tmp_path: Path) -> None:
    options = tables(experiment={"pace": "free", "rounds": 8})
    del options["churn"]
    (tmp_path / "free.toml").write_text(dump(options))
    run_ = gs.run(tmp_path / "free.toml", on="host", out=tmp_path / "host", show=False)
    assert run_.columns["messages_merged"].sum() > 0 and run_.extra["liar"][-1].sum() == 2
    assert main(["experiment", "replay", str(tmp_path / "host")]) == 0

    job = prepare(options, tmp_path)
    whole = run(job, "native", tmp_path)
    with twin_sim.open_place(job, "sim", "native", tmp_path) as place:
        first = place.start(5)
        assert first_difference(whole[first:], [place.round(number) for number in range(first, 8)]) is None


def test_senders_stay_right_while_peers_come_and_go(tmp_path: Path) -> None:
    """Slow nodes rest between their rounds, so messages wait while their senders walk out of range."""
    options = tables("Signed", experiment={"pace": "free", "nodes": 8, "rounds": 30}, model={"layers": [64, 10]})
    del options["churn"]
    options["faults"] = {"event": [{"at": "round 1", "do": "slow", "nodes": [0, 1, 2, 3], "factor": 20.0}]}
    options["radio"] = {"range_m": 40.0, "sense_m": 40.0}
    options["time"] = {"checkpoint_every": 1}
    options["field"] = {"size_m": [80.0, 80.0], "speed_mps": [60.0, 90.0], "pause_s": [0.0, 0.0]}
    (tmp_path / "mesh.toml").write_text(dump(options))
    mesh = gs.run(tmp_path / "mesh.toml", out=tmp_path / "run", show=False)
    assert mesh.columns["messages_evicted"].sum() > 0, "no sender left while its message waited"
    assert mesh.extra["wrong"][-1].sum() == 0 and mesh.extra["right"][-1].sum() > 50
