"""The trainer, the search space and the votes, each against a simple independent computation."""

from __future__ import annotations

from dataclasses import replace
from random import Random

import numpy as np
import pytest

from gossamer.fitting import space, trainer
from gossamer.fitting.boards import votes
from gossamer.fitting.samples import Samples, hold_out
from gossamer.fitting.space import Architecture, Conv
from gossamer.spec import nn
from gossamer.spec.nn import Shape

LINEAR = Architecture(Shape(1, 1, 5), 3)
CNN = Architecture(Shape(8, 8, 2), 3, (Conv(4), Conv(6, pooled=False)), hidden=(8,))


def samples_for(architecture: Architecture) -> Samples:
    random = np.random.default_rng(1)
    x = random.integers(256, size=(trainer.BATCH, architecture.input.numbers), dtype=np.uint8)
    return Samples(x, random.integers(3, size=len(x), dtype=np.uint8), 1 / 64, -2.0)


def adam(weights: np.ndarray, samples: Samples, steps: int) -> np.ndarray:
    """Train linear shards [N, 18] on the cross-entropy of the sum of their logits, with centred inputs."""
    x, w = samples.x / 64 - 2, weights.astype(np.float64)
    mean, m, v = x.mean(axis=0), 0.0, 0.0
    x = x - mean
    w[:, 15:] += w[:, :15].reshape(-1, 3, 5) @ mean
    for step in range(1, steps + 1):
        odds = np.exp(x @ w.sum(0)[:15].reshape(3, 5).T + w.sum(0)[15:])
        errors = (odds / odds.sum(1, keepdims=True) - np.eye(3)[samples.y]) / len(x)
        g = np.concatenate([(errors.T @ x).ravel(), errors.sum(0)]) + 1e-4 * w
        m, v = 0.9 * m + 0.1 * g, 0.999 * v + 0.001 * g * g
        rate = 0.01 * min(1, step / 10) * (1 - (step - 1) / steps)
        w = w - rate * m / (1 - 0.9**step) / (np.sqrt(v / (1 - 0.999**step)) + 1e-7)
    w[:, 15:] -= w[:, :15].reshape(-1, 3, 5) @ mean
    return w


@pytest.mark.parametrize("shards", [1, 3])
def test_training_is_adam_on_the_sum_of_the_logits(shards: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(trainer, "_ABSENT", 0.0)
    start, samples = np.stack([space.initial_weights(LINEAR, seed) for seed in range(shards)]), samples_for(LINEAR)
    trained = trainer.train(LINEAR.model, start, samples, 40, seed=1)
    assert np.abs(trained - start).max() > 0.1
    np.testing.assert_allclose(trained, adam(start, samples, 40), atol=1e-5)


def test_an_absent_shard_neither_counts_nor_learns() -> None:
    start, samples = np.stack([space.initial_weights(LINEAR, seed) for seed in range(16)]), samples_for(LINEAR)
    shares = []
    for seed in range(20):
        trained = trainer.train(LINEAR.model, start, samples, 1, seed)
        present = (trained != start)[:, :15].any(axis=1)
        np.testing.assert_allclose(trained[present], adam(start[present], samples, 1), atol=1e-5)
        shares.append(present.mean())
    assert np.mean(shares) == pytest.approx(0.75, abs=0.07)


def test_outputs_and_ranges_have_the_bits_of_the_specification() -> None:
    weights, samples = space.initial_weights(CNN, 1), samples_for(CNN)
    logits, ranges = trainer.run(CNN.model, weights, samples)
    _, *values = nn.activations(nn.Network(CNN.model), weights[:, None], samples.real().T[:, :, None])
    assert np.array_equal(logits, values[-1].reshape(3, -1).T)
    assert ranges.tolist() == [[value.min(initial=0), value.max(initial=0)] for value in values]


@pytest.mark.parametrize(
    "child",
    [
        CNN,
        replace(CNN, convs=(Conv(8), CNN.convs[1])),
        replace(CNN, convs=(Conv(4, kernel=5), Conv(12, pooled=False)), hidden=(16,)),
    ],
)
def test_a_larger_child_starts_as_its_parent(child: Architecture, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(space, "_NEW_WEIGHTS", np.float32(0))
    weights, samples = space.initial_weights(CNN, 1) + np.float32(0.01), samples_for(CNN)
    inherited = space.initial_weights(child, 2, (CNN, weights))
    expected, _ = trainer.run(CNN.model, weights, samples)
    np.testing.assert_allclose(trainer.run(child.model, inherited, samples)[0], expected, atol=1e-4)


@pytest.mark.parametrize("shape", [Shape(1, 1, 7), Shape(3, 1, 2), Shape(2, 9, 1)])
def test_every_descendant_is_a_valid_model(shape: Shape) -> None:
    random = Random(1)
    parent = space.drawn(Architecture(shape, 3), random)
    weights = space.initial_weights(parent, 0)
    for seed in range(40):
        child = space.mutated(parent, random)
        assert child != parent
        assert child.model.classes == 3
        assert not child.convs or shape.height > 1
        parent, weights = child, space.initial_weights(child, seed, (parent, weights))


def test_a_vote_is_the_two_best_probabilities() -> None:
    assert votes(np.log([[0.1, 0.6, 0.06, 0.24]], dtype=np.float32)).tolist() == [[0, 153, 0, 61]]


def test_samples_are_held_out_by_class_or_in_whole_groups() -> None:
    y = np.repeat([0, 1, 2], [80, 19, 1]).astype(np.uint8)
    held, rest = hold_out(y, None, 0.2, 1)
    assert np.bincount(y[held], minlength=3).tolist() == [16, 4, 0]
    assert sorted([*held, *rest]) == list(range(100))
    for groups in (np.arange(100) % 7, np.arange(100) // 5):  # people; recordings of one class
        for seed in range(5):
            held, rest = hold_out(y, groups, 0.2, seed)
            assert not set(groups[held]) & set(groups[rest])
            assert (set(y[held]), set(y[rest])) == ({0, 1}, {0, 1, 2})
            assert 10 <= len(held) <= 30
