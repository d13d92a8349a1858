"""Rebuild the first layers of two timm models as float32 graphs, from their safetensors files.

The input is (pixel - 128) / 128. Batch normalization and ImageNet's standard deviation are folded into the weights.

Source: He et al., Deep residual learning (2016); Howard et al., Searching for MobileNetV3 (2019).
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import numpy as np

from gossamer.codegen.ir import (
    Activation,
    Array,
    ConvOptions,
    DType,
    FusedOptions,
    Graph,
    Options,
    Padding,
    PoolOptions,
    ReduceOptions,
    ResizeOptions,
    Tensor,
)
from gossamer.errors import GossamerError
from gossamer.extras.backbones.layers import PICTURE, Layers
from gossamer.util.installing import install_extra

_MEAN: Final = np.array([0.485, 0.456, 0.406]) * 255
_SPREAD: Final = np.array([0.229, 0.224, 0.225]) * 255
_EPSILON: Final = 1e-5  # of batch normalization
# The first layer's 33 x 33 x 64 outputs then fit the arena. All sides stay odd, where SAME pads as PyTorch does.
_RESNET_SIDE: Final = 65
_V3_BLOCKS: Final = (("1", 2, 2), ("2", 3, 2), ("3", 2, 1), ("4", 3, 2))  # stage, blocks, stride of its first block
_V3_SHAPES: Final = {"conv_stem.weight": (16, 3, 3, 3), "blocks.5.0.conv.weight": (288, 48, 1, 1)}


def is_mobilenet_v3(content: bytes, where: str) -> bool:
    """Tell whether a file holds the weights of a MobileNetV3-small 0.5. Raises GossamerError."""
    if content[8:9] != b"{" or b'"conv_stem.weight"' not in content:
        return False
    weights = _load(content, where)
    return all(name in weights and weights[name].shape == shape for name, shape in _V3_SHAPES.items())


def resnet(content: bytes, where: str) -> Graph:
    """Return the first two stages of ResNet-18, pooled into quadrants: 512 features."""
    net = _Net(_load(content, where), where)
    size = net.constant([_RESNET_SIDE] * 2)
    x = net.stem(
        net.add("RESIZE_BILINEAR", [net.source, size], ResizeOptions(half_pixel_centers=True)), "conv1", "relu"
    )
    x = net.add("MAX_POOL_2D", [x], PoolOptions(Padding.SAME, (2, 2), (3, 3)))
    for block, stride in (("layer1.0", 1), ("layer1.1", 1), ("layer2.0", 2), ("layer2.1", 1)):
        y = net.conv(x, f"{block}.conv1", f"{block}.bn1", stride, "relu")
        y = net.conv(y, f"{block}.conv2", f"{block}.bn2")
        if stride > 1:
            x = net.conv(x, f"{block}.downsample.0", f"{block}.downsample.1", stride)
        x = net.add("ADD", [y, x], FusedOptions(Activation.RELU))
    return net.graph(net.pooled(x, 2))


def mobilenet_v3(content: bytes, where: str) -> Graph:
    """Return MobileNetV3-small 0.5 without its classifier: 288 global means and 224 of quadrants."""
    net = _Net(_load(content, where), where)
    x = net.stem(net.source, "conv_stem", "hard_swish")
    x = net.conv(x, "blocks.0.0.conv_dw", "blocks.0.0.bn1", 2, "relu")
    x = net.gated_projection(x, "blocks.0.0", "conv_pw", "bn2")
    expanded = {}
    for stage, count, stride in _V3_BLOCKS:
        activation = "relu" if stage == "1" else "hard_swish"
        for number in range(count):
            block = f"blocks.{stage}.{number}"
            y = expanded[stage] = net.conv(x, f"{block}.conv_pw", f"{block}.bn1", 1, activation)
            y = net.conv(y, f"{block}.conv_dw", f"{block}.bn2", 1 if number else stride, activation)
            if stage == "1":
                y = net.conv(y, f"{block}.conv_pwl", f"{block}.bn3")
            else:
                y = net.gated_projection(y, block, "conv_pwl", "bn3")
            x = net.add("ADD", [y, x], FusedOptions()) if y.shape == x.shape else y
    last = net.conv(x, "blocks.5.0.conv", "blocks.5.0.bn1", 1, "hard_swish")
    return net.graph(net.what_and_where(last, expanded["3"], 56))


def _load(content: bytes, where: str) -> Mapping[str, Array]:
    try:
        from safetensors import SafetensorError
        from safetensors.numpy import load
    except ImportError:
        raise GossamerError("needs the safetensors package", where, install_extra("hub")) from None
    try:
        return dict(load(content))
    except (SafetensorError, KeyError) as error:  # KeyError: a type that numpy lacks
        raise GossamerError(f"cannot be read as safetensors: {error}", where, "download it again") from None


class _Net(Layers):
    """Append PyTorch's layers by the names of their parameters."""

    def __init__(self, weights: Mapping[str, Array], where: str) -> None:
        super().__init__(Tensor("picture", PICTURE, DType.FLOAT32))
        self._weights, self._where = weights, where

    def stem(self, x: Tensor, name: str, activation: str) -> Tensor:
        """Append the first convolution. The mean is subtracted before it, so that its padding is the mean colour."""
        x = self.add("ADD", [x, self.constant((128 - _MEAN) / 128, DType.FLOAT32)], FusedOptions())
        weights, bias = self._folded(name, "bn1")
        return self._convolve(x, weights * 128 / _SPREAD, bias, 2, activation)

    def conv(self, x: Tensor, name: str, norm: str, stride: int = 1, activation: str = "none") -> Tensor:
        """Append a convolution with batch normalization."""
        return self._convolve(x, *self._folded(name, norm), stride, activation)

    def gated_projection(self, x: Tensor, block: str, name: str, norm: str) -> Tensor:
        """Append squeeze-and-excitation and the projection after it.

        The hard sigmoid is RELU6(z + 3) / 6: the 3 goes into a bias, and the 6 into the projection's weights.
        """
        gate = self.add("MEAN", [x, self.constant([1, 2])], ReduceOptions(keep_dims=True))
        for layer, offset, activation in (("conv_reduce", 0, "relu"), ("conv_expand", 3, "relu6")):
            weights, bias = self._kernel(f"{block}.se.{layer}"), self._array(f"{block}.se.{layer}.bias", 1)
            gate = self._convolve(gate, weights, bias + offset, 1, activation)
        weights, bias = self._folded(f"{block}.{name}", f"{block}.{norm}")
        return self._convolve(self.add("MUL", [x, gate], FusedOptions()), weights / 6, bias, 1, "none")

    def _convolve(self, x: Tensor, weights: Array, bias: Array, stride: int, activation: str) -> Tensor:
        padding, margin = Padding.SAME, weights.shape[1] // 2
        if stride > 1 and margin and x.shape[1] % 2 == 0:  # SAME would pad one pixel less before than after
            around = self.constant([(0, 0), (margin, margin), (margin, margin), (0, 0)])
            x, padding = self.add("PAD", [x, around], Options()), Padding.VALID
        kind = "CONV_2D"
        if weights.shape[3] == 1:
            kind, weights = "DEPTHWISE_CONV_2D", weights.swapaxes(0, 3)
        fused = Activation.NONE if activation == "hard_swish" else Activation(activation)
        parameters = [self.constant(values, DType.FLOAT32) for values in (weights, bias)]
        y = self.add(kind, [x, *parameters], ConvOptions(padding, (stride, stride), activation=fused))
        return self.add("HARD_SWISH", [y], Options()) if activation == "hard_swish" else y

    def _folded(self, name: str, norm: str) -> tuple[Array, Array]:
        weights = self._kernel(name)
        gain, shift, mean, variance = (
            self._array(f"{norm}.{part}", 1, len(weights)) for part in ("weight", "bias", "running_mean", "running_var")
        )
        factor = gain / np.sqrt(np.abs(variance) + _EPSILON)
        return weights * factor[:, None, None, None], shift - mean * factor

    def _kernel(self, name: str) -> Array:
        """Return the weights of a convolution as [outputs, rows, columns, inputs]."""
        return self._array(f"{name}.weight", 4).transpose(0, 2, 3, 1)

    def _array(self, name: str, rank: int, length: int | None = None) -> Array:
        array = self._weights.get(name)
        if array is None or array.ndim != rank or length not in (None, len(array)) or not np.isfinite(array).all():
            raise GossamerError(f"its tensor {name} is missing or damaged", self._where, "download it again")
        return array.astype(np.float64)
