"""Write operators that have no kernel of their own as others that give the same bits."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.ir import (
    Activation,
    AxisOptions,
    CumsumOptions,
    DenseOptions,
    DType,
    FusedOptions,
    Graph,
    MatmulOptions,
    Operator,
    Options,
    ReduceOptions,
    ReshapeOptions,
    Tensor,
)


def decompose(graph: Graph) -> Graph:
    """Return the graph without the operators of `DECOMPOSED`, and with matrix products for computed weights."""
    operators = []
    for operator in graph.operators:
        if parts_of := _PARTS.get(operator.kind):
            operators += [replace(part, index=operator.index) for part in parts_of(operator)]
        else:
            operators.append(operator)
    return replace(graph, operators=operators)


def _like(tensor: Tensor, name: str, shape: Sequence[int]) -> Tensor:
    return replace(tensor, name=name, shape=tuple(shape), data=None, variable=False, index=-1)


def _integers(name: str, values: Sequence[int]) -> Tensor:
    return Tensor(name, (len(values),), DType.INT32, data=np.array(values, np.int32))


def _reshape(source: Tensor, output: Tensor) -> Operator:
    return Operator("RESHAPE", [source], [output], ReshapeOptions(output.shape))


def _fill(operator: Operator) -> Iterator[Operator]:
    output = operator.output
    if operator.kind == "FILL":
        value = operator.input(1)
    else:  # the integer 0, whatever the zero point, as in TensorFlow Lite
        value = replace(_like(output, f"{output.name}/zero", ()), data=np.zeros((), output.dtype.numpy))
    if value.size != 1:
        yield operator  # which lowering refuses
        return
    flat = _like(output, f"{output.name}/flat", (output.size,))
    one = _like(output, f"{output.name}/one", (1,))
    yield _reshape(value, one)
    yield Operator("BROADCAST_TO", [one, _integers(f"{output.name}/size", flat.shape)], [flat])
    yield _reshape(flat, output)


def _embedding_lookup(operator: Operator) -> Iterator[Operator]:
    indices, table, output = operator.input(0), operator.input(1), operator.output
    rows = output if table.dtype is output.dtype else _like(table, f"{output.name}/rows", output.shape)
    yield Operator("GATHER", [table, indices], [rows], AxisOptions(0))
    if rows is not output:
        yield Operator("DEQUANTIZE", [rows], [output])


def _add_n(operator: Operator) -> Iterator[Operator]:
    """Stack the terms and sum them. Of int8, tflite-micro rounds as its CUMSUM does, so take that one's last row."""
    output, count = operator.output, len(operator.inputs)
    name, shape = output.name, (count, output.size)
    rows = [_like(operator.input(at), f"{name}/term{at}", (1, output.size)) for at in range(count)]
    yield from (_reshape(operator.input(at), row) for at, row in enumerate(rows))
    stack, total = _like(rows[0], f"{name}/terms", shape), _like(output, f"{name}/sum", (1, output.size))
    yield Operator("CONCATENATION", [*rows], [stack], AxisOptions(0))
    axis = _integers(f"{name}/axis", [0])
    if output.dtype is DType.FLOAT32:
        yield Operator("SUM", [stack, axis], [total], ReduceOptions(keep_dims=True))
    else:
        sums = _like(output, f"{name}/sums", shape)
        yield Operator("CUMSUM", [stack, axis], [sums], CumsumOptions())
        last = _integers(f"{name}/begin", [count - 1, 0]), _integers(f"{name}/size", total.shape)
        yield Operator("SLICE", [sums, *last], [total], Options())
    yield _reshape(total, output)


def _fully_connected(operator: Operator) -> Iterator[Operator]:
    """Multiply by computed weights as BATCH_MATMUL does; converters write attention this way."""
    source, weights, bias, output = operator.input(0), operator.input(1), operator.optional(2), operator.output
    options, name = operator.options_as(DenseOptions), output.name
    has_bias = bias is not None and (bias.data is None or bool(bias.data.any()))
    is_plain = not has_bias and options.activation is Activation.NONE
    is_real = output.dtype is DType.FLOAT32 and (is_plain or bias is not None)
    if weights.data is not None or options.shuffled or not (is_real or (is_plain and output.dtype is DType.INT8)):
        yield operator
        return
    units, terms = weights.shape
    rows = _like(source, f"{name}/rows", (source.size // terms, terms))
    product = _like(output, f"{name}/product", (source.size // terms, units))
    yield _reshape(source, rows)
    yield Operator("BATCH_MATMUL", [rows, weights], [product], MatmulOptions((False, True)))
    if not is_plain:
        assert bias is not None
        row, unbiased, product = (
            _like(bias, f"{name}/bias", (units,)),
            product,
            _like(product, f"{name}/sum", product.shape),
        )
        yield _reshape(bias, row)
        yield Operator("ADD", [unbiased, row], [product], FusedOptions(options.activation))
    yield _reshape(product, output)


_PARTS: Final[Mapping[str, Callable[[Operator], Iterator[Operator]]]] = {
    "ADD_N": _add_n,
    "EMBEDDING_LOOKUP": _embedding_lookup,
    "FILL": _fill,
    "FULLY_CONNECTED": _fully_connected,
    "ZEROS_LIKE": _fill,
}
DECOMPOSED: Final = frozenset(_PARTS) - {"FULLY_CONNECTED"}
