"""Lower moves whose places are given by indices along several axes."""

from __future__ import annotations

from collections.abc import Sequence
from math import prod

from gossamer.codegen.ir import DType, Operator, OperatorError, Tensor
from gossamer.codegen.lower.calls import Alias, Call, Field, Lowered, Struct, lowers
from gossamer.codegen.lower.copies import Loop, copy_call, moved, steps_of
from gossamer.codegen.lower.quantized import as_member


@lowers("GATHER_ND")
def _gather_nd(operator: Operator) -> Lowered:
    source, indices = moved(operator), operator.input(1)
    count = prod(indices.shape[:-1])
    fields = _place_fields(operator, indices, [length - 1 for length in source.shape[: indices.shape[-1]]])
    fields |= {"count": count, "run_bytes": operator.output.bytes // count}
    return Call(operator, "gs_q8_pick_nd", Struct("gs_q8_pick_nd_t", fields), (source, indices), (operator.output,))


@lowers("DYNAMIC_UPDATE_SLICE")
def _update_slice(operator: Operator) -> Lowered:
    source, update, start = moved(operator), operator.input(1), operator.input(2)
    loops = [Loop(*loop) for loop in zip(update.shape, steps_of(update.shape), steps_of(source.shape), strict=True)]
    copy = copy_call(operator, loops, position=1)
    if isinstance(copy, Alias):  # the update replaces everything
        return copy
    fields = _place_fields(operator, start, [n - part for n, part in zip(source.shape, update.shape, strict=True)])
    fields |= as_member("copy", copy.parameters.fields) | {"out_bytes": source.bytes}
    struct = Struct("gs_q8_update_t", fields)
    return Call(operator, "gs_q8_update", struct, (source, update, start), copy.outputs, in_place=(0,))


def _place_fields(operator: Operator, indices: Tensor, greatest: Sequence[int]) -> dict[str, Field]:
    """Return the members of a gs_q8_place_t for the leading axes of input 0."""
    if indices.dtype not in (DType.INT32, DType.INT64):
        raise OperatorError(operator, f"its indices are {indices.dtype.value}", "cast them to int32")
    source = operator.input(0)
    return {
        "place.axes": len(greatest),
        "place.index_bytes": indices.dtype.numpy.itemsize,
        "place.greatest": tuple(greatest),
        "place.steps": tuple(step * source.dtype.numpy.itemsize for step in steps_of(source.shape)),
    }
