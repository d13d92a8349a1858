"""Methods with a personal model beside the shared one follow their papers' equations, and report the personal one."""

from __future__ import annotations

import numpy as np
import pytest

import gossamer as gs
from tests.methods.tiny import KITE, RATE, assert_close, metropolis, run

W = metropolis(KITE)
HEAD = "import numpy as np\nfrom gossamer.rules import *\nfrom gossamer.rules.methods import Metropolis\n"

# Deng, Kamani and Mahdavi, "Adaptive Personalized Federated Learning", 2020, as a first draft.
APFL = """
class Apfl(Metropolis):
    alpha = kept(f32, 0.25, metric=True)
    v = kept(f32, 0.0, "parameters")
    mixed = kept(f32, 0.0, "parameters")
    scored = "mixed"

    def begin_round(self):
        if self.round == 0:
            self.v = self.w.copy()

    def see_gradient(self):
        w, g = self.w.copy(), self.gradient.copy()
        self.w = self.alpha * self.v + (1 - self.alpha) * w
        self.compute()
        by_alpha = np.dot(self.v - w, self.gradient)
        self.v -= self.rate * self.alpha * self.gradient
        self.alpha = np.clip(self.alpha - self.rate * by_alpha, 0, 1)
        self.w, self.gradient = w, g

    def merge(self):
        self.w += sum(self.metropolis_weight(self.field(m)) * (self.message(m) - self.w) for m in range(self.messages))
        self.mixed = self.alpha * self.v + (1 - self.alpha) * self.w
"""
# Dinh, Tran and Nguyen, "Personalized Federated Learning with Moreau Envelopes", 2020, as a first draft.
PFEDME = """
class PFedMe(Metropolis):
    lam, inner, inner_rate = option(f32, 2.0), option(int, 4), option(f32, 0.1)
    theta = kept(f32, 0.0, "parameters")
    scored = "theta"

    def see_gradient(self):
        w = self.w.copy()
        for _ in range(self.inner):
            self.w = self.w - self.inner_rate * (self.gradient + self.lam * (self.w - w))
            self.compute()
        self.theta = self.w
        self.gradient = self.lam * (w - self.theta)
        self.w = w
"""


@pytest.mark.parametrize("decay", [0.0, 0.2])
def test_ditto_pulls_a_personal_model_toward_the_shared_one(decay, tmp_path):
    trace = run(tmp_path, "ditto", train={"local_steps": 3, "weight_decay": decay}, policy={"lam": 0.7})
    w = v = trace.x[0]
    for found in trace.x[1:]:
        start = w
        for _ in range(3):
            w, v = trace.step(w), v - RATE * (trace.gradient(v) + 0.7 * (v - start))
        w = W @ w
        assert_close(found, v)
    assert np.abs(v - w).max() > 0.1


def test_ditto_begins_with_the_weights_of_a_node_that_joins_late(tmp_path):
    trace = run(tmp_path, "ditto", churn={"away": 0.4}, policy={"lam": 0.0})
    present, v = trace.column("present"), trace.x[0]
    assert not present[0].all()
    for found, here in zip(trace.x[1:], present, strict=True):
        v = np.where(here[:, None], trace.step(v), v)
        assert_close(found, v)


def test_a_first_draft_of_apfl_reports_its_mixture(tmp_path):
    (tmp_path / "apfl.py").write_text(HEAD + APFL)
    trace = run(tmp_path, "apfl.py:Apfl", train={"local_steps": 3})
    w, v, alpha = trace.x[0], trace.x[0], np.full((5, 1), 0.25)
    for found in trace.x[1:]:
        for _ in range(3):
            g = trace.gradient(alpha * v + (1 - alpha) * w)
            by_alpha = ((v - w) * g).sum(axis=1, keepdims=True)
            w, v, alpha = trace.step(w), v - RATE * alpha * g, np.clip(alpha - RATE * by_alpha, 0, 1)
        w = W @ w
        assert_close(found, alpha * v + (1 - alpha) * w)
    assert not trace.job.untranslated


def test_a_first_draft_of_pfedme_reports_its_proximal_point(tmp_path):
    (tmp_path / "pfedme.py").write_text(HEAD + PFEDME)
    trace = run(tmp_path, "pfedme.py:PFedMe", train={"local_steps": 2})
    w = trace.x[0]
    for found in trace.x[1:]:
        for _ in range(2):
            theta = w
            for _ in range(4):
                theta = theta - 0.1 * (trace.gradient(theta) + 2.0 * (theta - w))
            w = w - RATE * 2.0 * (w - theta)
        w = W @ w
        assert_close(found, theta)
    assert not trace.job.untranslated


def test_ditto_beats_its_shared_model_on_the_nodes_own_samples(tmp_path):
    def shared(view):
        own = zip(view.local_tests, view.weights_after_merge.T, strict=True)
        return {"shared": [view.evaluate(*test, w)[1] for test, w in own]}

    experiment = {
        "experiment": {"nodes": 8, "rounds": 10, "eval_every": 10},
        "data": {"set": "digits", "partition": "labels"},
        "model": [64, 16, 10],
        "train": {"batch": 16, "local_steps": 5, "lr": 0.2},
        "policy": {"name": "ditto"},
        "topology": {"kind": "ring"},
        "metrics": {"built_in": ["local_test"]},
    }
    found = gs.run(experiment, out=tmp_path / "run", callback=shared, show=False)
    assert found.extra["local_accuracy"][-1].mean() > 0.98 > 0.93 > found.extra["shared"][-1].mean()
    assert not found.warnings
