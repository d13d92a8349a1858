"""Relate inputs and outputs that are channels last in the C code to a file that has them channels first.

The mark is part of the tensor's name, so it shows in the header and survives in a rewritten .tflite file.
"""

from __future__ import annotations

from typing import Final

import numpy as np

from gossamer.codegen.ir import Array, ModelError, Tensor, shape_text

_MARK: Final = " (channels last)"
_NAME_MOST: Final = 32  # characters before the mark; the header cuts longer names


def marked(name: str) -> str:
    """Return the name of an input or output whose axis 1 has become its last."""
    return name[-_NAME_MOST:] + _MARK


def unmarked(name: str) -> str:
    """Return a tensor's name as the model's file has it."""
    return name.removesuffix(_MARK)


def is_channels_last(tensor: Tensor) -> bool:
    """Tell whether a reader has moved axis 1 of an input or output to the end."""
    return tensor.name.endswith(_MARK) and len(tensor.shape) > 2


def file_shape(tensor: Tensor) -> tuple[int, ...]:
    """Return the shape of an input or output in the model's file."""
    shape = tensor.shape
    return (shape[0], shape[-1], *shape[1:-1]) if is_channels_last(tensor) else shape


def to_file_layout(values: Array, tensor: Tensor) -> Array:
    """Arrange the values of an input or output of the C code as the model's file has them."""
    values = values.reshape(tensor.shape)
    return np.moveaxis(values, -1, 1).copy() if is_channels_last(tensor) else values


def from_file_layout(values: Array, tensor: Tensor) -> Array:
    """Arrange the values of an input or output of the model's file as the C code has them."""
    values = values.reshape(file_shape(tensor))
    return np.moveaxis(values, 1, -1).copy() if is_channels_last(tensor) else values


def arranged_samples(samples: Array, tensor: Tensor) -> Array:
    """Return samples [n, ...] of the tensor's size as [n, *tensor.shape].

    They are in the file's layout, unless their shape fits only the layout of the C code.
    """
    given, ours, theirs = (_long_axes(shape) for shape in (samples.shape[1:], tensor.shape, file_shape(tensor)))
    if not is_channels_last(tensor) or given == ours != theirs:
        return samples.reshape(-1, *tensor.shape)
    return np.moveaxis(samples.reshape(-1, *file_shape(tensor)), 2, -1)


def check_axes(samples: Array, tensor: Tensor, name: str, where: str) -> None:
    """Refuse samples [n, ...] that have the tensor's axes in an order that no layout has. Raises ModelError."""
    given, ours, theirs = (_long_axes(shape) for shape in (samples.shape[1:], tensor.shape, file_shape(tensor)))
    if sorted(given) == sorted(ours) and given not in (ours, theirs):
        what = f"{name} is {shape_text(samples.shape)}, but the model takes {shape_text(file_shape(tensor))}"
        raise ModelError(what, where, "put the axes in the model's order with numpy.transpose")


def _long_axes(shape: tuple[int, ...]) -> list[int]:
    return [length for length in shape if length != 1]
