"""The network that `new` trains on signals, and its helpers, agree with scikit-learn and NumPy bit for bit."""

import numpy as np
import pytest
from sklearn.neural_network import MLPClassifier

from gossamer.fleet.new.signals.perceptron import Perceptron
from gossamer.fleet.new.signals.sensor import channel_medians


@pytest.mark.parametrize(("widths", "count"), [([11, 6, 2], 430), ([11, 6, 3], 401), ([7, 9, 5, 12], 150)])
def test_training_gives_the_bits_of_scikit_learn(widths, count):
    rng = np.random.default_rng(1)
    labels = rng.integers(widths[-1], size=count)
    ours = Perceptron(widths, rate=0.005, decay=0.45, seed=7)
    theirs = MLPClassifier(widths[1:-1], alpha=0.45, learning_rate_init=0.005, random_state=np.random.RandomState(7))
    for _ in range(3):
        inputs = rng.standard_normal((count, widths[0]), np.float32) + labels[:, None].astype(np.float32)
        ours.train_epoch(inputs, labels)
        theirs.partial_fit(inputs, labels, classes=np.arange(widths[-1]))
    for found, expected in zip(ours.matrices + ours.biases, theirs.coefs_ + theirs.intercepts_, strict=True):
        np.testing.assert_array_equal(found, expected, strict=True)
    for scale in 1, 1000:  # Large logits must not overflow.
        found = ours.probabilities(scale * inputs)
        np.testing.assert_array_equal(found, theirs.predict_proba(scale * inputs), strict=True)


@pytest.mark.parametrize("count", [1, 2, 118, 119])
def test_channel_medians_are_those_of_numpy(count):
    readings = np.random.default_rng(count).normal(size=(count, 6))
    np.testing.assert_array_equal(channel_medians(readings), np.median(readings, axis=0), strict=True)
