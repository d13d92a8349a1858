"""Build chains of convolutions, for the tests of what the exporter does for the ESP32-S3's memories and cores."""

from __future__ import annotations

from typing import Any

import numpy as np

from gossamer.codegen.ir import Activation, ConvOptions, Graph, Operator, Padding, PoolOptions, Tensor
from tests.tflite.single import int8, int32, of_operators


class Chain:
    """Append layers with random weights, scaled so that their outputs neither vanish nor saturate."""

    def __init__(self, shape: tuple[int, ...], seed: int = 0) -> None:
        self.draw = np.random.default_rng(seed)
        self.operators: list[Operator] = []
        self.last = int8("x", shape, 0.05, -3)

    def conv(self, channels: int | None, taps: int = 1, **given: Any) -> Operator:
        """Append CONV_2D, or DEPTHWISE_CONV_2D if `channels` is None; `given` are its options."""
        options = ConvOptions(**{"padding": Padding.SAME, "activation": Activation.RELU, **given})
        _, *sides, depth = self.last.shape
        shape = (channels, taps, taps, depth) if channels else (1, taps, taps, depth)
        count, name = channels or depth, f"layer{len(self.operators)}"
        scales = self.draw.uniform(0.5, 1.5, count) / (60 * np.sqrt(np.prod(shape) / count))
        weights = int8(f"{name}_w", shape, list(scales), 0, self.draw.integers(-127, 128, shape), 0 if channels else 3)
        bias = int32(f"{name}_b", self.draw.integers(-2000, 2000, count), list(scales * 0.05))
        lost = [0 if options.padding is Padding.SAME else (taps - 1) * dilation for dilation in options.dilation]
        sides = [-(-(side - less) // stride) for side, less, stride in zip(sides, lost, options.stride, strict=True)]
        output = int8(name, (1, *sides, count), 0.05, -20)
        return self.append("CONV_2D" if channels else "DEPTHWISE_CONV_2D", [weights, bias], output, options)

    def pool(self, kind: str = "MAX_POOL_2D") -> Operator:
        """Append a pool of 2 x 2."""
        _, rows, columns, depth = self.last.shape
        output = int8(f"pool{len(self.operators)}", (1, rows // 2, columns // 2, depth), 0.05, self.last.zero_point)
        return self.append(kind, [], output, PoolOptions(Padding.VALID, (2, 2), (2, 2)))

    def append(self, kind: str, constants: list[Tensor], output: Tensor, options: Any) -> Operator:
        self.operators.append(Operator(kind, [self.last, *constants], [output], options))
        self.last = output
        return self.operators[-1]

    def graph(self, *more_outputs: Tensor) -> Graph:
        return of_operators(self.operators, [self.last, *more_outputs])


def streaming_weights() -> Graph:
    """Make a model whose 50 KB of weights do not fit the cache, with early layers to hide them behind."""
    chain = Chain((1, 16, 16, 16))
    for channels, stride in ((32, 1), (64, 2), (128, 2), (128, 1), (160, 2)):
        chain.conv(None, 3, stride=(stride, stride))
        chain.conv(channels)
    return chain.graph()
