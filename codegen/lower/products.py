"""Lower sums of products whose factors are both computed: BATCH_MATMUL of attention, and L2_NORMALIZATION."""

from __future__ import annotations

from math import prod
from typing import Final

import numpy as np

from gossamer.codegen.ir import Activation, FusedOptions, MatmulOptions, Operator, OperatorError, Tensor
from gossamer.codegen.lower.calls import Call, Field, Lowered, Struct, Table, lowers, lowers_reals
from gossamer.codegen.lower.quantized import centred, factor, int8, is_wide
from gossamer.codegen.lower.reals import ends, real

_PRODUCT_MOST: Final = 255 * 255  # of two int8 less their zero points
_TERMS_MOST: Final = 1 << 15  # of such products in an int32
_WIDE_BITS: Final = 24  # so that the shift of a sum of 64 bits stays below 8
_MATRICES_MOST: Final = 1 << 16  # each takes 8 bytes of flash


@lowers("BATCH_MATMUL")
def _matmul(operator: Operator) -> Lowered:
    x, y, output = (centred(operator, tensor) for tensor in (operator.input(0), operator.input(1), operator.output))
    fields = _matmul_fields(operator)
    terms = _checked_terms(operator, _terms(operator))
    scale = float(x.scale) * float(y.scale) / float(output.scale)
    if is_wide(operator):
        multiplier, shift = factor(operator, scale, _WIDE_BITS)
        struct = Struct("gs_q8_matmul_t", fields | {"multiplier": multiplier, "shift": shift})
        return Call(operator, "gs_q8_matmul16", struct, (x, y), (output,))
    multiplier, shift = factor(operator, scale, (terms * _PRODUCT_MOST + 128).bit_length())
    fields |= {"rows.zero_point": x.zero_point, "columns.zero_point": y.zero_point}
    fields |= {"multiplier": multiplier, "shift": shift, "zero_point": output.zero_point}
    return Call(operator, "gs_q8_matmul", Struct("gs_q8_matmul_t", fields), (x, y), (output,))


@lowers_reals("BATCH_MATMUL")
def _real_matmul(operator: Operator) -> Lowered:
    (x, output), y = ends(operator), real(operator, operator.input(1))
    return Call(operator, "gs_f32_matmul", Struct("gs_f32_matmul_t", _matmul_fields(operator)), (x, y), (output,))


def _terms(operator: Operator) -> int:
    return operator.input(0).shape[-2 if operator.options_as(MatmulOptions).transposed[0] else -1]


def _matmul_fields(operator: Operator) -> dict[str, Field]:
    """Say where rows and columns lie, so that nothing is transposed or repeated in memory."""
    *batch, rows, columns = operator.output.shape
    if prod(batch) > _MATRICES_MOST:
        raise OperatorError(operator, f"it multiplies {prod(batch):,} matrices", "use fewer and larger ones")
    terms, transposed = _terms(operator), operator.options_as(MatmulOptions).transposed
    fields: dict[str, Field] = {"products": prod(batch), "terms": terms}
    sides = (("rows", rows, not transposed[0]), ("columns", columns, transposed[1]))
    for position, (name, lines, is_dense) in enumerate(sides):
        own = operator.input(position).shape[:-2]
        starts = np.broadcast_to(np.arange(prod(own), dtype=np.uint32).reshape(own) * (lines * terms), batch)
        fields |= {f"{name}.starts": Table(starts.reshape(-1), "starts"), f"{name}.lines": lines}
        fields |= {f"{name}.line_step": terms if is_dense else 1, f"{name}.term_step": 1 if is_dense else lines}
    return fields


@lowers("L2_NORMALIZATION")
def _unit(operator: Operator) -> Lowered:
    source, _ = int8(operator, operator.input(0)), int8(operator, operator.output)
    _checked_terms(operator, source.shape[-1])
    return _unit_call(operator, "gs_q8_unit", source, {"zero_point": source.zero_point})


@lowers_reals("L2_NORMALIZATION")
def _real_unit(operator: Operator) -> Lowered:
    return _unit_call(operator, "gs_f32_unit", ends(operator)[0], {})


def _unit_call(operator: Operator, kernel: str, source: Tensor, more: dict[str, Field]) -> Call:
    if operator.options_as(FusedOptions).activation is not Activation.NONE:
        raise OperatorError(operator, "a fused activation is not supported", "make the activation a layer of its own")
    struct = Struct(f"{kernel}_t", {"rows": prod(source.shape[:-1]), "depth": source.shape[-1], **more})
    return Call(operator, kernel, struct, (source,), (operator.output,), in_place=(0,))


def _checked_terms(operator: Operator, terms: int) -> int:
    if terms > _TERMS_MOST:
        raise OperatorError(operator, f"an output sums {terms:,} products", "split the layer")
    return terms
