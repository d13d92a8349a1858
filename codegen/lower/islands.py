"""Lower a graph; what leaves int8 for floats and comes back, a function of one value, becomes one look-up.

The converter leaves such islands around operators that TensorFlow Lite has no int8 form of: DEQUANTIZE, NEG, QUANTIZE
is a part of every PReLU of Keras 3. Of the functions that are exact in float32 a table holds every result to the bit.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.ir import SCAN, DType, Graph, Operator, OperatorError, Tensor
from gossamer.codegen.lower.calls import Lowered, lower
from gossamer.codegen.lower.movement import shift_call
from gossamer.codegen.lower.normalization import find_normalization
from gossamer.codegen.lower.quantized import int8, same_shape
from gossamer.codegen.lower.scans import lower_scan
from gossamer.codegen.lower.tables import table_call
from gossamer.codegen.passes.evaluate import REAL_FUNCTIONS, evaluate
from gossamer.codegen.passes.refusals import refuse_all
from gossamer.codegen.passes.rings import is_shift

_INSIDE: Final = frozenset({"DEQUANTIZE", *REAL_FUNCTIONS})
_EVERY: Final[NDArray[Any]] = np.arange(-128, 128).astype(np.int8)


def lower_graph(graph: Graph) -> list[Lowered]:
    """Lower the operators of a graph in order; those of an island, a normalization or a variable's shift together.

    The graph keeps its operators, so that it can still be written and judged; floats that only islands read are never
    computed, and have no place in memory. Raises one OperatorError for all operators that are refused.
    """
    makers = {id(tensor): operator for operator in graph.operators for tensor in operator.outputs}
    needed = {id(tensor) for tensor in graph.results}
    kept = {(variable.before, variable.after) for variable in graph.variables}
    steps: list[Callable[[], Lowered | list[Lowered]]] = []
    for operator in reversed(graph.operators):
        if not any(id(tensor) in needed for tensor in operator.outputs):
            continue
        taken, cut = operator.inputs, makers.get(id(operator.optional(0)))
        if island := _island(operator, makers):
            taken = island[0].inputs
            steps.append(partial(_look_up, island))
        elif normalization := find_normalization(operator, makers):
            taken = [normalization.source]
            steps.append(normalization.call)
        elif cut and (cut.optional(0), operator.output) in kept and is_shift(cut, operator):
            taken = operator.inputs[1:]
            steps.append(partial(shift_call, cut, operator))
        elif operator.kind == SCAN:
            steps.append(partial(lower_scan, operator, lower_graph))
        else:
            steps.append(partial(lower, operator))
        needed |= {id(tensor) for tensor in taken}
    lowered, refused = [], []
    for step in reversed(steps):
        try:
            found = step()
            lowered += found if isinstance(found, list) else [found]
        except OperatorError as error:
            refused.append(error)
    refuse_all(refused)
    return lowered


def _island(last: Operator, makers: Mapping[int, Operator]) -> Sequence[Operator]:
    """Return the operators from a DEQUANTIZE to this QUANTIZE; none if its input is anything else."""
    if last.kind != "QUANTIZE":
        return []
    path = [last]
    while path[-1].kind != "DEQUANTIZE":
        source = path[-1].input(0)
        maker = makers.get(id(source))
        if maker is None or maker.kind not in _INSIDE or source.dtype is not DType.FLOAT32:
            return []
        path.append(maker)
    return path[::-1] if path[-1].input(0).dtype is last.output.dtype is DType.INT8 else []


def _look_up(island: Sequence[Operator]) -> Lowered:
    """Work out an island for every int8."""
    first, last = island[0], island[-1]
    source, output = int8(first, first.input(0)), int8(last, last.output)
    same_shape(last, output, source.shape)
    value = Tensor(source.name, _EVERY.shape, source.dtype, source.quantization, _EVERY)
    for operator in island:
        made = replace(operator.output, shape=_EVERY.shape)
        values = evaluate(replace(operator, inputs=[value], outputs=[made]))
        assert values is not None, operator.kind
        value = replace(made, data=values[0])
    table = value.data
    assert table is not None
    return table_call(last, source, lambda x: int(table[x + 128]))
