"""Know where tflite-micro cannot judge: files that it does not run, and results that it leaves undefined."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from gossamer.codegen.ir import DETECTION, Array, DType, Graph, Operator, Tensor
from gossamer.codegen.program import Program

_JOINED_MOST: Final = 10  # inputs of its CONCATENATION
_ONLY_POSITIVE: Final = ("LOG", "POW", "RSQRT", "SQRT")  # may give NaN for a negative number
_UNBOUNDED: Final = (*_ONLY_POSITIVE, "DIV", "EXP")
_PASSING: Final = ("ADD", "DIV", "EXPAND_DIMS", "MUL", "RESHAPE", "SLICE", "SQUEEZE", "STRIDED_SLICE", "TRANSPOSE")


def needs_rewriting(graph: Graph) -> bool:
    """Tell whether tflite-micro can run a file's graph only as the compiler rewrites it."""
    is_open = any(tensor.dynamic for tensor in graph.tensors())
    return (
        graph.is_rewritten
        or is_open
        or any(operator.kind == "CONCATENATION" and len(operator.inputs) > _JOINED_MOST for operator in graph.operators)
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
    if operator := _unbounded_conversion(program.graph):
        yield (
            f"  operator {operator.index} (QUANTIZE) may be the cause, which --layers can confirm: tflite-micro's "
            "result is undefined for infinity and NaN, such as the logarithm of 0 or of a negative random input"
        )


def magnitudes(graph: Graph) -> set[Tensor]:
    """Return the tensors that must not be negative, because a logarithm or a root of them may reach a QUANTIZE."""
    found: set[Tensor] = set()
    for operator in reversed(graph.operators) if _unbounded_conversion(graph) else ():
        variables = [tensor for tensor in operator.inputs if tensor is not None and tensor.data is None]
        if operator.kind in _ONLY_POSITIVE or (operator.kind in _PASSING and operator.output in found):
            found.update(variables if len(variables) == 1 else ())
    return found


def _unbounded_conversion(graph: Graph) -> Operator | None:
    """Return the first QUANTIZE that infinity or NaN can reach."""
    unbounded: set[Tensor] = set()
    for operator in graph.operators:
        is_reached = not unbounded.isdisjoint(operator.inputs)
        if is_reached and operator.kind == "QUANTIZE":
            return operator
        if is_reached or operator.kind in _UNBOUNDED:
            unbounded.update(tensor for tensor in operator.outputs if tensor.dtype is DType.FLOAT32)
    return None
