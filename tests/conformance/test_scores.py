"""Gist's scores: one table, the values of PyTorch's autograd, and equal bits in every place."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any, get_args

import numpy as np
import pytest

from gossamer.errors import ExperimentError, GossamerError
from gossamer.experiment.policies import GistPolicy
from gossamer.fleet.config.fleet import load_fleet
from gossamer.rules.scores import SCORES, ScoreSource
from gossamer.spec import nn
from gossamer.spec.constants import GRADIENT_SCORES, Score
from gossamer.spec.image import build_image
from gossamer.spec.nn.samplewise import probe
from gossamer.spec.settings import Settings
from gossamer.twin_sim.samples import Samples
from gossamer.twin_sim.scoring import score_after_training
from tests.conformance.test_equal import assert_equal_everywhere, combination, prepare, run
from tests.fleet.sensors import write_fleet
from tests.torch_models import CNN, PERCEPTRON, loss_of

OF_SAMPLES = ["sample_gradient", "sample_gradient_weighted", "sample_fisher", "sample_fisher_weighted"]
OF_HESSIAN = ["hutchinson", "hutchinson_weighted"]
CASES = [pytest.param(score, PERCEPTRON, id=score) for score in OF_HESSIAN + OF_SAMPLES]
CASES += [pytest.param(score, CNN, id=f"{score}-cnn") for score in OF_SAMPLES[1:3]]


def scored(score: str, model: dict[str, Any], **policy: Any) -> dict[str, Any]:
    tables = combination("gist", 32, "constant") | {"model": model, "topology": {"kind": "full"}}
    tables["experiment"] |= {"nodes": 3, "rounds": 2}
    tables["data"] = {"set": "digits", "partition": "labels", "labels_per_node": 4, "samples_per_node": 26}
    tables["policy"] |= {"score": score, **({"probes": 2} if score in OF_HESSIAN else {}), **policy}
    return tables


def test_every_score_has_a_row_and_a_name() -> None:
    assert set(SCORES) == set(Score) == set(map(Score, range(len(Score))))
    assert set(get_args(GistPolicy.model_fields["score"].annotation)) == {score.name.lower() for score in Score}
    assert set(GRADIENT_SCORES) == {score for score, row in SCORES.items() if row.source is ScoreSource.STEPS}


@pytest.mark.long(after=len(OF_HESSIAN) + 1)  # Both sources of scores have a quick case.
@pytest.mark.parametrize(("score", "model"), CASES)
def test_equal_in_numpy_native_and_host(score: str, model: dict[str, Any], tmp_path: Path) -> None:
    assert_equal_everywhere(scored(score, model), tmp_path)


def test_each_score_gives_other_weights(tmp_path: Path) -> None:
    jobs = {score: prepare(scored(score.name.lower(), PERCEPTRON), tmp_path) for score in Score}
    last = {tuple(row["weights_crc"] for row in run(job, "native", tmp_path)[-1]) for job in jobs.values()}
    assert len(last) == len(Score)


def first_node(tables: dict[str, Any], folder: Path) -> tuple[Any, ...]:
    """Return a node's scores of random weights, with these weights and its samples as tensors."""
    torch = pytest.importorskip("torch")
    job = prepare(tables, folder)
    settings = Settings.from_words(job.config)
    w = np.random.default_rng(0).normal(0, 0.3, settings.model.parameters).astype(np.float32)
    x, labels = Samples.of(job, settings).training_of(0)
    found = score_after_training(settings, nn.Network(settings.model), 5, 0, w, x, labels)
    return found, torch.tensor(w).double(), torch.tensor(x.T).double(), torch.tensor(labels)


@pytest.mark.long
@pytest.mark.parametrize(("score", "model"), CASES)
def test_the_scores_are_those_of_autograd(score: str, model: dict[str, Any], tmp_path: Path) -> None:
    torch = pytest.importorskip("torch")
    found, w, x, labels = first_node(scored(score, model), tmp_path)
    if score in OF_SAMPLES:
        gradient = torch.func.grad(lambda w, s: loss_of(model, w, x[s : s + 1], labels[s : s + 1]))
        power = 2 if "fisher" in score else 1
        expected = torch.stack([gradient(w, s) for s in range(len(x))]).abs().pow(power).mean(0)
    else:
        power, total = 2, torch.zeros_like(w)
        assert len(x) % 8, "the last batch is shorter, and counts less"
        for batch, (some, classes) in enumerate(zip(x.split(8), labels.split(8), strict=True)):
            for number in (2 * batch, 2 * batch + 1):
                z = torch.tensor(probe(7, 5, 0, number, len(w))).double()
                _, product = torch.autograd.functional.hvp(lambda w, x=some, y=classes: loss_of(model, w, x, y), w, z)
                total += z * product * len(some) / 2
        expected = (total / len(x)).abs()
    if score.endswith("weighted"):
        expected = expected * w.abs() ** power
    assert expected.max() > 1e-3
    np.testing.assert_allclose(found, expected, rtol=1e-4, atol=1e-6 * float(expected.max()))


@pytest.mark.long
def test_many_probes_approach_the_diagonal_of_the_hessian(tmp_path: Path) -> None:
    torch = pytest.importorskip("torch")
    found, w, x, labels = first_node(scored("hutchinson", PERCEPTRON, probes=300), tmp_path)
    exact = torch.func.jacrev(torch.func.grad(lambda w: loss_of(PERCEPTRON, w, x, labels)))(w).diagonal().numpy()
    assert np.linalg.norm(found - exact) < 0.4 * np.linalg.norm(exact)


@pytest.mark.parametrize(
    ("score", "layer", "fix"),
    [("hutchinson", {"kind": "tanh"}, "sample_fisher"), ("sample_fisher", {"kind": "batch_norm"}, "group_norm")],
)
def test_a_model_that_a_score_cannot_take_is_refused(score: str, layer: Any, fix: str, tmp_path: Path) -> None:
    model = {"input": [1, 1, 64], "layers": [{"kind": "dense", "width": 4}, layer, {"kind": "dense", "width": 10}]}
    with pytest.raises(ExperimentError, match=fix):
        prepare(scored(score, model), tmp_path)


def test_a_fleet_refuses_the_scores_that_follow_training(tmp_path: Path) -> None:
    write_fleet(tmp_path, 10, ())
    load_fleet(tmp_path / "fleet.toml", ["policy.name=gist", "policy.score=fisher"])
    with pytest.raises(ExperimentError, match="not for fleets"):
        load_fleet(tmp_path / "fleet.toml", ["policy.name=gist", "policy.score=sample_fisher"])


@pytest.mark.parametrize("score", [len(Score), Score.HUTCHINSON], ids=["unknown", "without probes"])
def test_a_node_refuses_a_score_that_it_cannot_compute(score: int, tmp_path: Path) -> None:
    job = prepare(scored("weight", PERCEPTRON), tmp_path)
    image = build_image({**job.config, "score": score}, job.test_x, job.test_y)
    with pytest.raises(GossamerError):
        run(replace(job, image=image), "native", tmp_path)
