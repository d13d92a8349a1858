"""Frugal nodes and followed layers: the same bits in every place, and the arithmetic that SPEC.md 6.16 describes."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer import twin_sim
from gossamer.cli import main
from gossamer.record import read_run
from tests.conformance.test_equal import assert_equal_everywhere, combination, prepare
from tests.sim.journals import BAD_LINKS, run_free

CNN = {
    "input": [8, 8, 1],
    "layers": [
        {"kind": "conv", "filters": 4, "kernel": 3, "padding": "same"},
        {"kind": "group_norm", "groups": 2},
        {"kind": "conv", "filters": 4, "kernel": 3, "padding": "same"},
        {"kind": "max_pool", "size": 2},
        {"kind": "dropout", "rate": 0.1},
        {"kind": "dense", "width": 10},
    ],
}


def mixed(bits: int, *groups: dict[str, Any], **sections: dict[str, Any]) -> dict[str, Any]:
    tables = combination("dpsgd", bits, "constant") | {"boards": {"groups": list(groups)}}
    tables["model"] = {"layers": [64, 12, 10]}
    tables["link"] = {"loss": 0.05, "duplication": 0.1, "corruption": 0.02, "mtu_bytes": 257}
    return tables | {name: tables.get(name, {}) | table for name, table in sections.items()}


SOME = {"nodes": "0-3", "frugal": True}
LAST = {"nodes": "0, 4", "last_layers": 1}
CASES = {
    **{f"{bits} bits": mixed(bits, SOME) for bits in (32, 16, 8, 4, 1)},
    "one frame": mixed(8, SOME, link={"mtu_bytes": 2000}),
    "options": mixed(2, SOME, policy={"fifo": 2, "own_weight": 0.3, "error_feedback": True}, churn={"away": 0.2}),
    "rejected halfway": mixed(
        32, SOME, faults={"liars": 2, "lie": "noise", "lie_factor": 1.0}, policy={"max_norm": 12}
    ),
    "diverging": mixed(8, SOME, train={"lr": 1e14}),
    "followers": mixed(8, LAST, {"nodes": "1", "frugal": True}, train={"optimizer": "adam", "lr": 0.01}),
    "among trainers": mixed(
        16,
        LAST | {"merge_among": "trainers"},
        {"nodes": "1", "last_layers": 3, "recompute": True},
        {"nodes": "2-3", "merge_among": "trainers"},
        {"recompute": True},
        model=CNN,
        train={"momentum": 0.5, "weight_decay": 0.01, "lr": 0.05, "local_steps": 2, "batch": 4},
        experiment={"rounds": 3, "eval_every": 3},
    ),
}


@pytest.mark.long
@pytest.mark.slow(after=3)
@pytest.mark.parametrize("case", CASES)
def test_numpy_native_and_host_agree(case: str, tmp_path: Path) -> None:
    assert_equal_everywhere(CASES[case], tmp_path)


@pytest.mark.long
@pytest.mark.realtime
def test_a_free_run_of_processes_is_replayed(tmp_path: Path) -> None:
    groups = 'boards.groups=[{nodes = "0-2", frugal = true}, {nodes = "3", last_layers = 1}]'
    policy = "policy.name=dpsgd", "experiment.rounds=8"
    folder = run_free(tmp_path / "run", *BAD_LINKS, *policy, groups)
    assert read_run(folder).columns["messages_merged"][:, :4].sum() > 0
    assert main(["experiment", "replay", str(folder)]) == 0


# --- expected values, worked out here ---------------------------------------------------------------------------------

FIRST_LAYER = 65 * 12
STARTS = np.random.default_rng(5).uniform(-0.2, 0.2, (FIRST_LAYER + 13 * 10, 3)).astype(np.float32)


def one_round(folder: Path, *groups: dict[str, Any], **sections: dict[str, Any]) -> tuple[np.ndarray, list[Any]]:
    """Return the weights [P, 3] and the rows of nodes on a line, which begin with STARTS and by default stay there."""
    np.save(folder / "starts.npy", STARTS)
    tables = mixed(32, *groups, experiment={"nodes": 3, "rounds": 1}, model={"node_weights": "starts.npy"})
    tables |= {"train": {"batch": 4, "local_steps": 2, "lr": 1e-30}, "topology": {"kind": "line"}, "link": {}}
    tables |= {name: tables.get(name, {}) | table for name, table in sections.items()}
    with twin_sim.open_place(prepare(tables, folder), "sim", "numpy", folder) as place:
        place.start(0)
        rows = place.round(0)
        return place.weights(), rows


def test_a_frugal_node_ends_with_the_plain_mean(tmp_path: Path) -> None:
    """Node 2 is not frugal, and gives its neighbour the Metropolis weight 1/3."""
    weights, _ = one_round(tmp_path, {"nodes": "0-1", "last_layers": 2})
    a, b, c = STARTS.T
    np.testing.assert_allclose(weights.T, [(a + b) / 2, (a + b + c) / 3, (b + 2 * c) / 3], atol=1e-7)


def test_among_trainers_only_their_values_count(tmp_path: Path) -> None:
    trainers = {"merge_among": "trainers"}
    weights, _ = one_round(tmp_path, {"nodes": "0", "last_layers": 2, **trainers}, {"last_layers": 1, **trainers})
    a, b, c = STARTS.T
    np.testing.assert_allclose(weights[:FIRST_LAYER].T, np.array([a, a, c])[:, :FIRST_LAYER], atol=1e-7)
    np.testing.assert_allclose(weights[FIRST_LAYER:, 1], ((a + b + c) / 3)[FIRST_LAYER:], atol=1e-7)


def test_training_leaves_followed_layers_alone(tmp_path: Path) -> None:
    train = {"lr": 0.1, "weight_decay": 0.1}
    weights, _ = one_round(tmp_path, {"last_layers": 1}, train=train, policy={"max_norm": 1e-6})
    assert (weights[:FIRST_LAYER] == STARTS[:FIRST_LAYER]).all()
    assert (weights[FIRST_LAYER:] != STARTS[FIRST_LAYER:]).all()


def test_frames_are_merged_until_the_norm_exceeds_the_limit(tmp_path: Path) -> None:
    """The first frame has (1024 - 38 - 16) // 4 values, whose norm is about 1.8; with the second it is about 2.5."""
    weights, rows = one_round(
        tmp_path, {"last_layers": 2}, policy={"max_norm": 2.2, "frames": "joined"}, link={"mtu_bytes": 1024}
    )
    np.testing.assert_allclose(weights[:242, 0], STARTS[:242, :2].mean(axis=1), atol=1e-7)
    assert (weights[242:, 0] == STARTS[242:, 0]).all()
    assert [(row["messages_merged"], row["messages_rejected"]) for row in rows] == [(0, 1), (0, 2), (0, 1)]


def test_a_frugal_node_that_diverges_takes_its_neighbours_weights(tmp_path: Path) -> None:
    """The others diverge too, but have a copy to go back to."""
    train = {"lr": 3e38, "local_steps": 4}
    weights, rows = one_round(tmp_path, {"nodes": "1", "last_layers": 2}, train=train)
    assert [(row["diverged"], row["frames_sent"] > 0) for row in rows] == [(1, True), (1, False), (1, True)]
    np.testing.assert_allclose(weights[:, 1], STARTS[:, [0, 2]].mean(axis=1), atol=1e-7)
