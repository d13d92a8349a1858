"""Batch normalization in numpy and in C, against the formulas of Ioffe and Szegedy (2015) in double precision."""

import numpy as np
import pytest

import gossamer as gs
from gossamer.models.frameworks.returning import _returned
from gossamer.models.frameworks.steps import BatchNorm, Held, Taken
from gossamer.spec.nn import Shape
from tests.conformance.test_branching_models import NORMALIZED, tables
from tests.conformance.test_equal import assert_equal_everywhere

SAMPLES = 6
RATE = 0.1
DECAY = 0.2
MOMENTUM = 0.25
EPSILON = 0.01
NORM = {"kind": "batch_norm", "momentum": MOMENTUM, "epsilon": EPSILON}
# The first normalization averages over samples and positions, and the second over samples only.
LAYERS = [
    NORM,
    {"kind": "dense", "width": 4, "bias": False},
    NORM | {"activation": "relu"},
    {"kind": "dense", "width": 3},
]
SHAPES = (2, 3), (2,), (4, 12), (4, 3), (4,), (3, 4), (3,)  # of each layer's W and b (SPEC.md 3.1)
GAMMA, MEAN, VARIANCE = range(3)
X = np.random.default_rng(1).normal(1, 2, (SAMPLES, 3, 2, 2)).astype(np.float32)
Y = np.arange(SAMPLES) % 3


def tensors(flat):
    """Return views of the parameters."""
    parts = np.split(flat, np.cumsum([np.prod(shape) for shape in SHAPES])[:-1])
    return [part.reshape(shape) for part, shape in zip(parts, SHAPES, strict=True)]


def forward(flat, is_training):
    """Return the mean loss, and the input of each normalization as [values, channels]."""

    def normalized(x, w, beta):
        mean, variance = (x.mean(0), x.var(0)) if is_training else (w[:, MEAN], w[:, VARIANCE].clip(0))
        return w[:, GAMMA] * (x - mean) / np.sqrt(variance + EPSILON) + beta

    first, first_beta, hidden, second, second_beta, last, bias = tensors(flat)
    pixels = X.reshape(-1, 2).astype(float)
    sums = normalized(pixels, first, first_beta).reshape(SAMPLES, -1) @ hidden.T
    outputs = normalized(sums, second, second_beta).clip(0) @ last.T + bias
    return np.mean(np.log(np.exp(outputs).sum(1)) - outputs[range(SAMPLES), Y]), (pixels, sums)


def step(flat):
    """Return the parameters after a step of SGD, whose gradient comes from central differences."""
    nudges = 1e-6 * np.eye(len(flat))
    gradient = np.array([forward(flat + nudge, True)[0] - forward(flat - nudge, True)[0] for nudge in nudges]) / 2e-6
    after = flat - RATE * (gradient + DECAY * flat)
    for place, x in zip((0, 3), forward(flat, True)[1], strict=True):
        old, new = tensors(flat)[place], tensors(after)[place]
        new[:, MEAN] = (1 - MOMENTUM) * old[:, MEAN] + MOMENTUM * x.mean(0)
        new[:, VARIANCE] = (1 - MOMENTUM) * old[:, VARIANCE].clip(0) + MOMENTUM * x.var(0, ddof=1)
    return after


@pytest.mark.parametrize("engine", ["numpy", "native"])
def test_two_steps_move_the_weights_and_the_running_statistics(engine, tmp_path):
    start = np.random.default_rng(2).normal(0, 0.7, sum(map(np.prod, SHAPES))).astype(np.float32)
    tensors(start)[0][:, VARIANCE] = 2, -0.5  # A merge can leave a negative variance, which counts as 0.
    np.save(tmp_path / "start.npy", start[:, None])
    experiment = {
        "experiment": {"rounds": 1},
        "data": {"shards": [(X, Y)], "test": (X, Y), "validation": 0, "scaling": "none"},
        "model": {"input": [3, 2, 2], "layers": LAYERS, "weights": str(tmp_path / "start.npy")},
        "train": {"batch": SAMPLES, "local_steps": 2, "lr": RATE, "weight_decay": DECAY},
        "policy": {"name": "local"},
        "topology": {"kind": "full"},
    }
    run = gs.run(experiment, engine=engine, out=tmp_path / "run", show=False)
    expected = step(step(start.astype(float)))
    assert run.weights(0) == pytest.approx(expected, rel=1e-4, abs=1e-5)
    assert run.columns["test_loss"][-1, 0] == pytest.approx(forward(expected, False)[0], rel=1e-4)


def test_numpy_native_and_host_agree_on_merged_statistics(tmp_path):
    assert_equal_everywhere(tables(3) | {"model": NORMALIZED}, tmp_path)


def test_a_framework_gets_no_negative_variance_back():
    """A framework would take its root. The tensors' names stand in for those of PyTorch or Keras."""
    gamma, mean, variance, beta = (Held.of(name, [1, 1]) for name in ("gamma", "mean", "variance", "beta"))
    norm = BatchNorm("norm", mean, variance, EPSILON, MOMENTUM, gamma, beta, trainable=True)
    trained = np.array([-2, -3, -0.25, 4, 5, 0.5, -6, 7], np.float32)
    returned = _returned(Taken(Shape(1, 1, 2), [norm.as_step("train")]), trained)
    assert {name: values.tolist() for name, values in returned} == {
        "gamma": [-2, 4],
        "mean": [-3, 5],
        "variance": [0, 0.5],
        "beta": [-6, 7],
    }
