"""Measure how well a quantized model follows the float model, as the signal-to-noise ratio of its worst channel.

The signal is what varies from sample to sample, and the noise is the difference between both models. One ratio for a
whole output would let coordinates in pixels hide the scores beside them. One for each channel alone would be decided
by chance, or by a class that never occurs. So each channel is measured together with the channels of similar spread,
and all probabilities of an output are measured together. The many channels of one wide tensor, such as pixels or
features, have one unit, so those that hardly vary are measured against the signal of the livelier ones. Only
the results of a linear layer may have several units, so those of them that vary far less keep their own signal.
"""

from __future__ import annotations

from copy import copy
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from gossamer.codegen.formats.channels import unmarked
from gossamer.codegen.ir import Activation, Array, Graph, Operator, Tensor
from gossamer.codegen.quantization.arithmetic import MOVES, aligned, rule_for
from gossamer.codegen.quantization.quantizer import LAYERS
from gossamer.codegen.quantization.simulator import Batch

SOUND_DB: Final = 12.0  # below it, a model gets a warning
EXACT_DB: Final = 100.0  # stands for no difference at all
_SIMILAR: Final = 4.0**2  # ratio of the variances of channels that are measured together
_NOISIER: Final = 8.0  # a channel with more than this many times their noise is measured by its own
_WIDE: Final = 33  # channels
_LIVELY: Final = 0.75  # quantile of their variances
_OTHER_UNIT: Final = 16.0**2  # ratio of that variance to one of another unit
_CHANNEL_BITS: Final = 32  # of a label; the upper bits number the tensor, oddly if a linear layer computes it
_PROBABILITY_STEP: Final = 1 / 256  # smaller errors only count down to a ratio of _PROBABILITY_RATIO
_PROBABILITY_RATIO: Final = 1000.0
_PROBABILITY_SIGNAL: Final = 0.1**2  # at least, in each sample; for samples that all have the same class


@dataclass(frozen=True)
class OutputFidelity:
    """Hold the worst channel of one output."""

    name: str
    snr_db: float
    channel: str  # in words; empty if the output is measured as a whole
    largest_error: float  # in that channel


@dataclass(frozen=True)
class Fidelity:
    """Hold how well a model follows the float model."""

    outputs: tuple[OutputFidelity, ...]
    task_noise: float = 0  # The loss in the model's task, as the noise-to-signal ratio that would be as harmful.

    @property
    def worst(self) -> OutputFidelity:
        """Return the output with the lowest ratio."""
        return min(self.outputs, key=lambda output: output.snr_db)

    @property
    def snr_db(self) -> float:
        """Return the lowest ratio."""
        return self.worst.snr_db

    @property
    def described(self) -> str:
        """Return the lowest ratio with its place, in words."""
        channel = f"{self.worst.channel} of " if self.worst.channel else ""
        return f"{self.snr_db:.1f} dB in {channel}the output {unmarked(self.worst.name)}"

    @property
    def score_db(self) -> float:
        """Return the lowest ratio, counting that of the task."""
        return min(self.snr_db, decibels(1, self.task_noise))

    @property
    def noise(self) -> float:
        """Return the sum of all noise-to-signal ratios, to which independent errors add linearly."""
        return self.task_noise + sum(10 ** (-output.snr_db / 10) for output in self.outputs)


class Reference:
    """Hold the outputs of a folded float32 graph for some samples, to compare other models with them.

    The signal is measured on `typical`, its outputs for other samples, too. `are_features` says that each output has
    one unit, as at a cut. `are_usual` is false for the outliers among the samples of both; the ratio is then measured
    with and without them, and the lower one counts.
    """

    def __init__(
        self,
        graph: Graph,
        outputs: Batch,
        typical: Batch = (),
        *,
        are_features: bool = False,
        are_usual: Array | None = None,
    ) -> None:
        self.outputs = outputs
        every = [np.concatenate(both) for both in zip(outputs, typical, strict=True)] if typical else outputs
        labels = [np.ones(t.shape, np.int64) for t in graph.outputs] if are_features else _channels(graph)
        for _, after in graph.states:  # only the model reads them, and some of their units saturate
            labels[after] = np.ones_like(labels[after])
        # A model that reconstructs a picture has quiet channels for its blank parts.
        rebuilds = [any(output.size == one.size for one in graph.inputs) for output in graph.outputs]
        self._outputs = list(map(_Output, graph.outputs, labels, every, rebuilds, strict=True))
        self._are_usual, self._usual = np.zeros(len(outputs[0]), np.bool_), self._outputs
        if are_usual is not None and are_usual.any() and not are_usual.all():
            self._are_usual = are_usual[: len(outputs[0])]
            self._usual = list(
                map(_Output, graph.outputs, labels, (values[are_usual] for values in every), rebuilds, strict=True)
            )

    def of(self, rows: Array) -> Reference:
        """Return the reference for some of the samples, with the signal of all."""
        part = copy(self)
        part.outputs = [values[rows] for values in self.outputs]
        part._are_usual = self._are_usual[rows]
        return part

    def compare(self, outputs: Batch) -> Fidelity:
        """Compare another model's outputs for the same samples."""
        found = tuple(map(_Output.compare, self._outputs, self.outputs, outputs, strict=True))
        if self._are_usual.any():
            exact, other = ([values[self._are_usual] for values in batch] for batch in (self.outputs, outputs))
            pairs = zip(found, map(_Output.compare, self._usual, exact, other, strict=True), strict=True)
            found = tuple(min(pair, key=lambda output: output.snr_db) for pair in pairs)
        return Fidelity(found)


def decibels(signal: float, noise: float) -> float:
    """Return a ratio of powers in dB, within ±EXACT_DB."""
    if noise == 0:
        return EXACT_DB
    with np.errstate(divide="ignore"):
        return float(np.clip(10 * np.log10(np.float64(signal) / noise), -EXACT_DB, EXACT_DB))


def differences(exact: Array, found: Array) -> Array:
    """Return the absolute errors [samples, elements]. Where the float model's result is not finite, there is none."""
    exact, found = (values.reshape(len(values), -1).astype(np.float64) for values in (exact, found))
    with np.errstate(invalid="ignore"):
        return np.where(np.isfinite(exact), np.nan_to_num(np.abs(found - exact), nan=1e30, posinf=1e30), 0)


def probability_masks(graph: Graph) -> list[Array]:
    """Mark the elements [1, *shape] of each output that a sigmoid or a softmax has computed."""
    return [labels < 0 for labels in _channels(graph)]


class _Output:
    def __init__(self, tensor: Tensor, labels: Array, values: Array, rebuilds: bool) -> None:
        self.tensor = tensor
        labels = labels.reshape(-1)
        self.is_probability = labels < 0
        channels, self.channel_of = np.unique(np.where(self.is_probability, -1, labels), return_inverse=True)
        self.sizes = np.bincount(self.channel_of)
        rows = np.nan_to_num(values.reshape(len(values), -1).astype(np.float64), posinf=0, neginf=0)
        self.signal = self._means(rows.var(0))
        is_idle = (self.signal == 0) | (self._means((rows == 0).mean(0)) > 0.9)
        if not self.signal.any():  # nothing varies, so the values themselves are all that can be kept
            self.signal = self._means(np.square(rows).mean(0))
        makers, counts = np.unique(channels >> _CHANNEL_BITS, return_counts=True)
        for maker in makers[counts >= _WIDE]:
            is_sibling = channels >> _CHANNEL_BITS == maker
            if len(lively := self.signal[is_sibling & (self.signal > 0)]):
                least = np.quantile(lively, _LIVELY)
                if maker % 2 and not rebuilds:
                    is_sibling &= is_idle | (self.signal * _OTHER_UNIT > least)
                self.signal[is_sibling] = np.maximum(self.signal[is_sibling], least)
        self.first = int(self.is_probability.any())  # the channel of the probabilities comes before it
        if self.first:
            self.signal[0] = max(self.signal[0], _PROBABILITY_SIGNAL / self.sizes[0])
        # An idle channel has no spread that tells its unit, so it counts among the widest.
        spreads = np.where(is_idle, self.signal[self.first :].max(initial=0), self.signal)[self.first :]
        self.order = np.argsort(spreads, kind="stable") + self.first
        spreads = np.sort(spreads)
        self.similar = (
            np.searchsorted(spreads, spreads / _SIMILAR),
            np.searchsorted(spreads, spreads * _SIMILAR, "right"),
        )

    def compare(self, exact: Array, found: Array) -> OutputFidelity:
        errors = differences(exact, found)
        own = self._means(np.square(errors).mean(0))
        if self.first:  # thousands of scores near 0 would add their last bits up
            beyond = np.square(np.maximum(errors[:, self.is_probability] - _PROBABILITY_STEP, 0)).mean()
            own[0] = min(own[0], max(beyond, self.signal[0] / _PROBABILITY_RATIO))
        signal, noise = self._pooled(self.signal), np.maximum(self._pooled(own), own / _NOISIER)
        worst = int(np.lexsort((-own, signal / np.maximum(noise, 1e-60)))[0])
        elements = self.channel_of == worst
        snr_db, largest = decibels(signal[worst], noise[worst]), float(errors[:, elements].max())
        return OutputFidelity(self.tensor.name, snr_db, self._described(elements), largest)

    def _means(self, values: Array) -> Array:
        return np.asarray(np.bincount(self.channel_of, values) / self.sizes)

    def _pooled(self, powers: Array) -> Array:
        """Return for each channel the mean over the channels of similar spread."""
        sums, (starts, ends) = np.concatenate([[0], np.cumsum(powers[self.order])]), self.similar
        pooled = powers.copy()
        pooled[self.order] = (sums[ends] - sums[starts]) / (ends - starts)
        return pooled

    def _described(self, elements: Array) -> str:
        """Name some elements by the axis along which they are the smallest part of the output."""
        if elements.all():
            return ""
        places = [np.unique(along) for along in np.nonzero(elements.reshape(self.tensor.shape))]
        _, along = min(zip(self.tensor.shape, places, strict=True), key=lambda pair: len(pair[1]) / pair[0])
        return f"channel {along[0]}" if len(along) == 1 else f"channels {along[0]} to {along[-1]}"


def _channels(graph: Graph) -> list[Array]:
    """Number the elements of each output by the channel that computed them; the numbers of probabilities are negative.

    An output's own axes do not tell, because models transpose, flatten and join their results.
    """
    makers = {operator.output: operator for operator in graph.operators}
    needed, way = set(graph.outputs), []
    for operator in reversed(graph.operators):
        if operator.output in needed and _keeps_channels(operator):
            needed |= {tensor for tensor in operator.inputs if tensor is not None}
            way.append(operator)
    numbered = enumerate((tensor for tensor in graph.tensors() if tensor in needed), 1)
    labels = {tensor: _new_labels(tensor, makers.get(tensor), number) for number, tensor in numbered}
    for operator in reversed(way):
        inputs = [labels[tensor] for tensor in operator.inputs if tensor is not None]
        if operator.kind in MOVES:
            unfilled = replace(operator, inputs=operator.inputs[:2]) if operator.kind == "PADV2" else operator
            found = MOVES[operator.kind](unfilled, inputs)
        else:
            one, other = (aligned(values, len(operator.output.shape)) for values in inputs)
            found = np.maximum(abs(one), abs(other)) * np.where((one < 0) & (other < 0), -1, 1)
        labels[operator.output] = found.reshape(1, *operator.output.shape)
    return [labels[tensor] for tensor in graph.outputs]


def _keeps_channels(operator: Operator) -> bool:
    return operator.kind in (*MOVES, "ADD", "SUB", "MUL", "DIV") and rule_for(operator) is not None


def _new_labels(tensor: Tensor, maker: Operator | None, number: int) -> Array:
    activation = getattr(maker and maker.options, "activation", Activation.NONE)
    is_linear = maker is not None and maker.kind in LAYERS and activation is Activation.NONE
    labels = ((2 * number + is_linear) << _CHANNEL_BITS) + np.arange(tensor.shape[-1] if tensor.shape else 1)
    if tensor.data is not None:
        labels[:] = 0
    elif maker is not None and maker.kind in ("LOGISTIC", "SOFTMAX"):
        labels = -labels
    return np.broadcast_to(labels, (1, *tensor.shape))
