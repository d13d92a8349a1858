"""Lower what computes float32 element by element or along axes."""

from __future__ import annotations

from math import prod
from typing import Final

import numpy as np

from gossamer.codegen.ir import (
    FusedOptions,
    LeakyOptions,
    Operator,
    OperatorError,
    ResizeOptions,
    SoftmaxOptions,
)
from gossamer.codegen.lower import detection, running_sums
from gossamer.codegen.lower.calls import Call, Field, Lowered, Struct, lowers_reals
from gossamer.codegen.lower.elementwise import nest_fields, whole_inputs
from gossamer.codegen.lower.pooling import arg_call, axes_fields, reduced_axes
from gossamer.codegen.lower.quantized import same_shape
from gossamer.codegen.lower.reals import clamp_fields, ends, real

__all__ = ["detection", "running_sums"]  # imported to register what they lower

_MAPS: Final = """
ABS CEIL COS ELU EXP FLOOR HARD_SWISH LEAKY_RELU LOG LOGISTIC NEG RELU RELU6 ROUND RSQRT SIN SQRT SQUARE TANH
""".split()


@lowers_reals(*_MAPS)
def _map(operator: Operator) -> Lowered:
    source, output = ends(operator)
    same_shape(operator, output, source.shape)
    fields: dict[str, Field] = {"count": source.size}
    if operator.kind == "LEAKY_RELU":
        fields["slope"] = float(operator.options_as(LeakyOptions).alpha)
    struct = Struct("gs_f32_map_t", fields)
    return Call(operator, f"gs_f32_{operator.kind.lower()}", struct, (source,), (output,), in_place=(0,))


@lowers_reals("ADD", "SUB", "MUL", "DIV", "FLOOR_DIV", "FLOOR_MOD", "MAXIMUM", "MINIMUM", "SQUARED_DIFFERENCE", "PRELU")
def _pair(operator: Operator) -> Lowered:
    (x, output), y = ends(operator), real(operator, operator.input(1))
    fields = nest_fields(operator, x.shape, y.shape, output)
    if isinstance(operator.options, FusedOptions):
        fields |= clamp_fields(operator, operator.options.activation)
    struct = Struct("gs_f32_pairs_t", fields)
    return Call(operator, f"gs_f32_{operator.kind.lower()}", struct, (x, y), (output,), in_place=whole_inputs(operator))


@lowers_reals("SOFTMAX", "LOG_SOFTMAX")
def _softmax(operator: Operator) -> Lowered:
    source, output = ends(operator)
    same_shape(operator, output, source.shape)
    depth = source.shape[-1] if source.shape else 1
    fields: dict[str, Field] = {"rows": source.size // depth, "depth": depth}
    if operator.kind == "SOFTMAX":
        fields["beta"] = float(operator.options_as(SoftmaxOptions).beta)
    struct = Struct("gs_f32_softmax_t", fields)
    return Call(operator, f"gs_f32_{operator.kind.lower()}", struct, (source,), (output,), in_place=(0,))


@lowers_reals("MEAN", "SUM", "REDUCE_MAX", "REDUCE_MIN")
def _reduce(operator: Operator) -> Lowered:
    source, output = ends(operator)
    reduced = reduced_axes(operator)
    fields = axes_fields(operator, reduced)
    if operator.kind not in ("MEAN", "SUM"):
        struct = Struct("gs_f32_reduce_t", fields)
        return Call(operator, f"gs_f32_{operator.kind.lower()}", struct, (source,), (output,))
    count = prod(source.shape[axis] for axis in reduced)
    fields["divisor"] = float(count) if operator.kind == "MEAN" else 1.0
    return Call(operator, "gs_f32_sum", Struct("gs_f32_sum_t", fields), (source,), (output,))


@lowers_reals("ARG_MAX", "ARG_MIN")
def _arg(operator: Operator) -> Lowered:
    real(operator, operator.input(0))
    return arg_call(operator, "gs_f32_arg", {"sign": 1.0 if operator.kind == "ARG_MAX" else -1.0})


@lowers_reals("RESIZE_BILINEAR")
def _resize(operator: Operator) -> Lowered:
    options = operator.options_as(ResizeOptions)
    if options.align_corners and options.half_pixel_centers:
        raise OperatorError(operator, "it both aligns corners and centres pixels", "set one of the two")
    source, output = ends(operator)
    _, rows, columns, channels = source.shape
    images, height, width, _ = output.shape
    fields: dict[str, Field] = {
        "rows": _between(rows, height, columns * channels, options),
        "columns": _between(columns, width, channels, options),
        "images": images,
        "height": height,
        "width": width,
        "channels": channels,
        "image": rows * columns * channels,
    }
    return Call(operator, "gs_f32_resize", Struct("gs_f32_resize_t", fields), (source,), (output,))


def _between(given: int, asked: int, step: int, options: ResizeOptions) -> list[Struct]:
    """Return the neighbours of each index of the output, worked out in float32 as the run time does."""
    half = np.float32(0.5)
    aligned = options.align_corners and asked > 1
    scale = np.float32(given - 1) / np.float32(asked - 1) if aligned else np.float32(given) / np.float32(asked)
    found = []
    for index in range(asked):
        place = np.float32(index) * scale
        if options.half_pixel_centers:
            place = (np.float32(index) + half) * scale - half
        lower, upper = max(int(np.floor(place)), 0), min(int(np.ceil(place)), given - 1)
        rest = float(place - np.float32(lower))
        found.append(Struct("gs_f32_between_t", {"lower": lower * step, "upper": upper * step, "rest": rest}))
    return found
