"""Tell what a model is for, from its labels, its last operators and what its float32 form returns."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from gossamer.codegen.formats.channels import file_shape, unmarked
from gossamer.codegen.ir import Activation, Array, Graph, ModelError, shape_text
from gossamer.codegen.quantization.arithmetic import MOVES
from gossamer.codegen.quantization.fidelity import probability_masks
from gossamer.codegen.quantization.quantizer import LAYERS
from gossamer.codegen.quantization.samples import Samples
from gossamer.codegen.quantization.simulator import Batch
from gossamer.codegen.quantization.states import judged_outputs
from gossamer.codegen.quantization.tasks.boxes import find_boxes
from gossamer.codegen.quantization.tasks.decisions import Decisions
from gossamer.codegen.quantization.tasks.task import Answers, Task, finite, sigmoid, softmax
from gossamer.codegen.quantization.tasks.values import Values

_CHANNELS_MOST: Final = 32  # More values are features or pixels of one unit, rather than separate results.
_LOGITS_MOST: Final = 256
_LOGITS_DEVIATION_MOST: Final = 10.0  # Results that lie further apart may have a physical unit, and are scaled down.
_WINNING: Final = 0.6  # The usual lead of the best of many logits, in deviations. That of a feature is half as large.
_COMPETING: Final = 0.25  # At least this share of the variance of logits is in their differences.
_REBUILT: Final = 0.8  # A reconstruction errs by less than this share of the input's deviation,
_REBUILT_OFFSET: Final = 0.25  # or of its magnitude.
_UNRELATED: Final = 2.0  # A model that errs by this many deviations of its labels was not trained on their like.
_ARG_MAX_LEAD: Final = 0.3  # Stands in for the lead in probability, where a model returns only its class.


@dataclass(frozen=True)
class Tasks:
    """The tasks of a model, of which the first is the main one, and the doubts about its labels."""

    found: tuple[Task, ...] = ()
    doubts: tuple[str, ...] = ()


def find_tasks(graph: Graph, samples: Samples, typical: Batch) -> Tasks:
    """Find the tasks of a folded float32 graph, whose outputs for `samples.probing` are `typical`.

    The labels belong to the output that follows them best, and to a state only if they fit no other. Raises
    ModelError if they fit none.
    """
    results = sorted(judged_outputs(graph, samples.states))
    outputs = [_Output(graph, number, samples, values) for number, values in enumerate(typical)]
    has_picture = any(len(tensor.shape) == 4 for tensor in graph.inputs)
    boxes = find_boxes(typical, probability_masks(graph), results) if has_picture else None
    found: list[Task] = []
    doubts: list[str] = []
    if samples.labels is not None:
        if samples.labels.dtype.kind not in "biuf":
            what = f"y holds {samples.labels.dtype}, not numbers"
            raise ModelError(what, samples.file, "give each sample's class as its number, counted from 0")
        fitting = {output.number: one for output in outputs if (one := output.labelled(samples.labels))}
        if not fitting:
            raise _misfit(outputs[results[0]], samples.labels, is_detector=boxes is not None)
        best = max(fitting, key=lambda number: (number in results, _skill(fitting[number], typical, samples)))
        found += fitting[best].found
        doubts += fitting[best].doubts
    if boxes is not None:
        found.append(boxes)
    taken = {number for task in found for number in task.outputs}
    # Beside probabilities, a linear output holds positions or other values.
    may_be_logits = not any(outputs[number].kind in ("SOFTMAX", "LOG_SOFTMAX", "LOGISTIC") for number in results)
    guessed = (outputs[number].unlabelled(may_be_logits=may_be_logits) for number in results if number not in taken)
    return Tasks((*found, *filter(None, guessed)), tuple(doubts))


def _skill(labelled: Tasks, typical: Batch, samples: Samples) -> tuple[bool, float]:
    """Rate how well the float32 model follows the labels in one of their readings. Higher is better."""
    if not labelled.found:
        return False, -np.inf
    figures = labelled.found[0].loss(Answers(typical, typical, samples.probing), "").figures
    skill = float(figures["accuracy"]) if "accuracy" in figures else -float(figures["error"])
    return not labelled.doubts, skill


def _misfit(output: _Output, labels: Array, *, is_detector: bool) -> ModelError:
    given = shape_text(labels.shape[1:] or (1,))
    tensor = output.tensor
    what = f"y has {given} for each sample, and the output {unmarked(tensor.name)} has {shape_text(file_shape(tensor))}"
    if is_detector:
        fix = "leave y out, since a detector is compared with its own float32 boxes"
    else:
        fix = "give each sample a class as a whole number, or values in the shape of the output, or leave y out"
    return ModelError(what, output.samples.file, fix)


class _Output:
    """One output of a model, with its values for `samples.probing`."""

    def __init__(self, graph: Graph, number: int, samples: Samples, typical: Array) -> None:
        self.graph = graph
        self.number = number
        self.samples = samples
        self.tensor = graph.outputs[number]
        self.typical = finite(typical).reshape(len(typical), -1)
        self.lengths = [length for length in self.tensor.shape if length > 1] or [1]
        makers = {operator.output: operator for operator in graph.operators}
        maker = makers.get(self.tensor)
        while maker is not None and maker.kind in MOVES and maker.kind not in ("CONCATENATION", "PACK"):
            maker = makers.get(maker.input(0))
        self.maker = maker
        self.kind = maker.kind if maker else ""

    def labelled(self, labels: Array) -> Tasks | None:
        """Return the task that these labels give the output, or None if they do not fit it."""
        given = [length for length in labels.shape[1:] if length > 1]
        labels = labels.reshape(len(labels), -1)
        is_whole = bool((labels == np.rint(labels.astype(np.float64))).all())
        if labels.shape[1] != self.tensor.size:
            for axis in (len(self.lengths) - 1, 0):
                if is_whole and labels.shape[1] * self.lengths[axis] == self.tensor.size:
                    return self._with_classes(self._choice(axis), labels, self.lengths[axis])
            return None
        if len(given) > 1 and given != self.lengths:
            return None
        if self.maker is not None and self.kind == "ARG_MAX":
            return self._with_classes(self._own_choice(), labels, self.maker.input(0).size // self.tensor.size)
        rebuilt = self._reconstruction()
        if rebuilt and np.allclose(rebuilt.labels[..., 0], labels):
            return Tasks((rebuilt,))

        rows = labels.reshape(len(labels), -1, self.lengths[-1])
        is_binary = bool(np.isin(labels, (0, 1)).all())
        is_distribution = (is_binary or self.kind == "SOFTMAX") and np.allclose(rows.sum(-1), 1, atol=1e-3)
        if is_distribution and self.lengths[-1] > 1:
            return self._with_classes(self._choice(len(self.lengths) - 1), rows.argmax(-1), self.lengths[-1])
        are_classes = labels.dtype.kind != "f" and (self.kind == "LOGISTIC" or len(np.unique(labels)) <= 2)
        if is_binary or (are_classes and self.tensor.size == 1):
            return self._with_classes(self._presence(labels), labels, 2)
        return self._regression(labels)

    def unlabelled(self, *, may_be_logits: bool) -> Task | None:
        """Return the task that the output seems to have."""
        if self.kind in ("SOFTMAX", "LOG_SOFTMAX"):
            return self._choice(len(self.lengths) - 1) if self.maker and self._is_along_last_axis() else None
        if self.kind == "ARG_MAX":
            return self._own_choice()
        if rebuilt := self._reconstruction():
            return rebuilt
        if self.kind == "LOGISTIC":
            return replace(self._presence(None), is_guess=True)
        if may_be_logits and self._seems_logits():
            temperature = max(1, self._deviation() / _LOGITS_DEVIATION_MOST)
            return replace(self._choice(0, temperature), is_guess=True)
        return None

    def _deviation(self) -> float:
        """Return how far the values of one sample usually lie apart."""
        return float(np.median(self.typical.std(1)))

    def _is_along_last_axis(self) -> bool:
        assert self.maker is not None
        return self.maker.output.shape[-1] == self.lengths[-1] > 1

    def _seems_logits(self) -> bool:
        """Tell whether linear results compete. Those of a forecast, for example, rise and fall together."""
        activation = getattr(self.maker and self.maker.options, "activation", Activation.NONE)
        is_linear = self.kind in (*LAYERS, "MEAN", "AVERAGE_POOL_2D") and activation is Activation.NONE
        if not is_linear or len(self.lengths) > 1 or not 1 < self.tensor.size <= _LOGITS_MOST:
            return False
        lead = np.median(np.diff(np.sort(self.typical)[:, -2:]))
        if self.tensor.size > _CHANNELS_MOST and lead < _WINNING * self._deviation():
            return False
        differences = self.typical - self.typical.mean(1, keepdims=True)
        return bool(differences.var(0).sum() > _COMPETING * self.typical.var(0).sum())

    def _choice(self, axis: int, temperature: float = 1) -> Decisions:
        """Return the task of choosing a class along one of the axes that are longer than 1."""

        def probabilities(values: Array) -> Array:
            scores = np.moveaxis(values.reshape(-1, *self.lengths), axis + 1, -1)
            scores = scores.reshape(len(values), -1, self.lengths[axis])
            return scores if self.kind in ("SOFTMAX", "LOGISTIC") else softmax(scores / temperature)

        return Decisions(self.number, probabilities)

    def _own_choice(self) -> Decisions:
        assert self.maker is not None
        classes = np.arange(self.maker.input(0).size // self.tensor.size)
        return Decisions(self.number, lambda values: _ARG_MAX_LEAD * (values.reshape(len(values), -1, 1) == classes))

    def _presence(self, labels: Array | None) -> Decisions:
        """Return the task of deciding yes or no for each value. The labels tell a logit from a linear score."""
        are_logits = self.kind != "LOGISTIC"
        if are_logits and labels is not None:
            truth = labels[self.samples.probing]
            are_logits = bool(((self.typical > 0) == truth).sum() >= ((self.typical > 0.5) == truth).sum())
        convert: Callable[[Array], Array] = np.asarray
        if are_logits:
            convert = sigmoid

        def probabilities(values: Array) -> Array:
            present = np.clip(convert(values.reshape(len(values), -1)), 0, 1)
            return np.stack([1 - present, present], -1)

        return Decisions(self.number, probabilities, is_multilabel=len(self.lengths) == 1 and self.tensor.size > 1)

    def _with_classes(self, task: Decisions, labels: Array, classes: int) -> Tasks:
        least, most = int(labels.min()), int(labels.max())
        doubts = []
        if least < 0 or most >= classes:
            what = f"y has labels from {least} to {most}, and the model's classes are 0 to {classes - 1}"
            doubts.append(f"{self.samples.file}: {what}, so the accuracy is wrong; number y in the order of the output")
        return Tasks((replace(task, labels=labels.astype(np.int64)),), tuple(doubts))

    def _regression(self, labels: Array) -> Tasks:
        channels = self.lengths[-1] if self.lengths[-1] <= _CHANNELS_MOST else 1
        labels = labels.astype(np.float64)
        probed = np.ma.masked_invalid(labels[self.samples.probing])
        if not probed.count():
            return Tasks()
        error = float(np.abs(probed - self.typical).mean())
        deviation = float(np.abs(probed - probed.mean(0)).mean())
        if deviation and error > _UNRELATED * deviation:
            what = f"the float32 model misses y by {error:.4g} on average, though y varies only by {deviation:.4g}"
            fix = "give y in the unit of the output, and x as in training"
            return Tasks((), (f"{self.samples.file}: {what}, so it cannot be evaluated with y; {fix}",))
        return Tasks((Values(self.number, labels.reshape(len(labels), -1, channels)),))

    def _reconstruction(self) -> Values | None:
        """Return the task of an autoencoder, if the output comes from layers and is close to an input."""
        if self.tensor.size == 1 or not any(operator.kind in LAYERS for operator in self.graph.all_operators()):
            return None
        for number, values in enumerate(self.samples.inputs):
            if values[0].size == self.tensor.size and number not in dict(self.samples.states):
                probed = values[self.samples.probing].reshape(self.typical.shape)
                allowed = max(_REBUILT * np.abs(probed - probed.mean()).mean(), _REBUILT_OFFSET * np.abs(probed).mean())
                if np.abs(self.typical - probed).mean() < allowed:
                    return Values(self.number, values.reshape(len(values), -1, 1), is_reconstruction=True)
        return None
