"""Attacks, defences, and noise."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import Any

import mpmath
import numpy as np
import pytest

import gossamer as gs
from gossamer.errors import GossamerError
from gossamer.rules.methods import epsilon
from gossamer.spec.robust import liars
from gossamer.spec.settings import Settings
from tests.methods.tiny import KITE, Trace, assert_close, experiment, metropolis, run

SEVEN = {"experiment": {"nodes": 7, "rounds": 4}, "topology": {"kind": "full"}, "faults": {"liars": 2}}


def honest_in(trace: Trace) -> np.ndarray:
    return ~liars(Settings.from_words(trace.job.config))


def alie(models: np.ndarray) -> np.ndarray:
    return models.mean(axis=0) - 1.5 * models.std(axis=0, ddof=1)


def ipm(models: np.ndarray) -> np.ndarray:
    return -1.5 * models.mean(axis=0)


def clipped(own: np.ndarray, others: np.ndarray, radius: float | None = None) -> np.ndarray:
    distances = np.linalg.norm(others - own, axis=1, keepdims=True)
    return own + ((others - own) * np.minimum(1, (radius or np.sort(distances, 0)[-3]) / distances)).sum(axis=0) / 7


def krum(own: np.ndarray, others: np.ndarray, keep: int = 1) -> np.ndarray:
    models = np.vstack([own, others])
    squares = np.sort(((models[:, None] - models) ** 2).sum(axis=2))
    return models[np.argsort(squares[:, 1 : 1 + 7 - 2 - 2].sum(axis=1))[:keep]].mean(axis=0)


@pytest.mark.long(after=2)
@pytest.mark.parametrize(
    ("name", "options", "attack", "aggregate"),
    [
        ("clipped_gossip", {"suspects": 2}, ipm, clipped),
        ("clipped_gossip", {"radius": 0.2}, alie, lambda *models: clipped(*models, radius=0.2)),
        ("krum", {"suspects": 2}, alie, krum),
        ("krum", {"suspects": 2, "keep": 3}, ipm, lambda *models: krum(*models, keep=3)),
    ],
)
def test_defences_follow_their_definitions(
    name: str, options: dict[str, Any], attack: Any, aggregate: Any, tmp_path: Path
) -> None:
    strength = {"z": -1.5} if attack is alie else {"epsilon": 1.5}
    faults = {"liars": 2, "attack": attack.__name__, "attack_options": strength}
    trace = run(tmp_path, name, policy=options, **SEVEN | {"faults": faults})
    honest = honest_in(trace)
    for x, found in zip(trace.x, trace.x[1:], strict=False):
        for node in np.flatnonzero(honest):
            sent = trace.step(x)
            sent[~honest] = attack(sent[honest & (np.arange(7) != node)])
            assert_close(found[node], aggregate(sent[node], np.delete(sent, node, axis=0)))


@pytest.mark.parametrize("name", ["clipped_gossip", "krum"])
def test_a_defence_needs_room_for_two_models_and_little_more(name: str, tmp_path: Path) -> None:
    plan = experiment(tmp_path, name, model={"layers": [3, 1000, 3]}, **SEVEN).own_plan("policy")
    assert plan.kept + plan.scratch < 2 * 4 * 7003 + 1000


@pytest.mark.long
@pytest.mark.parametrize("name", ["clipped_gossip", "krum"])
def test_a_defence_bounds_what_liars_can_do(name: str, tmp_path: Path) -> None:
    def largest_weight(policy: str, **options: int) -> float:
        trace = run(
            tmp_path, policy, policy=options, **SEVEN | {"faults": {"liars": 2, "lie": "noise", "lie_factor": 200.0}}
        )
        return float(np.abs(trace.x[-1, honest_in(trace)]).max())

    assert largest_weight(name, suspects=2) < 2 and largest_weight("dpsgd") > 20


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "options", "sections"),
    [
        ("krum", {"keep": 5}, {"link": {"loss": 0.4}}),
        ("krum", {"keep": 5}, {"churn": {"away": 0.4}}),
        ("krum", {"keep": 1}, {"link": {"loss": 0.6}}),
        ("clipped_gossip", {}, {"link": {"loss": 0.5}}),
    ],
)
def test_a_defence_holds_when_messages_are_missing(
    name: str, options: dict[str, Any], sections: dict[str, Any], tmp_path: Path
) -> None:
    faults = {"liars": 2, "lie": "flip", "lie_factor": 100.0}
    settings = SEVEN | sections | {"experiment": {"nodes": 7, "rounds": 12}, "faults": faults}
    trace = run(tmp_path, name, policy={"suspects": 2, **options}, **settings)
    assert np.abs(trace.x[:, honest_in(trace)]).max() < 3


@pytest.mark.long
def test_updates_are_clipped(tmp_path: Path) -> None:
    trace = run(tmp_path, "dp_gaussian", policy={"bound": 0.2, "noise": 0.0})
    norms = np.array([np.linalg.norm(trace.step(x) - x, axis=1, keepdims=True) for x in trace.x])
    assert norms.min() < 0.2 < norms.max()
    for x, norm, found in zip(trace.x, norms, trace.x[1:], strict=False):
        assert_close(found, metropolis(KITE) @ (x + (trace.step(x) - x) * np.minimum(1, 0.2 / norm)))


@pytest.mark.long
def test_noise_is_gaussian_independent_and_added_also_without_peers(tmp_path: Path) -> None:
    links = [(1, 2), (2, 3), (3, 4)]
    settings = {"experiment": {"rounds": 25}, "topology": {"kind": "file", "links": [list(link) for link in links]}}
    trace = run(tmp_path, "dp_gaussian", policy={"bound": 1e-3, "noise": 100.0}, **settings)
    noise = (np.linalg.solve(metropolis(links), trace.x[1:]) - trace.x[:-1]) / 0.1  # and the update, below 0.01
    assert_close(np.quantile(noise, [0.0228, 0.1587, 0.5, 0.8413, 0.9772]), [-2, -1, 0, 1, 2], 0.2)
    assert_close(noise.std(axis=(0, 2)), 1, 0.2)
    assert np.abs(np.corrcoef(noise.transpose(1, 0, 2).reshape(5, -1)) - np.eye(5)).max() < 0.2
    assert abs(np.corrcoef(noise[1:].ravel(), noise[:-1].ravel())[0, 1]) < 0.1


@pytest.mark.long
def test_epsilon_solves_the_equation_of_the_gaussian_mechanism(tmp_path: Path) -> None:
    """Balle and Wang (2018), theorem 8, for a sensitivity of twice the bound in each round."""
    pytest.importorskip("dp_accounting")
    for noise, rounds, delta in [(20.0, 1, 1e-5), (50.0, 100, 1e-6), (0.5, 30, 1e-5)]:
        found, mu = mpmath.mpf(epsilon(noise, rounds, delta)), 2 * mpmath.sqrt(rounds) / noise
        reached = mpmath.ncdf(mu / 2 - found / mu) - mpmath.exp(found) * mpmath.ncdf(-mu / 2 - found / mu)
        assert float(reached) == pytest.approx(delta, rel=1e-6)
    (warning,) = experiment(tmp_path, "dp_gaussian", policy={"noise": 20.0}, experiment={"rounds": 100}).warnings()
    assert "protects nobody on real boards" in warning and "epsilon = 4.377 at delta = 1e-05" in warning


def test_without_the_accountant_the_warning_names_the_extra(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "dp_accounting", None)
    (warning,) = experiment(tmp_path, "dp_gaussian").warnings()
    assert "protects nobody on real boards" in warning and "extra 'privacy'" in warning
    with pytest.raises(GossamerError, match="0 < delta < 1"):
        epsilon(1.0, 10, delta=0)


@pytest.mark.long
def test_a_fast_liar_has_one_vote(tmp_path: Path) -> None:
    sections = {
        "experiment": {"seed": 1, "nodes": 6, "rounds": 12, "pace": "free"},
        "data": {"set": "breast_cancer"},
        "model": {"layers": [30, 2]},
        "train": {"batch": 8, "local_steps": 20, "lr": 0.01},
        "policy": {"name": "krum", "keep": 5},
        "topology": {"kind": "full"},
        "time": {"spread": 3.0, "checkpoint_every": 0},
        "faults": {"liars": 1, "lie_factor": 100.0},
    }
    for seed in range(1, 4):
        done = gs.run(sections, set={"experiment.seed": seed}, out=tmp_path / str(seed), show=False)
        assert done.columns["messages_merged"].max() > 5 and np.abs(done.weights()).max() < 3
