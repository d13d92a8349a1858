"""End a graph at inner tensors, or split it there into a head and a tail.

The head computes the chosen tensors and only what they depend on. Operators and quantization stay as they are, so every
tensor keeps its bits.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from gossamer.codegen.ir import Graph, ModelError, Operator, ReshapeOptions, Tensor, Variable, shape_text
from gossamer.util.text import aligned


def candidates(graph: Graph) -> list[Operator]:
    """List the operators after which a graph can be cut: those that the outputs need, and that depend on an input."""
    needed, _ = _needed(graph, graph.outputs)
    varying = {*graph.inputs, *(variable.before for variable in graph.variables)}
    found = []
    for operator in needed:
        if varying.intersection(operator.inputs):
            varying.update(operator.outputs)
            found.append(operator)
    return found


def candidates_table(graph: Graph) -> list[str]:
    """Return one line per candidate tensor: operator number, kind, shape, type and name."""
    rows = [
        (str(operator.index), operator.kind, shape_text(tensor.shape), tensor.dtype.value, _short_name(tensor))
        for operator in candidates(graph)
        for tensor in operator.outputs
    ]
    rows.insert(0, ("operator", "kind", "shape", "type", "tensor"))
    return aligned(rows, left=range(5))


def find(graph: Graph, place: str) -> list[Tensor]:
    """Return the tensors that a place names: an operator's number, a tensor's name, or else its short name.

    The list is empty if there is no such place, or if several tensors share the short name.
    """
    operators = candidates(graph)
    numbered = [operator for operator in operators if str(operator.index) == place]
    if numbered:
        return list(numbered[-1].outputs)
    tensors = [tensor for operator in operators for tensor in operator.outputs]
    named = [tensor for tensor in tensors if tensor.name == place]
    named = named or [tensor for tensor in tensors if _short_name(tensor) == place]
    return named if len(named) == 1 else []


def head(graph: Graph, ends: Sequence[Tensor]) -> Graph:
    """Return the graph that computes these tensors; it drops the inputs and variables that they do not need."""
    operators, variables = _needed(graph, ends)
    read = _read(operators, variables)
    inputs = [tensor for tensor in graph.inputs if tensor in read] or graph.inputs
    return replace(graph, operators=operators, inputs=inputs, outputs=list(dict.fromkeys(ends)), variables=variables)


def split(graph: Graph, ends: Sequence[Tensor]) -> tuple[Graph, Graph]:
    """Return a head that takes the graph's inputs, and a tail that turns the head's outputs into the graph's outputs.

    The head's outputs are `ends`, followed by every other tensor that crosses the cut, such as a skip connection. They
    are the tail's inputs, in the same order. Shapes must have been inferred. Raises ModelError if no tail is left.
    """
    first, kept = _needed(graph, ends)
    operators, variables = _needed(graph, graph.outputs)
    last = [operator for operator in operators if operator not in first]
    others = [variable for variable in variables if variable not in kept]
    if not last:
        raise ModelError("no operator is left for the tail", "--split", "cut earlier, or leave out --split")
    made = [tensor for operator in first for tensor in operator.outputs]
    wanted = _read(last, others).union(graph.outputs)
    known = [*made, *graph.inputs, *(variable.before for variable in kept)]
    crossing = list(dict.fromkeys([*ends, *(tensor for tensor in known if tensor in wanted)]))
    return (
        _with_copies(replace(graph, operators=first, outputs=crossing, variables=kept)),
        _with_copies(replace(graph, operators=last, inputs=crossing, variables=others)),
    )


def _needed(graph: Graph, ends: Iterable[Tensor]) -> tuple[list[Operator], list[Variable]]:
    """Return the operators and variables that tensors depend on, in this invocation or through earlier ones."""
    makers = {tensor: operator for operator in graph.operators for tensor in operator.outputs}
    becomes = {variable.before: variable.after for variable in graph.variables}
    seen: set[Tensor] = set()
    waiting = list(ends)
    while waiting:
        tensor = waiting.pop()
        if tensor in seen or tensor.data is not None:
            continue
        seen.add(tensor)
        if tensor in makers:
            waiting += filter(None, makers[tensor].inputs)
        elif tensor in becomes:
            waiting.append(becomes[tensor])
    operators = [operator for operator in graph.operators if seen.intersection(operator.outputs)]
    return operators, [variable for variable in graph.variables if variable.before in seen]


def _read(operators: Iterable[Operator], variables: Iterable[Variable]) -> set[Tensor]:
    inputs = {tensor for operator in operators for tensor in operator.inputs if tensor is not None}
    return inputs.union(variable.after for variable in variables)


def _with_copies(graph: Graph) -> Graph:
    """Give a copy to each output that only passes through, since a tensor cannot be both input and output."""
    passing = {*graph.inputs, *(variable.before for variable in graph.variables)}
    copies = {tensor: replace(tensor, name=f"{tensor.name}/copy") for tensor in graph.outputs if tensor in passing}
    copying = [Operator("RESHAPE", [old], [new], ReshapeOptions(old.shape)) for old, new in copies.items()]
    outputs = [copies.get(tensor, tensor) for tensor in graph.outputs]
    return replace(graph, operators=[*graph.operators, *copying], outputs=outputs)


def _short_name(tensor: Tensor) -> str:
    """Return the first part of a name; converters join the names of all fused operations with semicolons."""
    return tensor.name.split(";")[0]
