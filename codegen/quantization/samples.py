"""Read the samples of `--quantize`, and divide them into those that calibrate and those that judge the result."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.codegen.formats.channels import arranged_samples, check_axes
from gossamer.codegen.inspection.accuracy import read_arrays
from gossamer.codegen.inspection.source import real
from gossamer.codegen.ir import Array, DType, Graph, ModelError, Tensor, shape_text
from gossamer.codegen.quantization.masks import MASKED, before_softmax
from gossamer.codegen.quantization.outliers import Outliers, find_outliers
from gossamer.codegen.quantization.states import Feedback, States, find_feedback, find_states, with_states
from gossamer.codegen.quantization.unsigned import real_range
from gossamer.util.text import counted

SAVE: Final = "save it as numpy.savez(FILE, x=inputs), with y=true_answers to evaluate the task"
_CLIPPED_MOST: Final = 0.1  # share of the elements; more means that the samples have another unit
_ENOUGH: Final = 16  # distinct samples
_CALIBRATING_MOST: Final = 500
_HELD_OUT_MOST: Final = 500
_PROBE_ELEMENTS: Final = 1 << 20  # of the inputs of all samples on which variants are tried
_PROBE_LEAST: Final = 12
_PROBE_MOST: Final = 128
_CHECKING_LEAST: Final = 100


@dataclass(frozen=True, eq=False)
class Samples:
    """Hold the samples of a file in its order, and the rows that serve each purpose.

    The choice depends on the samples' values alone, so a file gives the same model in any order.
    """

    inputs: Sequence[Array]  # [n, *shape] for each input of the model
    labels: Array | None
    calibrating: Array  # set the ranges
    probing: Array  # a few of those, on which variants of the model are tried
    held_out: Array  # only judge the result; none if all samples are equal
    states: States = ()
    fed: States = ()  # the states that were computed by running the samples in order
    feedback: Feedback = Feedback()
    file: str = "the samples"

    @classmethod
    def of(cls, inputs: Sequence[Array], labels: Array | None = None) -> Samples:
        """Hold out a quarter of the distinct samples, evenly from the weakest to the strongest."""
        rows = _distinct_by_strength(inputs)
        # The extremes of the inputs always calibrate, however rare they are.
        flat = [values.reshape(len(values), -1) for values in inputs]
        ends = [rows[end[rows].argmax()] for values in flat for end in (values.max(1), -values.min(1).astype(float))]
        extremes = np.array(list(dict.fromkeys(ends))[: max(1, len(rows) // 2)])
        others = rows[~np.isin(rows, extremes)]
        held_out = evenly(others, min(max(1, len(rows) // 4, len(rows) - _CALIBRATING_MOST), _HELD_OUT_MOST))
        chosen = evenly(others[~np.isin(others, held_out)], _CALIBRATING_MOST - len(extremes))
        calibrating = rows[np.isin(rows, [*extremes, *chosen])]
        probes = np.clip(_PROBE_ELEMENTS // sum(values.shape[1] for values in flat), _PROBE_LEAST, _PROBE_MOST)
        return cls(inputs, labels, calibrating, evenly(calibrating, int(probes)), held_out)

    def take(self, rows: Array) -> list[Array]:
        """Return the inputs of some samples."""
        return [values[rows] for values in self.inputs]

    @property
    def checking(self) -> Array:
        """Return as many calibrating rows as are cheap to run, for losses that the held-out ones cannot prove."""
        elements = sum(values[0].size for values in self.inputs)
        return evenly(self.calibrating, max(_CHECKING_LEAST, _PROBE_ELEMENTS // elements))

    def name(self, number: int) -> str:
        """Return the name of an input's array."""
        is_only_signal = len(self.inputs) - len(self.fed) == 1 and number not in dict(self.fed)
        return "x" if is_only_signal else f"x{number}"

    @cached_property
    def outliers(self) -> tuple[Outliers, ...]:
        """Return the outlying samples of each real input that has any, except for states."""
        rows, states = np.union1d(self.calibrating, self.held_out).astype(np.intp), dict(self.states)
        reals = {self.name(at): x for at, x in enumerate(self.inputs) if x.dtype == np.float32 and at not in states}
        return tuple(find_outliers(reals, rows)) if len(rows) >= _ENOUGH else ()

    def are_usual(self, rows: Array) -> Array:
        """Tell for each of some rows whether it is no outlier."""
        return ~np.isin(rows, [row for some in self.outliers for row in some.rows])


def doubts_about(samples: Samples, file: str) -> Iterator[str]:
    """Say why the samples cannot set ranges that hold for others."""
    count, fix = len(samples.calibrating) + len(samples.held_out), f"give at least {_ENOUGH} different real samples"
    if count == 1:
        what = "has only one sample" if len(samples.inputs[0]) == 1 else "all samples are equal"
        yield f"{file}: {what}, so the ranges are guesses and the accuracy cannot be checked; {fix}"
    elif count < _ENOUGH:
        yield f"{file}: {count} different samples are too few to set the ranges and to check the accuracy; {fix}"
    for number, values in enumerate(samples.inputs):
        if count > 1 and values.dtype == np.float32 and not values.any():
            what = f"{samples.name(number)} is 0 in all samples, so its range is a guess"
            yield f"{file}: {what}; give the values that it will have"
    if samples.labels is not None and samples.labels.dtype.kind == "f" and not np.isfinite(samples.labels).all():
        yield f"{file}: y contains NaN or infinity, which the mean error leaves out; repair these values"


def _distinct_by_strength(inputs: Sequence[Array]) -> Array:
    """Return the row of each distinct sample, sorted by the sum of its magnitudes."""
    keys: dict[tuple[float, bytes], int] = {}
    for row, sample in enumerate(zip(*inputs, strict=True)):
        strength = sum(float(np.abs(values).sum(dtype=np.float64)) for values in sample)
        content = b"".join((values + 0).tobytes() for values in sample)  # the sum turns -0.0 into 0.0
        keys.setdefault((strength, hashlib.sha256(content).digest()), row)
    return np.array([keys[key] for key in sorted(keys)])


def evenly(rows: Array, count: int) -> Array:
    """Return at most `count` of the rows, at equal distances."""
    return rows if count >= len(rows) else rows[(2 * np.arange(count) + 1) * len(rows) // (2 * count)]


def read_calibration(path: Path, graph: Graph) -> Samples:
    """Read an .npz with x [n, ...] (x0, x1, ... for several inputs) and perhaps labels y. Raises ModelError."""
    names = ["x"] if len(graph.inputs) == 1 else [f"x{number}" for number in range(len(graph.inputs))]
    stored = _completed(read_arrays(path, SAVE), names, graph)
    missing = [name for name in names if name not in stored]
    if missing:
        raise ModelError(f"has no {' and no '.join(missing)}", str(path), SAVE)
    arrays, labels = [stored[name] for name in names], stored.get("y")
    count = len(arrays[0]) if arrays[0].ndim else 0
    for name, array, tensor in zip(names, arrays, graph.inputs, strict=True):
        _check_numbers(array, name, path)
        if not count or len(array) != count or array[0].size != tensor.size:
            raise ModelError(
                f"{name} is {shape_text(array.shape)}; the model takes samples of {shape_text(tensor.shape[1:])}",
                str(path),
                SAVE,
            )
    if labels is not None and (len(labels) != count if labels.ndim else True):
        what = f"y is {shape_text(labels.shape)} for {count:,} samples"
        raise ModelError(what, str(path), "give one true answer for each sample, along the first axis, or leave y out")
    if labels is not None:
        labels = _arranged_labels(labels, graph, path)
    reals = [_as_reals(*one, path) for one in zip(names, arrays, graph.inputs, strict=True)]
    reals, states, fed = with_states(graph, reals, str(path))
    feedback = find_feedback(graph, reals, states, fed)
    return replace(Samples.of(reals, labels), states=states, fed=fed, feedback=feedback, file=str(path))


def _arranged_labels(labels: Array, graph: Graph, path: Path) -> Array:
    """Return labels in the layout of the first output of their size. Raises ModelError."""
    for tensor in graph.outputs:
        if labels.ndim > 2 and labels[0].size == tensor.size:
            check_axes(labels, tensor, "y", str(path))
            return arranged_samples(labels, tensor)
    return labels


def _completed(stored: Mapping[str, Array], names: Sequence[str], graph: Graph) -> dict[str, Array]:
    """Return the arrays with zeros for the states that they lack, and with masks that any scale can hold."""
    found, masks = dict(stored), before_softmax(graph)
    states = {names[before]: graph.inputs[before] for before, _ in find_states(graph)}
    signals = [name for name in names if name not in states]
    if len(signals) == 1 and "x" in found:
        found.setdefault(signals[0], found["x"])
    if signals and signals[0] in found:
        count = found[signals[0]].shape[:1]
        found = {name: np.zeros((*count, *tensor.shape), np.float32) for name, tensor in states.items()} | found
    for name, tensor in zip(names, graph.inputs, strict=True):
        if name in found and found[name].dtype.kind == "f" and tensor in masks:
            found[name] = np.maximum(found[name], MASKED)
        elif name in found and found[name].dtype == np.bool_:
            found[name] = found[name].astype(np.int32)
    return found


def _check_numbers(array: Array, name: str, path: Path) -> None:
    if array.dtype.kind not in "iuf":
        raise ModelError(f"{name} holds {array.dtype}, not real numbers", str(path), SAVE)
    with np.errstate(over="ignore"):
        is_wrong = ~np.isfinite(np.atleast_1d(array).astype(np.float32))
    if is_wrong.any():
        rows = np.unique(np.nonzero(is_wrong)[0])
        what = f"{name} contains NaN or infinity in {counted(len(rows), 'sample')}, first in {name}[{rows[0]}]"
        raise ModelError(what, str(path), "leave these samples out")


def _as_reals(name: str, array: Array, tensor: Tensor, path: Path) -> Array:
    """Return the samples of one input as float32, unless it takes tokens; a uint8 model may be given its own bytes."""
    check_axes(array, tensor, name, str(path))
    array = arranged_samples(array, tensor)
    if tensor.quantization is None and tensor.dtype is not DType.FLOAT32:
        with np.errstate(invalid="ignore"):
            tokens = array.astype(tensor.dtype.numpy)
        if (tokens != array).any():
            what = f"{name} contains {array[tokens != array][0]:g}, but the input {tensor.name} is {tensor.dtype.value}"
            raise ModelError(what, str(path), "save the samples as the model takes them")
        return tokens
    if tensor.dtype is DType.UINT8 and array.dtype == np.uint8:
        return real(array, tensor)
    if tensor.dtype is DType.UINT8:
        least, most = real_range(tensor)
        if np.mean((array < least - tensor.scale) | (array > most + tensor.scale)) > _CLIPPED_MOST:
            what = f"{name} ranges from {array.min():.3g} to {array.max():.3g}, the model's input from {least:.3g} to "
            raise ModelError(f"{what}{most:.3g}", str(path), f"scale it, or save raw inputs as {tensor.dtype.value}")
    return array.astype(np.float32)
