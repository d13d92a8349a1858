"""Know what tflite-micro computes with int16 activations, for the quantizer and for the reader of ONNX files."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

import numpy as np

from gossamer.codegen.ir import (
    Activation,
    Array,
    ConvOptions,
    DType,
    FusedOptions,
    LeakyOptions,
    Operator,
    Quantization,
    ReshapeOptions,
    Tensor,
)

BIAS_MOST: Final = 2**37  # the vector unit's sums have 40 bits
_LEAST_SCALE: Final = 1e-12
_INT8_ONLY: Final = frozenset(
    "DEPTH_TO_SPACE ELU GATHER MIRROR_PAD REDUCE_MAX REDUCE_MIN RESIZE_BILINEAR SPACE_TO_DEPTH".split()
)


def symmetric(reach: float) -> Quantization:
    """Return the quantization of int16 for magnitudes up to `reach`; its zero point is always 0."""
    scale = max((reach or 1) / np.iinfo(np.int16).max, _LEAST_SCALE)
    return Quantization(np.array([scale], np.float32), np.zeros(1, np.int32))


def lacks_int16(operator: Operator) -> bool:
    """Tell whether an operator that has an int8 form has none of int16."""
    return operator.kind in _INT8_ONLY or (isinstance(operator.options, LeakyOptions) and operator.options.alpha < 0)


def hard_swish16(x: Tensor, output: Tensor) -> list[Operator]:
    """Return the operators of x * clamp(x / 6 + 0.5, 0, 1), since tflite-micro has no HARD_SWISH of int16.

    A depthwise layer computes the second factor, whose int16 saturates at 1.
    """
    name, channels, operators = f"{output.name}_gate", x.shape[-1] if x.shape else 1, []

    def reshaped(tensor: Tensor, shape: tuple[int, ...], label: str) -> Tensor:
        if len(x.shape) == 4:
            return tensor
        target = Tensor(f"{label}_shape", (len(shape),), DType.INT32, None, np.array(shape, np.int32))
        result = replace(tensor, name=label, shape=shape)
        operators.append(Operator("RESHAPE", [tensor, target], [result], ReshapeOptions(shape)))
        return result

    def constant(role: str, data: Array, scale: float) -> Tensor:
        each = Quantization(np.full(channels, scale, np.float32), np.zeros(channels, np.int32), data.ndim - 1)
        return Tensor(f"{name}_{role}", data.shape, DType(data.dtype.name), each, data)

    step = float(x.scale)
    weight = int(np.clip(BIAS_MOST * step / 3, 1, 127))  # stands for 1 / 6
    slope = constant("weights", np.full((1, 1, 1, channels), weight, np.int8), 1 / 6 / weight)
    offset = constant("bias", np.full(channels, round(3 * weight / step), np.int64), step / 6 / weight)
    image = reshaped(x, (1, 1, x.size // channels, channels), f"{name}_input")
    gate = Tensor(name, image.shape, DType.INT16, symmetric(1))
    rectified = ConvOptions(activation=Activation.RELU)
    operators.append(Operator("DEPTHWISE_CONV_2D", [image, slope, offset], [gate], rectified))
    gate = reshaped(gate, x.shape, f"{name}_output")
    return [*operators, Operator("MUL", [x, gate], [output], FusedOptions())]
