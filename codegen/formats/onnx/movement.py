"""Convert what moves elements: reshaping, joining, cutting, padding and resizing."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from itertools import accumulate
from math import prod
from typing import Any, Final

import numpy as np

from gossamer.codegen.formats.onnx.builder import Builder, converts
from gossamer.codegen.formats.onnx.conversions import rescaled_like
from gossamer.codegen.formats.onnx.network import Node, NodeError, require
from gossamer.codegen.formats.onnx.views import View, best_layout, image_layout, laid_out
from gossamer.codegen.ir import Array, AxisOptions, DType, MirrorOptions, ResizeOptions, SliceOptions, Tensor

_JOINED_MOST: Final = 10  # inputs of tflite-micro's CONCATENATION
_MIRRORED_MOST: Final = 1024  # MIRROR_PAD has a table with every index of an axis, which is too much for a sound.
_ROUNDINGS: Final[dict[str, Callable[[Array], Array]]] = {
    "round_prefer_floor": lambda places: np.ceil(places - 0.5),
    "round_prefer_ceil": lambda places: np.floor(places + 0.5),
    "floor": np.floor,
    "ceil": np.ceil,
}
_INTERPOLATE: Final = "resize the last two axes with mode nearest or linear, and give the size instead of a scale"


@converts("Flatten Identity Reshape Squeeze Unsqueeze")
def _reshape(builder: Builder, node: Node) -> View:
    x = builder.take(node)
    require(prod(node.shape) == x.tensor.size, "it changes the number of elements")
    return x.reshaped(node.shape)


@converts("Dropout")
def _dropout(builder: Builder, node: Node) -> View:
    if node.scalar(2, 0) and node.scalar(1, 0.5):
        raise NodeError("it is in training mode", "call model.eval() before the export")
    return builder.take(node)


@converts("Transpose")
def _transpose(builder: Builder, node: Node) -> View:
    x = builder.take(node)
    order = tuple(node.attributes.get("perm", reversed(range(x.rank))))
    require(sorted(order) == list(range(x.rank)), f"perm is not a permutation of {x.rank} axes")
    return builder.transposed(x, order)


@converts("DepthToSpace SpaceToDepth")
def _blocks(builder: Builder, node: Node) -> View:
    x, size = builder.take(node), node.attributes["blocksize"]
    require(prod(node.shape) == x.tensor.size, f"its input cannot be divided into blocks of {size}")
    is_depth_first = node.attributes.get("mode") == "CRD"
    if node.kind == "SpaceToDepth":
        images, _, rows, columns = node.shape
        split: tuple[int, ...] = (images, x.shape[1], rows, size, columns, size)
        order = (0, 1, 3, 5, 2, 4) if is_depth_first else (0, 3, 5, 1, 2, 4)
    else:
        images, channels, _, _ = node.shape
        split = (images, *((channels, size, size) if is_depth_first else (size, size, channels)), *x.shape[2:])
        order = (0, 1, 4, 2, 5, 3) if is_depth_first else (0, 3, 4, 1, 5, 2)
    return builder.transposed(x.reshaped(split), order).reshaped(node.shape)


def join(builder: Builder, parts: Sequence[View], axis: int) -> View:
    """Concatenate views."""
    while len(parts) > _JOINED_MOST:
        parts = [join(builder, parts[at : at + _JOINED_MOST], axis) for at in range(0, len(parts), _JOINED_MOST)]
    if len(parts) == 1:
        return parts[0]
    layout = best_layout(parts)
    tensors = [builder.arranged(part, layout) for part in parts]
    return View.of(builder.emit("CONCATENATION", tensors, AxisOptions(layout.index(axis))), layout)


@converts("Concat")
def _concat(builder: Builder, node: Node) -> View:
    parts = [builder.view(value) for value in node.inputs if value and 0 not in value.shape]
    require(parts and all(part.rank == len(node.shape) for part in parts), "its inputs differ in rank")
    first = next((part.tensor for part in parts if part.tensor.data is None), parts[0].tensor)
    parts = [rescaled_like(part, first) for part in parts]
    return join(builder, parts, node.axis(node.attributes["axis"], len(node.shape)))


@converts("Split")
def _split(builder: Builder, node: Node) -> list[View]:
    x, axis = builder.take(node), node.axis(node.attributes["axis"])
    require(all(node.outputs), "an output has no name")
    lengths = [value.shape[axis] for value in node.outputs if value]
    require(
        min(lengths) > 0 and sum(lengths) == x.shape[axis], "a part is empty, or the parts do not add up to the input"
    )
    return [
        builder.slice(x, axis, end - length, length) for end, length in zip(accumulate(lengths), lengths, strict=True)
    ]


@converts("Slice")
def _slice(builder: Builder, node: Node) -> View:
    x, starts = builder.take(node), node.integers(1)
    axes, steps = node.integers(3) or range(len(starts)), node.integers(4) or [1] * len(starts)
    require(len(starts) == len(axes) == len(steps), "its inputs differ in length")
    begin, stride = [0] * x.rank, [1] * x.rank
    for axis, start, step in zip(map(node.axis, axes), starts, steps, strict=True):
        begin[axis] = min(max(start + x.shape[axis] * (start < 0), 0), x.shape[axis] - 1)
        stride[axis] = step if node.shape[axis] > 1 else 1
    return _cut(builder, x, begin, node.shape, stride)


def _cut(builder: Builder, x: View, begin: Sequence[int], counts: Sequence[int], steps: Sequence[int]) -> View:
    require(min(counts, default=1) > 0, "its output has no elements")
    layout, is_plain = best_layout([x]), set(steps) <= {1}
    if is_plain and tuple(counts) == x.shape:
        return x
    begin, counts, steps = laid_out(begin, layout, 0), laid_out(counts, layout), laid_out(steps, layout)
    inputs = [builder.arranged(x, layout), builder.integers(begin)]
    if is_plain:
        return View.of(builder.emit("SLICE", [*inputs, builder.integers(counts)]), layout)
    strides = np.subtract(counts, 1)
    spans = np.multiply(strides, steps)
    ends = np.add(begin, spans) + np.sign(steps)
    options = SliceOptions(end_mask=sum(1 << axis for axis, end in enumerate(ends) if end < 0))
    inputs += [builder.integers(ends), builder.integers(steps)]
    return View.of(builder.emit("STRIDED_SLICE", inputs, options), layout)


def pick(builder: Builder, x: View, axis: int, indices: Array) -> View:
    """Take constant indices [n] of one axis."""
    if np.array_equal(indices, np.arange(len(indices)) + indices[0]):
        return builder.slice(x, axis, int(indices[0]), len(indices))
    layout = best_layout([x])
    inputs = [builder.arranged(x, layout), builder.integers(indices)]
    return View.of(builder.emit("GATHER", inputs, AxisOptions(layout.index(axis))), layout)


@converts("Gather")
def _gather(builder: Builder, node: Node) -> View:
    x, indices, axis = builder.take(node), builder.take(node, 1), node.axis(node.attributes["axis"])
    if indices.tensor.data is None:
        inputs = [builder.arranged(x), _from_start(builder, builder.arranged(indices), x.shape[axis])]
        return View.of(builder.emit("GATHER", inputs, AxisOptions(axis)))
    places, length = node.constant(1).reshape(-1), x.shape[axis]
    require(
        -length <= places.min() and places.max() < length, f"an index is out of range for an axis of length {length}"
    )
    return pick(builder, x, axis, places % length).reshaped(node.shape)


def _from_start(builder: Builder, indices: Tensor, length: int) -> Tensor:
    """Add the axis' length to negative indices, which GATHER does not take. In int32, so that nothing quantizes it."""
    require(indices.dtype is DType.INT32, f"its indices are {indices.dtype.value}")
    signs = builder.emit("MAXIMUM", [builder.emit("MINIMUM", [indices, builder.integers(0)]), builder.integers(-1)])
    return builder.emit("ADD", [indices, builder.emit("MUL", [signs, builder.integers(-length)])])


@converts("ScatterND")
def _scatter(builder: Builder, node: Node) -> View:
    """Pick each element from the data or the updates. PyTorch exports `x[a:b] = y` so."""
    x, updates, indices = builder.real(node, 0), builder.real(node, 2), node.constant(1)
    if node.attributes.get("reduction", "none") != "none":
        raise NodeError("it combines the updates with the data")
    depth = indices.shape[-1] if indices.ndim else 0
    lengths = np.array(x.shape[:depth])
    require(0 < depth <= x.rank and updates.shape == indices.shape[:-1] + x.shape[depth:], "its shapes do not match")
    require(((-lengths <= indices) & (indices < lengths)).all(), "an index is out of range for its axis")
    run, count = prod(x.shape[depth:]), prod(x.shape[:depth])
    places = np.arange(count).reshape(x.shape[:depth])
    places[tuple(indices.reshape(-1, depth).T)] = count + np.arange(indices.size // depth)
    both = join(builder, [one.reshaped((one.tensor.size // run, run)) for one in (x, updates)], 0)
    return pick(builder, both, 0, places.reshape(-1)).reshaped(x.shape)


@converts("Expand Tile")
def _repeat(builder: Builder, node: Node) -> View:
    x = builder.take(node)
    require(x.rank <= len(node.shape) and 0 not in node.shape, "its output is smaller than its input")
    x = x.reshaped((1,) * (len(node.shape) - x.rank) + x.shape)
    for axis, length in enumerate(node.shape):
        x = pick(builder, x, axis, np.arange(length) % x.shape[axis])
    return x


@converts("Pad")
def _pad(builder: Builder, node: Node) -> View:
    x, mode, pads = builder.take(node), node.attributes["mode"], node.integers(1)
    axes = [node.axis(axis) for axis in node.integers(3) or range(x.rank)]
    require(
        len(pads) == 2 * len(axes) and mode in ("constant", "reflect", "edge", "wrap"), "its pads or mode are wrong"
    )
    around = np.zeros((x.rank, 2), np.int64)
    around[axes] = np.reshape(pads, (2, -1)).T
    cropped = np.maximum(-around, 0)
    x = _cut(builder, x, cropped[:, 0].tolist(), (x.shape - cropped.sum(axis=1)).tolist(), [1] * x.rank)
    around += cropped
    if not around.any():
        return x
    if mode != "constant" and x.tensor.dtype not in (DType.FLOAT32, DType.INT8):
        raise NodeError(f"it pads {node.input(0).dtype.name} in the mode {mode}", "let the model cast to float32 first")
    if mode != "constant" and (mode != "reflect" or (around.max(axis=1) >= x.shape).any()):
        for axis, length in enumerate(x.shape):
            x = pick(builder, x, axis, np.pad(np.arange(length), around[axis], mode))
        return x
    if mode == "reflect" and max(np.array(x.shape)[around.any(axis=1)]) > _MIRRORED_MOST:
        for axis, (before, after) in enumerate(around):
            places = np.pad(np.arange(x.shape[axis]), (before, after), mode)
            left = [pick(builder, x, axis, places[:before])] if before else []
            right = [pick(builder, x, axis, places[-after:])] if after else []
            x = join(builder, [*left, x, *right], axis)
        return x
    layout = best_layout([x])
    widths: list[Any] = [(0, 0) if axis is None else around[axis] for axis in layout]
    pairs = builder.integers(widths)
    inputs = [builder.arranged(x, layout), pairs]
    if mode == "reflect":
        return View.of(builder.emit("MIRROR_PAD", inputs, MirrorOptions()), layout)
    fill, grid = node.scalar(2, 0) - 128 * (node.input(0).dtype == np.uint8), x.tensor.quantization
    if fill == (grid.zero_point if grid and x.tensor.dtype is DType.INT8 else 0):
        return View.of(builder.emit("PAD", inputs), layout)
    return View.of(builder.emit("PADV2", [*inputs, builder.constant([fill], x.tensor.dtype, grid)]), layout)


@converts("Resize")
def _resize(builder: Builder, node: Node) -> View:
    x, attributes = builder.take(node), node.attributes
    require(0 not in node.shape and x.rank == len(node.shape), "its output has no elements")
    if attributes.get("keep_aspect_ratio_policy", "stretch") != "stretch":
        raise NodeError("it keeps the aspect ratio", _INTERPOLATE)
    scales = np.divide(node.shape, x.shape, dtype=np.float32)
    if (given := node.optional(2)) and 0 not in given.shape:
        axes = [node.axis(axis) for axis in attributes.get("axes", range(x.rank))]
        require(given.shape == (len(axes),) and (node.constant(2) > 0).all(), "its scales are wrong")
        scales[axes] = node.constant(2)
    mode = attributes["coordinate_transformation_mode"]
    places = [_places(mode, *axis) for axis in zip(x.shape, node.shape, scales, strict=True)]
    if attributes["mode"] == "nearest":
        require(attributes["nearest_mode"] in _ROUNDINGS, "its nearest_mode is unknown")
        return _nearest(builder, x, [_ROUNDINGS[attributes["nearest_mode"]](axis) for axis in places])
    if attributes["mode"] != "linear" or (attributes.get("antialias") and scales.min() < 1):
        raise NodeError(f"it interpolates with {'antialiasing' if attributes['mode'] == 'linear' else 'cubics'}")
    return _linear(builder, x, places)


def _places(mode: str, given: int, asked: int, scale: np.float32) -> Array:
    """Return where each index of the output lies in the input."""
    indices, half = np.arange(asked, dtype=np.float32), np.float32(0.5)
    if mode in ("align_corners", "pytorch_half_pixel") and asked == 1:
        return indices
    if mode == "align_corners":
        places = indices * np.float32(given - 1) / np.float32(asked - 1)
    elif mode in ("half_pixel", "pytorch_half_pixel"):
        places = (indices + half) / scale - half
    elif mode == "asymmetric":
        places = indices / scale
    else:
        raise NodeError(f"its coordinates are {mode}", "use half_pixel, align_corners or asymmetric")
    return np.asarray(np.clip(places, 0, given - 1))


def _nearest(builder: Builder, x: View, indices: Sequence[Array]) -> View:
    shape = tuple(map(len, indices))
    is_repeated = all(
        np.array_equal(axis, np.arange(given).repeat(len(axis) // given))
        for axis, given in zip(indices, x.shape, strict=True)
    )
    if is_repeated and x.rank in (3, 4) and shape[:2] == x.shape[:2] and shape != x.shape:
        return _resized(builder, "RESIZE_NEAREST_NEIGHBOR", x, shape, ResizeOptions(half_pixel_centers=True))
    for axis, places in enumerate(indices):
        x = pick(builder, x, axis, places.astype(np.int32))
    return x


def _linear(builder: Builder, x: View, places: Sequence[Array]) -> View:
    """Find the options with which RESIZE_BILINEAR samples these places."""
    shape = tuple(map(len, places))
    for mode in ("half_pixel", "align_corners", "asymmetric"):
        ours = (
            _places(mode, given, asked, np.float32(asked / given)) for given, asked in zip(x.shape, shape, strict=True)
        )
        if x.rank in (3, 4) and all(np.allclose(*both, atol=1e-4) for both in zip(ours, places, strict=True)):
            options = ResizeOptions(mode == "align_corners", mode == "half_pixel")
            if shape[:2] == x.shape[:2]:
                return _resized(builder, "RESIZE_BILINEAR", x, shape, options)
            if x.rank == 4 and shape[::3] == x.shape[::3]:  # the file is channels last here
                found = _resized(
                    builder, "RESIZE_BILINEAR", builder.transposed(x, (0, 3, 1, 2)), (0, 0, *shape[1:3]), options
                )
                return builder.transposed(found, (0, 2, 3, 1))
    raise NodeError("it samples positions that RESIZE_BILINEAR cannot reproduce", _INTERPOLATE)


def _resized(builder: Builder, kind: str, x: View, shape: Sequence[int], options: ResizeOptions) -> View:
    layout = image_layout(x.rank)
    inputs = [builder.arranged(x, layout), builder.integers(laid_out(shape, layout)[1:3])]
    return View.of(builder.emit(kind, inputs, options), layout)
