"""Collect a framework's calls as a graph, and note every reason why nodes cannot train it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Final

from pydantic import ValidationError

from gossamer.errors import ExperimentError, Problem
from gossamer.models.frameworks.ordering import Value, ordered_steps
from gossamer.models.frameworks.steps import BatchNorm, NormMode, Step, Taken, UnsupportedLayerError
from gossamer.spec.constants import DEEP_LAYERS_MAX
from gossamer.spec.nn import Shape, faults_of_layer

_KNOWN: Final = (
    "nodes train dense layers, convolutions, group and batch normalization, pooling, dropout, the common activations, "
    "and sums and products of two branches, but no recurrent layers (docs/experiments/python.md lists them all)"
)


class Chain:
    """Collect layers, and the reasons why a model cannot be taken over."""

    def __init__(self, size: Shape, batch_norm: NormMode = None) -> None:
        self.input = Value(size)
        self.has_layers = False
        self._batch_norm = batch_norm
        self._owners: dict[int, object] = {}  # of weights, by identity
        self._softmax: str | None = None
        self._refused: dict[tuple[str, str], list[str]] = {}  # the names of the calls, by their kind and the reason

    @property
    def has_refused(self) -> bool:
        """Whether a call could not be appended. From then on, sizes and values mean nothing."""
        return bool(self._refused)

    @contextmanager
    def reporting(self, name: str, kind: str) -> Iterator[None]:
        """Record why a call cannot be appended, and go on, so that all such calls are named at once."""
        try:
            yield
        except UnsupportedLayerError as error:
            self._refused.setdefault((kind, str(error)), []).append(name)

    def reshape(self, value: Value, size: Shape) -> Value:
        """Return the input in another shape, which nodes then read it in. Raises UnsupportedLayerError."""
        if value is not self.input or self.has_layers:
            raise UnsupportedLayerError(f"reshapes {value.size} to {size}, which nodes can do only before all layers")
        self.input = Value(size)
        return self.input

    def append(self, step: Step | BatchNorm, inputs: Sequence[Value], owner: object) -> Value:
        """Append a call, and return its result. `owner` identifies its weights. Raises UnsupportedLayerError."""
        if self._softmax is not None:
            raise UnsupportedLayerError("comes after softmax")
        self.has_layers = True
        if isinstance(step, BatchNorm):
            if not self.has_refused and step.mean.values.size != inputs[0].size.channels:
                raise UnsupportedLayerError(f"has {step.mean.values.size} channels, but gets {inputs[0].size}")
            step = step.as_step(self._batch_norm)
        if step.w or step.norm:
            if id(owner) in self._owners:
                raise UnsupportedLayerError("shares its weights with an earlier call")
            self._owners[id(owner)] = owner
        if step.kind == "softmax":
            self._softmax = step.name
        if self.has_refused or step.kind == "softmax":
            return inputs[0]
        if any(value.step is None and value is not self.input for value in inputs):
            raise UnsupportedLayerError("reads the input without its reshaping, but nodes hold it in one shape")
        if any(value.kind == "pad" for value in inputs):
            inputs = _take_padding(step, inputs[0])
        if step.kind == "silu":
            inputs = [inputs[0], self.append(Step(f"{step.name}.gate", {"kind": "sigmoid"}), inputs, None)]
            step = Step(step.name, {"kind": "multiply"})
        if step.kind in ("add", "multiply"):
            return _joined(step, inputs)
        return Value(inputs[0].size if step.kind == "pad" else _output(step, inputs[0].size), step, [inputs[0]])

    def finish(self, result: Value | None, task: str) -> Taken:
        """Return the layers that the result depends on. Raises ExperimentError."""
        problems = list(self._refusals())
        if (result is None or result.kind == "pad") and not problems:
            problems.append(Problem("", "model", "the model must return only the output of its last layer", _KNOWN))
        if self._softmax is not None and task != "classification":
            how = "applies itself" if task == "detection" else "does not have"
            what = f"layer {self._softmax!r} is a softmax, which the loss of {task} {how}"
            fix = "end the model with its logits" if task == "detection" else "remove it"
            problems.append(Problem("", "model", what, fix))
        steps = [] if problems or result is None else ordered_steps(result)
        if len(steps) > DEEP_LAYERS_MAX:
            problems.append(Problem("", "model", f"has {len(steps)} layers", f"allowed {DEEP_LAYERS_MAX}"))
        if problems:
            raise ExperimentError(problems)
        warnings = list(_folding_warnings(steps, self._batch_norm))
        return Taken(self.input.size, steps, warnings=warnings, has_softmax=self._softmax is not None)

    def _refusals(self) -> Iterator[Problem]:
        """Give each reason once, and the advice after the last."""
        for number, ((kind, reason), names) in enumerate(self._refused.items(), 1):
            first, *others = dict.fromkeys(names)
            what = f"layer {first!r} ({kind}) {reason}" + f", and the same holds for {_listed(others)}" * bool(others)
            yield Problem("", "model", what, _KNOWN if number == len(self._refused) else None)


def _take_padding(step: Step, padded: Value) -> list[Value]:
    """Let a convolution pad for itself; return what it then reads."""
    if padded.step is None or step.kind not in ("conv", "depthwise") or step.options.get("padding") != "valid":
        raise UnsupportedLayerError("follows a padding layer, which only a convolution without its own padding can")
    step.options["padding"] = padded.step.options["padding"]
    return padded.inputs


def _joined(step: Step, inputs: Sequence[Value]) -> Value:
    """Return a sum or a product. A gate with one number per channel becomes its second input."""
    if len(inputs) == 2:
        large, small = sorted(inputs, key=lambda value: -value.size.numbers)
        if small.size == large.size or (step.kind == "multiply" and small.size == (1, 1, large.size.channels)):
            return Value(large.size, step, [large, small])
    hint = "" if len(inputs) > 1 else " (nodes have no constants: scale the data, or use a layer such as hard-swish)"
    raise UnsupportedLayerError(f"does not {step.kind} two tensors of the same shape{hint}")


def _output(step: Step, size: Shape) -> Shape:
    if step.kind == "dense" and step.w and step.w.order.shape[1] != size.numbers:
        raise UnsupportedLayerError(f"takes {step.w.order.shape[1]} numbers, but gets {size}")
    try:
        layer = step.layer(size)
    except ValidationError:
        shown = ", ".join(f"{key} = {value!r}" for key, value in step.options.items() if key != "kind")
        raise UnsupportedLayerError(f"has options that nodes do not support: {shown}") from None
    if min(layer.output(size)) < 1:
        raise UnsupportedLayerError(f"has a window that is larger than its input of {size}")
    for fault in faults_of_layer(0, layer, [size]):
        raise UnsupportedLayerError(f"does not suit nodes ({fault.word}: {fault.what}, {fault.mend})")
    return layer.output(size)


def _folding_warnings(steps: Sequence[Step], mode: NormMode) -> Iterator[str]:
    """Name the batch normalizations that nodes fold, although the framework would train them."""
    folded = [norm for step in steps for norm in step.folded]
    if new := [norm.name for norm in folded if norm.is_new]:
        yield (
            f"model: the batch normalization {_listed(new)} has been trained on no data, and nodes only fold its "
            "statistics, so it normalizes nothing; give it a trainable scale and offset, or pretrain the model"
        )
    if mode != "fold" and (trainable := [norm.name for norm in folded if norm.trainable and not norm.is_new]):
        yield (
            f"model: the pretrained batch normalization {_listed(trainable)} is folded into its layer, so its "
            'statistics stay fixed; write {"layers": model, "batch_norm": "train"} to train it, or "fold" to confirm'
        )


def _listed(names: Sequence[str], most: int = 4) -> str:
    return ", ".join(map(repr, names[:most])) + f" and {len(names) - most} more" * (len(names) > most)
