"""Make a SCAN of each WHILE that TensorFlow's converter writes for a recurrent layer of Keras.

Such a loop carries counters, the sequence, the states and a buffer for the results. Each turn gathers the row that a
counter names, computes the new states, and writes the first of them into the buffer. With a fixed batch the buffer is
a tensor, and with an open one it is a tensor list of TensorFlow. The step between them may be any graph.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence, Sized
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from gossamer.codegen.ir import (
    SCAN,
    Activation,
    AxisOptions,
    DType,
    Graph,
    Operator,
    OperatorError,
    Options,
    ReshapeOptions,
    ScanOptions,
    SliceOptions,
    Tensor,
)
from gossamer.codegen.passes import cutting, shapes
from gossamer.codegen.passes.refusals import EXCEPTIONS, refuse_all, unsupported

_RESERVE: Final = "CUSTOM FlexTensorListReserve"
_SET_ITEM: Final = "CUSTOM FlexTensorListSetItem"
_STACK: Final = "CUSTOM FlexTensorListStack"
LIST_KINDS: Final = frozenset({_RESERVE, _SET_ITEM, _STACK})

_RESHAPING: Final = ("EXPAND_DIMS", "RESHAPE", "SQUEEZE")
_INDICES_MOST: Final = 8

_Index = tuple[int, int]
"""An integer that depends on the number t of the turn: (a, b) stands for a * t + b."""
_NOW: Final = (1, 0)
_NEXT: Final = (1, 1)
_ZERO: Final = (0, 0)
_ALL: Final = (0, -1)  # As the size of a SLICE, it takes the rest of an axis.


@dataclass(frozen=True)
class LoopOptions(Options):
    """The subgraphs of a WHILE, until `with_scans` replaces it."""

    condition: Graph
    body: Graph


def with_scans(graph: Graph) -> Graph:
    """Return the graph with a SCAN for each WHILE that has `LoopOptions`. Raises OperatorError."""
    operators: list[Operator] = []
    stacked: dict[Tensor | None, Tensor] = {}
    for operator in graph.operators:
        if isinstance(operator.options, LoopOptions):
            _settle_inputs(operator, replace(graph, operators=operators, variables=[]))
            loop = _Loop(operator, operator.options)
            operators += loop.operators()
            stacked |= loop.stacked
        elif operator.kind == _STACK and operator.optional(0) in stacked:
            operators.append(_reshape(stacked[operator.input(0)], operator.output, operator.index))
        else:
            operators.append(operator)
    # This also drops the variables in which Keras advances the seeds of its dropout, which inference does not use.
    graph = replace(cutting.head(replace(graph, operators=operators), graph.outputs), inputs=graph.inputs)
    refuse_all([unsupported(operator) for operator in graph.all_operators() if operator.kind in LIST_KINDS])
    return replace(graph, is_rewritten=True)


def _settle_inputs(loop: Operator, earlier: Graph) -> None:
    """Find the length of the sequence and the number of turns, if the file leaves them to be computed."""
    given = [tensor for tensor in dict.fromkeys(loop.inputs) if tensor is not None and tensor.data is None]
    wanted = [tensor for tensor in given if tensor.dtype is DType.INT32 or (tensor.dynamic and len(tensor.shape) == 3)]
    if not wanted:
        return
    for tensor, found in zip(wanted, shapes.infer(cutting.head(earlier, wanted)).outputs, strict=True):
        tensor.shape = found.shape
        if found.data is not None:
            loop.inputs = [found if one is tensor else one for one in loop.inputs]


class _Loop:
    """Find the role of each tensor that a WHILE carries. Every method raises OperatorError for another loop."""

    def __init__(self, loop: Operator, options: LoopOptions) -> None:
        self.loop = loop
        self.condition = options.condition
        self.body = options.body
        self.stacked: dict[Tensor | None, Tensor] = {}  # The SCAN's output, by the tensor list that it replaces.
        ends: list[Sized] = [loop.inputs, loop.outputs, self.body.inputs, self.body.outputs, self.condition.inputs]
        self._require(
            len({len(tensors) for tensors in ends}) == 1 and None not in loop.inputs, "its subgraphs do not fit it"
        )
        self.makers = {tensor: operator for operator in self.body.operators for tensor in operator.outputs}
        places = range(len(loop.inputs))
        self.unchanged = [at for at in places if self.body.outputs[at] is self.body.inputs[at]]
        for at in self.unchanged:
            if loop.input(at).data is not None:
                self._make_constant(at)
        self.counters = [at for at in places if at not in self.unchanged and _indices(loop.input(at)) == [_ZERO]]
        self.changing = [at for at in places if at not in (*self.unchanged, *self.counters)]
        self.indices = _trace_indices(self.body, [self.body.inputs[at] for at in self.counters])
        counted = [self.indices.get(self.body.outputs[at]) for at in self.counters]
        self._require(counted and all(index == [_NEXT] for index in counted), "it does not count its steps from 0")

    def operators(self) -> list[Operator]:
        """Return the SCAN, and the operators that make the loop's outputs of its results."""
        sequence, gather = self._sequence()
        steps = sequence.shape[0]
        self._require(self._turns() == steps, f"it does not run once for each of the {steps} rows of its sequence")
        buffers = [at for at in self.changing if len(self.body.inputs[at].shape) != 2]
        states = [at for at in self.changing if at not in buffers]
        self._require(states and len(buffers) == 1, "it does not carry states and one buffer of results")
        (buffer,) = buffers
        written, rows = self._written(buffer, steps)
        states.sort(key=lambda at: self._source(self.body.outputs[at]) is not written)
        self._require(self._source(self.body.outputs[states[0]]) is written, "its result is not one of its states")

        last, *others = (self.loop.outputs[at] for at in states)
        results = self.loop.outputs[buffer]
        if not results.shape:
            self.stacked[results] = replace(last, name=f"{results.name}/stacked", shape=(rows, *last.shape), index=-1)
            results = self.stacked[results]
        inputs = [sequence, *(self.loop.inputs[at] for at in states)]
        scan = Operator(SCAN, inputs, [results, *others], ScanOptions(self._step(gather, states)), self.loop.index)
        return [scan, _last_row(results, last, self.loop.index)]

    def _make_constant(self, at: int) -> None:
        given = self.loop.input(at)
        for tensor in (self.body.inputs[at], self.condition.inputs[at]):
            self._require((tensor.shape, tensor.dtype) == (given.shape, given.dtype), "its subgraphs do not fit it")
            tensor.data = given.data

    def _sequence(self) -> tuple[Tensor, Operator]:
        """Return the sequence, and the operator of the body that takes its present row."""
        given: dict[Tensor | None, Tensor] = {self.body.inputs[at]: self.loop.input(at) for at in self.unchanged}
        gathers = [
            operator
            for operator in self.body.operators
            if operator.kind == "GATHER"
            and operator.options == AxisOptions()
            and operator.optional(0) in given
            and self.indices.get(operator.input(1)) == [_NOW]
        ]
        self._require(len(gathers) < 2, "it reads several sequences, as a layer with a mask does")
        self._require(gathers and len(gathers[0].output.shape) == 2, "it does not read a sequence of vectors")
        sequence = given[gathers[0].input(0)]
        self._require(len(sequence.shape) == 3, "it does not read a sequence of vectors")
        return sequence, gathers[0]

    def _turns(self) -> int | None:
        """Return how often the body runs, if the condition only compares counters with constants."""
        indices = _trace_indices(self.condition, [self.condition.inputs[at] for at in self.counters])
        limits: dict[Tensor | None, int] = {}
        for operator in self.condition.operators:
            match operator.kind, [indices.get(tensor) for tensor in operator.inputs]:
                case "LESS", [[(1, 0)], [(0, limit)]]:
                    limits[operator.output] = limit
                case "LOGICAL_AND", [_, _] if all(tensor in limits for tensor in operator.inputs):
                    limits[operator.output] = min(limits[tensor] for tensor in operator.inputs)
        return limits.get(self.condition.outputs[0])

    def _written(self, buffer: int, steps: int) -> tuple[Tensor, int]:
        """Return the tensor that each turn writes into a buffer, and whether that keeps `steps` rows or the last 1."""
        before, after = self.body.inputs[buffer], self.body.outputs[buffer]
        maker = self.makers.get(after)
        if maker is not None and maker.kind == _SET_ITEM and maker.optional(0) is before:
            place = self.indices.get(maker.input(1))
            self._require(place in ([_NOW], [_ZERO]), "it does not write its results in order")
            return self._source(maker.input(2)), steps if place == [_NOW] else 1
        row = self._replaced_row(maker, before) if maker is not None else None
        rows = 1 if row is None else steps
        self._require(self.loop.outputs[buffer].shape[:1] == (rows,), "it does not write its results in order")
        return self._source(row or after), rows

    def _replaced_row(self, operator: Operator, buffer: Tensor) -> Tensor | None:
        """Return the tensor by which an operator replaces the buffer's present row, if it does that."""
        if operator.kind == "DYNAMIC_UPDATE_SLICE" and operator.optional(0) is buffer:
            return operator.input(1) if self.indices.get(operator.input(2)) == [_NOW, _ZERO, _ZERO] else None
        if operator.kind != "CONCATENATION" or operator.options != AxisOptions() or len(operator.inputs) != 3:
            return None
        earlier = self._is_slice(operator.input(0), buffer, [_ZERO, _ZERO, _ZERO], [_NOW, _ALL, _ALL])
        later = self._is_slice(operator.input(2), buffer, [_NEXT, _ZERO, _ZERO], [_ALL, _ALL, _ALL])
        return operator.input(1) if earlier and later else None

    def _is_slice(self, part: Tensor, whole: Tensor, begin: list[_Index], size: list[_Index]) -> bool:
        maker = self.makers.get(part)
        if maker is None or maker.kind != "SLICE" or maker.optional(0) is not whole:
            return False
        return [self.indices.get(tensor) for tensor in maker.inputs[1:]] == [begin, size]

    def _source(self, tensor: Tensor) -> Tensor:
        """Return the tensor of the body of which this is only another shape."""
        while tensor in self.makers and self.makers[tensor].kind in _RESHAPING:
            tensor = self.makers[tensor].input(0)
        return tensor

    def _step(self, gather: Operator, states: Sequence[int]) -> Graph:
        """Return the part of the body that leads from the row and the states to the new states."""
        inputs = [gather.output, *(self.body.inputs[at] for at in states)]
        outputs = [self.body.outputs[at] for at in states]
        operators = [operator for operator in self.body.operators if operator is not gather]
        step = replace(cutting.head(Graph("step", operators, inputs, outputs), outputs), inputs=inputs)
        computed = {tensor for operator in step.operators for tensor in operator.outputs}
        is_closed = all(tensor in computed or tensor in inputs or tensor.data is not None for tensor in step.tensors())
        self._require(is_closed, "its step reads more than a row and its states")
        self._require(computed.issuperset(map(self._source, outputs)), "its step does not compute every state")
        return _with_fused_biases(step)

    def _require(self, condition: object, reason: str) -> None:
        if not condition:
            raise OperatorError(self.loop, f"this loop is not supported: {reason}", EXCEPTIONS["WHILE"].fix)


def _indices(tensor: Tensor) -> list[_Index] | None:
    """Return the elements of a short constant of int32."""
    if tensor.data is None or tensor.dtype is not DType.INT32 or tensor.size > _INDICES_MOST:
        return None
    return [(0, int(value)) for value in tensor.data.flat]


def _trace_indices(graph: Graph, counters: Sequence[Tensor]) -> dict[Tensor | None, list[_Index]]:
    """Return the elements of the short lists of integers that follow from the counters and from constants."""
    known: dict[Tensor | None, list[_Index]] = {one: found for one in graph.tensors() if (found := _indices(one))}
    known |= {counter: [_NOW] for counter in counters}
    for operator in graph.operators:
        parts = [known.get(tensor, []) for tensor in operator.inputs]
        if not parts or not all(parts) or len(operator.output.shape) > 1 or _is_clamped(operator):
            continue
        if operator.kind in _RESHAPING:
            known[operator.output] = parts[0]
        elif operator.kind in ("CONCATENATION", "PACK") and sum(map(len, parts)) <= _INDICES_MOST:
            known[operator.output] = [index for part in parts for index in part]
        elif operator.kind == "ADD" and [len(part) for part in parts] == [1, 1]:
            (left,), (right,) = parts
            known[operator.output] = [(left[0] + right[0], left[1] + right[1])]
    return known


def _is_clamped(operator: Operator) -> bool:
    return getattr(operator.options, "activation", Activation.NONE) is not Activation.NONE


def _with_fused_biases(step: Graph) -> Graph:
    """Move the constant of `dense(x) + y + constant` into the layer, which saves an operator and a rounding."""
    readers = Counter([*step.outputs, *(tensor for operator in step.operators for tensor in operator.inputs)])
    makers: dict[Tensor, Operator] = {}  # They are in the order in which they run.

    def private_maker(tensor: Tensor | None, kind: str) -> Operator | None:
        maker = makers.get(tensor) if tensor is not None and readers[tensor] == 1 else None
        return maker if maker is not None and maker.kind == kind and not _is_clamped(maker) else None

    for operator in step.operators:
        makers[operator.output] = operator
        total = private_maker(operator.optional(0), "ADD") if operator.kind == "ADD" else None
        layer = private_maker(total.optional(0), "FULLY_CONNECTED") if total else None
        if total is None or layer is None or layer.optional(2) is not None:
            continue
        bias = operator.input(1)
        if bias.data is not None and bias.dtype is DType.FLOAT32 and bias.shape == layer.output.shape[-1:]:
            makers[layer.output] = replace(layer, inputs=[*layer.inputs[:2], bias])
            makers[operator.output] = replace(operator, inputs=total.inputs)
            del makers[total.output]
    return replace(step, operators=list(makers.values()))


def _reshape(source: Tensor, output: Tensor, index: int) -> Operator:
    return Operator("RESHAPE", [source], [output], ReshapeOptions(source.shape), index)


def _last_row(rows: Tensor, output: Tensor, index: int) -> Operator:
    lists = {"begin": (-1, 0, 0), "end": (0, 0, 0), "step": (1, 1, 1)}
    constants = [
        Tensor(f"{output.name}/{name}", (3,), DType.INT32, data=np.array(values, np.int32))
        for name, values in lists.items()
    ]
    options = SliceOptions(begin_mask=0b110, end_mask=0b110, shrink_axis_mask=0b001)
    return Operator("STRIDED_SLICE", [rows, *constants], [output], options, index)
