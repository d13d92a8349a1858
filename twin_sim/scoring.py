"""Compute the scores that a node of the numpy engine takes after its training (SPEC.md 6.3)."""

from __future__ import annotations

import numpy as np

from gossamer.rules.scores import ScoreSource, score_of
from gossamer.spec.nn import F32, Network
from gossamer.spec.nn.samplewise import hessian_products, probe, sample_gradients
from gossamer.spec.settings import Settings
from gossamer.spec.tasks import Array


def score_after_training(
    settings: Settings, network: Network, round_: int, node: int, w: F32, x: F32, targets: Array
) -> F32:
    """Return the scores [P] of a node's weights [P] on all its training samples, [d, S] and [..., S]."""
    definition, samples = score_of(settings), x.shape[1]
    total = np.zeros_like(w)
    if definition.source is ScoreSource.SAMPLES:
        for gradient in sample_gradients(network, w, x, targets):
            total = total + definition.term.of(gradient, w)
        score: F32 = total / np.float32(samples)
    else:
        for batch, first in enumerate(range(0, samples, settings.batch)):
            some = slice(first, first + settings.batch)
            for number in range(batch * settings.probes, (batch + 1) * settings.probes):
                signs = probe(settings.seed, round_, node, number, len(w))
                for product in hessian_products(network, w, x[:, some], targets[some], signs):
                    total = total + signs * product
        score = np.abs(total / np.float32(samples * settings.probes))
    for _ in range(definition.weight_power):
        score = score * np.abs(w)
    return score
