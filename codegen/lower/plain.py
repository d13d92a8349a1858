"""Lower casts, and arithmetic of int32 that has no scale; logic and indexing have modules of their own."""

from __future__ import annotations

from typing import Final

from gossamer.codegen.ir import Activation, DType, FusedOptions, Operator, OperatorError
from gossamer.codegen.lower import indexing, logic
from gossamer.codegen.lower.calls import Alias, Call, Field, Lowered, Struct, lowers_plain
from gossamer.codegen.lower.elementwise import nest_fields, whole_inputs
from gossamer.codegen.lower.quantized import DAMAGED

__all__ = ["indexing", "logic"]  # imported to register what they lower

_CAST: Final = (DType.INT8, DType.INT16, DType.INT32, DType.UINT32, DType.FLOAT32)  # gs_q8_type_t


@lowers_plain("CAST")
def _cast(operator: Operator) -> Lowered:
    source, output = operator.input(0), operator.output
    given = DType.INT8 if source.dtype is DType.BOOL else source.dtype
    if given not in _CAST or output.dtype not in _CAST:
        mend = f"cast between {', '.join(dtype.value for dtype in _CAST)}"
        raise OperatorError(operator, f"it turns {source.dtype.value} into {output.dtype.value}", mend)
    if source.dtype is output.dtype or {given, output.dtype} == {DType.INT32, DType.UINT32}:
        return Alias(operator, source, output)
    fields: dict[str, Field] = {"count": source.size, "from": f"GS_Q8_{given.name}", "to": f"GS_Q8_{output.dtype.name}"}
    return Call(operator, "gs_q8_cast", Struct("gs_q8_cast_t", fields), (source,), (output,))


@lowers_plain("ADD", "SUB", "MUL", "DIV", "MAXIMUM", "MINIMUM", "SQUARED_DIFFERENCE")
def _pair(operator: Operator) -> Lowered:
    x, y, output = operator.input(0), operator.input(1), operator.output
    for tensor in (x, y, output):
        if tensor.dtype is not DType.INT32 or tensor.quantization is not None:
            raise OperatorError(
                operator, f"{tensor.name} is not an int32 without a scale", "cast it, or compute in int8"
            )
    if operator.kind == "DIV" and y.data is not None and not y.data.all():
        raise OperatorError(operator, "it divides by 0", DAMAGED)
    if isinstance(operator.options, FusedOptions) and operator.options.activation is not Activation.NONE:
        # tflite-micro's ADD leaves it out, TensorFlow's does not.
        raise OperatorError(operator, "a fused activation of int32 is not supported", "clamp by MAXIMUM and MINIMUM")
    fields = nest_fields(operator, x.shape, y.shape, output)
    kernel, struct = f"gs_q8_{operator.kind.lower()}32", Struct("gs_q8_plain_t", fields)
    return Call(operator, kernel, struct, (x, y), (output,), in_place=whole_inputs(operator))
