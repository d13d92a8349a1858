"""Losses that a schedule writes, held against PyTorch's gradients and combined with any policy."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest

from gossamer import preparing, twin_sim
from gossamer.errors import CoreError, ExperimentError, GossamerError
from gossamer.experiment import load_experiment
from gossamer.experiment.rules_plan import rules_warnings
from gossamer.rules import RulesError, load
from gossamer.rules.c.classes import ClassWriter
from gossamer.spec.constants import PHASES
from gossamer.timing import predict
from tests.conformance.random_experiments import to_toml
from tests.conformance.test_equal import first_difference, prepare, run
from tests.conformance.test_tasks import CASES, data_of
from tests.messages import mentions
from tests.rules.test_learning import HEAD, LEARNING, METROPOLIS, crcs, job_of, rows_of, tables

LOSSES = LEARNING / "losses.py"
SAMPLES, WIDTHS = 7, (5, 6, 3)
DECAY = {"weight_decay": 0.25}


def one_step(folder, task, y, schedule, policy):
    """Return a node's first weights, its features, and its gradient on all samples, from a step with a rate of 1."""
    x = np.random.default_rng(1).normal(size=(SAMPLES, WIDTHS[0])).astype(np.float32)
    np.savez(folder / "data.npz", x=x, y=y)
    np.savez(folder / "test.npz", x=-x, y=y)
    options = {"positive_weight": 2.5} if task == "multi_label" else {}
    job = prepare(
        {
            "experiment": {"name": "t", "seed": 2, "nodes": 1, "rounds": 1},
            "data": {"file": "data.npz", "test_file": "test.npz", "validation": 0},
            "model": {"layers": list(WIDTHS)},
            "train": {"batch": SAMPLES, "local_steps": 1, "lr": 1.0, "task": task, "task_options": options},
            "schedule": {"policy": f"{LOSSES}:{schedule}"},
            "policy": {"name": f"{LOSSES}:{policy}" if policy else "local"},
            "topology": {"kind": "full"},
        },
        folder,
    )
    with twin_sim.open_place(job, "sim", "numpy", folder) as place:
        place.start(0)
        before = place.weights()[:, 0].astype(np.float64)
        place.round(0)
        return before, job.shards[0], before - place.weights()[:, 0]


def torch_losses(torch):
    functional = torch.nn.functional

    def focal(z, t):
        log_p = (t * z.log_softmax(1)).sum(1)
        return (-((1 - log_p.exp()) ** 2) * log_p).mean()

    def evidential(z, t):
        alpha = 1 + functional.softplus(z)
        return (t * (alpha.sum(1, keepdim=True).log() - alpha.log())).sum(1).mean()

    def binary(z, t, **options):
        return functional.binary_cross_entropy_with_logits(z, t, pos_weight=torch.tensor(2.5), **options)

    thrice = torch.tensor([3.0, 1, 1])
    return {
        ("classification", "Focal", None): focal,
        ("classification", "Evidential", None): evidential,
        ("classification", "Focal", "Sam"): focal,
        ("classification", "Halved", "Smoothed"): lambda z, t: functional.cross_entropy(z, t, label_smoothing=0.25) / 2,
        ("regression", "Huber", None): lambda z, t: functional.huber_loss(z, t, delta=0.5),
        ("regression", "Huber", "Smoothed"): lambda z, t: functional.huber_loss(z, 0.75 * t + 0.25 / 3, delta=0.5),
        ("regression", "Weighted", None): lambda z, t: (thrice * (z - t) ** 2).mean(),
        ("regression", "Smoothed", None): lambda z, t: functional.mse_loss(z, 0.75 * t + 0.25 / 3),
        ("multi_label", "Weighted", None): lambda z, t: binary(z, t, weight=thrice),
        ("multi_label", "Smoothed", None): lambda z, t: binary(z, 0.75 * t + 0.25 / 3),
        ("multi_label", "Confident", None): lambda z, t: binary(z, t) + (z.sigmoid() ** 2).mean() / 2,
    }


@pytest.mark.long
def test_losses_give_the_gradients_of_pytorch(tmp_path: Path) -> None:
    torch = pytest.importorskip("torch")
    draw = np.random.default_rng(3)
    labels = {
        "classification": np.arange(SAMPLES) % 3,
        "regression": 300 + 50 * draw.normal(size=(SAMPLES, 3)),
        "multi_label": draw.random((SAMPLES, 3)) < 0.5,
    }

    def gradient(loss, weights, x, targets):
        w = torch.tensor(weights, requires_grad=True)
        first, first_bias, second, second_bias = w.split([30, 6, 18, 3])
        hidden = (torch.tensor(x, dtype=w.dtype) @ first.view(6, 5).T + first_bias).relu()
        loss(hidden @ second.view(3, 6).T + second_bias, torch.tensor(targets)).backward()
        return w.grad.numpy()

    for (task, schedule, policy), loss in torch_losses(torch).items():
        w, (x, y), found = one_step(tmp_path, task, labels[task], schedule, policy)
        targets = np.eye(3)[y] if task == "classification" else y.astype(np.float64)
        if task == "regression":
            targets = (targets - targets.mean(axis=0)) / targets.std(axis=0)
        expected = gradient(loss, w, x, targets)
        if policy == "Sam":
            expected = gradient(loss, w + 0.5 * expected / np.linalg.norm(expected), x, targets)
        assert np.abs(expected).max() > 0.01 and np.abs(found - expected).max() < 1e-6, (task, schedule, policy)


# A case of test_tasks.py, a schedule and a policy.
COMBINED = [
    ("classes", "Focal", "gist"),
    ("classes", "Evidential", "topk"),
    ("classes", "Smoothed", "Watching"),
    ("one number", "Huber", "dpsgd"),
    ("numbers", "Halved", "Watching"),
    ("labels", "Confident", "Watching"),
    ("grid", "Weighted", "dfedsam"),
    ("bounded", "Huber", "gist"),
]


def combined_job(folder, case, schedule, policy, **head):
    task, options, x, y, model = CASES[case]
    np.savez(folder / "data.npz", x=x, y=y)
    sections = {
        "experiment": {"name": "loss", "seed": 1, "nodes": 3, "rounds": 2, **head},
        "data": data_of(case),
        "model": model,
        "train": {"batch": 19, "local_steps": 2, "lr": 0.05, "task": task, "task_options": options},
        "schedule": {"policy": f"{LOSSES}:{schedule}" if schedule else "constant"},
        "policy": {"name": policy if policy.islower() else f"{LOSSES}:{policy}"},
        "topology": {"kind": "full"},
    }
    return prepare(sections, folder)


@pytest.mark.long
@pytest.mark.parametrize(("case", "schedule", "policy"), COMBINED)
def test_any_loss_has_the_same_bits_with_any_policy(case, schedule, policy, tmp_path):
    job = combined_job(tmp_path, case, schedule, policy)
    rows = run(job, "numpy", tmp_path)
    for place in ("native", "host"):
        assert first_difference(rows, run(job, place, tmp_path)) is None
    plain = run(combined_job(tmp_path, case, None, policy), "numpy", tmp_path)
    assert crcs(rows) != crcs(plain) and not any(row["diverged"] for row in rows[-1])
    if schedule == "Halved":
        assert rows[-1][0]["extra"]["calls"] == 8  # Two rounds of two steps, and a `compute` in each.


@pytest.mark.long
@pytest.mark.parametrize("case", ["classes", "numbers", "labels", "wide"])
def test_looking_at_a_batch_changes_no_bit(case, tmp_path):
    plain = run(combined_job(tmp_path, case, None, "gist"), "numpy", tmp_path)
    job = combined_job(tmp_path, case, "Looking", "gist")
    assert first_difference(plain, run(job, "native", tmp_path)) is None


@pytest.mark.long
def test_c_that_cannot_write_its_targets_is_refused(tmp_path, monkeypatch):
    table, rows = ClassWriter.table, []

    def earlier(writer):
        rows.append(table(writer))
        return rows[-1].replace(".write_targets = gs_rules_write_targets,", "")

    monkeypatch.setattr(ClassWriter, "table", earlier)
    job = combined_job(tmp_path, "classes", None, "Smoothed")
    with pytest.raises(GossamerError, match="rules"):
        run(job, "native", tmp_path)
    assert "gs_rules_write_targets," in rows[0]


def scheduled(folder, rules, name="dpsgd", **changes):
    changes["policy"] = {"name": name, **changes.get("policy", {})}
    return job_of(folder, rules, schedule={"policy": "mine.py:Mine"}, **changes)


@pytest.mark.parametrize(
    ("line", "arrays"),
    [
        ("x = self.gradient[0]", 0),
        ("x = self.targets[0]", 2),
        ("x = self.logits[0]", 3),
        ("self.backward()", 3),
        ("x = self.logits[0] + self.logit_gradient[0]", 4),
    ],
)
def test_only_the_arrays_that_a_class_uses_take_memory(line, arrays, tmp_path):
    rules = f"    def see_gradient(self): {line}"
    assert job_of(tmp_path, rules).config["rules_policy_scratch"] == arrays * 4 * 4 * 10
    assert scheduled(tmp_path, rules).config["rules_schedule_scratch"] == arrays * 4 * 4 * 10


@pytest.mark.long
def test_a_class_keeps_its_own_names_and_helpers(tmp_path):
    rules = """
    logits, logit_gradient, validated_success = kept(f32, 0.5), kept(f32, 0.25), kept(f32, 2.0)
    def backward(self) -> f32: return self.logits
    def common_draw(self) -> f32: return self.logit_gradient * self.validated_success
    def see_gradient(self): self.rate = self.backward() * self.common_draw()
    def begin_round(self):
        loss = self.validate()
        self.see_gradient()
"""
    assert run(scheduled(tmp_path, rules), "numpy", tmp_path)[-1][0]["lr"] == 0.25
    assert load("mine.py:Mine", tmp_path, "schedule").entries == {"begin_round"}


@pytest.mark.parametrize("method", ["merge(self)", "see_gradient(self, by: f32)"])
def test_a_node_calls_no_other_methods_of_a_schedule(method, tmp_path):
    (tmp_path / "mine.py").write_text(f"{HEAD}    def begin_round(self): pass\n    def {method}: pass")
    program = load("mine.py:Mine", tmp_path, "schedule")
    assert program.entries == {"begin_round"} and "nothing calls" in program.warnings[0].what


@pytest.mark.long
@pytest.mark.parametrize("place", ["numpy", "native"])
def test_nan_in_a_loss_names_its_line(place, tmp_path):
    rules = "    def see_gradient(self):\n        self.logit_gradient[0] = sqrt(-1.0)\n        self.backward()"
    with pytest.raises(CoreError, match=r"mine\.py:4.*NaN"):
        run(scheduled(tmp_path, rules, f"{LOSSES}:Sam"), place, tmp_path)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("self.logit_gradient[0] = 1.0", "never calls backward()"),
        ("self.logits[0] = 1.0", "self.logits is read-only"),
        ("self.w[0] = 1.0", "a schedule cannot change the weights"),
    ],
)
def test_a_mistake_in_a_loss_is_found_before_the_run(line, said, tmp_path):
    (tmp_path / "mine.py").write_text(f"{HEAD}    def see_gradient(self): {line}")
    with pytest.raises(RulesError) as caught:
        load("mine.py:Mine", tmp_path, "schedule")
    assert said in str(caught.value)


PRIVATE = {"train": {"dp_noise": 1.0, "dp_repeatable": True}, "data": {"validation": 0}}


@pytest.mark.parametrize(
    ("line", "changes", "words"),
    [
        ("x = self.logits[0]", PRIVATE, ("schedule.policy", "`logits`", "private")),
        ("x = self.logit_gradient[0]", PRIVATE, ("schedule.policy", "`logit_gradient`", "private")),
        ("self.backward()", PRIVATE, ("schedule.policy", "`backward`", "private")),
        ("pass", {"policy": {"name": f"{LOSSES}:Focal"}}, ("schedule.policy", "Focal calls backward()")),
        ("x = self.validate()\n        x = self.validated_success", {"data": {"validation": 0}}, ("validation",)),
    ],
)
def test_what_cannot_go_with_a_loss_is_refused(line, changes, words, tmp_path):
    with pytest.raises(ExperimentError) as caught:
        scheduled(tmp_path, f"    def see_gradient(self):\n        {line}", **changes)
    assert mentions(str(caught.value), *words)


def test_detection_shows_no_outputs(tmp_path):
    with pytest.raises(ExperimentError, match="Focal uses the outputs.*detection"):
        combined_job(tmp_path, "objects", "Focal", "gist")


def test_frugal_nodes_run_no_loss(tmp_path):
    options = tables(policy={"name": "dpsgd"}, schedule={"policy": f"{LOSSES}:Halved"})
    (tmp_path / "frugal.toml").write_text(f"{to_toml(options)}\n[[boards]]\nfrugal = true")
    with pytest.raises(ExperimentError, match="Halved defines see_gradient, which frugal"):
        preparing.prepare(load_experiment(tmp_path / "frugal.toml"))


@pytest.mark.long
def test_a_schedule_sees_the_noisy_gradient_of_private_training(tmp_path):
    job = prepare(tables(policy={"name": "dpsgd"}, schedule={"policy": f"{LOSSES}:Halved"}, **PRIVATE), tmp_path)
    slower = tables(policy={"name": "dpsgd"}, **PRIVATE | {"train": PRIVATE["train"] | {"lr": 0.05}})
    expected = crcs(run(prepare(slower, tmp_path), "numpy", tmp_path))
    assert crcs(run(job, "numpy", tmp_path)) == crcs(run(job, "native", tmp_path)) == expected


@pytest.mark.long
def test_gist_ranks_by_the_changed_gradient_or_warns(tmp_path):
    rules = """
    def see_gradient(self):
        for i in range(self.parameters): self.gradient[i] += 0.25 * self.w[i]"""

    def gist(score):
        return scheduled(tmp_path, rules, "gist", policy={"score": score, "threshold": 1})

    for score, is_same in ("weight", True), ("gradient", False):  # The optimizer's decay is no part of a score.
        decayed = rows_of(tmp_path, "", policy={"name": "gist", "score": score, "threshold": 1}, train=DECAY)
        assert (crcs(run(gist(score), "numpy", tmp_path)) == crcs(decayed)) == is_same
    assert not list(rules_warnings(gist("gradient").experiment))
    assert mentions(*rules_warnings(gist("hutchinson").experiment), "policy.score", "see_gradient")


@pytest.mark.long
def test_each_further_gradient_is_charged_for(tmp_path):
    def training_s(schedule, rules):
        job = job_of(tmp_path, METROPOLIS + rules, schedule={"policy": schedule}, model={"layers": [32, 64, 10]})
        return predict(job)[0, PHASES.index("train")]

    (tmp_path / "loss.py").write_text(HEAD + "    def see_gradient(self): self.backward()")
    again = "    def see_gradient(self): self.compute()"
    plain = training_s("constant", "")
    gradient = training_s("constant", again) - plain
    assert (training_s("loss.py:Mine", "") - plain) / gradient == pytest.approx(1, rel=0.01)
    assert (training_s("loss.py:Mine", again) - plain) / gradient == pytest.approx(3, rel=0.01)
