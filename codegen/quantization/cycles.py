"""Estimate the ESP32-S3's cycles for a float32 operator in each type, without generating its code.

The constants are rounded from the cycle model's counts for the layers of MobileNetV3, ESPDet-Pico and Silero VAD. The
model itself needs the cross compiler and seconds for each mix, and a search must not depend on what is installed.
"""

from __future__ import annotations

import math
from typing import Final

from gossamer.codegen.ir import DType, Operator, PoolOptions, ScanOptions
from gossamer.codegen.quantization.quantizer import LAYERS

TYPES: Final = (DType.INT8, DType.INT16, DType.FLOAT32)  # from coarse to fine; tuples below are in this order
CONVERSIONS: Final = ((0, 3.5, 15), (3.5, 0, 15), (10, 90, 0))  # for each element, from the row's type to the column's

_FLASH: Final = 8  # for each byte of weights
_CALL: Final = 500
_PRODUCT: Final = {  # for each multiplication
    "CONV_2D": (0.04, 0.1, 5),
    "DEPTHWISE_CONV_2D": (0.05, 0.25, 15),
    "FULLY_CONNECTED": (0.1, 0.2, 4),
    "TRANSPOSE_CONV": (0.1, 15, 6),
    "BATCH_MATMUL": (0.2, 15, 6),
}
_RESULT: Final = (4, 6, 45)  # for each output of those
_BY_KINDS: Final = {  # for each element of the largest tensor, or of all windows of a pool
    "RESHAPE SQUEEZE EXPAND_DIMS PAD PADV2": (0, 0, 0),
    "CONCATENATION PACK SLICE STRIDED_SLICE TRANSPOSE RESIZE_NEAREST_NEIGHBOR": (0.4, 0.7, 2.5),
    "ADD SUB MUL": (3, 8, 31),
    "RELU RELU6": (1.5, 3, 12),
    "MEAN SUM": (0.5, 1.5, 15),
    "AVERAGE_POOL_2D MAX_POOL_2D": (0.25, 10, 10),
    "HARD_SWISH": (4, 12, 60),
    "LOGISTIC TANH ELU": (5, 32, 250),
    "SOFTMAX": (40, 100, 250),
}
_ELEMENT: Final = {kind: cycles for kinds, cycles in _BY_KINDS.items() for kind in kinds.split()}
_OTHER: Final = (10, 30, 40)


def cycles(operator: Operator, dtype: DType) -> float:
    """Estimate an operator that computes in this type, with its weights in flash."""
    read_bytes = (
        operator.output.size * dtype.numpy.itemsize if operator.kind == "GATHER" else weight_bytes(operator, dtype)
    )
    return _computing(operator, dtype) + read_bytes * _FLASH


def _computing(operator: Operator, dtype: DType) -> float:
    level = TYPES.index(dtype)
    if isinstance(operator.options, ScanOptions):
        return operator.input(0).shape[0] * sum(_computing(one, dtype) for one in operator.options.body.operators)
    if operator.kind not in _PRODUCT:
        sizes = (tensor.size for tensor in (*operator.inputs, *operator.outputs) if tensor and tensor.data is None)
        size = operator.output.size if "SLICE" in operator.kind else max(sizes)
        if isinstance(operator.options, PoolOptions):
            size = operator.output.size * math.prod(operator.options.window)
        each = _ELEMENT.get(operator.kind, _OTHER)[level]
        return each and _CALL + each * size
    return _CALL + _products(operator) * _PRODUCT[operator.kind][level] + operator.output.size * _RESULT[level]


def _products(operator: Operator) -> int:
    """Count the multiplications of a layer or of a matrix product."""
    if operator.kind == "BATCH_MATMUL":
        return operator.output.size * math.prod(operator.input(0).shape[-2:]) // operator.output.shape[-2]
    source, weights = operator.input(LAYERS[operator.kind][0]), operator.input(1)
    image = source if operator.kind == "TRANSPOSE_CONV" else operator.output
    return image.size // image.shape[-1] * weights.size


def weight_bytes(operator: Operator, dtype: DType) -> int:
    """Count the bytes of an operator's real constants; a layer has weights of int8 under int16, too."""
    if isinstance(operator.options, ScanOptions):
        return sum(weight_bytes(one, dtype) for one in operator.options.body.operators)
    count = sum(t.size for t in operator.inputs if t and t.data is not None and t.dtype is DType.FLOAT32)
    return count if operator.kind in LAYERS and dtype is DType.INT16 else count * dtype.numpy.itemsize
