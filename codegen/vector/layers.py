"""Lower convolutions and dense layers to routines for the vector unit."""

from __future__ import annotations

import contextlib
import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.ir import DenseOptions, Operator
from gossamer.codegen.lower import Table
from gossamer.codegen.lower.convolution import read_convolution
from gossamer.codegen.lower.requantize import Channels
from gossamer.codegen.lower.weights import Weights, read_weights
from gossamer.codegen.lower.windows import lead_bytes
from gossamer.codegen.vector import costs, depthwise, multiply, packed, sixteen
from gossamer.codegen.vector.assembly import NoKernelError, Routine
from gossamer.codegen.vector.columns import LANES, column
from gossamer.codegen.vector.pixels import Steps
from gossamer.codegen.vector.places import Ends, Layer, Place, Sized, View, part, row_of
from gossamer.codegen.vector.requantize import Method, channels_of, methods

_ABREAST: Final = (2, 3, 4, 8)
_ABREAST_BYTES: Final = 1280  # of weights, which each of these pixels has once more
_WORTH: Final = 0.9  # of the cycles, to be worth that flash


@dataclass(frozen=True, eq=False, kw_only=True)
class Window(View):
    """Describe a layer that multiplies; a dense one is of a single row, its columns the pixels."""

    weights: Weights
    rows: NDArray[Any]  # weights [outputs, terms]
    activation: Any
    groups: int = 1


def dense(operator: Operator) -> Window:
    """Describe FULLY_CONNECTED."""
    options = operator.options_as(DenseOptions)
    weights = read_weights(operator, 1, 2, axis=0, rank=2)
    source = operator.input(0)
    terms = weights.tensor.shape[1]
    columns = source.size // terms
    places = np.stack([np.zeros(terms), np.zeros(terms), np.arange(terms)], axis=1).astype(np.int64)
    size = (1, columns)
    return Window(
        operator,
        source,
        places,
        weights=weights,
        rows=weights.values,
        activation=options.activation,
        size=size,
        pixel=terms,
        out=size,
        around=source.zero_point,
    )


def convolution(operator: Operator) -> Window:
    """Describe CONV_2D, or DEPTHWISE_CONV_2D with its groups."""
    is_depthwise = operator.kind == "DEPTHWISE_CONV_2D"
    found = read_convolution(operator, axis=3 if is_depthwise else 0)
    values = found.weights.values
    if is_depthwise:
        values = values.transpose(3, 1, 2, 0)
    outputs, tap_rows, tap_columns, channels = values.shape
    grid = np.indices((tap_rows, tap_columns, channels)).reshape(3, -1).T
    places = grid * [found.rows.dilation, found.columns.dilation, 1]
    return Window(
        operator,
        found.source,
        places.astype(np.int64),
        weights=found.weights,
        rows=values.reshape(outputs, -1),
        activation=found.options.activation,
        groups=found.pixel // channels,
        images=found.images,
        size=(found.rows.size, found.columns.size),
        pixel=found.pixel,
        out=(found.rows.count, found.columns.count),
        stride=(found.rows.stride, found.columns.stride),
        pad=(found.rows.pad, found.columns.pad),
        around=found.source.zero_point,
    )


def lower(window: Window, ends: Ends) -> Sized:
    """Write the routines of a convolution or a dense layer, in the way that takes the fewest cycles.

    Raises NoKernelError.
    """
    w = _flat(window, ends)
    windows = [w]
    if w.groups == 1 and w.weights.bits != packed.BITS and (w.pixel % LANES or len(w.rows) % LANES):
        windows += [_abreast(w, count) for count in _ABREAST if w.out[1] % count == 0 and _is_small(w, count)]
    choices = []
    for each in windows:
        unit = _unit(len(each.rows), ends.output_aligned)
        for place in _places(each, ends.source_aligned):
            cycles = costs.pixel(each, place, unit) / each.abreast
            if each is w or costs.weight_bytes(each, place, unit) <= _ABREAST_BYTES:
                choices.append((cycles if each is w else cycles / _WORTH, each, place, unit))
    refusals = []
    for _, each, place, unit in sorted(choices, key=lambda choice: choice[0]):
        try:
            return _multiplied(each, place, unit, len(each.rows))
        except NoKernelError as refused:
            refusals.append(refused)
    raise refusals[0]


def _is_small(w: Window, count: int) -> bool:
    return w.rows.size * count <= _ABREAST_BYTES


def _unit(step: int, is_aligned: bool) -> int:
    """Return the alignment of addresses that are multiples of a step from the start of a tensor."""
    return math.gcd(step, LANES) if is_aligned else 1


def _abreast(w: Window, count: int) -> Window:
    """Make one pixel of some that follow each other: its window is all of theirs, its channels are theirs in turn.

    What their windows share is gathered once, and few channels come to fill a vector. No output moves.
    """
    moved = np.concatenate([w.places + np.array([0, number * w.stride[1], 0]) for number in range(count)])
    places, terms = np.unique(moved, axis=0, return_inverse=True)
    rows = np.zeros((count, len(w.rows), len(places)), w.rows.dtype)
    for own, seen in zip(rows, terms.reshape(count, -1), strict=True):
        own[:, seen] = w.rows
    out, stride = (w.out[0], w.out[1] // count), (w.stride[0], w.stride[1] * count)
    return replace(w, places=places, rows=rows.reshape(-1, len(places)), out=out, stride=stride, abreast=count)


def multiplied(w: Window, place: Place, has_room: bool, out_step: int = 0) -> Layer:
    """Write the routines for windows that are read in a certain way.

    `has_room`: sixteen outputs can be stored at once, at multiples of 16. `out_step` is from one pixel of the output
    to the next; 0 where it has no other channels. Raises NoKernelError.
    """
    return _multiplied(w, place, LANES if has_room else 1, out_step or len(w.rows))


def _multiplied(w: Window, place: Place, unit: int, out_step: int) -> Layer:
    """Give each 16 outputs to the lanes of QACC where that is faster, and the other outputs to ACCX."""
    own = len(w.rows) // w.abreast
    channels = channels_of(w.weights, w.rows[:own], w.source, w.operator.output, w.activation)
    channels = channels.part(np.arange(len(w.rows)) % own)
    steps = Steps(place.column.offsets, out_step, w.out[1], w.stride[1] * w.pixel, w.stride[0] * place.row_bytes)
    gather = None
    if place.gathers:
        gather = multiply.gather(steps.offsets, place.column.piece, steps.pixels, steps.pixel, steps.row)
        size = LANES * place.column.vectors
        steps = replace(steps, offsets=tuple(range(0, size, LANES)), pixel=size, row=size * steps.pixels)

    parts: list[_Part] = []
    left: list[int] = []
    for which in costs.lane_groups(w, place):
        mine = replace(steps, anywhere=place.anywhere, lanes=len(which), unit=math.gcd(unit, which.start))
        limit = costs.by_output(w, place) * len(which)
        try:
            found = _in_lanes(w, place, mine, channels, which) if costs.in_lanes(w, place, mine) < limit else None
        except NoKernelError:
            if place.anywhere:
                raise
            found = None
        if found and found[1] < limit:
            parts.append(found[0])
        else:
            left += which
    sixteens = len(parts)
    if left:
        parts += _one_by_one(w, place, steps, channels, np.array(left))
    parts.sort(key=lambda each: each.first)  # so that each group's windows are gathered once
    unpacked = max((each.weights.bytes for each in parts if isinstance(each.weights, packed.Packed)), default=0)
    return Layer(w, place, [part(*each) for each in parts], gather, unpacked, sixteens=sixteens)


class _Part(NamedTuple):
    """Hold the arguments of `places.part`."""

    routine: Routine
    weights: Table | packed.Packed
    channels: NDArray[Any]
    first: int
    out: int


def _first_input(w: Window, output: int) -> int:
    """Return the first input channel that an output sees."""
    return output // (len(w.rows) // w.groups) * (w.pixel // w.groups)


def _in_lanes(w: Window, place: Place, steps: Steps, channels: Channels, which: range) -> tuple[_Part, int]:
    """Write the part of up to 16 outputs; returns also its cycles per pixel. Raises NoKernelError."""
    first, rows, found = _first_input(w, which.start), w.rows[which], place.column
    if place.anywhere:  # the lanes may belong to different groups, and terms that none of them uses are left out
        own = np.array([_bytes_of(w, place.row_bytes) + _first_input(w, output) - first for output in which])
        is_used = rows != 0
        is_used[0, 0] = True
        used, terms = np.unique(own[is_used], return_inverse=True)
        merged = np.zeros((len(rows), len(used)), rows.dtype)
        merged[is_used.nonzero()[0], terms] = rows[is_used]
        rows, found = merged, column(used)
        steps = replace(steps, offsets=found.offsets)
    group = sixteen.group(steps, found, channels.part(np.array(which)), rows)
    weights = group.stored(w.weights.bits == packed.BITS)
    return _Part(group.routine, weights, group.common, first, which.start), group.cycles


def _one_by_one(w: Window, place: Place, steps: Steps, channels: Channels, which: NDArray[np.int64]) -> list[_Part]:
    """Write the parts that compute some outputs as dot products. Raises NoKernelError."""
    how, others, exact = methods(channels.part(which))
    size = LANES * place.column.vectors
    weights = place.column.weights(w.rows[which]).reshape(-1)
    parts = []

    def add(method: Method, at: int, table: NDArray[np.int32]) -> None:
        """Let one routine compute neighbouring channels of a group, from `which[at]` on."""
        is_packed = w.weights.bits == packed.BITS
        for piece in packed.pieces(len(table), size) if is_packed else (slice(0, len(table)),):
            count, begin, output = piece.stop - piece.start, (at + piece.start) * size, int(which[at + piece.start])
            if place.is_one(w):
                routine = multiply.by_output(place.column.vectors, method, count)
            else:
                routine = multiply.by_channel(
                    steps.offsets, method, count, steps.out, steps.pixels, steps.pixel, steps.row
                )
            mine = packed.pack(weights[begin:][: count * size]) if is_packed else Table(weights, "weights", begin)
            parts.append(_Part(routine, mine, table[piece], _first_input(w, output), output))

    begins = np.flatnonzero((np.diff(which, prepend=-2) > 1) | (which % (len(w.rows) // w.groups) == 0)).tolist()
    for begin, end in itertools.pairwise((*begins, len(which))):
        add(how, begin, how.table[begin:end])
    for number, at in enumerate(others.tolist()):  # once more, in the other way
        assert exact
        add(exact, at, exact.table[number : number + 1])
    return parts


def lower_depthwise(w: Window, ends: Ends) -> Sized:
    """Write the routines of a depthwise convolution. Raises NoKernelError."""
    if w.pixel > 1:
        with contextlib.suppress(NoKernelError):
            return _depthwise(w, ends)
    return lower(w, ends)


def _depthwise(w: Window, ends: Ends) -> Layer:
    """Give each lane a channel. With 8 channels or fewer, the lanes of a vector belong to several pixels."""
    half = w.pixel % LANES == LANES // 2 and w.out[1] > 1
    anywhere = w.pixel % LANES != 0 and not half
    width = LANES >> half
    row_bytes, has_band = row_of(w, ends.source_aligned, 1 if anywhere else width)
    count = 1
    if anywhere and w.stride[1] == 1:
        count = max((count for count in range(1, LANES // w.pixel + 1) if w.out[1] % count == 0), default=1)
    outputs = count * w.pixel
    offsets = tuple((w.places[:, 0] * row_bytes + w.places[:, 1] * w.pixel).tolist())
    steps = Steps(offsets, outputs, w.out[1] // count, w.stride[1] * outputs, w.stride[0] * row_bytes, half, anywhere)
    channels = channels_of(w.weights, w.rows, w.source, w.operator.output, w.activation)
    parts = []
    for first in range(0, outputs, width):
        which = np.arange(first, min(first + width, outputs)) % w.pixel
        mine = replace(steps, lanes=len(which) << half, unit=_unit(outputs, ends.output_aligned))
        group = depthwise.group(mine, channels.part(which), w.rows[which])
        parts.append(part(group.routine, group.stored(False), group.common, first, first))
    place = Place(
        column(w.places[:1, 2]), row_bytes, has_band, False, is_aligned=_has_aligned_rows(w, ends.source_aligned)
    )
    return Layer(w, place, parts, lead_bytes=lead_bytes(w.operator))


def _flat(w: Window, ends: Ends) -> Window:
    """Make one long row of a layer whose windows are single pixels."""
    sees_pixels = w.stride == (1, 1) and w.pad == (0, 0) and not w.places[:, :2].any()
    if not sees_pixels or not ends.source_aligned or ends.in_strips or w.pixel % LANES:
        return w
    pixels = w.images * w.size[0] * w.size[1]
    return replace(w, images=1, size=(1, pixels), out=(1, pixels))


def _bytes_of(w: Window, row_bytes: int) -> NDArray[np.int64]:
    """Return where each term is, in bytes from the window's first element."""
    places: NDArray[np.int64] = w.places[:, 0] * row_bytes + w.places[:, 1] * w.pixel + w.places[:, 2]
    return places


def _has_aligned_rows(w: Window, is_aligned: bool) -> bool:
    return is_aligned and w.size[1] * w.pixel % LANES == 0


def _places(w: Window, is_aligned: bool) -> Iterator[Place]:
    """List the ways to read windows: in place at multiples of 16, in place anywhere, or gathered into columns."""
    steps = (w.stride[1] * w.pixel * (w.out[1] > 1), w.pad[1] * w.pixel, w.pixel // w.groups * (w.groups > 1))
    has_aligned_rows = _has_aligned_rows(w, is_aligned)
    if not any(step % LANES for step in steps):
        row_bytes, has_band = row_of(w, is_aligned)
        yield Place(
            column(_bytes_of(w, row_bytes), aligned=True), row_bytes, has_band, False, is_aligned=has_aligned_rows
        )
    row_bytes, has_band = row_of(w, is_aligned, 1)
    places = _bytes_of(w, row_bytes)
    whole = Place(column(places), row_bytes, has_band, True, is_aligned=has_aligned_rows)
    yield from (whole, replace(whole, gathers=False, anywhere=True))
    for piece in (8, 4) if (whole.column.terms < 0).sum() >= LANES else ():  # smaller pieces can save a vector
        yield replace(whole, column=column(places, piece=piece))


def place_of(w: Window, is_aligned: bool) -> Place:
    """Choose how windows are read, of the ways that serve every routine."""
    places = [place for place in _places(w, is_aligned) if not place.anywhere]
    return min(places, key=lambda place: costs.pixel(w, place, _unit(len(w.rows), True)))
