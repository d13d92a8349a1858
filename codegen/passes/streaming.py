"""Turn a model over a window of time into one that takes only the newest rows and keeps the rest in variables.

Once a whole window has been fed, each invocation returns the bits that the original returns for the newest window. An
output that still has a time axis returns only its new rows.

Source: Rybakov et al., Streaming keyword spotting on mobile devices (2020).
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import lcm
from typing import Final

import numpy as np

from gossamer.codegen.ir import (
    AxisOptions,
    DType,
    Graph,
    ModelError,
    Operator,
    OperatorError,
    ReshapeOptions,
    SignalOptions,
    SliceOptions,
    Tensor,
    Variable,
    shape_text,
)
from gossamer.codegen.passes.cuts import Cut, cuts_of
from gossamer.codegen.passes.move_rules import pairs
from gossamer.codegen.passes.refusals import check_one_scale
from gossamer.codegen.passes.time_axis import (
    PADDING,
    RESHAPING,
    SLICING,
    Step,
    Timeline,
    follow,
    is_windowed,
    rows_of,
    time_axis,
)

_CAUSAL: Final = (
    "--stream is impossible: it uses rows that depend on causal padding, where a stream has real history instead"
)
_CAUSAL_FIX: Final = "use only rows whose receptive field is inside the window, or end the model earlier with --cut"


@dataclass(frozen=True)
class Streamed:
    """Hold a streaming graph and how to feed it."""

    graph: Graph
    rows: int  # of the input, per invocation
    window_rows: int  # of the original's input
    whole_from: Operator | None  # the first operator that still computes a whole window at each invocation


def stream(graph: Graph, rows: int | None, file: str) -> Streamed:
    """Return the streaming form of a folded graph; it takes `rows` rows per invocation, by default the fewest possible.

    `file` is for messages. Raises ModelError or OperatorError with the reason why equal outputs are impossible.
    """
    _check_stateless(graph, file)
    check_one_scale(graph, "--stream", file)
    (source,) = graph.inputs
    timeline = follow(graph)
    whole = (one for one in graph.operators if one not in timeline.steps and timeline.flows.keys() & set(one.inputs))
    whole_from = next(whole, None)
    if not any(is_windowed(operator) or operator.kind == "FULLY_CONNECTED" for operator in timeline.steps):
        time = f"time is the first axis longer than 1 of the input {shape_text(source.shape)}"
        if whole_from is None:
            raise ModelError("--stream finds no convolution over time", file, time)
        reason = "--stream would save nothing: it needs the whole window, and no convolution over time precedes it"
        raise OperatorError(whole_from, reason, time)
    least = lcm(*(flow.stride for flow in timeline.flows.values()))
    most = min(rows_of(tensor) * flow.stride for tensor, flow in timeline.flows.items()) // least * least
    if not most:
        what = f"--stream would save nothing: its strides need {least} new rows at a time, more than a layer sees"
        raise ModelError(what, file, "leave out --stream")
    rows = least if rows is None else rows
    if rows % least or not least <= rows <= most:
        fix = f"give a multiple of {least}, up to {most}"
        raise ModelError(f"{rows} does not fit the strides and the window of the model", "--stream-rows", fix)
    return Streamed(_Builder(graph, timeline, rows).graph(), rows, rows_of(source), whole_from)


def _check_stateless(graph: Graph, file: str) -> None:
    is_signal = any(isinstance(operator.options, SignalOptions) for operator in graph.operators)
    if graph.variables or is_signal or any(tensor.variable for tensor in graph.tensors()):
        what = "the model already keeps state between invocations (variables, LSTM, SVDF or signal operators)"
        raise ModelError(what, file, "leave out --stream, or end the model before that state with --cut")
    if len(graph.inputs) != 1:
        raise ModelError(f"--stream needs one input, and the model has {len(graph.inputs)}", file, "join the inputs")


class _Builder:
    def __init__(self, source: Graph, timeline: Timeline, rows: int) -> None:
        self.source, self.timeline = source, timeline
        self.counts = {tensor: rows // flow.stride for tensor, flow in timeline.flows.items()}
        self.fresh = {tensor: _resized(tensor, count) for tensor, count in self.counts.items()}  # the new rows
        self.histories: dict[tuple[Tensor, int], Tensor] = {}
        self.operators: list[Operator] = []
        self.variables: list[Variable] = []

    def graph(self) -> Graph:
        for operator in self.source.operators:
            if operator in self.timeline.steps:
                self._stream(operator, self.timeline.steps[operator])
            else:
                self._keep_whole(operator)
        inputs, outputs = (
            [self.fresh.get(tensor, tensor) for tensor in ends] for ends in (self.source.inputs, self.source.outputs)
        )
        return replace(self.source, operators=self.operators, inputs=inputs, outputs=outputs, variables=self.variables)

    def _stream(self, operator: Operator, step: Step) -> None:
        """Let an operator compute only the new rows of its output."""
        count, output = self.counts[operator.output], self.fresh[operator.output]
        if operator.output in self.source.outputs:
            self._check_unpadded(operator, operator.output, count)
        needed = (count - 1) * step.stride + step.reach
        inputs = [self._newest(one, needed) if one and one in self.fresh else one for one in operator.inputs]
        x = inputs[0]
        assert x is not None
        if operator.kind in RESHAPING:
            self._reshape(x, output, operator.index)
        elif operator.kind in SLICING:
            self._slice_like(operator, x, Cut(0, count, step.stride), output)
        else:
            if operator.kind in PADDING:
                around = pairs(operator, 1, len(x.shape))
                around[time_axis(operator.input(0))] = (0, 0)
                if not np.any(around):
                    self._reshape(x, output, operator.index)
                    return
                inputs[1] = _integers(f"{output.name}/paddings", around)
            self.operators.append(replace(operator, inputs=inputs, outputs=[output]))

    def _keep_whole(self, operator: Operator) -> None:
        """Give an operator that does not stream the newest window of each input that does."""
        x = operator.inputs[0] if operator.inputs else None
        if operator.kind in SLICING and x is not None and x in self.fresh:
            cuts, _ = cuts_of(operator)
            cut = cuts[time_axis(x)]
            if all(one.step > 0 for one in cuts):  # a single row, typically the last: older rows need not be kept
                self._check_unpadded(operator, x, rows_of(x) - cut.start)
                self._slice_like(operator, self._newest(x, rows_of(x) - cut.start), Cut(0, 1), operator.output)
                return
        inputs = list(operator.inputs)
        for position, tensor in enumerate(inputs):
            if tensor is not None and tensor in self.fresh:
                self._check_unpadded(operator, tensor, rows_of(tensor))
                inputs[position] = self._newest(tensor, rows_of(tensor))
        self.operators.append(replace(operator, inputs=inputs))

    def _check_unpadded(self, operator: Operator, tensor: Tensor, count: int) -> None:
        if count > rows_of(tensor) - self.timeline.flows[tensor].padded:
            raise OperatorError(operator, _CAUSAL, _CAUSAL_FIX)

    def _newest(self, tensor: Tensor, count: int) -> Tensor:
        """Return the newest `count` rows of a tensor that streams; a variable keeps those of earlier invocations."""
        fresh, new, axis = self.fresh[tensor], self.counts[tensor], time_axis(tensor)
        if count == new:
            return fresh
        if (tensor, count) not in self.histories:
            name = f"{tensor.name}/newest{count}"
            joined = self.histories[tensor, count] = replace(_resized(tensor, count), name=name)
            if count < new:
                self._last_rows(fresh, axis, joined)
                return joined
            before, after = (replace(_resized(tensor, count - new), name=f"{name}/{end}") for end in ("old", "kept"))
            self.operators.append(Operator("CONCATENATION", [before, fresh], [joined], AxisOptions(axis)))
            self._last_rows(joined, axis, after)
            zero = tensor.zero_point if tensor.quantization else 0
            initial = np.full(before.shape, zero, tensor.dtype.numpy)
            self.variables.append(Variable(f"history{len(self.variables)}", before, after, initial))
        return self.histories[tensor, count]

    def _last_rows(self, x: Tensor, axis: int, output: Tensor) -> None:
        cuts = [Cut(0, length) for length in x.shape]
        cuts[axis] = Cut(x.shape[axis] - output.shape[axis], output.shape[axis])
        self._slice(x, cuts, output, -1)

    def _slice_like(self, operator: Operator, x: Tensor, in_time: Cut, output: Tensor) -> None:
        cuts, _ = cuts_of(operator)
        cuts[time_axis(operator.input(0))] = in_time
        self._slice(x, cuts, output, operator.index)

    def _slice(self, x: Tensor, cuts: Sequence[Cut], output: Tensor, index: int) -> None:
        shape = tuple(cut.count for cut in cuts)
        sliced = output if shape == output.shape else replace(output, name=f"{output.name}/sliced", shape=shape)
        lists = {
            "begin": [cut.start for cut in cuts],
            "end": [cut.start + (cut.count - 1) * cut.step + 1 for cut in cuts],
            "strides": [cut.step for cut in cuts],
        }
        constants = [_integers(f"{output.name}/{name}", values) for name, values in lists.items()]
        self.operators.append(Operator("STRIDED_SLICE", [x, *constants], [sliced], SliceOptions(), index))
        if sliced is not output:
            self._reshape(sliced, output, index)

    def _reshape(self, x: Tensor, output: Tensor, index: int) -> None:
        self.operators.append(Operator("RESHAPE", [x], [output], ReshapeOptions(output.shape), index))


def _resized(tensor: Tensor, rows: int) -> Tensor:
    axis = time_axis(tensor)
    return replace(tensor, shape=(*tensor.shape[:axis], rows, *tensor.shape[axis + 1 :]))


def _integers(name: str, values: Sequence[int] | Sequence[tuple[int, int]]) -> Tensor:
    data = np.array(values, np.int32)
    return Tensor(name, data.shape, DType.INT32, data=data)
