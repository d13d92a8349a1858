"""Lower a SCAN to a loop: the calls of its body, between copies that take a row and keep the results."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from gossamer.codegen.ir import Graph, Operator, OperatorError, ScanOptions, Tensor
from gossamer.codegen.lower.calls import Call, Lowered, Struct
from gossamer.codegen.lower.quantized import DAMAGED
from gossamer.codegen.passes.evaluate import same_quantization


@dataclass(frozen=True, eq=False, kw_only=True)
class Step(Call):
    """Copy one row. Unlike other kernels, this one gets the number of the row."""

    row: str = "0"  # an expression of C, in which the loop's counter is `step`
    opens: int = 0  # a loop of so many steps begins with this call
    closes: bool = False  # the loop ends with it


def lower_scan(scan: Operator, lower_graph: Callable[[Graph], Sequence[Lowered]]) -> list[Lowered]:
    """Return the calls of a SCAN. Its states live in the inputs of its body. Raises OperatorError."""
    options = scan.options_as(ScanOptions)
    body, sequence, window = options.body, scan.input(0), scan.output
    (row, *states), steps = body.inputs, sequence.shape[0]
    now = f"{steps - 1} - step" if options.is_reversed else "step"
    # A state is listed as an input of the call that overwrites it, which keeps it alive until then.
    *carried, last = (
        replace(_copy(scan, new, state), inputs=(new, state), outputs=())
        for new, state in zip(body.outputs, states, strict=True)
    )
    return [
        *(_copy(scan, scan.input(position), state) for position, state in enumerate(states, 1)),
        replace(_copy(scan, sequence, row), row=now, opens=steps),
        *lower_graph(replace(body, operators=[replace(one, index=scan.index) for one in body.operators])),
        replace(_copy(scan, body.outputs[0], window), row=now),
        *carried,
        replace(last, closes=True),
        *(_copy(scan, state, output) for state, output in zip(states[1:], scan.outputs[1:], strict=True)),
    ]


def _copy(scan: Operator, source: Tensor, target: Tensor) -> Step:
    """Copy the smaller of two tensors from or to a row of the larger."""
    if source.dtype is not target.dtype or not same_quantization(source, target):
        raise OperatorError(scan, f"{source.name} and {target.name} differ in type or scale", DAMAGED)
    size = min(source.bytes, target.bytes)
    fields = {"bytes": size, "in_step": size * (source.bytes > size), "out_step": size * (target.bytes > size)}
    return Step(scan, "gs_q8_copy_row", Struct("gs_q8_row_t", fields), (source,), (target,))
