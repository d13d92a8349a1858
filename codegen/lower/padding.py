"""Fold PAD into the windows that read it, so that the padded tensor is never stored.

No file format has such windows. The result is only lowered; the graph that is written or checked keeps its PAD.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.ir import ConvOptions, DType, Graph, Operator, PoolOptions, Tensor
from gossamer.codegen.lower.windows import windows_of
from gossamer.codegen.passes.evaluate import fill_of, same_quantization
from gossamer.codegen.passes.move_rules import pairs

# An average pool is missing on purpose: it counts the elements of a PAD, but not those of its own padding.
_WINDOWED: Final = ("CONV_2D", "DEPTHWISE_CONV_2D", "MAX_POOL_2D")


def fold_padding(graph: Graph) -> Graph:
    """Drop every PAD and PADV2 whose readers can all pad for themselves, with the same bits. Raises OperatorError."""
    readers: dict[Tensor | None, list[Operator]] = defaultdict(list)
    for operator in graph.operators:
        for tensor in operator.inputs:
            readers[tensor].append(operator)
    now = {operator: operator for operator in graph.operators}
    for pad in graph.operators:
        if pad.kind in ("PAD", "PADV2") and pad.output not in graph.results and _pads_image(pad):
            folded = {reader: found for reader in readers[pad.output] if (found := _folded(pad, reader))}
            if len(folded) == len(readers[pad.output]):
                now |= folded
                del now[pad]
    return replace(graph, operators=list(now.values()))


def _pads_image(pad: Operator) -> bool:
    """Tell whether only rows and columns are added, and every value keeps its meaning."""
    source, output = pad.input(0), pad.output
    if len(source.shape) != 4 or not source.size or source.shape[::3] != output.shape[::3]:
        return False
    given = [tensor for tensor in (source, pad.optional(2)) if tensor is not None]
    if any(tensor.data is None for tensor in given[1:]):
        return False
    return all(tensor.dtype is output.dtype and same_quantization(tensor, output) for tensor in given)


def _folded(pad: Operator, reader: Operator) -> Operator | None:
    if reader.kind not in _WINDOWED or reader.input(0) is not pad.output or not _is_neutral(pad, reader):
        return None
    options = reader.options
    assert isinstance(options, ConvOptions | PoolOptions)
    sides = []
    for windows, (before, after) in zip(windows_of(reader), pairs(pad, 1, 4)[1:3], strict=True):
        sides.append((before + windows.pad, after + windows.pad_after))
        if max(sides[-1]) >= windows.reach:  # the kernels expect every window to overlap the image
            return None
    options = replace(options, row_padding=sides[0], column_padding=sides[1])
    return replace(reader, inputs=[pad.input(0), *reader.inputs[1:]], options=options)


def _is_neutral(pad: Operator, reader: Operator) -> bool:
    """Tell whether the padded value changes no result: zero in a sum of products, the lowest value in a maximum."""
    fill, padded = fill_of(pad), pad.output
    if padded.dtype is DType.FLOAT32:
        if reader.kind == "MAX_POOL_2D":
            return bool(fill <= np.finfo(np.float32).min)
        weights = reader.input(1).data  # sums begin at +0, so adding a zero of either sign keeps their bits
        return bool(fill == 0 and weights is not None and np.isfinite(weights).all())
    if padded.dtype not in (DType.INT8, DType.INT16) or not (padded.quantization and padded.quantization.is_per_tensor):
        return False
    return bool(fill == (np.iinfo(padded.dtype.numpy).min if reader.kind == "MAX_POOL_2D" else padded.zero_point))
