"""Find the inputs of a streaming model that take its own outputs of the invocation before, and feed them so."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

import numpy as np

from gossamer.codegen._formats.channels import file_shape, from_file_layout, to_file_layout, unmarked
from gossamer.codegen._inspection import host
from gossamer.codegen._inspection.accuracy import quantize
from gossamer.codegen._inspection.source import real
from gossamer.codegen._quantization._simulator import Simulator
from gossamer.codegen.ir import Array, DType, Graph, ModelError, Tensor
from gossamer.codegen.program import Settings, compile_graph

States = tuple[tuple[int, int], ...]  # the numbers of an input, and of the output that it is fed

_STATE_WORDS: Final = frozenset({"state", "hidden", "cache", "h", "c", "hx", "cx"})
_DIRECTION_WORDS: Final = re.compile(r"(in|out)(put)?s?|old|new|prev(ious)?|next|past|present|initial|final|n|0")
_RANGES_APART: Final = 4.0  # an input and an output whose magnitudes differ more are not the same quantity
_COMPARED_MOST: Final = 32  # samples
_PERIODS: Final = 8  # into which the frames are divided
_GROWTH: Final = 1.05  # of a state's peak from each period to the next


def find_states(graph: Graph) -> States:
    """Pair real inputs with outputs of the same shape: by their names, or else in order from the last ones.

    The first input is the signal, unless its name says otherwise, and without such a name a model must return more
    than its states.
    """
    inputs = [at for at, one in enumerate(graph.inputs) if _is_real(one) and (at or _is_named_state(one))]
    outputs = [at for at, one in enumerate(graph.outputs) if _is_real(one)]
    found: dict[int, int] = {}
    for by_name in (True, False):
        for before in reversed(inputs):
            for after in reversed(outputs):
                old, new = graph.inputs[before], graph.outputs[after]
                if before in found or after in found.values() or file_shape(old) != file_shape(new):
                    continue
                leaves_result = len(found) + 1 < len(graph.outputs)
                if _are_namesakes(old, new) if by_name else leaves_result or _is_named_state(old):
                    found[before] = after
    return tuple(sorted(found.items())) if len(found) < len(graph.inputs) else ()


def with_states(graph: Graph, inputs: Sequence[Array], file: str) -> tuple[list[Array], States, States]:
    """Return the samples of a folded graph, its states, and those of them whose samples were computed.

    A state that is 0 in all samples gets the values that it has when they run in order. Raises ModelError.
    """
    states = find_states(graph)
    fed = tuple(pair for pair in states if not inputs[pair[0]].any())
    if fed:
        (model,) = host.build([compile_graph(graph, Settings(name="stream"), file)])
        inputs, _ = run_stream(model, inputs, fed)
        for before, _ in fed:
            if not np.isfinite(inputs[before]).all():
                name = unmarked(graph.inputs[before].name)
                what = f"the state {name} becomes NaN or infinite when the samples run in order"
                raise ModelError(what, file, f"give its values as x{before}")
    guessed = [pair for pair in states if pair not in fed and not _is_named(graph, *pair)]
    few = [values[:: -(-len(values) // _COMPARED_MOST)] for values in inputs]
    outputs = Simulator(graph).run(few) if guessed else []
    wrong = [pair for pair in guessed if not _are_alike(few[pair[0]], outputs[pair[1]])]
    return list(inputs), tuple(pair for pair in states if pair not in wrong), fed


def run_stream(model: host.HostModel, inputs: Sequence[Array], states: States) -> tuple[list[Array], list[Array]]:
    """Run consecutive samples, with states that start at 0 and are fed back; return all inputs and all outputs.

    All are real numbers [samples, *shape].
    """
    graph = model.program.graph
    kept = {before: np.zeros(graph.inputs[before].shape, np.float32) for before, _ in states}
    taken, returned = [], []
    for sample in zip(*inputs, strict=True):
        taken.append([kept.get(number, values) for number, values in enumerate(sample)])
        model.forget()
        returned.append(list(map(real, model.invoke(list(map(quantize, taken[-1], graph.inputs))), graph.outputs)))
        for before, after in states:
            state = to_file_layout(returned[-1][after], graph.outputs[after])
            kept[before] = from_file_layout(state, graph.inputs[before])
    return list(map(np.stack, zip(*taken, strict=True))), list(map(np.stack, zip(*returned, strict=True)))


def with_feedback(
    model: host.HostModel, inputs: Sequence[Array], states: States, rows: Array, outputs: Sequence[Array]
) -> list[Array]:
    """Replace the `outputs` of some rows by those of a model that runs on its own states, whose errors add up.

    The states themselves are left as they are, unless the model returns nothing else.
    """
    streamed = run_stream(model, inputs, states)[1] if states else []
    kept = {after for _, after in states} if len(states) < len(outputs) else set()
    return [streamed[at][rows] if states and at not in kept else values for at, values in enumerate(outputs)]


def describe_states(graph: Graph, states: States) -> Iterator[str]:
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


def growing_states(graph: Graph, inputs: Sequence[Array], fed: States, file: str) -> Iterator[str]:
    """Warn of states whose peak rises throughout the consecutive frames, so that a longer run leaves their range."""
    for before, _ in fed if len(inputs[0]) >= _PERIODS else ():
        peaks = np.array([np.abs(period).max() for period in np.array_split(inputs[before], _PERIODS)])
        if (peaks[1:] > _GROWTH * peaks[:-1]).all():
            yield (
                f"{file}: the state {unmarked(graph.inputs[before].name)} still grows after {len(inputs[0]):,} frames, "
                "so a longer run leaves the calibrated ranges; give as many frames as run between two resets"
            )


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
