"""Private training: its random numbers, its gradient against PyTorch, and equal bits in every place."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from gossamer.errors import GossamerError
from gossamer.spec import nn
from gossamer.spec.errors import MalformedError
from gossamer.spec.image import build_image, parse_image
from gossamer.spec.private import private_gradient
from gossamer.spec.secret_draws import SecretDraws, key_stream
from gossamer.spec.settings import Settings
from gossamer.twin_sim.samples import Samples
from tests.conformance.random_experiments import POLICIES
from tests.conformance.test_equal import assert_equal_everywhere, combination, first_difference, prepare, run
from tests.torch_models import CNN, PERCEPTRON, loss_of

KEY = bytes(range(32))
TRAIN = {"batch": 8, "local_steps": 2, "lr": 0.3, "dp_noise": 1.5, "dp_clip": 2.0}
EQUAL = {"set": "digits", "partition": "labels", "labels_per_node": 4, "samples_per_node": 40}
UNEQUAL = {"set": "digits", "partition": "quantity", "alpha": 1.0, "test_fraction": 0.9, "test_max": 100}


@pytest.fixture
def _accountant() -> None:
    pytest.importorskip("dp_accounting")


needs_accountant = pytest.mark.usefixtures("_accountant")


def private(policy: str = "gist", model: dict[str, Any] = PERCEPTRON, **train: Any) -> dict[str, Any]:
    tables = combination(policy, 32, "constant") | {"model": model, "train": TRAIN | train, "schedule": {}}
    tables["experiment"] |= {"nodes": 4, "rounds": 2}
    tables["data"] = dict(UNEQUAL)
    return tables | {"topology": {"kind": "full"}}


def test_the_key_stream_is_that_of_rfc_8439() -> None:
    """Section 2.3.2 gives block 1."""
    block = key_stream(KEY, (0x09000000, 0x4A000000, 0), 32)[16:]
    assert [*block[:2], *block[-2:]] == [0xE4E7F110, 0x15593BD1, 0xE883D0CB, 0x4E3C50A2]


def test_the_noise_is_gaussian_and_new_in_each_step() -> None:
    noises = [SecretDraws(KEY, *when).noise(100_001, np.float32(3)) for when in ((0, 0), (0, 1), (1, 0))]
    assert abs(noises[0].mean()) < 0.03 and noises[0].std() == pytest.approx(3, rel=0.01)
    beyond = [np.mean(np.abs(noises[0]) > 3 * deviations) for deviations in (1, 2, 3)]
    assert beyond == pytest.approx([0.3173, 0.0455, 0.0027], rel=0.03, abs=5e-4)
    assert np.abs(np.corrcoef([*noises, np.roll(noises[0], 1)]) - np.eye(4)).max() < 0.015


def test_each_sample_is_drawn_independently() -> None:
    taken = np.array([np.isin(range(40), SecretDraws(KEY, 0, step).chosen(40, 10)) for step in range(600)])
    assert np.abs(taken.mean(axis=0) - 0.25).max() < 0.06
    assert taken.sum(axis=1).var() == pytest.approx(40 * 0.25 * 0.75, rel=0.15), "the batch's size is binomial"
    assert len(SecretDraws(KEY, 0, 0).chosen(40, 40)) == 40


@pytest.mark.long
@needs_accountant
@pytest.mark.parametrize("model", [PERCEPTRON, CNN], ids=["perceptron", "cnn"])
def test_the_gradient_is_the_noise_plus_the_clipped_gradients_of_autograd(model: Any, tmp_path: Path) -> None:
    torch = pytest.importorskip("torch")
    layers = [layer for layer in model["layers"] if isinstance(layer, int) or layer["kind"] != "dropout"]
    job = prepare(private(model=model | {"layers": layers}, dp_clip=3.0) | {"data": EQUAL}, tmp_path)
    settings = Settings.from_words(job.config)
    w = np.random.default_rng(0).normal(0, 0.3, settings.model.parameters).astype(np.float32)
    x, labels = Samples.of(job, settings).training_of(0)
    draws = next(it for step in range(99) if len((it := SecretDraws(KEY, 0, step)).chosen(40, 8)) > 10)
    tensors = torch.tensor(x.T).double(), torch.tensor(labels)
    gradient = torch.func.grad(lambda w, s: loss_of(model, w, *(tensor[s : s + 1] for tensor in tensors)))
    each = np.array([gradient(torch.tensor(w).double(), s).numpy() for s in draws.chosen(40, 8)])
    norms = np.linalg.norm(each, axis=1, keepdims=True)
    clip = np.float32(np.median(norms))  # Half of the gradients are clipped.
    expected = ((each * np.minimum(1, clip / norms)).sum(axis=0) + 1.5 * clip * draws.noise(len(w), np.float32(1))) / 8
    found = private_gradient(replace(settings, privacy_clip=clip), nn.Network(settings.model), 0, draws, w, x, labels)
    np.testing.assert_allclose(found, expected, atol=1e-5)


@needs_accountant
@pytest.mark.long(after=1)
@pytest.mark.parametrize("policy", [*POLICIES, "steady", "fedprox"])
def test_every_policy_has_equal_bits(policy: str, tmp_path: Path) -> None:
    places = ("numpy", "native", "host") if policy == POLICIES[0] else ("numpy", "native")
    assert_equal_everywhere(private(policy), tmp_path, places)


@needs_accountant
@pytest.mark.parametrize(
    ("data", "samples"),
    [(EQUAL, None), (UNEQUAL, 45), (UNEQUAL | {"common_validation": 7}, 45)],
    ids=["equal", "unequal", "common validation"],
)
def test_shards_of_any_size_have_equal_bits(data: Any, samples: int | None, tmp_path: Path) -> None:
    """The unequal shards hold 180 samples together."""
    tables = private(batch=4) | {"data": data}
    job = prepare(tables, tmp_path)
    assert parse_image(job.image).config.get("privacy_samples") == samples
    assert first_difference(run(job, "numpy", tmp_path), run(job, "native", tmp_path)) is None


@needs_accountant
@pytest.mark.parametrize("samples", [0, 7, 65536])
def test_an_image_with_an_impossible_rate_is_refused(samples: int, tmp_path: Path) -> None:
    job = prepare(private(), tmp_path)
    image = build_image({**job.config, "privacy_samples": samples}, job.test_x, job.test_y)
    with pytest.raises(MalformedError, match="PRIVACY"):
        parse_image(image)
    with pytest.raises(GossamerError):
        run(replace(job, image=image), "native", tmp_path)


@pytest.mark.long
@needs_accountant
@pytest.mark.parametrize(
    "changes",
    [
        {"model": CNN, "optimizer": "adam", "lr": 0.01},
        {"model": {"layers": [64, 10]}, "batch": 45},
        {"model": {"layers": [64, 9, 64]}, "task": "autoencoder", "batch": 1},
    ],
    ids=["dropout", "whole shard", "autoencoder"],
)
def test_other_models_have_equal_bits(changes: dict[str, Any], tmp_path: Path) -> None:
    assert_equal_everywhere(private(**changes), tmp_path, ("numpy", "native"))


@pytest.mark.long
@needs_accountant
@pytest.mark.parametrize("model", [PERCEPTRON, CNN], ids=["perceptron", "cnn"])
def test_a_sample_that_overflows_does_not_reveal_itself(model: Any, tmp_path: Path) -> None:
    tables = private(model=model, batch=20)
    pixels = np.random.default_rng(0).random((200, 64), np.float32)
    np.savez(tmp_path / "data.npz", x=pixels, y=np.arange(200) % 10)
    job = prepare(tables | {"data": {"file": "data.npz", "scaling": "none", "test_fraction": 0.2}}, tmp_path)
    job.shards[0][0][:4] = 3e38
    rows = run(job, "native", tmp_path)
    assert not any(row["diverged"] for of_round in rows for row in of_round)
    assert first_difference(rows, run(job, "numpy", tmp_path)) is None


@needs_accountant
def test_a_node_tells_nothing_of_its_samples_but_noisy_weights(tmp_path: Path) -> None:
    job = prepare(private(), tmp_path)
    for row in run(job, "native", tmp_path)[-1]:
        assert np.isnan(row["train_loss"]) and (row["val_count"], row["val_correct"], row["val_loss"]) == (0, 0, 0)
    validating = {**job.config, "val_permille": 200}
    with pytest.raises(GossamerError):
        run(replace(job, image=build_image(validating, job.test_x, job.test_y)), "native", tmp_path)
