"""Train and evaluate a model, many nodes at once, in the exact order of SPEC.md 3.

Every array ends with the node axis, so one numpy operation serves all nodes; the loops run over inputs, outputs or
samples, in the order that the specification fixes for each sum.

Shapes: N nodes, P parameters, B samples, d features, C classes.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from gossamer.spec import rng
from gossamer.spec.constants import LayerKind, Stream
from gossamer.spec.nn import batch_norm
from gossamer.spec.nn import layers as run
from gossamer.spec.nn.layers import Normal
from gossamer.spec.nn.model import Block, Layer, Model, Shape
from gossamer.spec.nn.ordered_sums import F32, I64, Bool, blocks, ordered_sum
from gossamer.spec.tasks import Array


def _none() -> F32:
    return np.zeros(0, np.float32)


@dataclass(frozen=True, eq=False)
class Network:
    """Hold a model and the values of its frozen parameters, which all nodes share."""

    model: Model
    frozen: F32 = field(default_factory=_none)

    def parameters(self, flat: F32) -> dict[int, tuple[F32, F32]]:
        """View flat [P, N], and the frozen values, as layer -> (W [O, k_y, k_x, I, N], b [O, N]); no copy.

        A layer without a bias gets zeros that are no part of `flat`.
        """
        found = {block.layer: _view(block, self.frozen[:, None]) for block in self.model.frozen}
        return found | {block.layer: _view(block, flat) for block in self.model.trainable}


def _view(block: Block, flat: F32) -> tuple[F32, F32]:
    edge = block.at + block.weights
    weights = flat[block.at : edge].reshape(block.outputs, *block.kernel, block.inputs, -1)
    bias = flat[edge : block.at + block.size] if block.bias else np.zeros((block.outputs, flat.shape[1]), np.float32)
    return weights, bias


@dataclass(frozen=True)
class Dropout:
    """Draw what is dropped in one step (SPEC.md 3.4); `nodes` [N] are ids, and each may have its own `step`."""

    seed: int
    round: int
    step: int | I64
    nodes: I64

    def dropped(self, model: Model, layer: int, samples: int) -> Bool:
        """Return the numbers of the layer's output that are dropped, [H, W, C, B, N]."""
        sizes = model.dropout_sizes
        before = sum(size for number, size in sizes.items() if number < layer)
        shape = model.shapes[layer]
        if model.layers[layer].kind is LayerKind.CHANNEL_DROPOUT:
            shape = Shape(1, 1, shape.channels)
        sample = (self.step * samples + np.arange(samples)[:, None]) * sum(sizes.values())
        index = (before + np.arange(shape.numbers).reshape(*shape, 1, 1) + sample) & 0xFFFFFFFF
        draws = rng.draws(self.seed, Stream.DROPOUT, self.round, self.nodes, index)
        dropped: Bool = rng.chance(draws, model.layers[layer].rate24)
        return dropped


@dataclass
class _Pass:
    """Hold what a pass forth leaves for the pass back, by layer."""

    values: list[F32]  # the input, then each layer's output
    is_training: bool = False
    normalized: dict[int, batch_norm.Normalized] = field(default_factory=dict)
    best: dict[int, I64] = field(default_factory=dict)
    normal: dict[int, Normal] = field(default_factory=dict)
    dropped: dict[int, Bool] = field(default_factory=dict)


def _forth(
    network: Network,
    parameters: dict[int, tuple[F32, F32]],
    x: F32,
    dropout: Dropout | None,
    *,
    is_training: bool = False,
) -> _Pass:
    model = network.model
    done = _Pass([x.reshape(*model.input, *x.shape[1:])], is_training)
    for number, layer in enumerate(model.layers):
        z = _output(done, number, layer, parameters.get(number), model, dropout)
        done.values.append(run.relu(z) if layer.relu else z)
    return done


def _output(
    done: _Pass, number: int, layer: Layer, own: tuple[F32, F32] | None, model: Model, dropout: Dropout | None
) -> F32:
    """Return a layer's output before relu, [H, W, C, B, N]."""
    x = done.values[number]
    match layer.kind, own:
        case LayerKind.DENSE, (weights, bias):
            z = run.dense(weights[:, 0, 0], bias, _flat(x))
            return z.reshape(1, 1, *z.shape)
        case LayerKind.CONV, (weights, bias):
            return run.conv(layer, weights, bias, x)
        case LayerKind.NORM, (weights, bias):
            done.normal[number] = run.normalize(layer, x)
            return run.norm(done.normal[number], weights[:, 0, 0, 0], bias)
        case LayerKind.POOL_MAX, _:
            z, done.best[number] = run.pool_max(layer, x)
            return z
        case LayerKind.POOL_AVERAGE, _:
            return run.pool_average(layer, x)
        case LayerKind.ADD, _:
            return x + done.values[layer.source + 1]
        case LayerKind.SIGMOID | LayerKind.TANH, _:
            return run.squash(layer, x)
        case LayerKind.RELU | LayerKind.RELU6 | LayerKind.HARD_SIGMOID | LayerKind.HARD_SWISH, _:
            return run.piecewise(layer, x)
        case LayerKind.BRANCH, _:
            return done.values[layer.source + 1]
        case LayerKind.MULTIPLY, _:
            return done.values[layer.source + 1] * x
        case LayerKind.BATCH_NORM, (weights, bias):
            z, done.normalized[number] = batch_norm.forward(layer, weights, bias, x, is_training=done.is_training)
            return z
        case LayerKind.DROPOUT | LayerKind.CHANNEL_DROPOUT, _ if dropout is not None:
            done.dropped[number] = dropout.dropped(model, number, x.shape[3])
            return run.drop(layer, x, done.dropped[number])
        case _:  # FLATTEN, and DROPOUT outside of training
            return x.reshape(*model.shapes[number + 1], *x.shape[3:])


def _flat(value: F32) -> F32:
    return value.reshape(-1, *value.shape[3:])


def forward(network: Network, flat: F32, x: F32) -> F32:
    """Return the logits [C, B, N] outside of training; x is [d, B, N or 1]."""
    return _flat(_forth(network, network.parameters(flat), x, None).values[-1])


def activations(network: Network, flat: F32, x: F32) -> list[F32]:
    """Return the input and every layer's output [H, W, C, B, N] outside of training; x is [d, B, N or 1]."""
    return _forth(network, network.parameters(flat), x, None).values


@dataclass(frozen=True, eq=False)
class Soft:
    """Hold targets that take the place of a batch's own in its gradient, and room for its outputs (SPEC.md 14.5)."""

    targets: F32  # [C, B, N]
    outputs: F32  # likewise; `gradient` writes it, and the next two
    logits: F32 | None = None
    logit_gradient: F32 | None = None
    is_given: bool = False  # `gradient` only reads `logit_gradient`, and writes nothing

    def by_logits(self, model: Model, logits: F32, share: np.float32) -> F32:
        """Fill the arrays, and return the gradient of the batch's loss by the logits."""
        if self.is_given:
            assert self.logit_gradient is not None
            return self.logit_gradient * share
        self.outputs[:], slopes, terms = model.objective.soft_slopes(logits, self.targets)
        if self.logits is not None:
            self.logits[:] = logits
        if self.logit_gradient is not None:
            self.logit_gradient[:] = slopes / np.float32(terms)
        return slopes * (share / np.float32(terms))


class Trained(NamedTuple):
    """Hold all that a batch gives in training."""

    loss: F32  # [N]
    gradient: F32  # [P, N]
    statistics: F32  # the next values of `Model.statistics`, [S, N]
    values: list[F32]  # the input and every layer's output


def gradient(
    network: Network, flat: F32, x: F32, labels: Array, dropout: Dropout | None = None, soft: Soft | None = None
) -> tuple[F32, F32]:
    """Return the batch's loss [N] and gradient [P, N] (SPEC.md 3.5, 3.6).

    x is [d, B, N]. `labels` are the targets: classes [B, N] or, of other tasks, [T, B, N].
    """
    return train_batch(network, flat, x, labels, dropout, soft)[:2]


def train_batch(
    network: Network, flat: F32, x: F32, labels: Array, dropout: Dropout | None = None, soft: Soft | None = None
) -> Trained:
    """Take a batch forward and backward, with the arguments of `gradient`."""
    model = network.model
    samples: int = x.shape[1]
    parameters = network.parameters(flat)
    done = _forth(network, parameters, x, dropout, is_training=True)
    task = model.objective
    share = np.float32(1) / np.float32(samples)
    losses, d = task.gradient(_flat(done.values[-1]), labels if task.has_targets else x, share)
    if soft is not None:
        d = soft.by_logits(model, _flat(done.values[-1]), share)
    loss = ordered_sum(losses) / np.float32(samples)

    result = np.zeros_like(flat)
    targets = {block.layer: _view(block, result) for block in model.trainable}
    _back(model, parameters, targets, done, d.reshape(done.values[-1].shape))
    running = [own.running for own in done.normalized.values() if own.running is not None]
    return Trained(loss, result, np.concatenate([flat[:0], *running]), done.values)


def weighted_gradient(network: Network, w: F32, x: F32, targets: Array, factors: F32) -> F32:
    """Return the sum [P] of samples' gradients times their factors [S], for one node without dropout; x is [d, S]."""
    model, flat, x = network.model, w[:, None], x[:, :, None]
    parameters = network.parameters(flat)
    done = _forth(network, parameters, x, None)
    task = model.objective
    _, d = task.gradient(_flat(done.values[-1]), targets[..., None] if task.has_targets else x, np.float32(1))
    result = np.zeros_like(flat)
    parts = {block.layer: _view(block, result) for block in model.trainable}
    _back(model, parameters, parts, done, (d * factors[:, None]).reshape(done.values[-1].shape))
    return result[:, 0]


def _back(
    model: Model,
    parameters: dict[int, tuple[F32, F32]],
    targets: dict[int, tuple[F32, F32]],
    done: _Pass,
    by_logits: F32,
) -> None:
    """Fill the gradients by the parameters from that by the logits (SPEC.md 3.6)."""
    last, lowest = len(model.layers) - 1, min(targets)
    by_output: dict[int, F32] = {last: by_logits}
    for number in range(last, lowest - 1, -1):
        layer, x, y = model.layers[number], done.values[number], done.values[number + 1]
        dz = by_output.pop(number)
        if layer.relu:
            dz = np.where(y > 0, dz, np.float32(0))
        if layer.tracks:
            batch_norm.by_parameters(done.normalized[number], dz, *targets[number])
        elif number in targets:
            _by_parameters(layer, dz, x, targets[number], done.normal.get(number))
        for below in {number - 1, layer.source} if layer.has_source else {number - 1}:
            if below < lowest:
                continue  # nothing there is trained
            if below < number - 1:
                dx = dz * x if layer.kind is LayerKind.MULTIPLY else dz
            else:
                dx = _by_input(layer, dz, Shape(*x.shape[:3]), parameters.get(number), done, number)
            by_output[below] = by_output[below] + dx if below in by_output else dx


def _by_parameters(layer: Layer, dz: F32, x: F32, target: tuple[F32, F32], normal: Normal | None) -> None:
    g_weights, g_bias = target
    if layer.kind is LayerKind.DENSE:
        run.dense_parameters(_flat(dz), _flat(x), g_weights[:, 0, 0], g_bias)
    elif layer.kind is LayerKind.CONV:
        run.conv_parameters(layer, dz, x, g_weights, g_bias)
    elif normal is not None:
        run.norm_parameters(normal, dz, g_weights[:, 0, 0, 0], g_bias)


def _by_input(layer: Layer, dz: F32, size: Shape, own: tuple[F32, F32] | None, done: _Pass, number: int) -> F32:
    match layer.kind, own:
        case LayerKind.DENSE, (weights, _):
            dx = run.dense_input(weights[:, 0, 0], _flat(dz))
            return dx.reshape(*size, *dx.shape[1:])
        case LayerKind.CONV, (weights, _):
            return run.conv_input(layer, weights, dz, size)
        case LayerKind.NORM, (weights, _):
            return run.norm_input(layer, done.normal[number], weights[:, 0, 0, 0], dz)
        case LayerKind.POOL_MAX, _:
            return run.pool_max_input(layer, dz, done.best[number], size)
        case LayerKind.POOL_AVERAGE, _:
            return run.pool_average_input(layer, dz, size)
        case LayerKind.SIGMOID | LayerKind.TANH, _:
            return run.squash_input(layer, done.values[number + 1], dz)
        case LayerKind.RELU | LayerKind.RELU6 | LayerKind.HARD_SIGMOID | LayerKind.HARD_SWISH, _:
            return run.piecewise_input(layer, done.values[number], dz)
        case LayerKind.BRANCH, _:
            return np.zeros((*size, *dz.shape[3:]), np.float32)
        case LayerKind.MULTIPLY, _:
            return ordered_sum((dz * done.values[layer.source + 1]).reshape(-1, *size, *dz.shape[3:]))
        case LayerKind.BATCH_NORM, _:
            return batch_norm.by_input(done.normalized[number], dz)
        case LayerKind.DROPOUT | LayerKind.CHANNEL_DROPOUT, _ if number in done.dropped:
            return run.drop(layer, dz, done.dropped[number])
        case _:  # ADD, FLATTEN
            return dz.reshape(*size, *dz.shape[3:])


Batches = Callable[[slice], tuple[F32, Array]]
"""Give features [d, b, N or 1] and targets [b, N or 1] or [T, b, N or 1] of a slice of the samples."""


class Measured(NamedTuple):
    """Hold how each node did on some samples, [N] each (SPEC.md 4.3). Without samples, the score is NaN."""

    loss: F32  # the mean
    score: F32  # the task's metric
    correct: I64  # predictions; 0 for other tasks than classification

    @classmethod
    def nothing(cls, nodes: int, loss: float = 0.0) -> Measured:
        """Return what is known of nodes that have measured nothing."""
        return cls(np.full(nodes, loss, np.float32), np.full(nodes, np.nan, np.float32), np.zeros(nodes, np.int64))

    @classmethod
    def of_totals(cls, model: Model, totals: F32, counts: I64) -> Measured:
        """Return the results for `totals` [1 + K, N], the loss and the task's sums over counts[N] samples."""
        task, samples = model.objective, counts.astype(np.float32)
        with np.errstate(invalid="ignore", divide="ignore"):
            loss, score = totals[0] / samples, task.score(totals[1:], samples)
        correct = totals[1].astype(np.int64) if task.has_classes else np.zeros(len(counts), np.int64)
        return cls(np.where(counts > 0, loss, np.float32(0)), np.where(counts > 0, score, np.float32(np.nan)), correct)

    def put(self, who: I64, some: Measured) -> None:
        """Overwrite the results of the nodes `who`."""
        self.loss[who], self.score[who], self.correct[who] = some


def measure(network: Network, flat: F32, batches: Batches, counts: I64) -> Measured:
    """Evaluate each node's weights on its first counts[N] samples.

    Nodes with fewer samples than the longest get padding from `batches`; it has no part in the result.
    """
    nodes, task = flat.shape[1], network.model.objective
    longest = int(counts.max(initial=0))
    if not longest:
        return Measured.nothing(nodes)
    totals = np.zeros((1, nodes), np.float32)  # becomes [1 + K, N]: the loss, then the task's sums
    for place in blocks(longest, max(size.numbers for size in network.model.shapes[1:]) * nodes):
        x, targets = batches(place)
        terms = np.stack(task.evaluate(forward(network, flat, x), targets if task.has_targets else x), axis=1)
        counted = np.arange(place.start, place.stop)[:, None, None] < counts
        terms = np.where(counted, terms, np.float32(0))
        terms[0] = totals + terms[0]
        totals = ordered_sum(terms)
    return Measured.of_totals(network.model, totals, counts)


def evaluate(network: Network, flat: F32, batches: Batches, counts: I64) -> tuple[F32, I64]:
    """Return the mean loss [N] and the correct predictions [N] of `measure`."""
    found = measure(network, flat, batches, counts)
    return found.loss, found.correct


def success(model: Model, validated: Measured, counts: I64) -> F32:
    """Return how well each node did on its counts[N] validation samples, from 0 to 1 (SPEC.md 4.3)."""
    one = np.float32(1)
    by_loss = np.where(np.isfinite(validated.loss), one / (one + validated.loss), np.float32(0))
    return np.where(counts > 0, np.nan_to_num(validated.score) if model.objective.metric.is_fraction else by_loss, one)
