"""Write edges.tflite, a front end for pictures that needs no training.

It halves the picture, measures edges in eight directions and the three colours, and averages each over a grid of
5 x 5 overlapping cells. Run: python make_edges.py
"""

from __future__ import annotations

from pathlib import Path

import numpy as np
from gossamer.codegen.write import write
from numpy.typing import NDArray

from gossamer.codegen import ir

SIDE, DIRECTIONS = 96, 8


def filters() -> NDArray[np.float64]:
    """Return the filters [outputs, 3, 3, colours]: Sobel's gradient of the brightness, turned, and the colours."""
    sobel = np.outer([1, 2, 1], [-1, 0, 1])
    angles = np.arange(DIRECTIONS) * 2 * np.pi / DIRECTIONS
    edges = [np.multiply.outer(np.cos(angle) * sobel + np.sin(angle) * sobel.T, np.ones(3)) / 3 for angle in angles]
    return np.array([*edges, *(np.multiply.outer(np.ones((3, 3)) / 36, colour) for colour in np.eye(3))])


def tensor(
    name: str, shape: tuple[int, ...], scale: float, zero: int, data: NDArray[np.float64] | None = None
) -> ir.Tensor:
    """Return an int8 tensor, or an int32 one for a bias, whose real value is scale * (number - zero)."""
    dtype = ir.DType.INT32 if name == "bias" else ir.DType.INT8
    numbers = None if data is None else np.rint(data / scale).astype(dtype.numpy)
    return ir.Tensor(name, shape, dtype, ir.Quantization(np.float32([scale]), np.int32([zero])), numbers)


def model() -> ir.Graph:
    """Return the model. Pixels are 0 to 1, and so are its outputs."""
    weights, half, unit = filters(), SIDE // 2, 1 / 255
    count, weight_unit = len(weights), float(np.abs(weights).max()) / 127
    picture, small = tensor("picture", (1, SIDE, SIDE, 3), unit, -128), tensor("small", (1, half, half, 3), unit, -128)
    maps, cells = (
        tensor("maps", (1, half - 2, half - 2, count), unit, -128),
        tensor("cells", (1, 5, 5, count), unit, -128),
    )
    kernel = tensor("filters", weights.shape, weight_unit, 0, weights)
    bias = tensor("bias", (count,), float(np.float32(unit) * np.float32(weight_unit)), 0, np.zeros(count))
    operators = [
        ir.Operator("AVERAGE_POOL_2D", [picture], [small], ir.PoolOptions(stride=(2, 2), window=(2, 2))),
        ir.Operator("CONV_2D", [small, kernel, bias], [maps], ir.ConvOptions(activation=ir.Activation.RELU)),
        ir.Operator("AVERAGE_POOL_2D", [maps], [cells], ir.PoolOptions(stride=(8, 8), window=(14, 14))),
    ]
    return ir.Graph("edges", operators, [picture], [cells])


if __name__ == "__main__":
    Path(__file__).with_name("edges.tflite").write_bytes(write(model()))
