"""Limit attention masks to values that int8 can hold beside the scores.

A mask adds infinity, or a number such as -1e9, to the scores that a softmax shall ignore. A far smaller number does
the same, and how small it can be depends on the spread of the scores.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.ir import Array, DType, Graph, Tensor
from gossamer.codegen.quantization.arithmetic import MOVES
from gossamer.codegen.quantization.simulator import Batch, Simulator

MASKED: Final = np.float32(-1e9)  # stands for minus infinity in the samples of a mask
_PASSING: Final = frozenset({*MOVES, "ADD", "SUB", "MUL", "DIV", "MAXIMUM", "SELECT_V2", "QUANTIZE", "DEQUANTIZE"})
_MASK_LEAST: Final = 100  # the magnitude of a mask; Swin Transformers use the smallest known one
_LIMITS: Final = 8 * 2 ** (np.arange(21) / 2)
_LEAK_MOST: Final = 1e-3  # change of a probability; a quarter of int8's step
_MARGIN: Final = 1.5  # for scores that the samples did not show


def before_softmax(graph: Graph) -> set[Tensor]:
    """Return the tensors that reach nothing but softmaxes, and only through arithmetic on single elements."""
    found: set[Tensor | None] = set()
    others: set[Tensor | None] = {*graph.results}
    for operator in reversed(graph.operators):
        passes = operator.kind in _PASSING and operator.output in found and operator.output not in others
        (found if passes or operator.kind == "SOFTMAX" else others).update(operator.inputs)
    return {tensor for tensor in found - others if tensor is not None}


def limit_masks(graph: Graph, inputs: Batch, probing: Array) -> tuple[Graph, list[Array]]:
    """Return a folded float32 graph and its samples with masks as small as leaves each softmax's result as it is.

    The limit is tried on the samples of the rows `probing`.
    """
    candidates = {tensor for tensor in before_softmax(graph) if tensor.dtype is DType.FLOAT32}
    masks = {one: np.abs(one.data).max() for one in candidates if one.data is not None}
    masks |= {one: -x.min() for one, x in zip(graph.inputs, inputs, strict=True) if one in candidates and not x.max()}
    masks = {tensor: reach for tensor, reach in masks.items() if reach >= _MASK_LEAST}
    if masks:
        few = [values[probing] for values in inputs]
        exact = _softmaxes(graph, few)
        for limit in _LIMITS[_LIMITS * _MARGIN < max(masks.values())]:
            if all(map(_agree, exact, _softmaxes(*_limited(graph, few, masks, limit)), strict=True)):
                return _limited(graph, inputs, masks, limit * _MARGIN)
    return graph, list(inputs)


def _limited(graph: Graph, inputs: Batch, masks: Collection[Tensor], limit: float) -> tuple[Graph, list[Array]]:
    def clipped(values: Array) -> Array:
        return np.asarray(np.clip(values, -limit, limit), np.float32)

    now: dict[Tensor | None, Tensor] = {
        one: replace(one, data=clipped(one.data)) for one in masks if one.data is not None
    }
    operators = [replace(one, inputs=[now.get(x, x) for x in one.inputs]) for one in graph.operators]
    samples = [clipped(x) if one in masks else x for one, x in zip(graph.inputs, inputs, strict=True)]
    return replace(graph, operators=operators), samples


def _softmaxes(graph: Graph, inputs: Batch) -> list[tuple[Array, Array]]:
    """Return the result of each softmax, and which of its rows are masked as a whole."""
    scores = {one.output: one.input(0) for one in graph.operators if one.kind == "SOFTMAX"}
    peaks: dict[Tensor, Array] = {}
    found = []
    for tensor, values in Simulator(graph).trace(inputs):
        if tensor in scores:
            found.append((values, ~(peaks[scores[tensor]] > -_MASK_LEAST / 2)))
        if tensor in scores.values():
            peaks[tensor] = values.max(-1)
    return found


def _agree(exact: Sequence[Array], found: Sequence[Array]) -> bool:
    """Compare two results of a softmax. A row that is masked as a whole belongs to padding, and has no meaning."""
    return not (np.abs(exact[0] - found[0])[~exact[1]] > _LEAK_MOST).any()
