"""Learn the weights that boards start from, on the features that their front end computes."""

from __future__ import annotations

from itertools import islice
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer._new.signals.planning import Plan
from gossamer._new.signals.windows import training_windows
from gossamer.experiment import Fleet
from gossamer.fleet import BYTES_PER_UNIT, Given, scaling_for_spread
from gossamer.spec.front import to_bytes
from gossamer.spec.nn import F32

_BATCH_WINDOWS: Final = 512
_EPOCHS: Final = 21
_RATE: Final = 0.002
_WEIGHT_DECAY: Final = 0.1
_INPUT_NOISE: Final = 0.4  # in standard deviations of a feature
_REST_IN_SCALING: Final = 0.1  # With all windows of rest, the differences between movements would look small.


def train(fleet: Fleet, plan: Plan, seed: int = 0) -> Given:
    """Train the fleet's network, and outline its classes so that later lessons do not displace them."""
    from sklearn.neural_network import MLPClassifier  # This import takes a second.

    rng = np.random.default_rng(seed)
    windows = training_windows(plan, rng)
    batches = []
    names = []
    while batch := list(islice(windows, _BATCH_WINDOWS)):
        counts = plan.sensor.counts(np.stack([window for window, _ in batch]))
        batches.append(fleet.own.front.definition.read(counts)[0])
        names += [name for _, name in batch]
    features = np.concatenate(batches)
    measured = features[(np.array(names) != plan.rest) | (rng.random(len(names)) < _REST_IN_SCALING)].astype(np.float64)
    scaling = np.array(scaling_for_spread(measured.mean(axis=0), measured.std(axis=0)))
    samples = to_bytes(features, *scaling)
    inputs = inputs_of(samples)
    labels = np.array([plan.classes.index(name) for name in names])

    hidden = fleet.rules.values()["model"]["layers"][1:-1]
    state = np.random.RandomState(seed)
    network = MLPClassifier(hidden, alpha=_WEIGHT_DECAY, learning_rate_init=_RATE, random_state=state)
    late_weights = []
    for epoch in range(_EPOCHS):
        noisy = inputs + _INPUT_NOISE * rng.standard_normal(inputs.shape, np.float32)
        network.partial_fit(noisy, labels, classes=np.arange(len(plan.classes)))
        if 3 * epoch >= 2 * _EPOCHS:  # The mean of the last epochs has less noise than any one of them.
            late_weights.append(flat_weights(network.coefs_, network.intercepts_))
    weights = np.asarray(np.mean(late_weights, axis=0), np.float32)
    return Given.of_fleet(fleet, scaling, weights).with_outlines(samples, np.array(names))


def inputs_of(samples: NDArray[np.uint8]) -> F32:
    """Return the network's inputs for features as a board stores them."""
    return (samples.astype(np.float32) - np.float32(128)) / np.float32(BYTES_PER_UNIT)


def flat_weights(matrices: list[F32], biases: list[F32]) -> F32:
    """Put scikit-learn's layers into a board's order."""
    parts = []
    for matrix, bias in zip(matrices, biases, strict=True):
        # For two classes, scikit-learn has one logit, which is the difference of a board's two.
        shares = np.array([-0.5, 0.5] if len(bias) == 1 else [1], np.float32)
        parts += [(matrix * shares).T.ravel(), bias * shares]
    return np.concatenate(parts)
