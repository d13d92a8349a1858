"""Check tensors whose elements are moved as they are, and describe a copy as nested loops."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from math import prod
from typing import Final

from gossamer.codegen.ir import Operator, OperatorError, Tensor
from gossamer.codegen.lower.calls import Alias, Call, Field, Lowered, Struct
from gossamer.codegen.passes.evaluate import same_quantization

_LOOPS: Final = 6  # of gs_q8_copy_t


@dataclass(frozen=True)
class Loop:
    """One loop of a copy; steps are in elements."""

    count: int
    in_step: int
    out_step: int


def moved(operator: Operator, position: int = 0, *, any_scale: bool = False) -> Tensor:
    """Return an input whose elements become the output's as they are. Raises OperatorError."""
    source, output = operator.input(position), operator.output
    if source.dtype is not output.dtype:
        raise OperatorError(
            operator,
            f"it moves {source.dtype.value} to {output.dtype.value}",
            "quantize the whole model to int8 (TFLITE_BUILTINS_INT8)",
        )
    if 0 in (source.size, output.size):
        raise OperatorError(operator, "a tensor has no elements", "convert the model again")
    if not (any_scale or same_quantization(source, output)):
        raise OperatorError(
            operator,
            f"{source.name} and {output.name} differ in scale or zero point, but elements are moved as they are",
            "convert the model again: converters give both the same scale",
        )
    return source


def steps_of(shape: Sequence[int]) -> list[int]:
    """Return how many elements apart two neighbours are, for each axis of a dense tensor."""
    return [prod(shape[axis + 1 :]) for axis in range(len(shape))]


def copy_call(
    operator: Operator,
    loops: Sequence[Loop],
    *,
    in_start: int = 0,
    out_start: int = 0,
    fill: int | None = None,
    position: int = 0,
) -> Lowered:
    """Copy element by element in these loops, or in what comes to the same; starts are in elements.

    With `fill`, the output is first filled with that byte.
    """
    source, output = moved(operator, position), operator.output
    merged = _merged(loops)
    run = 1
    if merged and (merged[-1].in_step, merged[-1].out_step) == (1, 1):
        run = merged.pop().count
    if run == source.size == output.size:
        return Alias(operator, source, output)
    if len(merged) > _LOOPS:
        raise OperatorError(operator, f"it takes more than {_LOOPS} nested loops", "merge some dimensions before it")
    merged = [Loop(1, 0, 0)] * (_LOOPS - len(merged)) + merged
    element = source.dtype.numpy.itemsize
    fields: dict[str, Field] = {
        "counts": tuple(loop.count for loop in merged),
        "in_steps": tuple(loop.in_step * element for loop in merged),
        "out_steps": tuple(loop.out_step * element for loop in merged),
        "in_start": in_start * element,
        "out_start": out_start * element,
        "run_bytes": run * element,
    }
    if fill is not None:
        fields |= {"fill_bytes": output.bytes, "fill": fill}
    return Call(operator, "gs_q8_copy", Struct("gs_q8_copy_t", fields), (source,), (output,))


def _merged(loops: Sequence[Loop]) -> list[Loop]:
    """Leave out loops of one, and make one of two where the inner covers the step of the outer in both tensors."""
    merged: list[Loop] = []
    for loop in loops:
        if loop.count == 1:
            continue
        last = merged[-1] if merged else None
        if last and (last.in_step, last.out_step) == (loop.count * loop.in_step, loop.count * loop.out_step):
            merged[-1] = Loop(last.count * loop.count, loop.in_step, loop.out_step)
        else:
            merged.append(loop)
    return merged
