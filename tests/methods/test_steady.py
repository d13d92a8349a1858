"""Steady, and the defaults that a class can give to the common options."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import numpy as np
import pytest

import gossamer as gs
from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.preparing import prepare
from tests.methods.tiny import RATE, assert_close, experiment, run

STARTER = Path(__file__).parents[2] / "examples/start/digits/gist.toml"
FULL = {"kind": "full"}


@pytest.mark.parametrize("steps", [1, 2])
def test_two_nodes_follow_the_update_rule(steps: int, tmp_path: Path) -> None:
    """The 12 parameters form three pieces, of which the first two take turns."""
    gain, fade, bound = 0.4, 0.1, 0.3
    options = {"pieces": 3, "sends": 1, "gain": gain, "fade": fade, "bound": bound, "bits": 32}
    trace = run(
        tmp_path, "steady", experiment={"nodes": 2}, train={"local_steps": steps}, topology=FULL, policy=options
    )
    x, drift, norms = trace.x[0], np.zeros((2, 12)), []
    for number, found in enumerate(trace.x[1:]):
        for _ in range(steps):
            corrected = trace.gradient(x) - drift
            norms.append(np.linalg.norm(corrected, axis=1, keepdims=True))
            x = x - RATE * corrected * np.minimum(1, bound / norms[-1])
        pull = (x[::-1] - x) / 2 * np.isin(np.arange(12) // 4, (number % 2, 2))
        x, drift = x + pull, (1 - fade) * drift + gain * pull / (RATE * steps)
        assert_close(found, x)
    assert np.min(norms) < bound < np.max(norms), "some steps were clipped, and others were not"


def test_on_a_full_graph_each_node_gets_each_piece_once_and_the_drifts_cancel(tmp_path: Path) -> None:
    trace = run(tmp_path, "steady", topology=FULL, policy={"pieces": 4, "sends": 2, "bits": 32})
    assert (trace.column("messages_merged") == 3).all()
    assert np.abs(trace.kept["drift"]).max() > 0.01
    assert_close(trace.kept["drift"].sum(axis=1), 0)


def test_running_statistics_are_averaged_but_have_no_drift(tmp_path: Path) -> None:
    layers = [{"kind": "dense", "width": 4}, {"kind": "batch_norm"}, {"kind": "dense", "width": 3}]
    sections: dict[str, Any] = {"experiment": {"nodes": 2}, "model": {"input": [1, 1, 3], "layers": layers}}
    trace = run(tmp_path, "steady", topology=FULL, policy={"pieces": 2, "sends": 1, "bits": 32}, **sections)
    statistics = trace.job.experiment.network.statistics
    assert_close(trace.x[-1, 0, statistics], trace.x[-1, 1, statistics])
    drift = trace.kept["drift"][-1, 0]
    assert len(statistics) == 8 and not drift[statistics].any() and drift[statistics[::2] - 1].all()


def test_the_name_implies_8_bits_and_independent_frames_unless_the_experiment_says_otherwise(tmp_path: Path) -> None:
    implied = experiment(tmp_path, "steady")
    assert (implied.policy.bits, implied.policy.frames, implied.warnings()) == (8, "independent", [])
    other = load_experiment(tmp_path / "tiny.toml", ["policy.name=fedprox"]).policy
    assert (other.bits, other.frames) == (32, "independent")
    given = experiment(tmp_path, "steady", policy={"bits": 32, "frames": "joined"}).policy
    assert (given.bits, given.frames) == (32, "joined")


@pytest.mark.parametrize(("pair", "said"), [('"bits", 7', "allowed 32, 16"), ('"fifo", 3', "bits and frames")])
def test_a_wrong_default_of_a_class_is_refused(pair: str, said: str, tmp_path: Path) -> None:
    body = f"    policy_defaults = (({pair}),)\n    def share(self): self.pack(1.0)\n"
    (tmp_path / "mine.py").write_text(f"from gossamer.rules import *\nclass Mine(Rules):\n{body}")
    with pytest.raises(ExperimentError, match=said):
        experiment(tmp_path, "mine.py:Mine")


@pytest.mark.parametrize("partition", ["labels", "shards"])
def test_one_class_per_node_gets_a_warning(partition: str) -> None:
    def warnings(per_node: int) -> tuple[str, ...]:
        options = ["policy.name=steady", "policy.merge_momentum=0", f"data.partition={partition}"]
        return prepare(load_experiment(STARTER, [*options, f"data.{partition}_per_node={per_node}"])).warnings

    (warning,) = warnings(1)
    assert "one class" in warning and "gist" in warning and not warnings(4)


def accuracy_with_two_classes(folder: Path, changes: dict[str, Any]) -> float:
    skewed = {"data.partition": "labels", "data.labels_per_node": 2, "experiment.eval_every": 80}
    return float(gs.run(STARTER, set=skewed | changes, out=folder, show=False, threads=1).final_accuracy.mean())


@pytest.mark.long
def test_the_drift_correction_helps_on_a_lossy_radio(tmp_path: Path) -> None:
    lossy = {"policy.name": "steady", "policy.sends": 3, "policy.merge_momentum": 0.0, "link.loss": 0.2}
    lossy |= {"experiment.rounds": 80, "train.local_steps": 8, "train.lr": 0.5}  # Long rounds make nodes drift.
    corrected = accuracy_with_two_classes(tmp_path / "with", lossy)
    assert corrected > 0.85
    assert corrected > accuracy_with_two_classes(tmp_path / "without", lossy | {"policy.gain": 0.0}) + 0.03


@pytest.mark.long
@pytest.mark.parametrize("deeper", [{}, {"model.layers": [64, 32, 32, 10], "experiment.seed": 21}])
def test_the_starters_gist_learns_with_two_classes_per_node(deeper: dict[str, Any], tmp_path: Path) -> None:
    assert accuracy_with_two_classes(tmp_path / "run", deeper) > 0.93
