"""Read and write the options of the custom operators that tflite-micro has, and read one of MediaPipe."""

from __future__ import annotations

import math
import struct
from dataclasses import asdict, fields, replace
from typing import Any, Final

import numpy as np
from flatbuffers import flexbuffers

from gossamer.codegen.formats.signal_options import SIGNAL_KINDS, options_bytes, parse_options
from gossamer.codegen.formats.vectors import DAMAGE, FileError
from gossamer.codegen.ir import (
    DETECTION,
    ConvOptions,
    DetectionOptions,
    DType,
    Operator,
    Padding,
    SignalOptions,
    Tensor,
)

CUSTOM_KINDS: Final = frozenset({*SIGNAL_KINDS, DETECTION})
TRANSPOSED_WITH_BIAS: Final = "CUSTOM Convolution2DTransposeBias"  # MediaPipe's segmentation models end with it.
_PADDINGS: Final = {1: Padding.SAME, 2: Padding.VALID}  # These are the values of TfLitePadding.
_BYTES_MOST: Final = 1 << 12
_COUNT_MOST: Final = 1 << 16
_OPEN_SHAPES: Final = ((1, 1, 4), (1, 1), (1, 1), (1,))  # of a detector's outputs


def read_custom(operator: Operator, data: memoryview) -> None:
    """Set the options of a custom operator whose outputs have been read. Raises FileError."""
    if operator.kind in SIGNAL_KINDS:
        operator.options = parse_options(operator.kind, data)
        return
    operator.options = _detection_options(data)
    for tensor, shape in zip(operator.outputs, _OPEN_SHAPES, strict=False):
        if not tensor.shape and tensor.data is None:  # converters leave them to the interpreter
            tensor.shape, tensor.dynamic = shape, True


def as_transpose_conv(operator: Operator, data: memoryview) -> Operator:
    """Return the TRANSPOSE_CONV for MediaPipe's operator, whose options are a C struct. Raises FileError."""
    padding, columns, rows = struct.unpack_from("<3i", data)
    if padding not in _PADDINGS or min(rows, columns) < 1:
        raise FileError(f"its padding is {padding} and its strides are {rows} and {columns}")
    output = operator.output
    shape = Tensor(f"{output.name}/shape", (len(output.shape),), DType.INT32, data=np.array(output.shape, np.int32))
    inputs: list[Tensor | None] = [shape, operator.input(1), operator.input(0), operator.input(2)]
    options = ConvOptions(_PADDINGS[padding], (rows, columns))
    return replace(operator, kind="TRANSPOSE_CONV", inputs=inputs, options=options)


def custom_bytes(options: SignalOptions | DetectionOptions) -> bytes:
    """Return the options as a file has them."""
    return options_bytes(options) if isinstance(options, SignalOptions) else bytes(flexbuffers.Dumps(asdict(options)))


def _detection_options(data: memoryview) -> DetectionOptions:
    values: dict[str, Any] = {}
    try:
        found = flexbuffers.GetRoot(bytes(data[:_BYTES_MOST])).AsMap
        for field in fields(DetectionOptions):
            try:
                value = found[field.name]
            except KeyError:
                continue
            if not (value.IsInt or value.IsFloat or value.IsBool):
                raise FileError(f"its option {field.name} is not a number")
            values[field.name] = {"int": int, "float": float, "bool": bool}[str(field.type)](value.Value)
        options = DetectionOptions(**values)  # a TypeError if one is missing
    except (*DAMAGE, TypeError, ValueError, OverflowError, AssertionError):  # the package asserts what it expects
        raise FileError("its options are incomplete or cannot be read") from None
    for name, number in asdict(options).items():
        if not _is_allowed(name, number):
            raise FileError(f"its option {name} is {number}")
    return options


def _is_allowed(name: str, number: float) -> bool:
    if isinstance(number, int):
        return isinstance(number, bool) or 1 <= number <= _COUNT_MOST
    if name == "nms_iou_threshold":
        return 0 < number <= 1
    return math.fabs(number) < 1e30 and (name == "nms_score_threshold" or number > 1e-30)
