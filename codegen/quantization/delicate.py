"""Find the parts of a float32 graph for which int8 is too coarse, whatever the weights are.

An LSTM's cell may count to 100 by updates of at most 1, which a step of int8 would swallow. A normalization divides by
the root of a variance, which int8 rounds to 0 for a quiet input. Both are recognized by their structure, so that
readers need not mark them.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final

from gossamer.codegen.ir import SCAN, DType, Graph, Operator, ScanOptions, Tensor
from gossamer.codegen.quantization.arithmetic import MOVES
from gossamer.codegen.quantization.front_end import find_front_end
from gossamer.codegen.quantization.quantizer import type_of
from gossamer.codegen.quantization.ranges import readers_of

_ADJUSTING: Final = frozenset({"ADD", "MUL", "DIV", "MAXIMUM", "RELU", *MOVES})


@dataclass(frozen=True, eq=False)
class Delicate:
    """The least types of some operators by their outputs, also in the bodies of SCANs, and of the model's ends."""

    types: dict[Tensor, DType] = field(default_factory=dict)
    ends: dict[Tensor, DType] = field(default_factory=dict)
    parts: tuple[str, ...] = ()  # What was found, in words.


def find_delicate(graph: Graph) -> Delicate:
    """Return the operators of a spectral front end, of LSTM cells and of normalizations, and the ends they need."""
    wiring = _Wiring(graph)
    cells, states = _cells(graph, wiring)
    statistics: dict[Tensor, DType] = {}
    for operator in graph.all_operators():
        statistics |= _statistics(operator, wiring)
    front_end = dict.fromkeys(find_front_end(graph), DType.FLOAT32)
    named = {"the spectral features": front_end, "LSTM cells": cells, "the statistics of normalizations": statistics}
    parts = [name for name, found in named.items() if found]
    types = dict.fromkeys(cells, DType.INT16) | statistics | front_end
    finer = {*types, *(tensor for operator in graph.operators if operator.kind == SCAN for tensor in operator.outputs)}
    ends = {tensor: DType.INT8 for tensor in graph.outputs if tensor in finer}
    ends |= {tensor: DType.FLOAT32 for tensor in graph.inputs if tensor in front_end}
    return Delicate(types, ends | dict.fromkeys(states, DType.INT16), tuple(parts))


class _Wiring:
    """The operator that computes each tensor, and those that read it."""

    def __init__(self, graph: Graph) -> None:
        self.makers = {tensor: operator for operator in graph.all_operators() for tensor in operator.outputs}
        self.readers = readers_of(graph)

    def source(self, tensor: Tensor) -> Operator | None:
        """Return the operator that computes the elements of a tensor, before they are sliced or reshaped."""
        maker = self.makers.get(tensor)
        while maker is not None and maker.kind in MOVES and len(_variables(maker)) == 1:
            maker = self.makers.get(_variables(maker)[0])
        return maker

    def kind(self, tensor: Tensor) -> str:
        """Return the kind of a tensor's source; nothing for an input or a constant."""
        source = self.source(tensor)
        return source.kind if source else ""

    def moved_into(self, tensor: Tensor) -> Iterator[Tensor]:
        """Yield a tensor and all those whose elements are only moved into it."""
        yield tensor
        maker = self.makers.get(tensor)
        if maker is not None and maker.kind in MOVES:
            for given in _variables(maker):
                yield from self.moved_into(given)


def _variables(operator: Operator) -> list[Tensor]:
    return [tensor for tensor in operator.inputs if tensor is not None and tensor.data is None]


def _cells(graph: Graph, wiring: _Wiring) -> tuple[set[Tensor], set[Tensor]]:
    """Return the outputs of the operators that update or move a cell, and the model's ends that hold one."""
    found: set[Tensor] = set()
    previous: set[Tensor] = set()
    for operator in graph.all_operators():
        if update := _cell_update(operator, wiring):
            found.update((operator.output, update[0].output))
            previous.add(update[1])
    for scan in graph.operators:
        if isinstance(scan.options, ScanOptions):
            states = enumerate(scan.options.body.inputs[1:], 1)
            previous.update([scan.input(position) for position, state in states if state in previous])

    held = {tensor for cell in previous for tensor in wiring.moved_into(cell)}
    ends: set[Tensor] = set()
    for before, after in graph.states:
        if graph.inputs[before] in held:
            ends.update((graph.inputs[before], graph.outputs[after]))
            held.update(wiring.moved_into(graph.outputs[after]))
    found.update(tensor for tensor in held if tensor in wiring.makers and wiring.makers[tensor].kind in MOVES)
    return found, ends


def _cell_update(operator: Operator, wiring: _Wiring) -> tuple[Operator, Tensor] | None:
    """Match `gate * tanh(...) + gate * cell` that a TANH reads. Return the second product, and the cell."""
    if operator.kind != "ADD" or not any(reader.kind == "TANH" for reader in wiring.readers[operator.output]):
        return None
    gated = []
    for term in _variables(operator):
        product = wiring.source(term)
        if product is not None and product.kind == "MUL":
            factors = [factor for factor in _variables(product) if wiring.kind(factor) != "LOGISTIC"]
            if len(factors) == 1 and len(_variables(product)) == 2:
                gated.append((product, factors[0]))
    kept = [(product, factor) for product, factor in gated if wiring.kind(factor) != "TANH"]
    return kept[0] if len(gated) == 2 and len(kept) == 1 else None


def _statistics(root: Operator, wiring: _Wiring) -> dict[Tensor, DType]:
    """Return the types around the root of a variance by which something is divided; nothing for other operators.

    What has one value for each group is float32, so that epsilon survives. What has the size of the input is int16.
    """
    if root.kind not in ("SQRT", "RSQRT"):
        return {}
    small = [root]
    mean = wiring.makers.get(root.input(0))
    while mean is not None and _only_adjusts(mean):
        small.append(mean)
        mean = wiring.makers.get(_variables(mean)[0])
    square = wiring.source(mean.input(0)) if mean is not None and mean.kind in ("MEAN", "SUM") else None
    if mean is None or square is None or not _is_square(square):
        return {}

    large: list[Operator] = []
    divides = root.kind == "RSQRT"
    waiting = [root.output]
    while waiting:
        statistic = waiting.pop()
        for reader in wiring.readers[statistic]:
            divides |= reader.kind == "DIV" and reader.input(1) is statistic
            if _only_adjusts(reader):
                waiting.append(reader.output)
                (small if reader.output.size == root.output.size else large).append(reader)
            elif reader.kind == "MUL":
                large.append(reader)
    if not divides:
        return {}
    types = {operator.output: type_of(operator, DType.INT16) for operator in large}
    moved = wiring.moved_into(mean.input(0))
    types |= dict.fromkeys((*moved, mean.output), type_of(square, DType.INT16))
    return types | {operator.output: DType.FLOAT32 for operator in small}


def _only_adjusts(operator: Operator) -> bool:
    """Tell whether an operator only moves one tensor or combines it with constants, as by adding epsilon."""
    return operator.kind in _ADJUSTING and len(_variables(operator)) == 1


def _is_square(operator: Operator) -> bool:
    if operator.kind == "MUL":
        return operator.input(0) is operator.input(1)
    return operator.kind in ("SQUARE", "SQUARED_DIFFERENCE")
