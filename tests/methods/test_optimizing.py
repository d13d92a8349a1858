"""The optimization methods follow their papers' equations, and do what they were made for."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from tests.methods.tiny import KITE, RATE, Trace, assert_close, metropolis, run

W, ONE = metropolis(KITE), np.eye(5)
STEPS = {"local_steps": 3}
WITH_AND_WITHOUT_DECAY = pytest.mark.parametrize("decay", [0.0, 0.2])


def test_fedprox_adds_the_proximal_term_and_stays_closer(tmp_path: Path) -> None:
    trace = run(tmp_path, "fedprox", train=STEPS, policy={"mu": 2.0})
    for start, found in zip(trace.x, trace.x[1:], strict=False):
        x = plain = start
        for _ in range(3):
            x, plain = x - RATE * (trace.gradient(x) + 2.0 * (x - start)), trace.step(plain)
        assert_close(found, W @ x)
        assert np.linalg.norm(found - W @ start) < 0.7 * np.linalg.norm(W @ (plain - start))


@WITH_AND_WITHOUT_DECAY
def test_dfedavgm_restarts_its_momentum_in_every_round(decay: float, tmp_path: Path) -> None:
    trace = run(tmp_path, "dfedavgm", train=STEPS | {"weight_decay": decay}, policy={"theta": 0.8})
    for start, found in zip(trace.x, trace.x[1:], strict=False):
        y = before = start
        for _ in range(3):
            y, before = trace.step(y) + 0.8 * (y - before), y
        assert_close(found, W @ y)


def test_dfedsam_steps_along_the_gradient_of_a_point_uphill(tmp_path: Path) -> None:
    trace = run(tmp_path, "dfedsam", train=STEPS, policy={"rho": 0.3})
    for x, found in zip(trace.x, trace.x[1:], strict=False):
        for _ in range(3):
            g = trace.gradient(x)
            x = x - RATE * trace.gradient(x + 0.3 * g / np.linalg.norm(g, axis=1, keepdims=True))
        assert_close(found, W @ x)


@pytest.mark.parametrize("steps", [1, 2])
def test_quasi_global_momentum_follows_the_averaged_models(steps: int, tmp_path: Path) -> None:
    trace = run(tmp_path, "quasi_global", train={"local_steps": steps}, policy={"beta": 0.8, "mu": 0.6})
    x, momentum = trace.x[0], 0.0
    for found in trace.x[1:]:
        y = x
        for _ in range(steps):
            y = y - RATE * (0.8 * momentum + trace.gradient(y))
        x, momentum = W @ y, 0.6 * momentum + 0.4 * (x - W @ y) / (RATE * steps)
        assert_close(found, x)


def test_d2_follows_its_recursion(tmp_path: Path) -> None:
    trace, mixing = run(tmp_path, "d2"), (W + ONE) / 2
    before, x = trace.x[0], mixing @ trace.step(trace.x[0])
    for found in trace.x[1:]:
        assert_close(found, x)
        before, x = x, mixing @ (2 * x - before - RATE * (trace.gradient(x) - trace.gradient(before)))


@WITH_AND_WITHOUT_DECAY
def test_gradient_tracking_follows_its_recursion(decay: float, tmp_path: Path) -> None:
    trace = run(tmp_path, "gradient_tracking", train={"weight_decay": decay})
    x, tracker = trace.x[0], trace.gradient(trace.x[0])
    for found in trace.x[1:]:
        before, x = x, W @ x - RATE * tracker
        tracker = W @ tracker + trace.gradient(x) - trace.gradient(before)
        assert_close(found, x)


@WITH_AND_WITHOUT_DECAY
def test_beer_follows_its_recursion(decay: float, tmp_path: Path) -> None:
    def compress(rows: np.ndarray) -> np.ndarray:
        scale = np.abs(rows).max(axis=1, keepdims=True) / 7
        return np.rint(rows / scale) * scale

    trace = run(tmp_path, "beer", train={"weight_decay": decay}, policy={"bits": 4, "gamma": 0.6})
    x, v = trace.x[0], trace.gradient(trace.x[0])
    h, u = np.zeros_like(x), compress(v)  # the paper starts u at 0, and sends the first v one round later
    for found in trace.x[1:]:
        before, x = x, x + 0.6 * (W - ONE) @ h - RATE * v
        h = h + compress(x - h)
        v = v + 0.6 * (W - ONE) @ u + trace.gradient(x) - trace.gradient(before)
        u = u + compress(v - u)
        assert_close(found, x)


def distance_from_optimum(trace: Trace) -> float:
    """Return the largest norm of the global gradient at any node's last model."""
    return max(np.linalg.norm(trace.gradient(np.tile(w, (5, 1))).mean(axis=0)) for w in trace.x[-1])


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "bits", "is_exact"),
    [("dpsgd", 32, False), ("d2", 32, True), ("gradient_tracking", 32, True), ("beer", 4, True)],
)
def test_differing_data_leave_no_bias(name: str, bits: int, is_exact: bool, tmp_path: Path) -> None:
    trace = run(tmp_path, name, experiment={"rounds": 120, "eval_every": 120}, train={"lr": 0.5}, policy={"bits": bits})
    distance = distance_from_optimum(trace)
    assert distance < 1e-3 if is_exact else distance > 0.05


def test_relay_sum_averages_all_models_delayed_by_their_distance(tmp_path: Path) -> None:
    links = [[0, 1], [1, 2], [1, 3], [3, 4]]
    hops = [[0, 1, 2, 2, 3], [1, 0, 1, 1, 2], [2, 1, 0, 2, 3], [2, 1, 2, 0, 1], [3, 2, 3, 1, 0]]
    trace = run(tmp_path, "relay_sum", topology={"kind": "file", "links": links})
    stepped = [trace.step(x) for x in trace.x]
    for t, found in enumerate(trace.x[1:]):
        for node, delays in enumerate(np.maximum(np.array(hops) - 1, 0)):
            arrived = [stepped[t - delay][other] for other, delay in enumerate(delays) if delay <= t]
            assert_close(found[node], np.mean(arrived, axis=0))


def assert_push_sum(trace: Trace, pushes: list[np.ndarray]) -> None:
    """Compare with the paper's form, which keeps numerators and masses. `pushes` are column-stochastic."""
    x, mass = trace.x[0], np.ones((5, 1))
    for mixing, found in zip(pushes, trace.x[1:], strict=True):
        x, mass = mixing @ (x - RATE * trace.gradient(x / mass)), mixing @ mass
        assert_close(found, x / mass)


@WITH_AND_WITHOUT_DECAY
def test_push_sum_corrects_for_the_unequal_masses_of_a_directed_graph(decay: float, tmp_path: Path) -> None:
    arcs = [[0, 1], [1, 2], [2, 3], [3, 4], [4, 0], [0, 2], [0, 3], [1, 3]]
    reaches = ONE.copy()
    reaches[tuple(np.transpose(arcs)[::-1])] = 1
    graph = {"kind": "file", "links": arcs, "directed": True}
    trace = run(tmp_path, "push_sum", train={"weight_decay": decay}, topology=graph)
    assert_push_sum(trace, [reaches / reaches.sum(axis=0)] * 6)
    assert np.ptp(trace.kept["mass"][-1]) > 1


def test_push_sum_on_the_papers_graph(tmp_path: Path) -> None:
    trace = run(tmp_path, "push_sum", topology={"kind": "exponential", "one_peer": True})
    assert_push_sum(trace, [(ONE + np.roll(ONE, hop, axis=0)) / 2 for hop in (1, 2, 4, 1, 2, 4)])


def test_pushes_to_random_peers_conserve_mass_and_the_weighted_sum(tmp_path: Path) -> None:
    trace = run(tmp_path, "push_sum", policy={"pushes": 1})
    mass, total = trace.kept["mass"], trace.x[0].sum(axis=0)
    assert_close(mass.sum(axis=1), 5)
    assert (trace.column("messages_merged").sum(axis=1) == 5).all()
    for x, weights, found in zip(trace.x, mass, trace.x[1:], strict=False):
        total = total - RATE * trace.gradient(x).sum(axis=0)
        assert_close(weights @ found, total)
