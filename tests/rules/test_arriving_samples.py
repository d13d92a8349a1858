"""Rounds in which rules lower `samples`."""

from __future__ import annotations

import math
from dataclasses import replace

import numpy as np
import pytest

from gossamer import twin_sim
from gossamer.errors import ExperimentError
from gossamer.experiment.rules_plan import rules_warnings
from gossamer.rules import RulesError, load
from gossamer.spec.local import split
from tests.conformance.test_equal import PLACES, first_difference, prepare, run
from tests.conformance.test_frugal import mixed
from tests.experiment.test_mixed_boards import DEEP
from tests.messages import mentions
from tests.rules.test_learning import HEAD, METROPOLIS, crcs, job_of, rows_of, tables
from tests.rules.test_losses import PRIVATE, scheduled

EPOCHS = {"batch": 4, "local_epochs": 1, "lr": 0.1}
ARRIVING = """
    seen = kept(u32, metric=True)
    def begin_round(self):
        self.samples = 1000000 if self.round == 2 else 5 * ((self.round + self.node) % 4)
    def see_loss(self, loss): self.seen = self.samples
"""
HALVING = """
class Halving(Rules):
    def begin_round(self): self.samples = self.samples // 2 + 1
"""


def arriving_job(folder, policy=None, **changes):
    (folder / "mine.py").write_text(HEAD + ARRIVING + HALVING + METROPOLIS)
    changes["experiment"] = {"rounds": 4, **changes.get("experiment", {})}
    data = {"set": "digits", "validation": 0.3}
    options = tables(data=data, model={"layers": [64, 10]}, schedule={"policy": "mine.py:Mine"}, **changes)
    return prepare(options | {"policy": policy or {"name": "dpsgd"}, "train": EPOCHS}, folder)


def fixed(count):
    return f"    def begin_round(self): self.samples = {count}"


@pytest.mark.long
def test_a_node_trains_on_exactly_the_first_samples_of_its_shard(tmp_path):
    """With half of the shard held out, the split has moved many early samples to the back."""
    job = scheduled(tmp_path, fixed(8), "local", data={"validation": 0.5}, experiment={"nodes": 1, "rounds": 1})
    x, y = job.shards[0]
    training = split(3, 0, len(y), 500)[1]
    first = np.sort(training)[:8]
    assert set(first) != set(training[:8])

    def ends_with(changed):
        labels = y.copy()
        labels[changed] = (labels[changed] + 1) % 10
        return crcs(run(replace(job, shards=[(x, labels)]), "numpy", tmp_path))

    plain = ends_with([])
    assert ends_with(np.setdiff1d(training, first)) == plain
    assert all(ends_with([sample]) != plain for sample in first)


@pytest.mark.long
def test_more_samples_than_the_shard_has_change_no_bit(tmp_path):
    plain = rows_of(tmp_path, "", policy={"name": "fedavg"})
    assert crcs(run(scheduled(tmp_path, fixed(100000), "fedavg"), "numpy", tmp_path)) == crcs(plain)


@pytest.mark.long
def test_a_server_weighs_by_the_samples_that_have_arrived(tmp_path):
    def weights(policy):
        job = scheduled(tmp_path, fixed("3 * self.node"), policy)
        with twin_sim.open_place(job, "sim", "numpy", tmp_path) as place:
            place.start(0)
            return place.round(0), place.weights()

    (_, alone), (rows, merged) = weights("local"), weights("fedavg")
    assert np.allclose(merged, np.average(alone, axis=1, weights=[0, 3, 6, 9])[:, None], atol=1e-6)
    assert (rows[0]["frames_sent"], rows[0]["val_count"], rows[0]["extra"]["local_steps"]) == (0, 0, 0)
    assert math.isnan(rows[0]["train_loss"]) and rows[1]["frames_sent"] and rows[1]["val_count"]


POLICIES = [
    {"name": "dpsgd"},
    {"name": "fedavg"},
    {"name": "segmented_gossip"},
    {"name": "gist", "score": "hutchinson", "success": "verified", "threshold": 1},
    {"name": "mine.py:Halving"},
]


@pytest.mark.long
@pytest.mark.parametrize("policy", POLICIES, ids=lambda policy: policy["name"])
def test_every_place_takes_the_same_samples_and_epochs_follow_them(policy, tmp_path):
    job = arriving_job(tmp_path, policy)
    rows = run(job, "numpy", tmp_path)
    for number, own in enumerate(rows):
        for row, (_, y) in zip(own, job.shards, strict=True):
            count = len(y) - len(y) * 3 // 10 if number == 2 else 5 * ((number + row["node"]) % 4)
            count = min(count, count // 2 + 1) if "Halving" in policy["name"] else count
            assert row["extra"]["local_steps"] == math.ceil(count / 4)
            assert not count or row["extra"]["seen"] == count
    for place in ("native", "host"):
        assert first_difference(rows, run(job, place, tmp_path)) is None


@pytest.mark.long
@pytest.mark.parametrize("name", ["numpy", "native"])
def test_a_run_that_was_cut_goes_on(name, tmp_path):
    job, rows = arriving_job(tmp_path), []
    for first in 0, 2:
        with twin_sim.open_place(job, *PLACES[name], tmp_path / "cut", threads=1) as place:
            assert place.start(first) == first
            rows += [place.round(number) for number in (first, first + 1)]
            place.save()
    assert first_difference(run(job, "numpy", tmp_path), rows) is None


@pytest.mark.long
def test_a_free_node_is_charged_for_the_samples_that_it_had(tmp_path):
    job = arriving_job(tmp_path, {"name": "local"}, experiment={"pace": "free"}, time={"checkpoint_every": 0})
    rows = run(job, "native", tmp_path)
    took_s = np.diff([0] + [own[1]["at_s"] for own in rows])
    assert [own[1]["extra"]["local_steps"] for own in rows] == [2, 3, job.local_steps[1], 0]
    assert took_s[2] > 2 * took_s[1]


@pytest.mark.parametrize(
    ("rules", "changes", "words"),
    [
        (fixed(5), PRIVATE, ("schedule.policy", "sets samples", "epsilon")),
        (fixed("u32(self.validate())"), {"policy": {"name": "dp_gaussian"}}, ("`validate`", "DpGaussian")),
    ],
)
def test_samples_that_would_void_a_privacy_figure_are_refused(rules, changes, words, tmp_path):
    with pytest.raises(ExperimentError) as caught:
        scheduled(tmp_path, rules, **changes)
    assert mentions(str(caught.value), *words)
    scheduled(tmp_path, fixed("self.round"), "dp_gaussian")


def test_epochs_are_refused_where_rules_choose_both_samples_and_steps(tmp_path):
    rules = fixed(5) + "; self.local_steps = 1"
    job_of(tmp_path, rules)
    with pytest.raises(ExperimentError, match="train.local_epochs.*also sets local_steps"):
        prepare(tables() | {"train": EPOCHS}, tmp_path)


@pytest.mark.parametrize(
    ("count", "policy", "warns"),
    [
        ("self.round", "choco", True),
        ("0", "gradient_tracking", True),
        ("self.round", "dpsgd", False),
        ("max(1, self.round)", "choco", False),
        ("5 * self.round + 5", "choco", False),
    ],
)
def test_a_policy_that_needs_every_node_warns_of_rounds_without_samples(count, policy, warns, tmp_path):
    job = scheduled(tmp_path, fixed(count), policy)
    assert any("needs every node to send" in warning for warning in rules_warnings(job.experiment)) == warns


@pytest.mark.long
def test_a_small_board_does_not_become_frugal(tmp_path):
    (tmp_path / "mine.py").write_text(HEAD + fixed(5))
    options = mixed(8, {"ram": "8k"}, model=DEEP) | {"schedule": {"policy": "mine.py:Mine"}}
    job = prepare(options, tmp_path)
    assert job.roles.of(0).describe(job.experiment.network) == "standard, recomputing"


def test_only_begin_round_sets_the_samples(tmp_path):
    (tmp_path / "late.py").write_text(HEAD + "    def share(self): self.samples = 1")
    with pytest.raises(RulesError, match="set samples; begin_round can"):
        load("late.py:Mine", tmp_path)
