"""Store a SCAN in a .tflite file as a WHILE of standard operators, and recognize that form again.

The WHILE carries a counter, the sequence, the first output and the states. Each turn takes the first row of the
sequence and rotates the rest, runs the body, and shifts the new row into the output. So all indices are constant.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

import numpy as np

from gossamer.codegen.ir import (
    SCAN,
    AxisOptions,
    DType,
    FusedOptions,
    Graph,
    Operator,
    Options,
    ReshapeOptions,
    ScanOptions,
    Tensor,
)

BODY: Final = "step of a recurrent layer"  # names the subgraph, which tells these loops from all others
_OWN: Final = 3  # carried tensors before the states
_OPENING: Final = 2  # operators before those of the body


@dataclass(frozen=True)
class WhileOptions(Options):
    """WHILE; the numbers of its subgraphs."""

    condition: int
    body: int


def as_loops(graph: Graph, first: int) -> list[Graph]:
    """Return the graph with a WHILE for each SCAN, and then their subgraphs, whose numbers begin at `first`."""
    operators: list[Operator] = []
    subgraphs: list[Graph] = []
    for operator in graph.operators:
        if operator.kind == SCAN:
            number = first + len(subgraphs)
            operators.append(replace(_loop(operator), options=WhileOptions(number, number + 1)))
            subgraphs += [_condition(operator), _turn(operator)]
        else:
            operators.append(operator)
    return [replace(graph, operators=operators), *subgraphs]


def as_scan(loop: Operator, condition: Graph, turn: Graph) -> Operator | None:
    """Return the SCAN of which `as_loops` made this WHILE and its subgraphs, or None if there is none."""
    carried = len(turn.inputs)
    if carried <= _OWN or {len(loop.inputs), len(loop.outputs), len(turn.outputs)} != {carried} or None in loop.inputs:
        return None
    if len(turn.operators) < _OPENING or len(loop.input(1).shape) != 3 or len(loop.outputs[2].shape) != 3:
        return None
    states = turn.outputs[_OWN:]
    end = max((at + 1 for at, one in enumerate(turn.operators) if one.output in states), default=0)
    inputs = [turn.operators[_OPENING - 1].output, *turn.inputs[_OWN:]]
    body = Graph(BODY, turn.operators[_OPENING:end], inputs, states)
    known = {*inputs, *(tensor for one in body.operators for tensor in one.outputs)}
    if any(tensor not in known and tensor.data is None for tensor in body.tensors()):
        return None
    ends = [loop.inputs[1], *loop.inputs[_OWN:]], [loop.outputs[2], *loop.outputs[_OWN + 1 :]]
    found = _outline(_alone(loop)), _outline(condition), _outline(turn)
    for is_reversed in (False, True):
        scan = Operator(SCAN, *ends, ScanOptions(body, is_reversed), loop.index)
        if scan.output.bytes == getattr(loop.input(2).data, "nbytes", None):  # before that many zeros are made
            if found == (_outline(_alone(_loop(scan))), _outline(_condition(scan)), _outline(_turn(scan))):
                return scan
    return None


def _loop(scan: Operator) -> Operator:
    window = scan.output
    zeros = replace(window, name=f"{window.name}/empty", data=np.zeros(window.shape, window.dtype.numpy))
    counter, sequence, _, first, *_ = _carried(scan, "last")
    inputs = [_integers([0]), scan.inputs[0], zeros, *scan.inputs[1:]]
    return Operator("WHILE", inputs, [counter, sequence, window, first, *scan.outputs[1:]])


def _carried(scan: Operator, role: str) -> list[Tensor]:
    """Return new tensors like those that the loop carries."""
    states = [scan.input(position) for position in range(1, len(scan.inputs))]
    return [
        replace(tensor, name=f"{scan.output.name}/{role}{number}", data=None)
        for number, tensor in enumerate([_integers([0]), scan.input(0), scan.output, *states])
    ]


def _condition(scan: Operator) -> Graph:
    inputs, goes_on = _carried(scan, "tested"), Tensor("goes on", (1,), DType.BOOL)
    less = Operator("LESS", [inputs[0], _integers(scan.input(0).shape[:1])], [goes_on])
    return Graph("condition of a recurrent layer", [less], inputs, [goes_on])


def _turn(scan: Operator) -> Graph:
    options, operators = scan.options_as(ScanOptions), list[Operator]()
    body, is_reversed = options.body, options.is_reversed
    counter, sequence, window, *_ = _carried(scan, "before")

    def add(kind: str, inputs: Sequence[Tensor], output: Tensor, options: Options) -> Tensor:
        operators.append(Operator(kind, list(inputs), [output], options))
        return output

    def like(tensor: Tensor, rows: int) -> Tensor:
        return replace(tensor, name=f"{scan.output.name}/rows{len(operators)}", shape=(rows, *tensor.shape[1:]))

    def cut(tensor: Tensor, begin: int, count: int) -> Tensor:
        part = like(tensor, count)
        return add("SLICE", [tensor, _integers([begin, 0, 0]), _integers(part.shape)], part, Options())

    def reshaped(tensor: Tensor, output: Tensor) -> Tensor:
        return add("RESHAPE", [tensor, _integers(output.shape)], output, ReshapeOptions(output.shape))

    def shifted(tensor: Tensor, row: Tensor) -> Tensor:
        rows = tensor.shape[0]
        if rows == 1:
            return row
        parts = [row, cut(tensor, 0, rows - 1)] if is_reversed else [cut(tensor, 1, rows - 1), row]
        return add("CONCATENATION", parts, like(tensor, rows), AxisOptions(0))

    row = cut(sequence, sequence.shape[0] - 1 if is_reversed else 0, 1)
    reshaped(row, body.inputs[0])
    operators += body.operators
    outputs = [
        add("ADD", [counter, _integers([1])], like(counter, 1), FusedOptions()),
        shifted(sequence, row),
        shifted(window, reshaped(body.outputs[0], like(window, 1))),
    ]
    return Graph(BODY, operators, [counter, sequence, window, *body.inputs[1:]], [*outputs, *body.outputs])


def _integers(values: Sequence[int]) -> Tensor:
    return Tensor("integers", (len(values),), DType.INT32, data=np.array(values, np.int32))


def _alone(loop: Operator) -> Graph:
    return Graph("", [replace(loop, options=Options())], [], [])


def _outline(graph: Graph) -> list[Any]:
    """Describe all of a graph but its names and scales, which do not change what a loop moves."""
    tensors = graph.tensors()
    numbers: dict[Tensor | None, int] = {tensor: number for number, tensor in enumerate(tensors)}
    return [
        [(one.shape, one.dtype, None if one.data is None else one.data.tobytes()) for one in tensors],
        [(one.kind, one.options, [numbers.get(x) for x in (*one.inputs, *one.outputs)]) for one in graph.operators],
        [numbers[tensor] for tensor in graph.outputs],
    ]
