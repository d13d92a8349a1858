"""Runs of the engine torch get baselines, and keep their weights however they end."""

import numpy as np
import pytest

import gossamer as gs
from gossamer.rules import Rules
from gossamer.rules.methods import Metropolis

torch = pytest.importorskip("torch")
from torch import nn  # noqa: E402
from torch.nn import functional  # noqa: E402

from tests.torch_engine import plain  # noqa: E402

pytestmark = pytest.mark.long


def separable(count):
    y = np.arange(count) % 3
    return (4 * np.eye(4)[y] + np.random.default_rng(count).normal(0, 0.1, (count, 4))).astype(np.float32), y


DATA = {"shards": [separable(30), separable(33)], "test": separable(9), "validation": 0.0}


def smooth(*more):
    return nn.Sequential(nn.Linear(4, 6), nn.GELU(), *more, nn.Linear(6, 3))


def run(folder, model, *, show=False, options=None, **tables):
    return gs.run(plain.experiment(model, DATA, **tables), out=folder, show=show, **{"threads": 1, **(options or {})})


def with_baselines(folder, model, **tables):
    return run(folder, model, show=True, options={"references": True}, train={"local_steps": 10}, **tables)


class Rotated(Rules):
    """Only its loss and its prediction together give the right answers."""

    def loss(self, model, x, y):
        return functional.cross_entropy(model(x), (y + 1) % 3)

    def predict(self, model, x):
        return model(x).roll(-1, 1)


class RotatedSharing(Rotated):
    def share(self):
        self.pack(1.0, {"bias": self.model[0].bias})
        self.send(0)

    def merge(self):
        self.model[0].bias.data = self.message(0)["bias"]


class Peeking(Metropolis):
    def begin_round(self):
        self.width = len(self.model[0].bias)


@pytest.mark.parametrize(
    "tables",
    [{}, {"policy": RotatedSharing}, {"schedule": Rotated}, {"policy": Peeking}],
    ids=["module", "policy", "schedule", "no loss"],
)
def test_the_baselines_learn_with_the_classs_loss_and_prediction(tables, tmp_path):
    found = with_baselines(tmp_path, smooth, **tables).references
    assert found == {"constant": pytest.approx(1 / 3), "alone": 1, "pooled": 1}


def test_different_architectures_have_no_pooled_baseline(tmp_path, capsys):
    found = with_baselines(tmp_path, [smooth, lambda: smooth(nn.Linear(6, 6))], policy="local").references
    assert found["alone"] == 1 and "pooled" not in found
    assert "no pooled baseline, because the nodes have different architectures" in "".join(capsys.readouterr())


class Told(Metropolis):
    scale = 0.0

    def heard(self, place, field):
        self.scale = 1.0

    def predict(self, model, x):
        return self.scale * model(x)


def test_a_prediction_that_needs_messages_has_no_baselines(tmp_path, capsys):
    assert with_baselines(tmp_path, smooth, policy=Told).references.keys() == {"constant"}
    assert "without messages, the `loss` and `predict` of Told give one answer" in "".join(capsys.readouterr())


def test_resuming_a_finished_run_scores_with_the_classs_prediction(tmp_path):
    tables = {"schedule": Rotated, "train": {"local_steps": 20}}
    first = run(tmp_path, smooth, **tables)
    again = run(tmp_path, smooth, options={"resume": True}, **tables)
    assert again.info["classes"] == first.info["classes"]
    assert again.predict(DATA["test"][0], 0).tolist() == DATA["test"][1].tolist()


def test_a_longer_run_has_the_threads_and_the_bits_of_a_whole_one(tmp_path):
    whole = run(tmp_path / "whole", smooth, schedule=Rotated, experiment={"rounds": 3}, options={"threads": 3})
    run(tmp_path / "parts", smooth, schedule=Rotated, options={"threads": 3})
    options = {"resume": True, "threads": None}
    longer = run(tmp_path / "parts", smooth, schedule=Rotated, experiment={"rounds": 3}, options=options)
    assert longer.info["facts"]["threads"] == 3
    np.testing.assert_array_equal(longer.weights(), whole.weights())


class Failing(Rotated):
    def begin_round(self):
        assert self.round < 2


def test_a_mistake_keeps_the_last_whole_round(tmp_path):
    with pytest.raises(gs.GossamerError, match="assert self.round < 2"):
        run(tmp_path / "failed", smooth, schedule=Failing, experiment={"rounds": 3})
    expected = run(tmp_path / "short", smooth, schedule=Rotated)
    np.testing.assert_array_equal(gs.load(tmp_path / "failed").weights(), expected.weights())


def test_free_nodes_that_stop_at_a_target_keep_their_weights(tmp_path):
    head, options = {"rounds": 30, "pace": "free"}, {"stop_at": 0.9, "engine": "torch"}
    found = run(tmp_path, [4, 6, 3], experiment=head, options=options)
    assert found.rounds < 30 and found.weights() is not None


def test_a_node_that_misses_the_last_round_is_scored_with_the_prediction(tmp_path):
    head, churn = {"rounds": 3, "eval_every": 3}, {"leave": [{"node": 1, "from": 2, "to": 3}]}
    found = run(tmp_path, smooth, schedule=Rotated, experiment=head, churn=churn, train={"local_steps": 20})
    assert found.final_score.tolist() == [1, 1]
