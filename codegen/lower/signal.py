"""Check the types of a signal operator, and make its state."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from gossamer.codegen.formats import schema
from gossamer.codegen.ir import DType, Operator, SignalOptions, Tensor
from gossamer.codegen.passes.shape_rules import require

_STATE_MOST: Final = 1 << 26  # elements


def typed(
    operator: Operator, takes: Sequence[DType], gives: Sequence[DType]
) -> tuple[tuple[Tensor, ...], tuple[Tensor, ...]]:
    """Return the inputs and the outputs, which must be of these types. Raises OperatorError."""
    inputs, outputs = tuple(map(operator.input, range(len(takes)))), tuple(operator.outputs)
    for tensor, dtype in zip((*inputs, *outputs), (*takes, *gives), strict=True):
        require(operator, tensor.dtype is dtype, f"{tensor.name} is {tensor.dtype.value}, not {dtype.value}")
    return inputs, outputs


def chosen_type(operator: Operator, *dtypes: DType) -> DType:
    """Return the type that the option T names, one of these. Raises OperatorError."""
    code = operator.options_as(SignalOptions)["T"]
    require(operator, schema.DTYPES.get(code) in dtypes, f"it has no form for {schema.type_name(code)}")
    return schema.DTYPES[code]


def state(operator: Operator, name: str, dtype: DType, size: int = 1) -> Tensor:
    """Make a tensor that starts from zeros and is kept; files have none for it. Raises OperatorError."""
    require(operator, size <= _STATE_MOST, f"it would hold {size:,} elements")
    return Tensor(f"{operator.output.name}/{name}", (size,), dtype, variable=True)
