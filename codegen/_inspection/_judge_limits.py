"""Know where tflite-micro cannot judge: files that it does not run, and results that it leaves undefined."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from gossamer.codegen.ir import DETECTION, Array, Graph
from gossamer.codegen.program import Program

_JOINED_MOST: Final = 10  # inputs of its CONCATENATION


def needs_rewriting(graph: Graph) -> bool:
    """Tell whether tflite-micro can run a file's graph only as the compiler rewrites it."""
    return any(tensor.dynamic for tensor in graph.tensors()) or any(
        operator.kind == "CONCATENATION" and len(operator.inputs) > _JOINED_MOST for operator in graph.operators
    )


def clear_unwritten(graph: Graph, samples: Sequence[Sequence[Array]]) -> None:
    """Set the entries after a detector's last box to 0, as the C does; tflite-micro leaves what its arena held."""
    for operator in graph.operators:
        if operator.kind == DETECTION and operator.outputs[3] in graph.outputs:
            for outputs in samples:
                found = dict(zip(graph.outputs, outputs, strict=True))
                count = int(found[operator.outputs[3]].item())
                for tensor in {*operator.outputs[:3]} & {*found}:
                    found[tensor][:, count:] = 0


def undefined_results(program: Program) -> Iterator[str]:
    """Name the operators that may explain a difference from tflite-micro without being wrong."""
    for call in program.calls:
        if call.kernel == "gs_q8_div":
            yield (
                f"  operator {call.operator.index} (DIV) may be the cause, which --layers can confirm: "
                "tflite-micro's int8 result is undefined for a divisor of 0 and for a quotient below half a step "
                "(docs/reference/operators.md)"
            )
