"""Run the layer BATCH_NORM forward and backward (SPEC.md 3.11).

Values are [H, W, C, B, N], as in `layers`. W is [C, 1, 3, 1, N], and b is [C, N].
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

from gossamer.spec import fmath
from gossamer.spec.nn.layers import relu
from gossamer.spec.nn.model import Layer
from gossamer.spec.nn.ordered_sums import F32, ordered_sum

_ONE = np.float32(1)


class Normalized(NamedTuple):
    """Hold what the forward pass leaves for the backward pass."""

    h: F32
    factor: F32  # gamma / deviation, [C, 1, N]
    running: F32 | None  # the next means and variances [C * 2, N]; None if the running statistics were used


def _batch_sum(terms: F32) -> F32:
    """Sum each channel over the positions of each sample, and then over the samples; [C, 1, N]."""
    return ordered_sum(ordered_sum(terms.reshape(-1, *terms.shape[2:])).swapaxes(0, 1))[:, None]


def _count(x: F32) -> np.float32:
    count: np.float32 = np.float32(x.shape[3]) * np.float32(x.shape[0] * x.shape[1])
    return count


def forward(layer: Layer, weights: F32, bias: F32, x: F32, *, is_training: bool) -> tuple[F32, Normalized]:
    """Return z, and what the backward pass needs."""
    gamma, mean, variance = weights[:, 0].swapaxes(0, 1)
    variance, running = relu(variance), None
    if is_training and layer.tracks:
        n, before = _count(x), np.stack([mean, variance], axis=1)
        mean = _batch_sum(x) / n
        variance = _batch_sum((x - mean) * (x - mean)) / n
        now = np.stack([mean, variance * (n / (n - _ONE) if n > 1 else _ONE)], axis=1)
        running = np.asarray((_ONE - layer.rate) * before + layer.rate * now, np.float32).reshape(2 * len(gamma), -1)
    r = _ONE / fmath.sqrt(variance + np.float32(layer.epsilon))
    h = (x - mean) * r
    return gamma * h + bias[:, None], Normalized(h, gamma * r, running)


def by_parameters(done: Normalized, dz: F32, g_weights: F32, g_bias: F32) -> None:
    """Fill the gradients by gamma and beta; those by the statistics stay +0."""
    g_weights[:, 0, 0] = _batch_sum(dz * done.h)
    g_bias[:] = _batch_sum(dz)[:, 0]


def by_input(done: Normalized, dz: F32) -> F32:
    """Return dx."""
    if done.running is not None:
        dz = (dz - _batch_sum(dz) / _count(dz)) - done.h * (_batch_sum(dz * done.h) / _count(dz))
    return dz * done.factor
