"""Limit the size of ONNX models. The reference lists these limits without importing the onnx package."""

from typing import Final

ONNX_NODES_MAX: Final = 1 << 14
ONNX_OPERATORS_MAX: Final = 3000  # The graph can then still be read back from a .tflite file.
ONNX_EXTERNAL_BYTES_MAX: Final = 1 << 26
