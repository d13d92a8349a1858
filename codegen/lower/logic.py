"""Lower comparisons, logical operators and SELECT_V2."""

from __future__ import annotations

from typing import Final

from gossamer.codegen.ir import DType, Operator, OperatorError, Tensor
from gossamer.codegen.lower.calls import Call, Field, Lowered, Struct, lowers
from gossamer.codegen.lower.copies import moved
from gossamer.codegen.lower.elementwise import broadcast_loops, nest_fields
from gossamer.codegen.lower.fixedpoint import split_multiplier
from gossamer.codegen.lower.pooling import axes_fields, reduced_axes
from gossamer.codegen.lower.quantized import DAMAGED, as_member, int8

# The member `truth` of gs_q8_compare_t. Of numbers, its bits from the right are: less, equal, greater, unordered.
_OF_NUMBERS: Final = {
    "EQUAL": 0b0010,
    "NOT_EQUAL": 0b1101,
    "LESS": 0b0001,
    "LESS_EQUAL": 0b0011,
    "GREATER": 0b0100,
    "GREATER_EQUAL": 0b0110,
}
_OF_BOOLS: Final = {
    "EQUAL": 0b1001,
    "NOT_EQUAL": 0b0110,
    "LOGICAL_AND": 0b1000,
    "LOGICAL_OR": 0b1110,
    "LOGICAL_NOT": 0b0001,  # of an input and itself
}
_NUMBERS: Final = (DType.INT8, DType.INT32, DType.INT64, DType.FLOAT32)
_IN_FLOAT32: Final = "compare in float32"


@lowers(*{*_OF_NUMBERS, *_OF_BOOLS})
def _compare(operator: Operator) -> Lowered:
    x, y = operator.input(0), operator.input(0 if operator.kind == "LOGICAL_NOT" else 1)
    output = _bool(operator, operator.output)
    truths = _OF_BOOLS if x.dtype is DType.BOOL else _OF_NUMBERS if x.dtype in _NUMBERS else {}
    if operator.kind not in truths or x.dtype is not y.dtype:
        fix = _IN_FLOAT32 if operator.kind in _OF_NUMBERS else "cast them to bool"
        raise OperatorError(operator, f"its inputs are {x.dtype.value} and {y.dtype.value}", fix)
    fields = nest_fields(operator, x.shape, y.shape, output) | {"truth": truths[operator.kind]}
    if x.dtype is DType.INT8:
        fields |= as_member("term0", _term(operator, x)) | as_member("term1", _term(operator, y))
    return Call(operator, f"gs_q8_compare_{x.dtype.value}", Struct("gs_q8_compare_t", fields), (x, y), (output,))


def _term(operator: Operator, tensor: Tensor) -> dict[str, Field]:
    multiplier, shift = split_multiplier(float(int8(operator, tensor).scale))
    if shift > 0:  # tflite-micro aborts
        raise OperatorError(operator, f"the scale of {tensor.name} is {tensor.scale:g}, not below 1", _IN_FLOAT32)
    return {"zero_point": tensor.zero_point, "multiplier": multiplier, "shift": -shift}


@lowers("SELECT_V2")
def _select(operator: Operator) -> Lowered:
    condition, x, y, output = (
        _bool(operator, operator.input(0)),
        moved(operator, 1),
        moved(operator, 2),
        operator.output,
    )
    dims, steps, step0, step1 = broadcast_loops(operator, (condition.shape, x.shape, y.shape), output)
    fields: dict[str, Field] = {"nest.dims": dims, "nest.step0": step0, "nest.step1": step1}
    fields |= {"condition_step": steps, "element_bytes": output.dtype.numpy.itemsize}
    whole = tuple(at for at, value in ((1, x), (2, y)) if value.data is None and value.size == output.size)
    return Call(
        operator, "gs_q8_select", Struct("gs_q8_select_t", fields), (condition, x, y), (output,), in_place=whole
    )


@lowers("REDUCE_ALL")
def _all(operator: Operator) -> Lowered:
    source, output = _bool(operator, operator.input(0)), _bool(operator, operator.output)
    fields = axes_fields(operator, reduced_axes(operator)) | {"flip": -1}
    return Call(operator, "gs_q8_all", Struct("gs_q8_reduce_t", fields), (source,), (output,))


def _bool(operator: Operator, tensor: Tensor) -> Tensor:
    if tensor.dtype is not DType.BOOL:
        raise OperatorError(operator, f"{tensor.name} is {tensor.dtype.value}, not bool", DAMAGED)
    return tensor
