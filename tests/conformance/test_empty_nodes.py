"""Nodes without samples only listen, with the same bits in every place."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer import twin_sim
from gossamer.cli import main
from gossamer.errors import ExperimentError
from tests.conformance.test_equal import assert_equal_everywhere, prepare

Y = np.arange(61) % 2
X = (np.random.default_rng(0).normal(size=(61, 4)) + 4 * Y[:, None]).astype(np.float32)


def with_empty_nodes(folder: Path, **sections: dict[str, Any]) -> dict[str, Any]:
    """Return an experiment in which the nodes 0 to 4 have 20, 0, 20, 1 and 0 samples."""
    node = np.repeat([0, 2, 3, 0], [20, 20, 1, 20])
    np.savez(folder / "data.npz", x=X, y=Y, node=node, split=np.repeat(["train", "test"], [41, 20]))
    tables: dict[str, Any] = {
        "experiment": {"name": "empty", "seed": 3, "nodes": 5, "rounds": 3},
        "data": {"file": "data.npz", "partition": "nodes", "group": "node", "split": "split"},
        "model": {"layers": [4, 6, 2]},
        "train": {"batch": 4, "local_steps": 3, "lr": 0.2},
        "policy": {"name": "dpsgd"},
        "topology": {"kind": "full"},
    }
    return tables | {name: tables.get(name, {}) | table for name, table in sections.items()}


GIST = {"name": "gist", "threshold": 1, "error_feedback": True, "bits": 8}
CASES: dict[str, dict[str, Any]] = {
    "gist": {"policy": GIST, "schedule": {"policy": "adastair"}, "link": {"loss": 0.2}},
    "verified": {"policy": GIST | {"success": "verified", "merge_momentum": 0.3}, "churn": {"away": 0.2}},
    "robust": {"policy": {"robust": "median"}, "data": {"common_validation": 4}},
    "frugal": {"boards": {"groups": [{"nodes": "0-1", "frugal": True}]}},
    "regression": {"model": {"layers": [4, 1]}, "train": {"task": "regression"}},
    **{name: {"policy": {"name": name}} for name in ("gossipfl", "epidemic", "topk", "fedavg", "local")},
    **{name: {"policy": {"name": name}} for name in ("fedprox", "push_sum")},
}


@pytest.mark.long
@pytest.mark.slow(after=10)
@pytest.mark.parametrize("case", CASES)
def test_numpy_native_and_host_agree(case: str, tmp_path: Path) -> None:
    assert_equal_everywhere(with_empty_nodes(tmp_path, **CASES[case]), tmp_path)


def test_an_empty_node_takes_the_mean_of_its_neighbours(tmp_path: Path) -> None:
    starts = np.random.default_rng(1).uniform(-1, 1, (44, 5)).astype(np.float32)
    np.save(tmp_path / "starts.npy", starts)
    tables = with_empty_nodes(tmp_path, model={"node_weights": "starts.npy"}, train={"lr": 1e-30}, policy={"bits": 32})
    with twin_sim.open_place(prepare(tables, tmp_path), "sim", "numpy", tmp_path) as place:
        place.start(0)
        rows = place.round(0)
        np.testing.assert_allclose(place.weights()[:, 1], starts[:, [0, 2, 3]].mean(axis=1), atol=1e-6)
    assert [row["frames_sent"] for row in rows] == [4, 0, 4, 4, 0]
    assert np.isnan([rows[1]["train_loss"], rows[1]["val_loss"]]).all()


@pytest.mark.parametrize("policy", ["choco", "segmented_gossip"])
def test_a_policy_that_needs_every_node_to_send_is_refused(policy: str, tmp_path: Path) -> None:
    with pytest.raises(ExperimentError, match="policy.name.*nodes 1, 4"):
        prepare(with_empty_nodes(tmp_path, policy={"name": policy}), tmp_path)


def test_nodes_that_are_cut_off_are_named(tmp_path: Path) -> None:
    tables = with_empty_nodes(tmp_path, experiment={"nodes": 6}, topology={"kind": "line"})
    empty, unreached, groups = prepare(tables, tmp_path).warnings
    assert "nodes 1, 4-5" in empty and "node 5," in unreached and "2 groups" in groups


@pytest.mark.long
@pytest.mark.filterwarnings("error::RuntimeWarning")
@pytest.mark.parametrize("pace", ["lockstep", "free"])
def test_one_teacher_is_enough_for_a_whole_run(pace: str, tmp_path: Path) -> None:
    tables = with_empty_nodes(tmp_path, experiment={"nodes": 3, "rounds": 8, "pace": pace})
    tables["data"] = {"shards": [([], []), (X[:40], Y[:40]), (X[:0], Y[:0])], "test": (X[40:], Y[40:])}
    tables |= {"boards": [{"module": "n8"}], "metrics": {"built_in": ["local_test"]}}
    if pace == "free":
        with pytest.raises(ExperimentError, match=r"experiment\.pace.*nodes 0, 2.*round_every_s"):
            gs.check(tables)
        assert gs.check(tables | {"time": {"wait_messages": 1, "wait_s": 5.0}})
        tables["time"] = {"round_every_s": 1.0}
    run = gs.run(tables, out=tmp_path / "run", show=False)
    assert run.final_accuracy.min() > 0.9
    (empty,) = run.warnings
    assert "nodes 0, 2" in empty
    assert main(["report", str(run.folder)]) == 0
    assert (
        main(["experiment", "data", "show", str(run.folder / "experiment.toml"), "-o", str(tmp_path / "d.html")]) == 0
    )
