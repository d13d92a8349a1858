"""Turn a graph of calls into a node's list of layers, in which each layer reads the one before it."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from typing import Final

from gossamer.models.frameworks.steps import NAME, Step
from gossamer.spec.nn import Shape

_WITH_ACTIVATION: Final = ("dense", "conv", "depthwise", "group_norm", "batch_norm", "add")
_COMMUTING_WITH_RELU: Final = ("max_pool", "dropout", "channel_dropout")


@dataclass(eq=False)
class Value:
    """Stand for a tensor of the framework: the model's input, or the output of a step."""

    size: Shape
    step: Step | None = None
    inputs: list[Value] = field(default_factory=list)

    @property
    def kind(self) -> str:
        """Return the kind of the step."""
        return self.step.kind if self.step else "input"


def ordered_steps(result: Value) -> list[Step]:
    """List the layers that compute a value, with ReLUs and folded normalizations merged into earlier ones."""
    values = _depth_first(_merged(result))
    order = _Order()
    if sum(value.inputs.count(values[0]) for value in values) > 1:
        order.repeat()  # only the output of a layer can be read again
    order.places[values[0]] = len(order.steps) - 1
    for value in values[1:]:
        order.append(value)
    return order.steps


def _depth_first(result: Value) -> list[Value]:
    """List all values, each after its inputs, and one branch after the other."""
    done: dict[Value, None] = {}
    pending = [result]
    while pending:
        if missing := [value for value in pending[-1].inputs if value not in done]:
            pending.append(missing[0])
        else:
            done[pending.pop()] = None
    return list(done)


def _merged(result: Value) -> Value:
    values = _depth_first(result)
    readers = Counter(read for value in values for read in value.inputs)
    replaced: dict[Value, Value] = {}
    for value in values:
        value.inputs = [replaced.get(read, read) for read in value.inputs]
        if value.step and _merge(value.step, value.inputs[0], readers):
            replaced[value] = value.inputs[0]
            readers[value.inputs[0]] += readers[value] - 1
    return replaced.get(result, result)


def _merge(step: Step, read: Value, readers: Counter[Value]) -> bool:
    """Let an earlier layer do the work of a step, unless that would change what another step reads."""
    is_private = readers[read] == 1
    if step.options == {"kind": "relu"}:
        while read.kind in _COMMUTING_WITH_RELU:
            read = read.inputs[0]
            is_private &= readers[read] == 1
        if read.step and read.kind in _WITH_ACTIVATION and (is_private or "activation" in read.step.options):
            read.step.options["activation"] = "relu"
            return True
    elif step.folded and is_private and (into := read.step) and (into.w or into.folded):
        if "activation" not in into.options and not into.is_constant:
            into.folded += step.folded
            into.options.pop("bias", None)
            return True
    return False


class _Order:
    """Append steps, and the layers that bring their inputs within reach."""

    def __init__(self) -> None:
        self.steps: list[Step] = []
        self.places: dict[Value, int] = {}

    def append(self, value: Value) -> None:
        assert value.step is not None
        *source, read = (self.places[one] for one in value.inputs)
        if source and value.inputs[0].size == value.inputs[1].size:
            source[0], read = sorted((source[0], read))
        if read != len(self.steps) - 1:
            self._push(Step(f"branch{len(self.steps)}", {"kind": "branch", "from": self._name(read)}))
        elif source == [read]:
            self.repeat()
        if source:
            value.step.options["from"] = self._name(source[0])
        self._push(value.step)
        self.places[value] = len(self.steps) - 1

    def repeat(self) -> None:
        """Append a layer whose output is its input."""
        self._push(Step(f"copy{len(self.steps)}", {"kind": "max_pool", "size": 1}))

    def _name(self, number: int) -> str:
        if not NAME.fullmatch(self.steps[number].name):
            self.steps[number].name = f"layer{number}.skip"
        return self.steps[number].name

    def _push(self, step: Step) -> None:
        while any(step.name == earlier.name for earlier in self.steps):
            step.name += "_"
        self.steps.append(step)
