"""Find the inputs of a streaming model that take its own outputs of the invocation before, and feed them so.

Inputs and outputs of the same shape are paired by the samples' values, by names such as `h_in` and `h_out`, and then by
order. If the samples have states that do not follow each other, each sample is evaluated alone. The SVDF and LSTM
operators keep their state in the arena instead, and are calibrated from a reset for each sample.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.codegen.formats.channels import file_shape, from_file_layout, to_file_layout, unmarked
from gossamer.codegen.inspection import host
from gossamer.codegen.inspection.accuracy import quantize
from gossamer.codegen.inspection.source import real
from gossamer.codegen.ir import SCAN, Array, DType, Graph, ModelError, Operator, Tensor
from gossamer.codegen.program import Settings, compile_graph
from gossamer.codegen.quantization.arithmetic import MOVES
from gossamer.codegen.quantization.quantizer import LAYERS
from gossamer.codegen.quantization.simulator import Simulator, invoke_real

States = tuple[tuple[int, int], ...]  # the numbers of an input, and of the output that it is fed

_STATE_WORDS: Final = frozenset({"state", "hidden", "cache", "h", "c", "hx", "cx"})
_DIRECTION_WORDS: Final = re.compile(r"(in|out)(put)?s?|old|new|prev(ious)?|next|past|present|initial|final|n|0")
_RANGES_APART: Final = 4.0  # an input and an output whose magnitudes differ more are not the same quantity
_COMPARED_MOST: Final = 32  # samples
_GATE_DEPTH: Final = 1  # A cell's new state is a gated term, or a sum that has one.
_FOLLOWING: Final = 1e-3  # of a state's peak, by which it may differ from the output of the sample before


@dataclass(frozen=True)
class Feedback:
    """Hold the states that pass from each sample to the next, and the rows at which they start anew."""

    pairs: States = ()
    starts: Collection[int] = (0,)


class Stream:
    """Run a model frame by frame on its own states, which `kept` has by their inputs' numbers. All are real numbers."""

    def __init__(self, model: host.HostModel, states: States) -> None:
        self._model, self._states = model, states
        self.kept: dict[int, Array] = {}

    def start(self, sample: Sequence[Array]) -> None:
        """Take the states from a sample."""
        self.kept = {before: sample[before] for before, _ in self._states}

    def inputs(self, sample: Sequence[Array]) -> list[Array]:
        """Return a sample with the model's own states."""
        return [self.kept.get(number, values) for number, values in enumerate(sample)]

    def held(self, number: int, values: Array) -> Array:
        """Return real values as an input holds them."""
        tensor = self._model.program.graph.inputs[number]
        return real(quantize(values.astype(np.float32), tensor), tensor)

    def step(self, sample: Sequence[Array]) -> list[Array]:
        """Return the outputs for the next frame."""
        graph = self._model.program.graph
        self._model.forget()
        outputs = invoke_real(self._model, self.inputs(sample))
        self.kept = {before: _as_input(outputs[after], graph, before, after) for before, after in self._states}
        return outputs


def find_states(graph: Graph, known: States = ()) -> States:
    """Add to the `known` pairs other real inputs and outputs of the same shape: by their names, or else in order.

    The first input is the signal, unless its name says otherwise. Without such a name, a model must return more than
    its states, or compute them as a recurrent cell does. The order is counted from the last ones, and an output that a
    layer computes from another is tried last, since it is usually the result.
    """
    inputs = [at for at, one in enumerate(graph.inputs) if _is_real(one) and (at or _is_named_state(one))]
    outputs = [at for at, one in enumerate(graph.outputs) if _is_real(one)]
    makers = {tensor: operator for operator in graph.operators for tensor in operator.outputs}
    results = _read_out(graph, makers)
    outputs.sort(key=lambda at: graph.outputs[at] not in results)
    found = dict(known)
    for by_name in (True, False):
        for before in reversed(inputs):
            for after in reversed(outputs):
                old, new = graph.inputs[before], graph.outputs[after]
                if before in found or after in found.values() or file_shape(old) != file_shape(new):
                    continue
                leaves_result = len(found) + 1 < len(graph.outputs)
                is_likely = leaves_result or _is_named_state(old) or _is_recurrent(new, makers)
                if _are_namesakes(old, new) if by_name else is_likely:
                    found[before] = after
    return tuple(sorted(found.items())) if len(found) < len(graph.inputs) else known


def _origin(tensor: Tensor, makers: Mapping[Tensor, Operator]) -> Tensor:
    """Return the tensor from which another is only reshaped or sliced."""
    while tensor in makers and makers[tensor].kind in MOVES:
        tensor = makers[tensor].input(0)
    return tensor


def _read_out(graph: Graph, makers: Mapping[Tensor, Operator]) -> set[Tensor]:
    """Return the tensors that depend on an output through a layer, and are not the state of a further cell."""
    origins = {_origin(tensor, makers) for tensor in graph.outputs}
    reached = set(origins)
    found: set[Tensor] = set()
    for operator in graph.operators:
        if reached.intersection(operator.inputs):
            reached.update(operator.outputs)
            is_behind_layer = operator.kind in LAYERS or found.intersection(operator.inputs)
            if is_behind_layer and not _is_recurrent(operator.output, makers):
                found.update(operator.outputs)
    return found


def _is_recurrent(tensor: Tensor, makers: Mapping[Tensor, Operator], depth: int = _GATE_DEPTH) -> bool:
    """Tell whether a tensor comes from a recurrent layer, from a TANH of a sum, or from a product with a gate."""
    maker = makers.get(_origin(tensor, makers))
    if maker is None or maker.kind == SCAN:
        return maker is not None
    given = [_origin(one, makers) for one in maker.inputs if one is not None and one.data is None]
    kinds = {makers[one].kind for one in given if one in makers}
    if (maker.kind == "TANH" and "ADD" in kinds) or (maker.kind == "MUL" and len(given) == 2 and "LOGISTIC" in kinds):
        return True
    return maker.kind == "ADD" and depth > 0 and any(_is_recurrent(one, makers, depth - 1) for one in given)


def _followed(graph: Graph, inputs: Sequence[Array]) -> States:
    """Pair the inputs whose first samples hold what an output has returned for the sample before."""
    pairs = [
        (before, after)
        for before, old in enumerate(graph.inputs)
        for after, new in enumerate(graph.outputs)
        if _is_real(old) and _is_real(new) and file_shape(old) == file_shape(new) and inputs[before].any()
    ]
    few = [values[:_COMPARED_MOST] for values in inputs]
    if not pairs or len(inputs) < 2 or len(few[0]) < 2:
        return ()
    outputs = Simulator(graph).run(few)
    found: dict[int, int] = {}
    for before, after in pairs:
        returned = np.stack([_as_input(values, graph, before, after) for values in outputs[after][:-1]])
        given = few[before].reshape(len(returned) + 1, -1)
        apart = returned.reshape(len(returned), -1) - given[1:]
        gaps = np.abs(apart).max(1)
        changes = np.abs(np.diff(given, axis=0)).max(1)
        if np.mean(gaps < _FOLLOWING * changes) > 0.5 and after not in found.values():
            found.setdefault(before, after)
    return tuple(found.items()) if len(found) < len(inputs) else ()


def with_states(graph: Graph, inputs: Sequence[Array], file: str) -> tuple[list[Array], States, States]:
    """Return the samples of a folded graph, its states, and those of them whose samples were computed.

    A state that is 0 in all samples gets the values that it has when they run in order. Raises ModelError.
    """
    followed = _followed(graph, inputs)
    states = find_states(graph, followed)
    fed = tuple(pair for pair in states if not inputs[pair[0]].any())
    if fed:
        inputs, _ = run_stream(float_model(graph), inputs, fed)
        for before, _ in fed:
            if not np.isfinite(inputs[before]).all():
                name = unmarked(graph.inputs[before].name)
                what = f"the state {name} becomes NaN or infinite when the samples run in order"
                raise ModelError(what, file, f"give its values as x{before}")
    guessed = [pair for pair in states if pair not in (*fed, *followed) and not _is_named(graph, *pair)]
    few = [values[:: -(-len(values) // _COMPARED_MOST)] for values in inputs]
    outputs = Simulator(graph).run(few) if guessed else []
    wrong = [pair for pair in guessed if not _are_alike(few[pair[0]], outputs[pair[1]])]
    return list(inputs), tuple(pair for pair in states if pair not in wrong), fed


def find_feedback(graph: Graph, inputs: Sequence[Array], states: States, fed: States) -> Feedback:
    """Add to the `fed` states the given ones that are, in most samples, what the sample before has returned."""
    given = [pair for pair in states if pair not in fed]
    outputs = Simulator(graph).run(inputs) if given else []
    pairs, starts = list(fed), {0}
    for before, after in given:
        returned = (_as_input(values, graph, before, after) for values in outputs[after][:-1])
        gaps = np.array([np.abs(old - new).max() for old, new in zip(returned, inputs[before][1:], strict=True)])
        (breaks,) = np.nonzero(~(gaps <= _FOLLOWING * np.abs(inputs[before]).max()))
        if len(breaks) < len(gaps) / 2:
            pairs.append((before, after))
            starts.update(int(row) + 1 for row in breaks)
    return Feedback(tuple(pairs), starts)


def float_model(graph: Graph) -> host.HostModel:
    """Compile a folded float32 graph for this machine."""
    return host.build([compile_graph(graph, Settings(name="stream"))])[0]


def run_stream(
    model: host.HostModel, inputs: Sequence[Array], states: States, starts: Collection[int] = (0,)
) -> tuple[list[Array], list[Array]]:
    """Run consecutive samples, whose states are fed back except at the `starts`; return all inputs and all outputs.

    All are real numbers [samples, *shape].
    """
    stream, taken, returned = Stream(model, states), [], []
    for row, sample in enumerate(zip(*inputs, strict=True)):
        if row in starts:
            stream.start(sample)
        taken.append(stream.inputs(sample))
        returned.append(stream.step(sample))
    return list(map(np.stack, zip(*taken, strict=True))), list(map(np.stack, zip(*returned, strict=True)))


def with_feedback(
    model: host.HostModel, inputs: Sequence[Array], feedback: Feedback, rows: Array, outputs: Sequence[Array]
) -> list[Array]:
    """Replace the `outputs` of some rows by those of a model that runs on its own states, whose errors add up."""
    if not feedback.pairs:
        return list(outputs)
    _, streamed = run_stream(model, inputs, feedback.pairs, feedback.starts)
    judged = judged_outputs(model.program.graph, feedback.pairs)
    return [streamed[at][rows] if at in judged else values for at, values in enumerate(outputs)]


def judged_outputs(graph: Graph, states: States) -> set[int]:
    """Return the numbers of the outputs by which a stream is judged: its states only if it returns nothing else."""
    every = set(range(len(graph.outputs)))
    return every - {after for _, after in states} or every


def describe_states(graph: Graph, states: States, feedback: Feedback) -> Iterator[str]:
    """Say how the caller of a quantized model feeds each state back."""
    for before, after in states:
        old, new = graph.inputs[before], graph.outputs[after]
        if old.dtype is not new.dtype:
            how = f"convert it from {new.dtype.value}"
        else:
            how = "both have the same type and scale"
        if _layout(old) != _layout(new):
            how += ", but only one is channels last"
        source, target = f"output {after} ({unmarked(new.name)})", f"input {before} ({unmarked(old.name)})"
        yield f"state: feed {source} back into {target}; {how}"
        if (before, after) not in feedback.pairs:
            yield "  errors that add up in this state are not checked, since the samples are not consecutive frames"


def _as_input(values: Array, graph: Graph, before: int, after: int) -> Array:
    return from_file_layout(to_file_layout(values, graph.outputs[after]), graph.inputs[before])


def _are_alike(one: Array, other: Array) -> bool:
    least, most = sorted(float(np.abs(values).max()) for values in (one, other))
    return most <= _RANGES_APART * least


def _is_named(graph: Graph, before: int, after: int) -> bool:
    return _is_named_state(graph.inputs[before]) or _are_namesakes(graph.inputs[before], graph.outputs[after])


def _layout(tensor: Tensor) -> bytes:
    return to_file_layout(np.arange(tensor.size), tensor).tobytes()


def _is_real(tensor: Tensor) -> bool:
    return tensor.dtype in (DType.FLOAT32, DType.INT8, DType.INT16)


def _words(tensor: Tensor) -> list[str]:
    name = unmarked(tensor.name).removeprefix("serving_default_").removesuffix(":0")
    return [word.lower() for word in re.findall(r"[A-Z]?[a-z]+|[A-Z]+|\d+", re.sub(r"^([hc])n$", r"\1", name))]


def _is_named_state(tensor: Tensor) -> bool:
    words = _words(tensor)
    return not _STATE_WORDS.isdisjoint(words) and "states" not in words  # a transformer's signal is its hidden_states


def _are_namesakes(one: Tensor, other: Tensor) -> bool:
    """Tell whether two names differ only in words such as "in" and "out", as state and stateN or h0 and hn do."""
    first, second = ([word for word in _words(x) if not _DIRECTION_WORDS.fullmatch(word)] for x in (one, other))
    return first == second and not all(map(str.isdigit, first))
