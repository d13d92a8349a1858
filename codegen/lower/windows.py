"""Place the windows of an operator along rows or columns."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from gossamer.codegen.ir import ConvOptions, Operator, OperatorError, Padding, PoolOptions
from gossamer.codegen.lower.calls import Field

SIDE_MAX: Final = (1 << 15) - 1  # of images and windows, so that positions fit int32 with much to spare
_ALIGN: Final = 16  # of tensors in the arena


@dataclass(frozen=True)
class Windows:
    """Windows along one axis of `size` elements."""

    size: int
    taps: int
    stride: int
    dilation: int
    same: bool  # padding SAME; otherwise VALID
    padding: tuple[int, int] | None = None  # elements before and after the axis, instead of what `same` says

    @property
    def reach(self) -> int:
        """Count the elements from the first tap to the last."""
        return (self.taps - 1) * self.dilation + 1

    @property
    def count(self) -> int:
        """Count the windows; at most 0 where none fits."""
        if self.padding is not None:
            return (self.size + sum(self.padding) - self.reach) // self.stride + 1
        return -(-(self.size if self.same else self.size - self.reach + 1) // self.stride)

    @property
    def pad(self) -> int:
        """Count the elements that the first window reads before the axis: the smaller half of those on both sides."""
        if self.padding is not None:
            return self.padding[0]
        return max(0, (self.count - 1) * self.stride + self.reach - self.size) // 2

    @property
    def pad_after(self) -> int:
        """Count the elements that the last window reads behind the axis."""
        return max(0, (self.count - 1) * self.stride + self.reach - self.size - self.pad)


def place_windows(options: ConvOptions | PoolOptions, sizes: Sequence[int], taps: Sequence[int]) -> list[Windows]:
    """Place windows along the rows and the columns of an image."""
    dilation = options.dilation if isinstance(options, ConvOptions) else (1, 1)
    same, sides = options.padding is Padding.SAME, (options.row_padding, options.column_padding)
    return [
        Windows(sizes[axis], taps[axis], options.stride[axis], dilation[axis], same, sides[axis]) for axis in (0, 1)
    ]


def windows_of(operator: Operator) -> list[Windows]:
    """Place the windows of CONV_2D, DEPTHWISE_CONV_2D or a pool whose shapes have been checked."""
    options = operator.options
    assert isinstance(options, ConvOptions | PoolOptions)
    taps = options.window if isinstance(options, PoolOptions) else operator.input(1).shape[1:3]
    return place_windows(options, operator.input(0).shape[1:3], taps)


def lead_bytes(operator: Operator) -> int | None:
    """Return how far ahead of its input a depthwise layer's output must begin to overwrite only what has been used.

    The lead is whole pixels, so that a channel overwrites only itself: a kernel may take the channels in any order.
    """
    source, output = operator.input(0), operator.output
    if source.shape[::3] != (1, output.shape[3]):
        return None
    rows, _ = windows_of(operator)
    in_row, out_row = source.bytes // rows.size, output.bytes // rows.count
    lead = max((row + 1) * out_row - max(0, row * rows.stride - rows.pad) * in_row for row in range(rows.count))
    unit = math.lcm(_ALIGN, in_row // source.shape[2])
    return -(-lead // unit) * unit


def check_windows(operator: Operator, *along: Windows) -> None:
    """Refuse windows whose positions the kernels cannot count, or that are none. Raises OperatorError."""
    for windows in along:
        if min(windows.taps, windows.stride, windows.dilation, windows.size) < 1:
            raise OperatorError(
                operator,
                f"{windows.taps} taps, stride {windows.stride} and dilation {windows.dilation} along {windows.size}",
                "the file is damaged: convert the model again",
            )
        if max(windows.size, windows.reach, windows.stride) > SIDE_MAX:
            raise OperatorError(
                operator, f"a side of the image or of the window is longer than {SIDE_MAX:,}", "use a smaller image"
            )


def member_fields(along: Sequence[Windows], prefix: str, size: str) -> dict[str, Field]:
    """Return the members that place windows along rows and columns; `size` begins the name of the image's own."""
    fields: dict[str, Field] = {}
    for axis, windows in zip(("rows", "columns"), along, strict=True):
        fields |= {
            f"{prefix}{size}{axis}": windows.size,
            f"{prefix}out_{axis}": windows.count,
            f"{prefix}tap_{axis}": windows.taps,
            f"{prefix}stride_{axis}": windows.stride,
            f"{prefix}dilation_{axis}": windows.dilation,
            f"{prefix}pad_{axis}": windows.pad,
        }
    return fields
