"""Observe a float32 graph on samples, and choose the range that each activation's int8 covers."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.codegen.ir import SCAN, Array, DType, Graph, Operator, Tensor
from gossamer.codegen.quantization.quantize_model import Ranges
from gossamer.codegen.quantization.quantizer import LAYERS
from gossamer.codegen.quantization.simulator import Batch, Simulator

_BINS: Final = 512
_ROUNDING: Final = 1 / (12 * 255**2)  # mean squared error of rounding to int8, for a range of 1
_SHARES: Final = np.arange(40, 3, -1) / 40  # of each end of a range, to which it may shrink
_CLIPPING_WEIGHT: Final = 2.0  # the errors of clipping have one sign and lie side by side, so layers add them up
_CLIPPED_LEAST: Final = 20_000  # values seen; fewer do not show the tails
_POSITIONS_LEAST: Final = 101  # in smaller feature maps, a single peak may stand for a whole object
_WIDER_MOST: Final = 0.25  # of a range, at each end
# Beyond these values, the output of an operator no longer changes.
_SATURATING: Final = {
    "HARD_SWISH": (-3.0, np.inf),
    "LOGISTIC": (-8.0, 8.0),
    "RELU": (0.0, np.inf),
    "RELU6": (0.0, 6.0),
    "TANH": (-4.0, 4.0),
}


@dataclass(frozen=True)
class Channels:
    """Hold what each index of an activation's last axis was seen to hold."""

    least: Array
    most: Array
    total: Array
    active: Array  # the number of values other than 0
    count: int

    @classmethod
    def of(cls, values: Array) -> Channels:
        """Summarize values [..., channels]."""
        rows = values.reshape(-1, values.shape[-1] if values.ndim > 1 else 1)
        return cls(rows.min(0), rows.max(0), rows.sum(0, np.float64), np.count_nonzero(rows, 0), len(rows))

    def __add__(self, other: Channels) -> Channels:
        least, most = np.minimum(self.least, other.least), np.maximum(self.most, other.most)
        return Channels(least, most, self.total + other.total, self.active + other.active, self.count + other.count)

    def times(self, factors: Array) -> Channels:
        """Return the summary of the values multiplied by a positive factor for each channel."""
        return Channels(self.least * factors, self.most * factors, self.total * factors, self.active, self.count)


Seen = Mapping[Tensor, Channels]


def observe(graph: Graph, inputs: Batch) -> Seen:
    """Summarize each float32 activation over the inputs."""
    seen: dict[Tensor, Channels] = {}
    for tensor, values in _finite(graph, inputs):
        found = Channels.of(values)
        seen[tensor] = seen[tensor] + found if tensor in seen else found
    return seen


def extremes_of(seen: Seen) -> Ranges:
    """Return the least and the greatest value of each activation."""
    return {tensor: (float(channels.least.min()), float(channels.most.max())) for tensor, channels in seen.items()}


def readers_of(graph: Graph) -> dict[Tensor, list[Operator]]:
    """Return the operators that read each tensor."""
    readers = defaultdict(list)
    for operator in graph.all_operators():
        for tensor in dict.fromkeys(operator.inputs):
            if tensor is not None:
                readers[tensor].append(operator)
    return readers


def read_by_layers(graph: Graph) -> set[Tensor]:
    """Return the tensors on which some convolution, dense or recurrent layer depends."""
    found: set[Tensor] = set()
    for operator in reversed(graph.operators):
        if operator.kind in (*LAYERS, SCAN) or found.intersection(operator.outputs):
            found.update(tensor for tensor in operator.inputs if tensor is not None)
    return found


def choose_ranges(graph: Graph, inputs: Batch, extremes: Ranges) -> tuple[Ranges, Ranges]:
    """Return ranges that leave room for new samples, and the ranges of least squared error.

    Inputs and results are never clipped: their rare values, such as a detection, may be what the model is for.
    """
    inner, readers = read_by_layers(graph) - {*graph.inputs, *graph.outputs}, readers_of(graph)
    limits = {t: (-np.inf, np.inf) if t in graph.outputs + graph.inputs else _limits(readers[t]) for t in extremes}
    peaks: dict[Tensor, list[Array]] = defaultdict(list)
    dense = [t for t in extremes if t in inner and t.shape and t.size >= _POSITIONS_LEAST * t.shape[-1]]
    counts = {t: np.zeros(_BINS) for t in dense if t.size * len(inputs[0]) >= _CLIPPED_LEAST}
    for tensor, values in _finite(graph, inputs):
        rows = values.reshape(len(values), -1)
        peaks[tensor].append(np.stack([-rows.min(1), rows.max(1)]))
        if tensor in counts:
            counts[tensor] += _histogram(rows, *_within(extremes[tensor], limits[tensor]))
    roomy = {tensor: _with_room(np.hstack(peaks[tensor]).astype(np.float64), tensor.size) for tensor in extremes}
    tight = {tensor: _within(ends, limits[tensor]) for tensor, ends in roomy.items()}
    for tensor, histogram in counts.items():
        tight[tensor] = _least_error(histogram, *_within(extremes[tensor], limits[tensor]))
    return roomy, tight


def _finite(graph: Graph, inputs: Batch) -> Iterator[tuple[Tensor, Array]]:
    """Yield the activations with 0 for infinity, which paddings and masks hold and which saturates at any scale."""
    for tensor, values in Simulator(graph).trace_steps(inputs):
        if tensor.dtype is DType.FLOAT32:
            is_finite = np.isfinite(values)
            yield tensor, values if is_finite.all() else np.where(is_finite, values, 0)


def _limits(readers: list[Operator]) -> tuple[float, float]:
    """Return the values beyond which no reader of a tensor tells a difference."""
    if len(readers) == 2 and readers[0].kind == "LOGISTIC" and readers[1].kind == "MUL":
        is_swish = readers[0].output in readers[1].inputs
        return (_SATURATING["LOGISTIC"][0] if is_swish else -np.inf), np.inf
    ends = [_SATURATING.get(reader.kind, (-np.inf, np.inf)) for reader in readers]
    return min((least for least, _ in ends), default=-np.inf), max((most for _, most in ends), default=np.inf)


def _within(ends: tuple[float, float], limits: tuple[float, float]) -> tuple[float, float]:
    return min(max(ends[0], limits[0]), 0.0), max(min(ends[1], limits[1]), 0.0)


def _with_room(peaks: Array, size: int) -> tuple[float, float]:
    """Return the range of least expected error for new samples, given each sample's -least and greatest [2, n].

    A new sample exceeds the n others with a probability of 1 / (n + 1). The excess is taken to be exponential, with
    the mean that the largest peaks show. So a margin m leaves a squared error of 2 mean² exp(-m / mean) in one of the
    tensor's elements, and makes the steps of all of them coarser.
    """
    peaks, count = np.sort(peaks), peaks.shape[1]
    ends = np.maximum(peaks[:, -1], 0)
    span, tail = ends.sum(), min(count - 1, round(count**0.5))
    for side in range(2):
        if tail and ends[side] and (mean := peaks[side, -tail:].mean() - peaks[side, -tail - 1]) > 0:
            margin = mean * np.log(mean / ((count + 1) * size * span * _ROUNDING))
            ends[side] += np.clip(margin, 0, _WIDER_MOST * span)
    return -float(ends[0]), float(ends[1])


def _histogram(values: Array, least: float, most: float) -> Array:
    """Count the values other than 0, which int8 holds exactly."""
    if least == most:
        return np.zeros(_BINS)
    per_bin, zero = np.float32((most - least) / _BINS), np.float32(-least * _BINS / (most - least))
    counts = np.bincount(np.clip(values.reshape(-1) / per_bin + zero, 0, _BINS - 1).astype(np.intp), minlength=_BINS)
    counts[min(int(zero), _BINS - 1)] -= np.count_nonzero(values == 0)
    return counts


def _least_error(counts: Array, least: float, most: float) -> tuple[float, float]:
    """Return the range for which clipping and rounding a histogram's values cause the least squared error."""
    values = least + (np.arange(_BINS) + 0.5) * (most - least) / _BINS
    lows, highs = least * _SHARES[:, None], most * _SHARES[:, None]
    below, above = ((np.square(np.maximum(beyond, 0)) * counts).sum(1) for beyond in (lows - values, values - highs))
    errors = _CLIPPING_WEIGHT * (below[:, None] + above) + counts.sum() * _ROUNDING * np.square(highs.T - lows)
    low, high = np.unravel_index(errors.argmin(), errors.shape)
    return float(lows[low, 0]), float(highs[high, 0])
