"""Draw small image networks with explicit padding, residual additions and branches, in int8 or float32."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import numpy as np

from gossamer.codegen.ir import (
    Activation,
    AxisOptions,
    ConvOptions,
    DType,
    FusedOptions,
    Graph,
    LeakyOptions,
    Operator,
    Options,
    Padding,
    PoolOptions,
    Tensor,
)
from gossamer.codegen.passes import shapes  # noqa: F401 (registers the rules of all operators)
from gossamer.codegen.passes.shape_rules import output_shapes
from gossamer.codegen.program import Program, Settings, compile_graph
from tests.tflite.single import int8, int32, of_operators, plain

Sides = tuple[tuple[int, int], tuple[int, int]]  # above and below, left and right


class Net:
    """Append layers with random weights, scaled so that their outputs neither vanish nor saturate."""

    def __init__(self, shape: tuple[int, ...], seed: int = 0, *, is_real: bool = False) -> None:
        self.draw, self.is_real = np.random.default_rng(seed), is_real
        self.operators: list[Operator] = []
        self.source = plain("x", shape, DType.FLOAT32) if is_real else int8("x", shape, 0.05, -3)

    def pick(self, *choices: Any) -> Any:
        return choices[self.draw.integers(len(choices))]

    def add(self, kind: str, inputs: list[Tensor], options: Options, *, keeps_scale: bool = False) -> Tensor:
        output = replace(inputs[0], name=f"t{len(self.operators)}")
        if not (self.is_real or keeps_scale):
            output = int8(output.name, (), self.pick(0.04, 0.05, 0.07), self.pick(-20, 0, 9))
        self.operators.append(Operator(kind, list(inputs), [output], options, len(self.operators)))
        (output.shape,) = output_shapes(self.operators[-1])
        return output

    def constant(self, like: Tensor, values: Any) -> Tensor:
        data = np.asarray(values, like.dtype.numpy)
        return replace(like, name=f"c{len(self.operators)}", shape=data.shape, data=data)

    def pad(self, x: Tensor, sides: Sides, value: float | None = None) -> Tensor:
        inputs = [x, int32(f"sides{len(self.operators)}", [(0, 0), *sides, (0, 0)])]
        if value is None:
            return self.add("PAD", inputs, Options(), keeps_scale=True)
        return self.add("PADV2", [*inputs, self.constant(x, [value])], Options(), keeps_scale=True)

    def conv(self, x: Tensor, channels: int | None, taps: tuple[int, int] = (1, 1), **given: Any) -> Tensor:
        """Append CONV_2D, or DEPTHWISE_CONV_2D if `channels` is None; `given` are its options."""
        options = ConvOptions(**{"padding": Padding.SAME, **given})
        count, name = channels or x.shape[3] * options.depth_multiplier, f"layer{len(self.operators)}"
        shape = (count, *taps, x.shape[3]) if channels else (1, *taps, count)
        scales = self.draw.uniform(0.5, 1.5, count) / (80 * np.sqrt(np.prod(shape) / count))
        values, sums = self.draw.integers(-127, 128, shape), self.draw.integers(-2000, 2000, count)
        if self.is_real:
            weights, bias = replace(self.constant(x, values * scales[0]), name=name), self.constant(x, sums / 2000)
        else:
            weights = int8(f"{name}_w", shape, list(scales), 0, values, 0 if channels else 3)
            bias = int32(f"{name}_b", sums, list(np.float32(scales) * x.scale))
        return self.add("CONV_2D" if channels else "DEPTHWISE_CONV_2D", [x, weights, bias], options)

    def pool(self, x: Tensor, kind: str, taps: tuple[int, int], stride: tuple[int, int], padding: Padding) -> Tensor:
        return self.add(kind, [x], PoolOptions(padding, stride, taps), keeps_scale=True)

    def graph(self, *outputs: Tensor) -> Graph:
        return of_operators(self.operators, list(outputs))


def limited(graph: Graph, share: float, settings: Settings | None = None) -> Program:
    """Compile with a limit of RAM between the smallest arena (0) and that of whole layers (1)."""
    whole = compile_graph(graph, settings)
    assert whole.planner is not None
    least = whole.planner.smallest.arena_bytes
    limit = least + int(share * (whole.arena.peak_bytes - least))
    return compile_graph(graph, replace(whole.settings, ram_limit_bytes=limit))


def inverted_residuals(side: int = 32) -> Graph:
    """Make the beginning of a MobileNetV2, padded as PyTorch does it."""
    net = Net((1, side, side, 3))

    def windows(x: Tensor, channels: int | None, stride: int) -> Tensor:
        padded = net.pad(x, ((1, 1), (1, 1)))
        return net.conv(padded, channels, (3, 3), stride=(stride, stride), padding=Padding.VALID)

    x = net.conv(windows(windows(net.source, 16, 2), None, 1), 8)
    for stride in (1, 2, 1):
        y = net.conv(windows(net.conv(x, 96, activation=Activation.RELU6), None, stride), 8)
        x = net.add("ADD", [x, y], FusedOptions()) if stride == 1 else y
    return net.graph(net.conv(net.conv(x, 32), 2))


def camera_net(seed: int, *, is_real: bool = False) -> Graph:
    """Draw a network that widens a small image, works on it and narrows it again."""
    net = Net((1, 17 + seed % 16, 5 + seed % 7, (3, 1, 16)[seed % 3]), seed, is_real=is_real)
    widths = net.pick((16, 32), (8, 16, 24), (5, 12, 20))
    x, outputs = _window(net, net.source, net.pick(*widths), 1), []
    for _ in range(net.pick(2, 3, 4)):
        x = net.pick(_residual, _residual, _layer, _layer, _pool, _branches, _function)(net, x, widths)
        outputs += [x] * (net.pick(*range(12)) == 0)
    return net.graph(net.conv(x, net.pick(2, 8, 16)), *outputs)


def _stride(net: Net, x: Tensor) -> tuple[int, int]:
    return net.pick(1, 1, 2, 2, 3) if x.shape[1] > 11 else 1, net.pick(1, 2) if x.shape[2] > 5 else 1


def _padded(net: Net, x: Tensor, reach: tuple[int, int], value: float | None = None) -> tuple[Tensor, Padding]:
    """Pad for a window: by its own SAME, by an operator with any amount on each side, or by both."""
    way = net.pick("same", "pad", "pad", "both")
    if way != "same":
        above, below, left, right = (int(net.draw.integers(size)) for size in np.repeat(reach, 2))
        x = net.pad(x, ((above, below), (left, right)), value)
    fits = all(size > taps for size, taps in zip(x.shape[1:3], reach, strict=True))
    return x, Padding.VALID if way == "pad" and fits else Padding.SAME


def _window(net: Net, x: Tensor, channels: int | None, multiplier: int) -> Tensor:
    taps, stride = net.pick((3, 3), (3, 3), (1, 1), (5, 3), (2, 2), (3, 1)), _stride(net, x)
    dilation = net.pick(1, 1, 1, 2) if stride == (1, 1) else 1
    x, padding = _padded(net, x, ((taps[0] - 1) * dilation + 1, taps[1]))
    options = {"padding": padding, "stride": stride, "dilation": (dilation, 1), "depth_multiplier": multiplier}
    return net.conv(x, channels, taps, **options)


def _layer(net: Net, x: Tensor, widths: tuple[int, ...]) -> Tensor:
    channels = net.pick(None, None, net.pick(*widths))
    return _window(net, x, channels, 1 if channels else net.pick(1, 1, 1, 2))


def _residual(net: Net, x: Tensor, widths: tuple[int, ...]) -> Tensor:
    """Append an inverted residual block, or one of ResNet that halves both of its paths."""
    if net.pick(False, False, x.shape[1] > 11):
        channels = net.pick(*widths)
        y = net.conv(net.pad(x, ((1, 1), (1, 1))), channels, (3, 3), stride=(2, 2), padding=Padding.VALID)
        y, x = net.conv(y, channels, (3, 3)), net.conv(x, channels, stride=(2, 2))
    else:
        y = net.conv(x, 2 * net.pick(*widths), activation=Activation.RELU6)
        y = net.conv(net.conv(y, None, net.pick((3, 3), (5, 5))), x.shape[3])
    return net.add("ADD", list(net.pick((x, y), (y, x))), FusedOptions())


def _pool(net: Net, x: Tensor, _: tuple[int, ...]) -> Tensor:
    kind, taps, stride = net.pick("MAX_POOL_2D", "AVERAGE_POOL_2D"), net.pick((2, 2), (3, 3)), _stride(net, x)
    if min(x.shape[1:3]) > 3 and net.pick(False, True):
        return net.pool(x, kind, taps, stride, Padding.VALID)
    x, padding = _padded(net, x, taps, None if net.is_real else net.pick(None, -128, -128))
    return net.pool(x, kind, taps, stride, padding)


def _branches(net: Net, x: Tensor, widths: tuple[int, ...]) -> Tensor:
    near, far = net.conv(x, net.pick(*widths)), net.conv(x, net.pick(*widths), (3, 3))
    far.quantization = near.quantization
    return net.add("CONCATENATION", [near, far], AxisOptions(net.pick(3, -1)), keeps_scale=True)


def _function(net: Net, x: Tensor, _: tuple[int, ...]) -> Tensor:
    kind = net.pick("LEAKY_RELU", "MUL", "PRELU")
    if kind == "LEAKY_RELU":
        return net.add(kind, [x], LeakyOptions(0.2))
    factors = net.constant(x, net.draw.integers(-25, 25, (1, 1, x.shape[3])) / (20 if net.is_real else 1))
    return net.add(kind, [x, factors], FusedOptions() if kind == "MUL" else Options())
