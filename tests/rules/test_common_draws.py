"""Draws that depend only on the seed and a key, and the success of weights that rules validate."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest
from scipy import stats

from gossamer import twin_sim
from gossamer.errors import CoreError
from gossamer.rules import RulesError, load
from gossamer.spec import rng
from gossamer.spec.local import split
from tests.conformance.test_equal import first_difference, run
from tests.rules.test_learning import HEAD, METROPOLIS, job_of

DRAWING = """
    noise, odd = scratch(f32, "parameters"), scratch(f32, 3)
    step = scratch(u32)
    one, many, third = kept(u32, metric=True), kept(u32, metric=True), kept(f32, metric=True)
    def begin_round(self):
        self.one = self.common_draw(7) ^ self.common_draw(7, 0)
        self.many = self.common_draw(1, 2, 3, 4, 4294967295, self.round, self.odd)
        self.third = self.odd[2]
    def see_gradient(self):
        for i in range(self.parameters): self.gradient[i] = 0.0
        for place in range(self.peers):
            other = self.peer(place)
            self.common_draw(self.round, self.step, min(self.node, other), max(self.node, other), self.noise)
            for i in range(self.parameters):
                self.gradient[i] += self.noise[i] if self.node < other else -self.noise[i]
        self.step += 1

class Quiet(Rules):
    def share(self): pass
"""
# The node tries a model of zeros, which answers the first class, and then its own weights.
TRYING = """
    held = scratch(f32, "parameters")
    before, zeros, own = kept(f32, metric=True), kept(f32, metric=True), kept(f32, metric=True)
    reported = kept(f32, metric=True)
    def merge(self):
        self.before = self.validated_success
        for i in range(self.parameters):
            self.held[i] = self.w[i]
            self.w[i] = 0.0
        loss = self.validate()
        self.zeros = self.validated_success
        self.reported = self.success
        for i in range(self.parameters): self.w[i] = self.held[i]
        loss = self.validate()
        self.own = self.validated_success
"""


def drawing_job(folder, seed=3):
    schedule = {"policy": "mine.py:Mine"}
    return job_of(folder, DRAWING, experiment={"seed": seed}, policy={"name": "mine.py:Quiet"}, schedule=schedule)


def node_of(folder, rules, seed=1, id=0, round=0):
    (folder / "mine.py").write_text(HEAD + rules)
    node = load("mine.py:Mine", folder).node({}, nodes=4, peers=3, parameters=10, rounds=9, seed=seed, id=id)
    node.begin(round=round)
    node.call("begin_round")
    return node.kept()


def test_a_key_gives_independent_normal_numbers_that_only_the_seed_changes(tmp_path):
    def drawn(key, **where):
        rules = f"    x = kept(f32, 0.0, 20001)\n    def begin_round(self): self.common_draw({key}, self.x)"
        return node_of(tmp_path, rules, **where)["x"]

    x = drawn("1, 2")
    assert np.array_equal(x, drawn("1, 2", id=3, round=5))
    assert stats.kstest(x, "norm").pvalue > 0.01 and len(np.unique(x)) > 19950
    others = [drawn("1, 2", seed=2), drawn("2, 1"), drawn("1, 3"), drawn("3"), drawn("1, 2, 0"), np.roll(x, 1)]
    assert np.abs(np.corrcoef(x, others)[0, 1:]).max() < 0.03


def test_a_draw_is_that_of_the_specification(tmp_path):
    """Philox's first counter word is a quarter of a draw's index."""
    first = [int(word) for word in rng.draws(1, 23, 0, 0, [20, 21])]
    rules = "    x = kept(u32)\n    def begin_round(self): self.x = self.common_draw(5, 9)"
    assert node_of(tmp_path, rules)["x"] == rng.draws(1, 23, *first, 4 * 9 + 2)


@pytest.mark.long
def test_the_noise_of_links_cancels_in_the_mean_and_has_the_same_bits_everywhere(tmp_path):
    moved = []
    for seed in 3, 4:
        with twin_sim.open_place(drawing_job(tmp_path, seed), "sim", "native", tmp_path) as place:
            place.start(0)
            before = place.weights()
            place.round(0)
            moved.append(place.weights() - before)
    assert np.abs(moved[0].mean(axis=1)).max() < 1e-6 and np.abs(moved[0] - moved[1]).mean() > 0.1
    assert moved[0][:, 1:].std() == pytest.approx(0.1 * 2**0.5, rel=0.15)  # two independent steps
    job = drawing_job(tmp_path)
    rows = run(job, "numpy", tmp_path)
    assert all(row["extra"] == rows[1][0]["extra"] != rows[0][0]["extra"] for row in rows[1])
    for place in ("native", "host"):
        assert first_difference(rows, run(job, place, tmp_path)) is None


@pytest.mark.long
@pytest.mark.parametrize("place", ["numpy", "native"])
def test_filling_takes_a_step_for_each_element(place, tmp_path):
    rules = """    x = scratch(f32, 20000)
    def begin_round(self):
        for i in range(1000000): break
        self.common_draw(0, self.x)"""
    with pytest.raises(CoreError, match=r"mine\.py:6.*too many steps"):
        run(job_of(tmp_path, rules), place, tmp_path)


@pytest.mark.long
@pytest.mark.parametrize("task", ["classification", "autoencoder"])
def test_rules_read_the_success_of_the_weights_that_they_validated(task, tmp_path):
    width = 10 if task == "classification" else 32
    changes = {"train": {"task": task, "local_steps": 20}, "model": {"layers": [32, 8, width]}}
    job = job_of(tmp_path, METROPOLIS + TRYING, data={"validation": 0.1}, experiment={"rounds": 1}, **changes)
    rows = run(job, "numpy", tmp_path)
    for row, (_, y) in zip(rows[0], job.shards, strict=True):
        found = row["extra"]
        assert found["before"] == 0 and found["own"] == found["reported"] != found["zeros"]
        if task == "classification":
            held_out = split(3, row["node"], len(y), 100)[0]
            assert found["zeros"] == pytest.approx(np.mean(y[held_out] == 0))
    assert first_difference(rows, run(job, "native", tmp_path)) is None


def loaded(folder: Path, rules: str):
    (folder / "mine.py").write_text(HEAD + "    x = scratch(f32, 4)\n" + rules)
    return load("mine.py:Mine", folder)


@pytest.mark.parametrize(
    ("rules", "said"),
    [
        ("def merge(self): self.common_draw()", "takes"),
        ("def merge(self): self.common_draw(1.5)", "is f32, not u32"),
        ("def merge(self): self.common_draw(1, self.start)", "is read-only"),
        ("def merge(self): y = self.x[0] + f32(self.common_draw(1, self.x))", "side effect"),
        ("def own_weight(self, others): return f32(self.common_draw(1, self.x))", "cannot change fields"),
        ("def merge(self): y = self.validated_success", "is always 0, because merge does not call validate()"),
        ("def see_loss(self, loss): y = self.validated_success", "see_loss cannot use `validated_success`"),
        ("def merge(self): y = self.validated_success + self.validate()", "side effect"),
    ],
    ids=range(8),
)
def test_a_mistake_is_found_before_the_run(rules, said, tmp_path):
    with pytest.raises(RulesError) as caught:
        loaded(tmp_path, f"    {rules}")
    assert said in str(caught.value)


@pytest.mark.parametrize(
    ("lines", "said"),
    [
        (["y = self.common_draw(self.node + self.round)"], "two arguments"),
        (["y = self.common_draw(self.node * self.nodes + self.round, self.round + 1)"], None),
        (["self.w[0] = 0.0", "y = self.validate()", "y = self.success"], "validated_success"),
        (["y = self.trial()", "y = self.success"], "validated_success"),
        (["y = self.success", "y = self.trial()"], None),
        (["y = self.validate()", "y = self.success"], None),
        (["y = self.trial()", "y = self.validated_success - self.success", "y = 1.0 + self.validate()"], None),
    ],
)
def test_likely_mistakes_get_a_warning(lines, said, tmp_path):
    rules = "    def merge(self):\n" + "".join(f"        {line}\n" for line in lines)
    if "trial" in rules:
        rules += "    def trial(self) -> f32:\n        self.w[0] = 0.0\n        return self.validate()"
    assert [said in one.mend for one in loaded(tmp_path, rules).warnings] == ([True] if said else [])
