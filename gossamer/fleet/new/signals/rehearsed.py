"""Choose the windows that boards rehearse with `gossamer new --with-samples`."""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.image.trained_on import by_class, choose_samples, samples_that_fit
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.new.signals.training import DIFFICULTY_MIN, Samples, inputs_of

_MOVEMENT_DIVISOR: Final = 5  # One in so many samples is a made-up movement.


def rehearsed_windows(given: Given, samples: Samples, rest: str | None, seed: int) -> dict[str, NDArray[np.uint8]]:
    """Return windows by class. For events, a fifth are made-up movements, preferably those that resemble a gesture."""
    windows = by_class(samples.stored, np.array(samples.names))
    total = samples_that_fit(samples.stored.shape[1])
    if rest is None or not len(samples.moving):
        return choose_samples(windows, total)
    count = min(total // _MOVEMENT_DIVISOR, len(samples.stored) // (_MOVEMENT_DIVISOR - 1), len(samples.moving))
    odds = 1 - _probabilities(given, samples.moving)[:, given.classes.index(rest)] + DIFFICULTY_MIN
    hard = np.random.default_rng([seed, 4]).choice(samples.moving, count, replace=False, p=odds / odds.sum())
    chosen = choose_samples(windows, total - count)
    return chosen | {rest: np.concatenate([chosen.get(rest, hard[:0]), hard])}


def _probabilities(given: Given, samples: NDArray[np.uint8]) -> NDArray[np.float64]:
    """Return the answers [n, classes] of dense layers with ReLU between them."""
    tensors = [given.weights[place] for _, place in given.network.tensors]
    inputs = logits = inputs_of(samples).astype(np.float64)
    for matrix, bias in zip(tensors[::2], tensors[1::2], strict=True):
        logits = inputs @ matrix.reshape(len(bias), -1).T + bias
        inputs = np.maximum(logits, 0)
    odds = np.exp(logits - logits.max(axis=1, keepdims=True))
    probabilities: NDArray[np.float64] = odds / odds.sum(axis=1, keepdims=True)
    return probabilities
