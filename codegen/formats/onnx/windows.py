"""Convert convolutions and pools. Padding that SAME cannot express becomes an operator before a VALID window."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from math import prod
from typing import Final

import numpy as np

from gossamer.codegen.formats.onnx.arithmetic import reduce
from gossamer.codegen.formats.onnx.builder import Builder, converts
from gossamer.codegen.formats.onnx.network import Node, NodeError, require
from gossamer.codegen.formats.onnx.views import View, image_layout
from gossamer.codegen.ir import Array, ConvOptions, DType, Padding, PoolOptions, Tensor

_WEIGHTS_MOST: Final = 1 << 24  # of a transposed convolution whose groups and dilation are spelled out
_SIDE_MOST: Final = 1 << 20  # of strides, dilations and padding


@dataclass(frozen=True)
class _Axis:
    """Hold the windows along the rows or the columns of an image."""

    size: int = 1
    count: int = 1
    taps: int = 1
    stride: int = 1
    dilation: int = 1
    before: int = 0  # padding
    after: int = 0

    @property
    def reach(self) -> int:
        """Count the places from the start of the first window to the end of the last."""
        return (self.count - 1) * self.stride + (self.taps - 1) * self.dilation + 1

    @property
    def padding(self) -> tuple[int, int]:
        """Return the padding that the windows read; `ceil_mode` adds to what the file names."""
        return self.before, max(0, self.reach - self.size - self.before)

    @property
    def is_same(self) -> bool:
        """Tell whether TensorFlow's SAME places the windows so."""
        return self.count == -(-self.size // self.stride) and self.before == max(0, self.reach - self.size) // 2

    def covered(self, with_padding: bool) -> Array:
        """Count the places that each window of an average pool divides by."""
        first, end = (-self.before, self.size + self.after) if with_padding else (0, self.size)
        starts = np.arange(self.count) * self.stride - self.before
        return np.asarray(np.minimum(starts + self.taps, end) - np.maximum(starts, first))


def _axes(node: Node, sizes: Sequence[int], counts: Sequence[int], taps: Sequence[int]) -> tuple[_Axis, _Axis]:
    """Read the attributes that place windows over an image of these sizes."""
    rank, attributes = len(sizes), node.attributes
    if rank not in (1, 2):
        raise NodeError(f"it has {rank} spatial axes", "use layers in one or two dimensions")
    strides, dilations = (attributes.get(name) or [1] * rank for name in ("strides", "dilations"))
    pads = attributes.get("pads") or [0] * 2 * rank
    require(
        len(counts) == len(taps) == len(strides) == len(dilations) == rank and len(pads) == 2 * rank,
        "its window has the wrong number of axes",
    )
    require(list(attributes.get("kernel_shape", taps)) == list(taps), "kernel_shape does not match its weights")
    numbers = (*counts, *taps, *strides, *dilations)
    require(min(numbers) >= 1 and min(pads) >= 0 and max(*numbers, *pads) <= _SIDE_MOST, "its window does not fit")
    axes = list(map(_Axis, sizes, counts, taps, strides, dilations, pads[:rank], pads[rank:], strict=True))
    if attributes["auto_pad"] in ("SAME_UPPER", "SAME_LOWER"):
        axes = [_centred(axis, attributes["auto_pad"]) for axis in axes]
    return axes[0] if rank == 2 else _Axis(), axes[-1]


def _centred(axis: _Axis, mode: str) -> _Axis:
    total = max(0, axis.reach - axis.size)
    before = total // 2 if mode == "SAME_UPPER" else total - total // 2
    return replace(axis, before=before, after=total - before)


def _padded(
    builder: Builder, x: View, axes: Sequence[_Axis], fill: Tensor | None = None, may_be_same: bool = True
) -> tuple[Tensor, Padding]:
    """Return the image for a window operator, and the padding that is left to the operator."""
    image = builder.arranged(x, image_layout(x.rank))
    if not any(any(axis.padding) for axis in axes):
        return image, Padding.VALID
    if may_be_same and all(axis.is_same for axis in axes):
        return image, Padding.SAME
    around = builder.integers([(0, 0), *(axis.padding for axis in axes), (0, 0)])
    padded = builder.emit("PAD", [image, around]) if fill is None else builder.emit("PADV2", [image, around, fill])
    return padded, Padding.VALID


def _filters(builder: Builder, node: Node) -> Array:
    """Return the weights of a convolution as [first, second, rows, columns]."""
    weights = node.constant(1)
    require(builder.real(node, 1).rank == builder.real(node).rank > 2, "its weights and its input differ in rank")
    return weights[:, :, None] if weights.ndim == 3 else weights


def _bias(builder: Builder, node: Node) -> Tensor:
    return builder.constant(node.constant(2).reshape(-1) if node.optional(2) else np.zeros(node.shape[1]))


@converts("Conv")
def _conv(builder: Builder, node: Node) -> View:
    x, weights, groups = builder.real(node), _filters(builder, node), node.attributes["group"]
    rows, columns = axes = _axes(node, x.shape[2:], node.shape[2:], node.input(1).shape[2:])
    require(x.shape[1] == weights.shape[1] * groups, f"its weights do not match {x.shape[1]} channels")
    image, padding = _padded(builder, x, axes)
    options = ConvOptions(padding, (rows.stride, columns.stride), (rows.dilation, columns.dilation))
    kind, order = "CONV_2D", (0, 2, 3, 1)
    if groups == x.shape[1] > 1:
        kind, order = "DEPTHWISE_CONV_2D", (1, 2, 3, 0)
        options = replace(options, depth_multiplier=len(weights) // groups)
    filters = builder.constant(weights.transpose(order), grid=node.input(1).grid)
    return View.of(builder.emit(kind, [image, filters, _bias(builder, node)], options), image_layout(x.rank))


@converts("ConvTranspose")
def _conv_transpose(builder: Builder, node: Node) -> View:
    """Its windows are those of a convolution from the output to the input. Padding crops the output."""
    x, weights = builder.real(node), _filters(builder, node)
    axes = _axes(node, node.shape[2:], x.shape[2:], node.input(1).shape[2:])
    if "output_shape" in node.attributes or node.attributes["auto_pad"].startswith("SAME"):
        extra = [0, 0, *node.attributes.get("output_padding", ())][-2:]
        shrunk = [replace(axis, size=axis.size - more) for axis, more in zip(axes, extra, strict=True)]
        mode = node.attributes["auto_pad"]
        axes = (
            replace(_centred(shrunk[0], mode), size=axes[0].size),
            replace(_centred(shrunk[1], mode), size=axes[1].size),
        )
    require(len(weights) == x.shape[1], f"its weights do not match {x.shape[1]} channels")
    if node.attributes["group"] == x.shape[1] == node.shape[1] > 1 and (windows := _mirrored(axes)):
        padded, padding = _padded(builder, x, windows)
        filters = builder.constant(weights[:, :, ::-1, ::-1].transpose(1, 2, 3, 0), grid=node.input(1).grid)
        options = ConvOptions(padding, dilation=(axes[0].dilation, axes[1].dilation))
        image = builder.emit("DEPTHWISE_CONV_2D", [padded, filters, _bias(builder, node)], options)
        return View.of(image, image_layout(x.rank))
    filters = builder.constant(_spelled_out(weights, node.attributes["group"], axes), grid=node.input(1).grid)
    is_same = all(axis.is_same for axis in axes)
    sizes = [axis.size if is_same else max(axis.reach, axis.before + axis.size) for axis in axes]
    layout, stride = image_layout(x.rank), (axes[0].stride, axes[1].stride)
    inputs = [builder.integers([x.shape[0], *sizes, node.shape[1]]), filters, builder.arranged(x, layout)]
    options = ConvOptions(Padding.SAME if is_same else Padding.VALID, stride)
    image = builder.emit("TRANSPOSE_CONV", [*inputs, _bias(builder, node)], options, DType.FLOAT32)
    if sizes != [axis.size for axis in axes]:
        begin, size = [0, *(axis.before for axis in axes), 0], [x.shape[0], *(a.size for a in axes), node.shape[1]]
        image = builder.emit("SLICE", [image, builder.integers(begin), builder.integers(size)])
    return View.of(image, layout)


def _mirrored(axes: Sequence[_Axis]) -> list[_Axis] | None:
    """Return the windows with which mirrored filters compute a transposed convolution; only a stride of 1 has them."""
    windows = [
        _Axis(axis.count, axis.size, axis.taps, 1, axis.dilation, (axis.taps - 1) * axis.dilation - axis.before)
        for axis in axes
    ]
    reads_all = all(window.before >= 0 and window.reach >= window.before + window.size for window in windows)
    return windows if reads_all and all(axis.stride == 1 for axis in axes) else None


def _spelled_out(weights: Array, groups: int, axes: Sequence[_Axis]) -> Array:
    """Return filters [outputs, rows, columns, inputs] with zeros for groups and dilation, which the kernel lacks."""
    channels, outputs = weights.shape[:2]
    require(groups >= 1 and channels % groups == 0, f"{channels} channels cannot be divided into {groups} groups")
    shape = (groups * outputs, *((axis.taps - 1) * axis.dilation + 1 for axis in axes), channels)
    if prod(shape) > _WEIGHTS_MOST:
        raise NodeError("it has too many weights without its groups and dilation", "use Resize and a convolution")
    filters, depth = np.zeros(shape, np.float32), channels // groups
    taps = filters[:, :: axes[0].dilation, :: axes[1].dilation]
    for group in range(groups):
        own = slice(group * depth, (group + 1) * depth)
        taps[group * outputs : (group + 1) * outputs, :, :, own] = weights[own].transpose(1, 2, 3, 0)
    return filters


def _pool_axes(node: Node) -> tuple[tuple[_Axis, _Axis], PoolOptions]:
    rows, columns = _axes(node, node.input(0).shape[2:], node.shape[2:], node.attributes["kernel_shape"])
    if max(rows.dilation, columns.dilation) > 1:
        raise NodeError("its window is dilated", "pool with dilation=1")
    if min(axis.covered(with_padding=False).min() for axis in (rows, columns)) < 1:
        raise NodeError("a window covers only padding", "export it with opset 22 or later, or without ceil_mode")
    return (rows, columns), PoolOptions(stride=(rows.stride, columns.stride), window=(rows.taps, columns.taps))


@converts("MaxPool")
def _max_pool(builder: Builder, node: Node) -> View:
    x, (axes, options) = builder.take(node), _pool_axes(node)
    dtype = x.tensor.dtype
    lowest = -128 if dtype is DType.INT8 else float(np.finfo(np.float32).min)
    image, padding = _padded(builder, x, axes, builder.constant([lowest], dtype, x.tensor.quantization))
    return View.of(builder.emit("MAX_POOL_2D", [image], replace(options, padding=padding)), image_layout(x.rank))


@converts("AveragePool")
def _average_pool(builder: Builder, node: Node) -> View:
    x, (axes, options) = builder.real(node), _pool_axes(node)
    if all(axis.taps == axis.size and not any(axis.padding) for axis in axes):
        return reduce(builder, "MEAN", x, range(2, x.rank))
    divisors, inside = (
        np.outer(*(axis.covered(with_padding) for axis in axes))
        for with_padding in (node.attributes["count_include_pad"], False)
    )
    image, padding = _padded(builder, x, axes, may_be_same=np.array_equal(divisors, inside))
    pooled = View.of(builder.emit("AVERAGE_POOL_2D", [image], replace(options, padding=padding)), image_layout(x.rank))
    if padding is Padding.SAME or (divisors == prod(options.window)).all():
        return pooled
    return builder.combine("MUL", pooled, (prod(options.window) / divisors).reshape(node.shape[2:]))


@converts("GlobalAveragePool GlobalMaxPool")
def _global_pool(builder: Builder, node: Node) -> View:
    x = builder.real(node)
    return reduce(builder, "MEAN" if node.kind == "GlobalAveragePool" else "REDUCE_MAX", x, range(2, x.rank))
