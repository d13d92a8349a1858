"""Perceptrons whose inputs are mostly zeros have the bits of numpy, which skips no product."""

from __future__ import annotations

from dataclasses import dataclass
from functools import cache

import numpy as np
import pytest

from gossamer.spec.constants import CONFIG_WORDS
from gossamer.spec.nn import Model
from gossamer.spec.nn.train import Network, forward, train_batch
from tests.node.naive_nn import model_words, perceptron
from tests.node.nn_cases import FLOAT, U8
from tests.node.parts import load

RATE, SAMPLES = np.float32(0.1), 150
SCALE = np.float32(1 / 255)
INF, NAN = np.inf, np.nan
ONE = np.float32(1)
OPTIMIZERS = {
    "plain": {},
    "decay": {"weight_decay": 0.01},
    "momentum": {"momentum": 0.9},
    "adam": {"kind": 1, "beta1": 0.9, "beta2": 0.999, "epsilon": 1e-7, "weight_decay": 0.001},
}


@dataclass(frozen=True)
class Problem:
    widths: tuple[int, ...]
    batch: int
    density: float = 0.15
    kind: int = U8
    offset: float = 0.0
    steps: int = 5


# Between them, these take each layout of the weights with 4, 8 and 16 lanes, with and without partial vectors.
PROBLEMS = {
    "one strip": Problem((64, 48, 10), 16),
    "partial vectors": Problem((203, 101, 37, 3), 21),
    "several blocks": Problem((130, 270, 140, 5), 9, kind=FLOAT),
    "one sample": Problem((150, 70, 66, 4), 1, steps=12),
    "two strips of samples": Problem((140, 110, 7), 67),
    "three strips of samples": Problem((71, 50, 3), 131, 0.05, FLOAT),
    "narrow": Problem((300, 12, 10), 50, 0.1),
    "narrow floats": Problem((301, 7, 10), 70, 0.05, FLOAT),
    "one step": Problem((150, 70, 4), 4, steps=1),
    "one layer": Problem((257, 10), 3),
    "one wide layer": Problem((100, 90), 33, 0.05),
    "no zeros": Problem((301, 70, 9), 35, offset=-0.125),
    "no zeros in one sample": Problem((99, 130, 2), 1, offset=0.5),
    "zero is not the byte 0": Problem((200, 60, 4), 8, 1.0, offset=-1.0),
    "only zeros": Problem((90, 64, 4), 8, 0.0),
}


@dataclass
class Data:
    problem: Problem
    stored: np.ndarray
    labels: np.ndarray
    w: np.ndarray
    rows: np.ndarray  # [step, sample]
    scale: np.float32 = SCALE
    rate: np.float32 = RATE

    @property
    def words(self):
        return model_words((1, 1, self.problem.widths[0]), perceptron(*self.problem.widths))

    @property
    def network(self):
        return Network(Model.from_words(dict.fromkeys(CONFIG_WORDS, 0) | self.words), np.zeros(0, np.float32))

    @property
    def x(self):
        """Return the inputs as [feature, sample, 1]."""
        floats = self.stored.astype(np.float32)
        return (floats * self.scale + np.float32(self.problem.offset) if self.problem.kind == U8 else floats).T[
            ..., None
        ]


def draw(problem):
    rng = np.random.default_rng(problem.widths)
    shape = (SAMPLES, problem.widths[0])
    values = rng.integers(1, 256, shape, np.uint8) if problem.kind == U8 else rng.normal(size=shape).astype(np.float32)
    is_kept = rng.random(shape) < problem.density
    is_kept[:, 5] = False  # No sample uses this input.
    stored = values * is_kept  # Negative floats become -0.
    if problem.offset == -1:
        stored[rng.random(shape) < 0.9] = 255
    pairs = zip(problem.widths, problem.widths[1:], strict=False)
    w = np.concatenate([rng.normal(0, (2 / inputs) ** 0.5, (inputs + 1) * outputs) for inputs, outputs in pairs])
    labels = rng.integers(0, problem.widths[-1], SAMPLES).astype(np.uint8)
    rows = rng.integers(0, SAMPLES, (problem.steps, problem.batch)).astype(np.uint16)
    return Data(problem, stored, labels, w.astype(np.float32), rows)


def optimized(optimizer, rate, w, g, state):
    """Return the weights and the optimizer's state after a step of SPEC.md 3.7."""
    number = {name: np.float32(value) for name, value in optimizer.items()}
    if "weight_decay" in number:
        g = g + number["weight_decay"] * w
    if "kind" in number:
        beta1, beta2 = number["beta1"], number["beta2"]
        pow1, pow2, m, v = state or (ONE, ONE, 0 * ONE, 0 * ONE)
        pow1, pow2 = pow1 * beta1, pow2 * beta2
        m, v = beta1 * m + (ONE - beta1) * g, beta2 * v + (ONE - beta2) * (g * g)
        step = rate / (ONE - pow1) * m / (np.sqrt(v * (ONE / (ONE - pow2))) + number["epsilon"])
        return w - step, (pow1, pow2, m, v)
    if "momentum" in number:
        g = number["momentum"] * (state[0] if state else 0 * ONE) + g
        state = (g,)
    return w - rate * g, state


def by_numpy(data, optimizer):
    network, x, labels = data.network, data.x, data.labels.astype(np.int64)[:, None]
    w, total, gradients, state = data.w, np.float32(0), [], ()
    with np.errstate(all="ignore"):
        logits = forward(network, w[:, None], x)[..., 0].T
        for rows in data.rows:
            trained = train_batch(network, w[:, None], x[:, rows], labels[rows])
            total += trained.loss[0]
            gradients.append(trained.gradient[:, 0])
            w, state = optimized(optimizer, data.rate, w, gradients[-1], state)
    state = np.hstack([np.zeros(0, np.float32), *state])
    return {"logits": logits, "gradient": gradients[0], "weights": w, "loss": total, "state": state}


def by_core(parts, data, optimizer):
    ffi, lib, problem = parts.ffi, parts.lib, data.problem
    model, _ = parts.model(data.words)
    held = parts.give(data.stored), parts.give(data.labels)
    fields = {"features": held[0], "labels": held[1], "type": problem.kind}
    samples = ffi.new("gs_samples_t *", fields | {"scale": data.scale, "offset": problem.offset})
    w, g, start = parts.give(data.w, "float"), parts.room(len(data.w), "float"), parts.room(len(data.w), "float")
    scratch = parts.give(np.full(lib.gs_nn_scratch_floats(model, problem.batch), NAN, np.float32), "float")
    rows, loss = parts.give(data.rows, "uint16_t"), ffi.new("float *")
    logits = parts.room(SAMPLES * problem.widths[-1], "float")
    test_scratch = parts.give(np.full(lib.gs_nn_scratch_floats(model, 32), NAN, np.float32), "float")
    lib.parts_logits(model, w, samples, SAMPLES, logits, test_scratch)
    batch = ffi.new("gs_batch_t *", {"samples": samples, "rows": rows, "count": problem.batch})
    lib.gs_nn_gradient(model, w, batch, ffi.NULL, 0, g, scratch)
    found = {"logits": parts.take(logits, "f4").reshape(SAMPLES, -1), "gradient": parts.take(g, "f4")}

    optimizer = ffi.new("gs_optimizer_t *", optimizer)
    state = parts.room(lib.gs_optimizer_floats(optimizer, len(data.w)), "float")
    lib.gs_optimizer_reset(optimizer, len(data.w), state)
    if lib.parts_descend(model, w, batch, problem.steps, optimizer, data.rate, state, start, loss, g, scratch):
        assert np.isfinite(parts.take(w, "f4")).all()
    else:
        assert_same_bits({"start": parts.take(start, "f4")}, {"start": data.w})
    return found | {"weights": parts.take(w, "f4"), "loss": np.float32(loss[0]), "state": parts.take(state, "f4")}


def assert_same_bits(found, expected):
    """Compare all bits but those of a NaN, which the specification leaves open."""
    for name, numbers in expected.items():
        ours, theirs = (np.where(np.isnan(it), np.float32(NAN), it).view(np.uint32) for it in (found[name], numbers))
        np.testing.assert_array_equal(ours, theirs, name)


@pytest.fixture(scope="session")
def parts(build_name):
    return load(build_name)


@cache
def expected(name, optimizer):
    return by_numpy(draw(PROBLEMS[name]), OPTIMIZERS[optimizer])


@pytest.mark.parametrize("name", PROBLEMS)
def test_skipping_zeros_changes_no_bit(parts, name):
    data = draw(PROBLEMS[name])
    for optimizer, fields in OPTIMIZERS.items():
        weights = expected(name, optimizer)["weights"]
        assert np.isfinite(weights).all() and (weights != data.w).any()
        assert_same_bits(by_core(parts, data, fields), expected(name, optimizer))


def unused_weight(value):
    def change(data):
        data.w[5] = value

    return change


def last_weight(data):
    data.w[-data.problem.widths[-1] - 1] = INF


def negative_zeros(data):
    """With these biases and a sample of zeros, only the products that are +0 make the sums +0."""
    data.w[:] = np.where(np.arange(len(data.w)) % 3, abs(data.w), -0.0)
    for block in data.network.model.blocks:
        data.w[block.at + block.weights : block.at + block.size] = -0.0
    data.stored[::2] = 0


def infinite_inputs(data):
    if data.problem.kind == U8:
        data.scale = np.float32(2e36)
    else:
        data.stored[data.rows[0, 0], 7] = INF


def huge_inputs(data):
    """The first step is finite, but its update makes some weights infinite."""
    data.rate = np.float32(2**27)
    if data.problem.kind == U8:
        data.scale = np.float32(1e31)
    else:
        data.stored *= np.float32(1e33)


def rate(value):
    def change(data):
        data.rate = np.float32(value)
        data.w[5] = -0.0

    return change


HAZARDS = {
    "an infinite weight of an unused input": unused_weight(INF),
    "a NaN weight of an unused input": unused_weight(NAN),
    "an infinite weight in the last layer": last_weight,
    "biases of -0": negative_zeros,
    "infinite inputs": infinite_inputs,
    "an update that overflows": huge_inputs,
    "divergence": rate(2**27),
    "a rate of 0": rate(0.0),
    "a rate of -0": rate(-0.0),
    "a negative rate": rate(-0.1),
    "an infinite rate": rate(INF),
}


@pytest.mark.parametrize("hazard", HAZARDS)
def test_products_are_not_skipped_where_that_would_change_a_bit(parts, hazard):
    names = ("partial vectors", "several blocks", "one sample", "one step", "narrow", "narrow floats", "one wide layer")
    for name, optimizer in [*((name, "plain") for name in names), ("narrow", "momentum"), ("one sample", "adam")]:
        data = draw(PROBLEMS[name])
        HAZARDS[hazard](data)
        assert_same_bits(by_core(parts, data, OPTIMIZERS[optimizer]), by_numpy(data, OPTIMIZERS[optimizer]))
