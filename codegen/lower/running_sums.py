"""Lower CUMSUM."""

from __future__ import annotations

from math import prod
from typing import Final

from gossamer.codegen.ir import CumsumOptions, Operator, OperatorError
from gossamer.codegen.lower.calls import Call, Field, Lowered, Struct, lowers, lowers_reals
from gossamer.codegen.lower.quantized import axes_of, factor, int8
from gossamer.codegen.lower.reals import ends

_FRACTION_BITS: Final = 19  # of a sum of int8
_TERMS_MOST: Final = 1 << (31 - 7 - _FRACTION_BITS)


@lowers("CUMSUM")
def _cumsum(operator: Operator) -> Lowered:
    source, output = int8(operator, operator.input(0)), int8(operator, operator.output)
    if source.zero_point:
        reason = f"the input's zero point is {source.zero_point}, and tflite-micro sums correctly only from 0"
        raise OperatorError(operator, reason, "leave this operator in float32")
    (axis,) = axes_of(operator, 1, len(source.shape))
    if source.shape[axis] > _TERMS_MOST:
        reason = f"it sums {source.shape[axis]} terms, and tflite-micro's sum of int8 may overflow beyond {_TERMS_MOST}"
        raise OperatorError(operator, reason, "leave this operator in float32")
    multiplier, shift = factor(operator, float(source.scale) / ((1 << _FRACTION_BITS) * float(output.scale)), 31)
    return _call(operator, "gs_q8_cumsum", {"multiplier": multiplier, "shift": shift, "zero_point": output.zero_point})


@lowers_reals("CUMSUM")
def _real_cumsum(operator: Operator) -> Lowered:
    ends(operator)
    return _call(operator, "gs_f32_cumsum", {})


def _call(operator: Operator, kernel: str, more: dict[str, Field]) -> Call:
    source, options = operator.input(0), operator.options_as(CumsumOptions)
    (axis,) = axes_of(operator, 1, len(source.shape))
    fields: dict[str, Field] = {
        "rows": prod(source.shape[:axis]),
        "count": source.shape[axis],
        "run": prod(source.shape[axis + 1 :]),
        "exclusive": int(options.exclusive),
        "reverse": int(options.reverse),
    }
    return Call(operator, kernel, Struct(f"{kernel}_t", fields | more), (source,), (operator.output,), in_place=(0,))
