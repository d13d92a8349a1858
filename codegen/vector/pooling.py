"""Lower pools, and means over neighbouring pixels, to routines for the vector unit."""

from __future__ import annotations

import itertools
from dataclasses import dataclass, replace
from typing import Final

import numpy as np

from gossamer.codegen.lower import Call, Struct, Table
from gossamer.codegen.lower.fixedpoint import split_multiplier
from gossamer.codegen.lower.requantize import Channels, Ints
from gossamer.codegen.vector import depthwise, lanes, pool
from gossamer.codegen.vector.assembly import NoKernelError
from gossamer.codegen.vector.columns import LANES, column
from gossamer.codegen.vector.pixels import Steps
from gossamer.codegen.vector.places import Ends, Layer, Place, Runs, Sized, View, part, round_up, row_of, runs_of

_PAIRED_MOST: Final = 64  # taps of 8 channels of two pixels, whose loads are written one by one
_TAPS_MOST: Final = 4096
_ONES: Final = b"\1" * LANES


def _pair(call: Call, name: str) -> tuple[int, int]:
    return call.parameters.number(f"{name}_rows"), call.parameters.number(f"{name}_columns")


def _view(call: Call, around: int) -> View:
    """Read the parameters of a portable pool. Raises NoKernelError."""
    return View(
        call.operator,
        call.inputs[0],
        _places(*_pair(call, "window")),
        call.parameters.number("images"),
        _pair(call, "in"),
        call.parameters.number("channels"),
        _pair(call, "out"),
        _pair(call, "stride"),
        _pair(call, "pad"),
        around,
    )


def _places(rows: int, columns: int) -> Ints:
    if rows * columns > _TAPS_MOST:
        raise NoKernelError(f"its window has more than {_TAPS_MOST:,} pixels")
    return np.array(list(itertools.product(range(rows), range(columns), [0])), np.int64)


@dataclass(frozen=True)
class _Reading:
    """Say how the routines of a pool step."""

    steps: Steps
    place: Place
    runs: Runs | None  # of outputs that do not fill vectors, or are the caller's


def _reading(w: View, ends: Ends, can_pair: bool) -> _Reading:
    half = w.pixel % LANES == LANES // 2 and w.out[1] > 1 and can_pair and len(w.places) <= _PAIRED_MOST
    fills = half or w.pixel % LANES == 0
    unit = LANES >> half if half or (fills and ends.source_aligned) else 1
    row_bytes, has_band = row_of(w, ends.source_aligned, unit)
    offsets = tuple((w.places[:, 0] * row_bytes + w.places[:, 1] * w.pixel).tolist())
    out, runs = w.pixel, None
    if not fills:
        out, runs = round_up(w.pixel), runs_of(w, w.pixel, ends.output_aligned)
    elif not ends.output_aligned:
        row = w.out[1] * out
        runs = Runs(row, row, row, 1)
    anywhere = not fills or not (half or has_band or ends.source_aligned)
    steps = Steps(offsets, out, w.out[1], w.stride[1] * w.pixel, w.stride[0] * row_bytes, half, anywhere)
    return _Reading(steps, Place(column(w.places[:1, 2]), row_bytes, has_band, False), runs)


def lower_greatest(call: Call, ends: Ends) -> Sized:
    """Write the routine of a max pool, given the portable call. Raises NoKernelError."""
    w = _view(call, -128)  # never the greatest
    found = _reading(w, ends, True)
    routine = pool.greatest(found.steps, call.parameters.number("least"), call.parameters.number("greatest"))
    parts = [
        Struct("gs_q8_vector_part_t", {"multiply": routine, "in": first, "out": first})
        for first in range(0, w.pixel, LANES >> found.steps.half)
    ]
    return Layer(w, found.place, parts, runs=found.runs)


def lower_average(call: Call, ends: Ends) -> Sized:
    """Write the routines of an average pool, given the portable call: one for each number of pixels in a window.

    Raises NoKernelError.
    """
    w = _view(call, 0)
    rows, columns = (_inside(call, w, axis) for axis in (0, 1))
    found = _reading(w, ends, len(columns) == 1)
    parts: list[Struct] = []
    for (row_count, from_row, to_row), (column_count, from_column, to_column) in itertools.product(rows, columns):
        group = _averages(row_count * column_count, call.parameters.number("least"), call.parameters.number("greatest"))
        steps = replace(found.steps, pixels=to_column - from_column)
        some = _parts(w, steps, group, from_column)
        if len(rows) > 1:
            some = [replace(one, fields={**one.fields, "from_row": from_row, "to_row": to_row}) for one in some]
        parts += some
    return Layer(w, found.place, parts, runs=found.runs, by_row=len(rows) * len(columns) > 1)


def _inside(call: Call, w: View, axis: int) -> list[tuple[int, int, int]]:
    """List how many rows or columns of windows are inside the image: (how many, of which window on, up to which)."""
    reach = _pair(call, "window")[axis]
    firsts = [number * w.stride[axis] - w.pad[axis] for number in range(w.out[axis])]
    counts = [min(first + reach, w.size[axis]) - max(first, 0) for first in firsts]
    found, begin = [], 0
    for count, alike in itertools.groupby(counts):
        end = begin + len(list(alike))
        found.append((count, begin, end))
        begin = end
    return found


def _averages(count: int, least: int, greatest: int) -> lanes.Group:
    """Find the constants with which sums of so many pixels are divided, halves away from 0. Raises NoKernelError."""
    outputs = np.arange(-127, 128)
    sums = outputs * count - count // 2 + np.where(outputs > 0, 0, 1 - count % 2)
    # A little more than the quotient takes halves away from 0 on both sides.
    multiplier, shift = split_multiplier((1 + 1 / (254 * count)) / count)
    return _group(_channel(count, multiplier, shift, 0, 0, (least, greatest)), sums[np.newaxis])


def _channel(count: int, multiplier: int, shift: int, bias: int, zero_point: int, ends: tuple[int, int]) -> Channels:
    """Describe what becomes of the sum of so many pixels."""
    one = [np.array([number], np.int64) for number in (multiplier, shift, bias, -128 * count, 127 * count)]
    return Channels(one[0], one[1], one[2], one[3], one[4], zero_point, *ends)


def _group(channel: Channels, least: Ints | None = None) -> lanes.Group:
    ones = np.ones((1, int(channel.high[0]) // 127), np.int64)
    try:
        return lanes.group(channel, ones, 1, least)
    except lanes.TooWideError:
        return lanes.group(channel, ones, 2, least)


def _parts(w: View, steps: Steps, group: lanes.Group, column: int = 0) -> list[Struct]:
    """Describe what adds up the windows from a column on, sixteen channels or eight at a time."""
    table = _ONES + group.starts if group.words == 1 else group.starts + _ONES
    weights = Table(np.frombuffer(table + group.constants, np.int8), "weights")
    routine = pool.average(steps, group.words, group.clamps)
    return [
        part(routine, weights, group.common, column * steps.pixel + first, column * steps.out + first)
        for first in range(0, w.pixel, LANES >> steps.half)
    ]


def summed_pixels(call: Call) -> tuple[int, int, int]:
    """Count the output pixels of a mean or a sum, the input pixels of each, and the channels. Raises NoKernelError."""
    names = "kept", "kept_step", "count", "step"
    kept, kept_step, count, step = (call.parameters.numbers(f"axes.{name}") for name in names)
    run = call.parameters.number("axes.run")
    if kept[0] != 1 or count[0] != 1 or step[1] != run or kept_step[1] not in (0, count[1] * run):
        raise NoKernelError("the elements that it sums are not contiguous")
    return kept[1], count[1], run


def lower_mean(call: Call, ends: Ends) -> Sized:
    """Write the routine of a mean or a sum over neighbouring pixels, given the portable call. Raises NoKernelError."""
    outputs, count, run = summed_pixels(call)
    w = View(call.operator, call.inputs[0], _places(1, count), 1, (outputs, count), run, (outputs, 1))
    found = _reading(w, ends, False)
    multiplier, shift, offset, zero_point = (
        call.parameters.number(name) for name in ("multiplier", "shift", "offset", "zero_point")
    )
    channel = _channel(count, multiplier, shift, offset, zero_point, (-128, 127))
    try:
        parts = _parts(w, found.steps, _group(channel))
    except NoKernelError:  # outputs on both sides of the zero point: each rounds its own way
        channels = channel.part(np.zeros(LANES, np.int64))
        routine = depthwise.extracting(found.steps, channels, 1, pool.add_up)
        weights, formulas = Table(np.frombuffer(_ONES, np.int8), "weights"), depthwise.extracted(channels)
        parts = [part(routine, weights, formulas, first, first) for first in range(0, run, LANES)]
    return Layer(w, found.place, parts, runs=found.runs)
