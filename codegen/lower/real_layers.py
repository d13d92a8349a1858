"""Lower convolutions, dense layers and pools of float32."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from gossamer.codegen.ir import (
    Activation,
    ConvOptions,
    DenseOptions,
    LstmOptions,
    Operator,
    OperatorError,
    PoolOptions,
    SvdfOptions,
    Tensor,
)
from gossamer.codegen.lower.calls import Call, Field, Lowered, Struct, Table, lowers_reals
from gossamer.codegen.lower.quantized import same_shape
from gossamer.codegen.lower.reals import MOST, bias_table, clamp_fields, constant, ends, real, side_by_side
from gossamer.codegen.lower.recurrent import GATES, check_variant, sequence_fields
from gossamer.codegen.lower.weights import check_elements
from gossamer.codegen.lower.windows import check_windows, lead_bytes, member_fields, place_windows


@lowers_reals("FULLY_CONNECTED")
def _dense(operator: Operator) -> Lowered:
    options = operator.options_as(DenseOptions)
    source, output = ends(operator)
    if options.shuffled:
        raise OperatorError(operator, "the weights are shuffled for one processor", "convert the model again")
    weights = constant(operator, 1)
    check_elements(operator, source, output, operator.input(1))
    units, terms = weights.shape
    fields: dict[str, Field] = {
        "matrix.weights": side_by_side([weights]),
        "matrix.bias": bias_table(operator, 2),
        "matrix.rows": units,
        "matrix.terms": terms,
        **_in_matrix(clamp_fields(operator, options.activation)),
        "columns": source.size // terms,
    }
    return Call(operator, "gs_f32_dense", Struct("gs_f32_dense_t", fields), (source,), (output,))


@lowers_reals("CONV_2D")
def _conv(operator: Operator) -> Lowered:
    options = operator.options_as(ConvOptions)
    source, output = ends(operator)
    weights = constant(operator, 1)
    outputs, *taps, channels = weights.shape
    groups = source.shape[3] // channels
    rows = weights.reshape(groups, outputs // groups, -1)
    fields: dict[str, Field] = {
        **_windows(operator, source, output, taps, options),
        "matrix.weights": side_by_side(list(rows)),
        "matrix.bias": bias_table(operator, 2),
        "matrix.rows": rows.shape[1],
        "matrix.terms": rows.shape[2],
        **_in_matrix(clamp_fields(operator, options.activation)),
        "channels": channels,
        "groups": groups,
    }
    return Call(operator, "gs_f32_conv", Struct("gs_f32_conv_t", fields), (source,), (output,))


@lowers_reals("DEPTHWISE_CONV_2D")
def _depthwise(operator: Operator) -> Lowered:
    options = operator.options_as(ConvOptions)
    source, output = ends(operator)
    weights = constant(operator, 1)
    fields: dict[str, Field] = {
        **_windows(operator, source, output, weights.shape[1:3], options),
        "weights": Table(np.ascontiguousarray(weights), "weights"),
        "bias": bias_table(operator, 2),
        "channels": source.shape[3],
        "multiplier": options.depth_multiplier,
        **clamp_fields(operator, options.activation),
    }
    struct = Struct("gs_f32_depthwise_t", fields)
    return Call(operator, "gs_f32_depthwise", struct, (source,), (output,), lead_bytes=lead_bytes(operator))


@lowers_reals("TRANSPOSE_CONV")
def _transpose_conv(operator: Operator) -> Lowered:
    """Input 0 is the output's shape, which shape inference has used."""
    options = operator.options_as(ConvOptions)
    source, output = real(operator, operator.input(2)), real(operator, operator.output)
    weights = constant(operator, 1)
    fields: dict[str, Field] = {
        **_windows(operator, output, source, weights.shape[1:3], options),
        "weights": Table(np.ascontiguousarray(np.moveaxis(weights, (3, 0), (0, 3))), "weights"),
        "bias": bias_table(operator, 3),
        "in_channels": source.shape[3],
        "channels": output.shape[3],
        **clamp_fields(operator, options.activation),
    }
    struct = Struct("gs_f32_transpose_conv_t", fields)
    return Call(operator, "gs_f32_transpose_conv", struct, (source,), (output,))


@lowers_reals("AVERAGE_POOL_2D", "L2_POOL_2D", "MAX_POOL_2D")
def _pool(operator: Operator) -> Lowered:
    options = operator.options_as(PoolOptions)
    source, output = ends(operator)
    fields: dict[str, Field] = {
        **_windows(operator, source, output, options.window, options),
        "channels": source.shape[3],
        **clamp_fields(operator, options.activation),
    }
    kernel = f"gs_f32_{operator.kind.removesuffix('_2D').lower()}"
    return Call(operator, kernel, Struct("gs_f32_pool_t", fields), (source,), (output,))


@lowers_reals("UNIDIRECTIONAL_SEQUENCE_LSTM")
def _lstm(operator: Operator) -> Lowered:
    source, output = ends(operator)
    check_variant(operator)
    hidden, cell = (real(operator, operator.input(position)) for position in (18, 19))
    if not (hidden.variable and cell.variable):
        raise OperatorError(operator, "the state is not a variable", "convert the model again")
    clip = operator.options_as(LstmOptions).cell_clip
    fields: dict[str, Field] = {**sequence_fields(operator, hidden, cell), "clip": clip if clip > 0 else MOST}
    for name, (weights_at, recurrent_at, bias_at) in GATES.items():
        for end, position, bias in (("in", weights_at, bias_table(operator, bias_at)), ("hidden", recurrent_at, None)):
            weights = constant(operator, position)
            matrix: dict[str, Field] = {
                "weights": side_by_side([weights]),
                "bias": bias,
                "rows": weights.shape[0],
                "terms": weights.shape[1],
                **clamp_fields(operator, Activation.NONE),
            }
            fields |= {f"{name}.{end}.matrix.{member}": value for member, value in matrix.items()}
            fields[f"{name}.{end}.columns"] = 1
    struct, scratch_bytes = Struct("gs_f32_lstm_t", fields), 5 * 4 * output.shape[-1]
    return Call(operator, "gs_f32_lstm", struct, (source,), (output,), scratch_bytes, state=(hidden, cell))


@lowers_reals("SVDF")
def _svdf(operator: Operator) -> Lowered:
    (source, output), options = ends(operator), operator.options_as(SvdfOptions)
    feature, time, state = constant(operator, 1), constant(operator, 2), real(operator, operator.input(4))
    if not state.variable:
        raise OperatorError(operator, "the state is not a variable", "convert the model again")
    bounds = clamp_fields(operator, options.activation)
    fields: dict[str, Field] = {
        "feature": Table(feature, "weights"),
        "time": Table(time, "weights"),
        "bias": bias_table(operator, 3),
        "batches": source.shape[0],
        "inputs": source.shape[1],
        "units": output.shape[1],
        "rank": options.rank,
        "memory": time.shape[1],
        **{f"has_{name}": int(bound not in (-MOST, MOST)) for name, bound in bounds.items()},
        **bounds,
    }
    return Call(operator, "gs_f32_svdf", Struct("gs_f32_svdf_t", fields), (source,), (output,), state=(state,))


def _in_matrix(fields: dict[str, Field]) -> dict[str, Field]:
    return {f"matrix.{name}": value for name, value in fields.items()}


def _windows(
    operator: Operator, image: Tensor, places: Tensor, taps: Sequence[int], options: ConvOptions | PoolOptions
) -> dict[str, Field]:
    """Return the members of gs_f32_windows_t for windows over an image, one for each pixel of `places`."""
    images, *sizes, _ = image.shape
    along = place_windows(options, sizes, taps)
    check_windows(operator, *along)
    check_elements(operator, image, places)
    same_shape(operator, places, (images, *(windows.count for windows in along), places.shape[3]))
    return {"windows.images": images, **member_fields(along, "windows.", "")}
