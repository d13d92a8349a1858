"""Drop the conversions from and to float32 at the ends of an integer model."""

from __future__ import annotations

from dataclasses import replace

from gossamer.codegen.ir import DType, Graph, ModelError, Operator, Tensor


def drop_float_ends(graph: Graph, file: str) -> Graph:
    """Return the graph whose ends are the integers behind its first QUANTIZE and before its last DEQUANTIZE operators.

    A float32 end stays if anything else uses it. Raises ModelError if no end can be dropped.
    """
    readers: dict[Tensor | None, list[Operator]] = {}
    for operator in graph.operators:
        for tensor in operator.inputs:
            readers.setdefault(tensor, []).append(operator)
    inputs, outputs = list(graph.inputs), list(graph.outputs)
    kept = {tensor for variable in graph.variables for tensor in (variable.before, variable.after)}
    operators = []
    for operator in graph.operators:
        if operator.kind in ("QUANTIZE", "DEQUANTIZE"):
            source, result = operator.input(0), operator.output
            is_first = source in inputs and source.dtype is DType.FLOAT32 and readers[source] == [operator]
            if is_first and not {source, result} & {*outputs, *kept}:
                inputs[inputs.index(source)] = result
                continue
            is_last = operator.kind == "DEQUANTIZE" and outputs.count(result) == 1 and result not in readers
            if is_last and source.data is None and not {source, result} & kept and source not in (*inputs, *outputs):
                outputs[outputs.index(result)] = source
                continue
        operators.append(operator)
    if len(operators) == len(graph.operators):
        what = "no input is only quantized from float32, and no output is only dequantized to it"
        raise ModelError(what, file, "leave out --integer-ends; to make a float32 model int8, use --quantize")
    return replace(graph, operators=operators, inputs=inputs, outputs=outputs)
