"""Assemble a framework's calls into the layers of a node: a chain, in which a layer may add an earlier output."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

import numpy as np
from pydantic import TypeAdapter, ValidationError

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import LayerSection
from gossamer.models._frameworks.steps import NAME, BatchNorm, Step, Taken, UnsupportedLayerError
from gossamer.spec.nn import Shape

_LAYER: Final[TypeAdapter[LayerSection]] = TypeAdapter(LayerSection)
_LINEAR: Final = ("dense", "conv", "depthwise", "group_norm")  # a factor for each output can move into their weights
_COMMUTING_WITH_RELU: Final = ("max_pool", "dropout")
_KNOWN: Final = (
    "nodes support dense layers, convolutions, depthwise convolutions, group and folded batch normalization, max and "
    "average pooling, dropout, flatten, relu, sigmoid, tanh and residual additions; "
    "softmax at the end is left to the loss"
)


@dataclass(eq=False)
class Value:
    """Stand for a tensor of the framework."""

    step: int | None  # whose output it is; None for the input, and once a later call has been merged into that step


class Chain:
    """Collect layers, and the reasons why a model cannot be taken over."""

    def __init__(self, size: Shape) -> None:
        self.input = self.size = size
        self.last = Value(None)
        self.steps: list[Step] = []
        self.problems: list[Problem] = []  # after the first, sizes and values mean nothing
        self._values: list[Value] = []
        self._owners: dict[int, object] = {}  # of weights, by identity
        self._kind = ""  # of the call being appended, in the framework's words
        self._kinds: list[str] = []  # of each step
        self._softmax: str | None = None
        self._untrained: list[str] = []

    @contextmanager
    def reporting(self, name: str, kind: str) -> Iterator[None]:
        """Record why a call cannot be appended, and go on, so that all such calls are named at once."""
        self._kind = kind
        try:
            yield
        except UnsupportedLayerError as error:
            self._refuse(f"layer {name!r} ({kind}) {error}")

    def append(self, step: Step | BatchNorm, inputs: Sequence[Value], owner: object) -> Value:
        """Append a call, and return its result. `owner` identifies its weights. Raises UnsupportedLayerError."""
        if self._softmax is not None:
            raise UnsupportedLayerError("comes after softmax")
        if self.last not in inputs and not self.problems:
            raise UnsupportedLayerError("begins a branch: it does not read the layer before it")
        if isinstance(step, BatchNorm):
            self._normalize(step)
        elif step.options["kind"] == "softmax":
            self._softmax = step.name
        elif step.options["kind"] == "relu":
            self._rectify()
        elif step.options["kind"] == "add":
            self._push(Step(step.name, {"kind": "add", "from": self._skipped(inputs)}))
        else:
            if step.weights is not None and id(owner) in self._owners:
                raise UnsupportedLayerError("shares its weights with an earlier call")
            if step.weights is not None:
                self._owners[id(owner)] = owner
            self._push(step)
        self.last = Value(len(self.steps) - 1)
        self._values.append(self.last)
        return self.last

    def finish(self, result: Value | None, task: str) -> Taken:
        """Return the layers, without the last activation if the task's loss has it. Raises ExperimentError."""
        if result is not self.last and not self.problems:
            self._refuse("the model must return only the output of its last layer")
        if self._softmax is not None and task == "detection":
            what = f"layer {self._softmax!r} is a softmax, which the loss of detection applies itself"
            self.problems.append(Problem("", "model", what, "end the model with its logits"))
        elif self._softmax is not None and task != "classification":
            self._refuse(f"layer {self._softmax!r} is a softmax, which the loss of {task} does not have")
        for step, kind in zip(self.steps, self._kinds, strict=True):
            if step.lacks_bias:
                what = f"layer {step.name!r} ({kind}) has no bias, but nodes require one"
                self.problems.append(Problem("", "model", what, "give it one, or follow it with batch normalization"))
        if self.problems:
            raise ExperimentError(self.problems)
        if task == "multi_label" and self.steps and self.steps[-1].options["kind"] == "sigmoid":
            self.steps.pop()
        untrained = (
            f"model: the batch normalization {', '.join(map(repr, self._untrained))} has seen no data, and nodes "
            "only fold its statistics, so it normalizes nothing; pretrain the model, or use group normalization"
        )
        return Taken(self.input, self.steps, warnings=[untrained] if self._untrained else [])

    def _refuse(self, what: str) -> None:
        self.problems.append(Problem("", "model", what, _KNOWN))

    def _push(self, step: Step) -> None:
        if not self.problems:
            self.size = self._output(step)
        while any(step.name == earlier.name for earlier in self.steps):
            step.name += "_"
        self.steps.append(step)
        self._kinds.append(self._kind)

    def _output(self, step: Step) -> Shape:
        if step.options["kind"] == "dense" and step.weights and step.weights[0].shape[1] != self.size.numbers:
            raise UnsupportedLayerError(f"takes {step.weights[0].shape[1]} numbers, but gets {self.size}")
        options = {key: tuple(value) if isinstance(value, list) else value for key, value in step.options.items()}
        try:
            size = _LAYER.validate_python(options).layer(self.size).output(self.size)
        except ValidationError:
            shown = ", ".join(f"{key} = {value!r}" for key, value in step.options.items() if key != "kind")
            raise UnsupportedLayerError(f"has options that nodes do not support: {shown}") from None
        if min(size) < 1:
            raise UnsupportedLayerError(f"has a window that is larger than its input of {self.size}")
        return size

    def _skipped(self, inputs: Sequence[Value]) -> str:
        """Return the name of the earlier layer that an addition reads."""
        others = [value for value in inputs if value is not self.last]
        if self.problems:
            return ""
        if len(inputs) != 2 or len(others) != 1 or others[0].step is None:
            raise UnsupportedLayerError("does not add the output of one earlier layer, taken after its activation")
        source = self.steps[others[0].step]
        if not NAME.fullmatch(source.name):
            source.name = f"layer{others[0].step}.skip"
        return source.name

    def _rectify(self) -> None:
        """Make relu the activation of the layer before it."""
        number = len(self.steps) - 1
        while number >= 0 and self.steps[number].options["kind"] in _COMMUTING_WITH_RELU:
            number -= 1
        if number >= 0 and self.steps[number].options["kind"] in (*_LINEAR, "add"):
            if "activation" not in self.steps[number].options:
                self._change(number).options["activation"] = "relu"
        elif not self.problems:
            raise UnsupportedLayerError("does not follow a dense layer, convolution, normalization or addition")

    def _normalize(self, norm: BatchNorm) -> None:
        """Fold the statistics into the layer before; without such a layer they become a depthwise one of 1 x 1."""
        if len(norm.mean) != self.size.channels and not self.problems:
            raise UnsupportedLayerError(f"has {len(norm.mean)} channels, but gets {self.size}")
        if not norm.mean.any() and (norm.variance == 1).all():
            self._untrained.append(norm.name)
        factor = (1.0 if norm.gamma is None else norm.gamma) / np.sqrt(norm.variance.astype(np.float64) + norm.epsilon)
        shift = (0.0 if norm.beta is None else norm.beta) - norm.mean * factor
        last = self.steps[-1] if self.steps else None
        if last and last.weights and "activation" not in last.options and len(last.weights[1]) == len(factor):
            w, b = last.weights
            scaled = (w.reshape(len(factor), -1) * factor[:, None]).reshape(w.shape)
            self._change(len(self.steps) - 1).weights = (
                scaled.astype(np.float32),
                (b * factor + shift).astype(np.float32),
            )
            last.lacks_bias = False
        else:
            weights = factor.astype(np.float32), shift.astype(np.float32)
            self._push(Step(norm.name, {"kind": "depthwise", "kernel": [1, 1]}, weights, norm.trainable))

    def _change(self, number: int) -> Step:
        """Return a step that is about to be changed, after which its outputs and those of later steps are gone."""
        for value in self._values:
            if value.step is not None and value.step >= number:
                value.step = None
        return self.steps[number]
