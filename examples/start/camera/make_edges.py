"""Write edges.tflite, a front end for pictures that needs no training.

It halves the picture, and measures edges in eight directions, thin lines, dark and bright areas, and the three colours.
Each measure is averaged over a grid of overlapping cells, and over the whole picture. Run: python make_edges.py
"""

from __future__ import annotations

from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen import ir
from gossamer.codegen.write import write

SIDE, DIRECTIONS = 96, 8
MAP_SIDE = SIDE // 2 - 2
UNIT = 1 / 255  # pixels are 0 to 1, and so are the outputs

Filter = tuple[NDArray[np.float64], float]  # weights [3, 3, colours], and the response below which it gives 0


def on_brightness(weights: NDArray[np.float64], threshold: float) -> Filter:
    """Return a filter that takes all colours alike. A threshold keeps out the noise of a dim picture."""
    return np.multiply.outer(weights, np.ones(3) / 3), threshold


def edges() -> list[Filter]:
    """Return Sobel's gradient, turned."""
    sobel = np.outer([2, 4, 2], [-1, 0, 1])
    angles = np.arange(DIRECTIONS) * 2 * np.pi / DIRECTIONS
    return [on_brightness(np.cos(angle) * sobel + np.sin(angle) * sobel.T, 0.25) for angle in angles]


def surfaces() -> list[Filter]:
    """Return filters for dark and bright lines in four directions, six levels of brightness, and the colours."""
    upright, slanted, mean = np.outer(np.ones(3), [-1, 2, -1]), 3 * np.eye(3) - 1, np.ones((3, 3)) / 9
    lines = [
        on_brightness(gain * line, 0.75) for gain in (4, -4) for line in (upright, upright.T, slanted, slanted[::-1])
    ]
    darker = [on_brightness(-8 * mean, -8 * level * UNIT) for level in (32, 56, 80, 104)]
    brighter = [on_brightness(8 * mean, 8 * level * UNIT) for level in (152, 192)]
    return [*lines, *darker, *brighter, *((np.multiply.outer(mean / 4, colour), 0.0) for colour in np.eye(3))]


def activation(name: str, *shape: int) -> ir.Tensor:
    """Return an int8 tensor for values from 0 to 1."""
    return ir.Tensor(name, (1, *shape), ir.DType.INT8, ir.Quantization(np.float32([UNIT]), np.int32([-128])))


def constant(name: str, dtype: ir.DType, values: NDArray[np.float64], scales: NDArray[np.float32]) -> ir.Tensor:
    """Return a tensor with one scale per filter."""
    numbers = np.rint(values.T / scales).T.astype(dtype.numpy, order="C")
    return ir.Tensor(name, values.shape, dtype, ir.Quantization(scales, np.zeros(len(scales), np.int32)), numbers)


def measure(name: str, picture: ir.Tensor, filters: list[Filter], cells: int, stride: int) -> list[ir.Operator]:
    """Return a convolution, and its means over cells x cells windows and over everything, each as a vector."""
    weights, thresholds = (np.array(part) for part in zip(*filters, strict=True))
    scales = (np.abs(weights).max(axis=(1, 2, 3)) / 127).astype(np.float32)
    kernel = constant(f"{name}_filters", ir.DType.INT8, weights, scales)
    bias = constant(f"{name}_bias", ir.DType.INT32, -thresholds, scales * np.float32(UNIT))
    maps = activation(name, MAP_SIDE, MAP_SIDE, len(filters))
    operators = [ir.Operator("CONV_2D", [picture, kernel, bias], [maps], ir.ConvOptions(activation=ir.Activation.RELU))]
    for count in (cells, 1):
        window = MAP_SIDE - (count - 1) * stride
        means = activation(f"{name}_{count}", count, count, len(filters))
        vector = activation(f"{name}_{count}_vector", means.size)
        operators += [
            ir.Operator(
                "AVERAGE_POOL_2D", [maps], [means], ir.PoolOptions(stride=(stride, stride), window=(window, window))
            ),
            ir.Operator("RESHAPE", [means], [vector], ir.ReshapeOptions(vector.shape)),
        ]
    return operators


def model() -> ir.Graph:
    """Return the model."""
    picture, small = activation("picture", SIDE, SIDE, 3), activation("small", SIDE // 2, SIDE // 2, 3)
    operators = [
        ir.Operator("AVERAGE_POOL_2D", [picture], [small], ir.PoolOptions(stride=(2, 2), window=(2, 2))),
        *measure("edges", small, edges(), cells=5, stride=8),
        *measure("surfaces", small, surfaces(), cells=3, stride=12),
    ]
    vectors = [operator.output for operator in operators if operator.kind == "RESHAPE"]
    features = activation("features", sum(vector.size for vector in vectors))
    operators.append(ir.Operator("CONCATENATION", vectors, [features], ir.AxisOptions(1)))
    return ir.Graph("edges", operators, [picture], [features])


if __name__ == "__main__":
    Path(__file__).with_name("edges.tflite").write_bytes(write(model()))
