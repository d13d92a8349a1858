"""The vector kernels of models other than perceptrons, bit for bit against the literal reading of SPEC.md 3.

The shapes select each kernel and each of its remainders with 4, 8 and 16 lanes.
"""

from functools import cache

import numpy as np
import pytest

from gossamer.spec.nn.train import train_batch
from tests.conformance.random_models import branching_network
from tests.node import naive
from tests.node.naive_nn import dense, model_words
from tests.node.nn_cases import AVERAGE, FLOAT, MAX, SAME, U8, Samples, conv, norm, plus, pool
from tests.node.parts import load
from tests.node.test_nn_core import Case, same

LOGITS = dense(3, relu=False)
HALVE = pool(MAX, (2, 2), (2, 2))


def keep_one(height, width):
    """Return a max pooling, below which at most one gradient in a window is not 0."""
    return pool(MAX, (height, width), (height, width))


# Each case is an input's shape, the layers, the batch and the type of the features.
# fmt: off
CASES = {
    "interleaved tiles of 4 and 6 filters": (
        (3, 3, 1), [conv(6, 3, padding=SAME), conv(5, 2, relu=False), conv(13, 1), dense(9), LOGITS], 15, U8,
    ),
    "interleaved strides and pools": (
        (7, 6, 1),
        [conv(4, (2, 3), stride=(2, 1), padding=SAME), pool(MAX, (3, 2), (1, 1), SAME), pool(AVERAGE, (2, 2), (2, 2)),
         conv(4, 2), LOGITS],
        16, FLOAT,
    ),
    "interleaved sources": (
        (2, 2, 1), [conv(4, 1), conv(4, 2, padding=SAME), conv(4, 1, relu=False), plus(0), norm(2), dense(5)], 16, U8,
    ),
    "interleaved frozen layers": (
        (2, 2, 1), [conv(4, 1, frozen=True), conv(5, 2, frozen=True), dense(6), dense(4, frozen=True)], 15, FLOAT,
    ),
    "interleaved halving with a remainder": (
        (5, 7, 1), [conv(6, 3, padding=SAME), HALVE, conv(9, 1), LOGITS], 16, FLOAT,
    ),
    "interleaved halving with padding": (
        (3, 3, 1), [conv(9, 2, padding=SAME), pool(MAX, (2, 2), (2, 2), SAME), LOGITS], 16, FLOAT,
    ),
    "interleaved halving of frozen layers": ((4, 4, 1), [conv(4, 2, frozen=True), HALVE, dense(4), LOGITS], 16, FLOAT),
    "interleaved halving without a ReLU": ((2, 2, 1), [conv(4, 1, relu=False), HALVE, LOGITS], 16, FLOAT),
    **{
        f"interleaved {kind.name} of {kernel} by {stride}": (
            (4, 4, 1), [conv(4, 1), pool(kind, kernel, stride), LOGITS], 16, FLOAT,
        )
        for kind, kernel, stride in [(AVERAGE, (2, 2), (2, 2)), (MAX, (2, 2), (2, 1)), (MAX, (3, 2), (2, 2))]
    },
    "interleaved positions of several lists": ((9, 15, 1), [conv(4, 1), keep_one(9, 15), LOGITS], 16, FLOAT),
    "blank inputs": ((6, 7, 1), [conv(10, 3, padding=SAME), HALVE, LOGITS], 16, FLOAT),
    "blank inputs and strides": ((7, 6, 2), [conv(4, (2, 3), stride=(2, 1), padding=SAME), LOGITS], 15, FLOAT),
    "blank inputs without a ReLU": ((2, 3, 1), [conv(4, 2, relu=False), LOGITS], 16, FLOAT),
    "blank inputs of the widest mask": ((1, 2, 63), [conv(4, 1), LOGITS], 16, FLOAT),
    "blank inputs beyond a mask": ((1, 2, 65), [conv(4, 1), LOGITS], 16, FLOAT),
    "one sample behind full groups": ((2, 2, 1), [conv(4, 1), HALVE, dense(4, relu=False)], 33, U8),
    "sparse positions of several masks": ((10, 9, 1), [conv(9, 3, padding=SAME), keep_one(5, 4), LOGITS], 3, FLOAT),
    "sparse with padding and strides": (
        (7, 8, 1), [conv(3, 1), conv(5, (3, 4), stride=(2, 1), padding=SAME), keep_one(4, 4), LOGITS], 3, FLOAT,
    ),
    "sparse with inputs that are not read": (
        (8, 9, 1), [conv(5, 1, relu=False), conv(4, 2, stride=(3, 4)), keep_one(3, 2), LOGITS], 2, U8,
    ),
    "sparse outputs of several masks": ((3, 4, 1), [conv(2, 1), conv(70, 2), keep_one(2, 3), LOGITS], 2, FLOAT),
    "sparse filters of several chunks": ((4, 4, 1), [conv(45, 1), conv(2, 3, padding=SAME), keep_one(4, 4)], 2, FLOAT),
    "sparse filters of whole vectors": ((3, 4, 1), [conv(16, 1), conv(3, 2), keep_one(2, 3)], 3, FLOAT),
    "sparse pieces with a remainder": ((24, 24, 1), [conv(20, 1), keep_one(24, 24), LOGITS], 4, FLOAT),
    "sparse frozen layer": (
        (4, 4, 1),
        [conv(3, 1), conv(3, 3, padding=SAME, frozen=True), keep_one(4, 4), LOGITS],
        2, FLOAT,
    ),
    "sparse sum with a source": (
        (4, 4, 1), [conv(3, 1), conv(3, 3, padding=SAME), plus(0), keep_one(4, 4), LOGITS], 2, FLOAT,
    ),
    "sparse with one sample": ((4, 4, 2), [conv(3, 1), conv(4, 3, padding=SAME), keep_one(4, 4), LOGITS], 1, FLOAT),
    "sparse taps that read only padding": (
        (1, 6, 1), [conv(3, 1), conv(3, 3, padding=SAME), keep_one(1, 6), LOGITS], 2, FLOAT,
    ),
    **{
        f"sparse filters of {channels * 9} floats": (
            (3, 3, 1), [conv(channels, 1), conv(2, 3, padding=SAME), keep_one(3, 3)], 2, FLOAT,
        )
        for channels in (5, 7, 8, 10, 17)
    },
    **{
        f"sparse filters of {lines} lines": (
            (lines + 1, 3, 1), [conv(2, 1), conv(3, (lines, 2)), keep_one(2, 2)], 2, FLOAT,
        )
        for lines in range(1, 14)
    },
    "dense rows of several chunks": ((1, 1, 2), [dense(144), dense(5), dense(3)], 3, FLOAT),
    "dense outputs of several masks": ((1, 1, 1), [dense(96), dense(67), dense(3)], 2, FLOAT),
    "dense with long rows": ((1, 1, 1), [dense(1024), dense(10), dense(3)], 2, FLOAT),
    "dense that is frozen or lowest": ((1, 1, 96), [dense(96), dense(3, False, frozen=True)], 2, FLOAT),
    "pools with a remainder": (
        (5, 7, 1), [conv(19, 1), HALVE, conv(3, 1, relu=False), pool(AVERAGE, (2, 2), (2, 2)), LOGITS], 2, FLOAT,
    ),
    "pools of whole vectors": ((4, 8, 1), [conv(32, 1), HALVE, conv(16, 1, relu=False), HALVE, LOGITS], 2, FLOAT),
    "pools of whole vectors with a remainder": ((3, 2, 1), [conv(16, 1), HALVE, LOGITS], 2, FLOAT),
    "pools that overlap": (
        (5, 7, 1), [conv(19, 1), pool(MAX, (3, 3), (2, 2)), pool(AVERAGE, (2, 2), (1, 1)), LOGITS], 2, FLOAT,
    ),
}
# fmt: on


@pytest.fixture(scope="session")
def parts(build_name):
    return load(build_name)


def same_or_both_nan(found, expected):
    """The specification leaves the other bits of a NaN open."""
    found, expected = np.asarray(found, np.float32), np.asarray(expected, np.float32)
    same(*(np.where(np.isnan(values), np.float32(np.nan), values) for values in (found, expected)))


def samples_of(name, place=None, value=None):
    """Return a case, in which `value` may replace a feature of the batch's last sample or a weight of a layer."""
    samples = Samples(*CASES[name])
    if name.startswith("blank"):  # Most inputs are 0 in all samples, some in half of them, and some in all but one.
        kinds = np.arange(samples.x.shape[1]) * 5 % 11
        samples.x[:, kinds > 3] = -0.0
        samples.x[::2, kinds == 1] = 0
        samples.x[np.arange(samples.count) != samples.rows[-1], :: len(kinds) // 2] = 0
    if place == "feature":
        samples.x[samples.rows[-1], -1] = value
    elif place == "everywhere":
        samples.w[::3] = samples.x[:, ::2] = value
    elif place is not None:
        below = samples.net.parts[: place + 1]
        samples.w[sum(part.weights + part.biases for part in below) - below[-1].biases - 2] = value
    return samples


@cache
def expected_of(*key):
    """Return the loss and the gradient of the batch, and the sum of losses and the correct predictions of a test."""
    samples = samples_of(*key)
    net, labels = samples.net, samples.batch_labels
    with np.errstate(all="ignore"):
        tested = [net.loss(net.forward(x)[-1], label) for x, label in zip(samples.batch_x, labels, strict=True)]
        return (
            *net.gradient(samples.batch_x, labels),
            naive.add(np.float32(0.5), (loss for loss, _, _ in tested)),
            sum(best == label for (_, _, best), label in zip(tested, labels, strict=True)),
        )


def compare(parts, *key):
    """Train and test, each in a scratch full of NaN, and return the gradient."""
    samples = samples_of(*key)
    found = *Case(parts, samples).gradient(), *Case(parts, samples).evaluate(0, samples.batch, by_rows=True)
    for own, expected in zip(found, expected_of(*key), strict=True):
        same_or_both_nan(own, expected)
    return found[1]


@pytest.mark.parametrize("name", CASES)
def test_each_kernel_has_the_bits_of_the_specification(parts, name):
    gradient = compare(parts, name)
    assert np.isfinite(gradient).all() and gradient[: Samples(*CASES[name]).net.parts[0].weights].any()


@pytest.mark.parametrize("value", [np.inf, -np.inf, np.nan, 3e38])
@pytest.mark.parametrize("place", ["feature", 0, 1, 3])
@pytest.mark.parametrize("name", ["sparse with padding and strides", "sparse taps that read only padding"])
def test_zeros_are_not_skipped_beside_numbers_that_are_not_finite(parts, name, place, value):
    compare(parts, name, place, value)


@pytest.mark.parametrize("value", [np.inf, np.nan])
@pytest.mark.parametrize("place", ["feature", 0])
def test_nor_are_blank_inputs_skipped_beside_them(parts, place, value):
    compare(parts, "blank inputs", place, value)


@pytest.mark.parametrize("value", [np.inf, np.nan])
@pytest.mark.parametrize("place", [0, 1])
def test_nor_are_zeros_skipped_in_dense_layers(parts, place, value):
    compare(parts, "dense rows of several chunks", place, value)


def test_a_batch_normalized_batch_may_exceed_a_mask(parts):
    layers = [
        {"kind": "conv", "filters": 8, "kernel": 3, "activation": "relu"},
        {"kind": "dense", "width": 5, "bias": False},
        {"kind": "batch_norm", "activation": "relu"},
        {"kind": "dense", "width": 3},
    ]
    network, w = branching_network(0, 0, {"layers": layers})
    x = np.random.default_rng(0).normal(0, 2, (70, network.model.input.numbers)).astype(np.float32)
    labels = np.arange(70, dtype=np.uint8) % 3
    expected = train_batch(network, w[:, None], x.T[:, :, None], labels[:, None], None)
    model, _ = parts.model(network.model.words())
    held = parts.give(x), parts.give(labels)
    samples = parts.ffi.new("gs_samples_t *", {"features": held[0], "labels": held[1], "type": FLOAT})
    batch = parts.ffi.new("gs_batch_t *", {"samples": samples, "count": 70})
    g, scratch = parts.room(len(w), "float"), parts.room(parts.lib.gs_nn_scratch_floats(model, 70), "float")
    parts.lib.gs_nn_gradient(model, parts.give(w, "float"), batch, parts.ffi.NULL, 0, g, scratch)
    same(parts.take(g, "f4"), expected.gradient[:, 0])


@pytest.mark.parametrize("key", [("feature", np.inf), ("feature", np.nan), ("everywhere", -0.0), ("everywhere", 1e-41)])
@pytest.mark.parametrize(
    "name", ["interleaved strides and pools", "pools with a remainder", "pools of whole vectors", "pools that overlap"]
)
def test_special_numbers_pass_through_lanes_and_pools(parts, name, key):
    compare(parts, name, *key)


@pytest.mark.parametrize("side", [8, 100, 256])
def test_the_scratch_is_bounded_whatever_the_batch(parts, side):
    layers = [conv(16, 3, padding=SAME), conv(16, 3, padding=SAME), keep_one(side, side), LOGITS]
    model, _ = parts.model(model_words((side, side, 1), layers))
    assert parts.lib.gs_nn_scratch_floats(model, 1) == parts.lib.gs_nn_scratch_floats(model, 65535) < 40e6 / 4
