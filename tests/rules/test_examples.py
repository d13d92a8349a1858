"""The example rules of published methods do what their papers say."""

from __future__ import annotations

import csv
from pathlib import Path

import numpy as np
import pytest

from gossamer import preparing, twin_sim
from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.rules import load
from tests.conformance.random_experiments import RULES
from tests.conformance.test_equal import prepare, run


def example_job(name, *overrides):
    return preparing.prepare(load_experiment(RULES / f"{name}.toml", overrides))


def weights_by_round(job, folder, rounds):
    """Return all nodes' weights at the start and after each round, [rounds + 1, parameters, nodes]."""
    with twin_sim.open_place(job, "sim", "native", folder) as place:
        place.start(0)
        found = [place.weights().astype(np.float64)]
        for number in range(rounds):
            place.round(number)
            found.append(place.weights().astype(np.float64))
    return np.array(found)


@pytest.mark.parametrize(("name", "lines"), [("base_graph", 40), ("decor", 40), ("class_weights", 15)])
def test_the_files_are_short(name, lines):
    assert len((RULES / f"{name}.py").read_text("utf-8").splitlines()) <= lines


@pytest.mark.long
def test_the_base_2_graph_finds_the_mean_of_25_nodes_in_nine_rounds(tmp_path):
    weights = weights_by_round(example_job("base_graph", "train.lr=1e-12"), tmp_path, 9)
    distances = np.linalg.norm(weights - weights[0].mean(axis=1, keepdims=True), axis=1)
    assert distances[8].max() > 0.01 and distances[9].max() < 1e-6


@pytest.mark.parametrize("nodes", [2, 7, 16, 22, 25, 31])
def test_the_base_2_graph_has_one_peer_per_round_for_any_number_of_nodes(nodes, tmp_path):
    text = (RULES / "base_graph.py").read_text("utf-8").replace("NODES = 25", f"NODES = {nodes}")
    (tmp_path / "graph.py").write_text(text, "utf-8")
    matrices = load("graph.py:BaseGraph", tmp_path).read.tables["MIXING"].reshape(-1, nodes, nodes)
    assert np.array_equal(matrices, matrices.transpose(0, 2, 1)) and (matrices > 0).sum(axis=2).max() == 2
    assert np.allclose(np.linalg.multi_dot(matrices), 1 / nodes, rtol=0, atol=1e-7)


@pytest.mark.parametrize("change", ["experiment.nodes=24", "topology.kind=ring"])
def test_the_base_2_graph_refuses_other_graphs(change):
    with pytest.raises(ExperimentError, match="full graph of NODES"):
        example_job("base_graph", change)


@pytest.mark.long
def test_the_noise_of_decor_cancels_in_the_mean_and_differs_between_seeds(tmp_path):
    def noise(seed):
        sets = f"experiment.seed={seed}", "policy.own_sigma=0", "topology.kind=star"
        jobs = [example_job("decor", *sets, f"policy.pair_sigma={sigma}") for sigma in (0.1, 0)]
        noisy, plain = (weights_by_round(job, tmp_path, 1)[1] for job in jobs)
        return noisy - plain

    first, second = noise(1), noise(2)
    assert np.abs(first.mean(axis=1)).max() < 1e-6 and np.abs(second.mean(axis=1)).max() < 1e-6
    # A leaf keeps 7/8 of its link's noise, and gets 1/8 of the centre's, which is the negative sum of all seven.
    assert first[:, 1:].std() == pytest.approx(0.1 * np.hypot(6 / 8, 6**0.5 / 8), rel=0.05)
    assert abs(np.corrcoef(first.ravel(), second.ravel())[0, 1]) < 0.05


@pytest.mark.long
def test_decor_clips_the_gradient_and_adds_new_noise_in_each_step(tmp_path):
    def moved(*sets):
        weights = weights_by_round(example_job("decor", "policy.pair_sigma=0", *sets), tmp_path, 1)
        return weights[1] - weights[0]

    alone = "experiment.nodes=1", "topology.kind=full"
    assert np.linalg.norm(moved(*alone, "policy.own_sigma=0", "policy.max_gradient=0.01")) == pytest.approx(0.01, 1e-3)
    mean = moved("policy.own_sigma=1", "policy.max_gradient=0.01", "train.local_steps=4").mean(axis=1)
    assert mean.std() == pytest.approx((4 / 8) ** 0.5, rel=0.1)


@pytest.mark.long
def test_class_weights_balance_the_loss_and_keep_the_rates_of_adastair(tmp_path):
    y = np.array([*range(10), 0, 0, 0, 1, 1, 7])
    x = np.random.default_rng(1).normal(size=(len(y), 5)).astype(np.float32)
    np.savez(tmp_path / "data.npz", x=x, y=y)
    np.savez(tmp_path / "test.npz", x=-x, y=y)
    tables = {
        "experiment": {"nodes": 1, "rounds": 4},
        "data": {"file": "data.npz", "test_file": "test.npz", "validation": 0, "scaling": "none"},
        "model": {"layers": [5, 10]},
        "train": {"batch": len(y), "local_steps": 1, "lr": 1.0},
        "schedule": {"policy": f"{RULES / 'class_weights.py'}:ClassWeights", "milestones": [0.5]},
        "policy": {"name": "local"},
        "topology": {"kind": "full"},
    }
    job = prepare(tables, tmp_path)
    before, after = weights_by_round(job, tmp_path, 1)[:, :, 0]
    powers = np.exp(x @ before[:50].reshape(10, 5).T + before[50:])
    errors = (powers / powers.sum(axis=1, keepdims=True) - np.eye(10)[y]) / (10 * np.bincount(y)[y, None])
    assert np.abs(before - after - np.concatenate([(errors.T @ x).ravel(), errors.sum(axis=0)])).max() < 1e-6
    assert [rows[0]["lr"] for rows in run(job, "numpy", tmp_path)] == [1, 1, 0.125, 0.125]


@pytest.mark.long
def test_the_copied_examples_run_and_repeat_without_trust(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("GOSSAMER_TRUST", raising=False)
    assert main(["experiment", "examples"]) == 0
    for name in ("base_graph", "decor", "class_weights"):
        assert main(["run", f"examples/rules/{name}.toml", "--out", name, "--min-accuracy", "0.85"]) == 0
        assert main(["run", f"{name}/experiment.toml", "--out", f"{name}-again", "--equal-to", name]) == 0

    study = Path("studies/class_weights.toml")
    study.write_text(study.read_text("utf-8").replace("[1, 2, 3, 4, 5]", "[1]"), "utf-8")
    assert main(["study", str(study), "--out", "study", "--jobs", "1"]) == 0
    rows = csv.DictReader(Path("study/table.csv").read_text("utf-8").splitlines())
    found = {(row["case"], row["policy.name"]): float(row["accuracy"]) for row in rows}
    assert len(found) == 6 and min(found.values()) > 0.8
    assert all(found["weighted", policy] != found["plain", policy] for policy in ("gist", "topk"))
