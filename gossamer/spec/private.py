"""Compute one node's gradient in a step of differentially private training (SPEC.md 4.6).

Source: M. Abadi and others, "Deep learning with differential privacy", CCS 2016.
"""

from __future__ import annotations

from collections.abc import Iterator

import numpy as np

from gossamer.spec import fmath
from gossamer.spec.nn import F32, Dropout, Network, ordered_sum
from gossamer.spec.nn.samplewise import sample_gradients, squared_gradient_norms
from gossamer.spec.nn.train import weighted_gradient
from gossamer.spec.secret_draws import SecretDraws
from gossamer.spec.settings import Settings
from gossamer.spec.tasks import Array


def private_gradient(
    settings: Settings, network: Network, node: int, draws: SecretDraws, w: F32, x: F32, targets: Array
) -> F32:
    """Return the noisy gradient [P] at w [P], given all the node's training samples, [d, S] and [..., S]."""
    samples, clip = x.shape[1], settings.privacy_clip
    chosen = draws.chosen(samples, settings.batch, settings.privacy_samples)
    total = draws.noise(len(w), settings.privacy_noise * clip)
    if network.model.is_perceptron:
        for first in range(0, len(chosen), settings.batch):
            some = chosen[first : first + settings.batch]
            for gradient in _clipped_sum(network, w, x[:, some], targets[..., some], clip):
                total = total + gradient
    else:

        def dropout(some: slice) -> Dropout:
            return Dropout(settings.seed, draws.round, draws.step * samples + chosen[some], np.array([node]))

        for gradient in sample_gradients(network, w, x[:, chosen], targets[..., chosen], dropout):
            squared_norm = ordered_sum(gradient * gradient)
            if np.isfinite(squared_norm):
                total = total + _factors(squared_norm, clip) * gradient
    return total * (np.float32(1) / np.float32(settings.batch))


def _factors(squared_norms: F32, clip: np.float32) -> F32:
    norms = fmath.sqrt(squared_norms)
    factors: F32 = clip / np.maximum(norms, clip)
    return factors


def _clipped_sum(network: Network, w: F32, x: F32, targets: Array, clip: np.float32) -> Iterator[F32]:
    """Yield a perceptron's sum of the clipped gradients whose norms are finite, unless there are none."""
    squared_norms = squared_gradient_norms(network, w, x, targets)
    finite = np.isfinite(squared_norms)
    if finite.any():
        factors = _factors(squared_norms[finite], clip)
        yield weighted_gradient(network, w, x[:, finite], targets[..., finite], factors)
