"""Compute what needs a node's samples one by one: gradients, their norms, and the Hessian (SPEC.md 4.6, 6.3).

Shapes: P parameters, S samples, d features. A node's weights are [P], its features [d, S] and its targets [..., S].
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

import numpy as np

from gossamer.spec import rng
from gossamer.spec.constants import Stream
from gossamer.spec.nn.layers import dense_input
from gossamer.spec.nn.ordered_sums import F32, I64, add_products, ordered_sum
from gossamer.spec.nn.train import Dropout, Network, activations, train_batch
from gossamer.spec.tasks import Array
from gossamer.spec.tasks.classification import softmax_loss

_FLOATS_AT_ONCE = 1 << 22  # This bounds the memory of the gradients that are computed side by side.


def sample_gradients(
    network: Network, w: F32, x: F32, targets: Array, dropout: Callable[[slice], Dropout] | None = None
) -> Iterator[F32]:
    """Yield the gradient [P] of each sample's own loss. `dropout` gives the draws of a range of the samples."""
    at_once = max(1, _FLOATS_AT_ONCE // (len(w) + sum(shape.numbers for shape in network.model.shapes)))
    for first in range(0, x.shape[1], at_once):
        some = slice(first, first + at_once)
        # Each sample takes the place of a node whose batch has one sample.
        features = x[:, None, some]
        copies = np.repeat(w[:, None], features.shape[2], axis=1)
        drawn = dropout(some) if dropout else None
        yield from train_batch(network, copies, features, targets[..., None, some], drawn).gradient.T


def squared_gradient_norms(network: Network, w: F32, x: F32, targets: Array) -> F32:
    """Return the squared norm [S] of each sample's gradient, for a perceptron.

    A dense layer's gradient is the outer product of the slopes at its outputs with its inputs and a 1 for the bias. Its
    norm is therefore the product of their norms (I. Goodfellow, arXiv:1510.01799).
    """
    model, task = network.model, network.model.objective
    values = [value.reshape(-1, x.shape[1], 1) for value in activations(network, w[:, None], x[:, :, None])]
    parameters = network.parameters(w[:, None])
    _, slopes = task.gradient(values[-1], targets[..., None] if task.has_targets else values[0], np.float32(1))
    total = np.zeros((x.shape[1], 1), np.float32)
    for number in reversed(range(len(model.layers))):
        inputs = values[number]
        total = total + ordered_sum(slopes * slopes) * (ordered_sum(inputs * inputs) + np.float32(1))
        if number:
            slopes = dense_input(parameters[number][0][:, 0, 0], slopes)
            if model.layers[number - 1].relu:
                slopes = np.where(inputs > 0, slopes, np.float32(0))
    return total[:, 0]


def probe(seed: int, round_: int, node: int, number: int, parameters: int) -> F32:
    """Return a node's probe with this number in a round: P random signs."""
    words = -(-parameters // 32)
    draws = rng.draws(seed, Stream.PROBE, round_, node, (number * words + np.arange(words)) % 2**32)
    bits = draws[:, None] >> np.arange(32, dtype=np.uint32) & 1
    return np.where(bits.reshape(-1)[:parameters], np.float32(1), np.float32(-1))


def hessian_products(network: Network, w: F32, x: F32, labels: I64, direction: F32) -> Iterator[F32]:
    """Yield the product [P] of each sample's Hessian with a direction, for a perceptron that classifies.

    The product is the derivative of the gradient along the direction, so every value of the forward and the backward
    pass gets a `tangent`, its own derivative. ReLU passes a tangent wherever it passes the value.

    Source: B. A. Pearlmutter, "Fast exact multiplication by the Hessian", Neural Computation 6 (1994).
    """
    layers, samples = network.model.layers, x.shape[1]
    values = [value.reshape(-1, samples) for value in activations(network, w[:, None], x[:, :, None])]
    matrices = [matrix[:, 0, 0] for matrix, _ in network.parameters(w[:, None]).values()]
    moves = [(matrix[:, 0, 0], bias) for matrix, bias in network.parameters(direction[:, None]).values()]

    def gated(number: int, passing: F32) -> F32:
        return np.where(values[number + 1] > 0, passing, np.float32(0)) if layers[number].relu else passing

    tangents = [np.zeros_like(x)]
    for number, (matrix, (move, bias_move)) in enumerate(zip(matrices, moves, strict=True)):
        tangent = np.repeat(bias_move, samples, axis=1)
        add_products(tangent, zip(move.swapaxes(0, 1), values[number], strict=True))
        if number:
            add_products(tangent, zip(matrix.swapaxes(0, 1), tangents[number], strict=True))
        tangents.append(gated(number, tangent))

    _, _, exps, total = softmax_loss(values[-1][:, :, None], labels[:, None])
    p = (exps / total)[:, :, 0]
    slopes = [np.where(np.arange(len(p))[:, None] == labels, p - np.float32(1), p)]
    slope_tangents = [p * (tangents[-1] - ordered_sum(p * tangents[-1]))]
    for number in range(len(layers) - 1, 0, -1):
        slope, tangent = np.zeros_like(values[number]), np.zeros_like(values[number])
        add_products(slope, zip(matrices[number], slopes[0], strict=True))
        add_products(tangent, zip(moves[number][0], slopes[0], strict=True))
        add_products(tangent, zip(matrices[number], slope_tangents[0], strict=True))
        slopes.insert(0, gated(number - 1, slope))
        slope_tangents.insert(0, gated(number - 1, tangent))

    for s in range(samples):
        pieces = []
        for number in range(len(layers)):
            by_weights: Array = np.outer(slope_tangents[number][:, s], values[number][:, s])
            if number:
                by_weights = by_weights + np.outer(slopes[number][:, s], tangents[number][:, s])
            pieces += [by_weights.reshape(-1), slope_tangents[number][:, s]]
        yield np.concatenate(pieces)
