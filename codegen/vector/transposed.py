"""Lower transposed convolutions.

Outputs whose row and column leave the same remainders by the strides are an ordinary convolution, and all of these see
the same windows. They are computed into scratch memory, one row of windows at a time, side by side as they stand in the
output, and copied from there row by row.
"""

from __future__ import annotations

import itertools
from dataclasses import replace
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.ir import ConvOptions
from gossamer.codegen.lower import Call
from gossamer.codegen.lower.weights import read_weights
from gossamer.codegen.vector.columns import LANES, column
from gossamer.codegen.vector.layers import Window, multiplied, place_of
from gossamer.codegen.vector.places import Ends, Layer, Place, Runs, Sized


def lower_transposed(call: Call, ends: Ends) -> Sized:
    """Write the routines of TRANSPOSE_CONV, given the portable call. Raises NoKernelError."""

    def pair(name: str) -> tuple[int, int]:
        rows, columns = (call.parameters.fields[f"{name}{axis}"] for axis in ("rows", "columns"))
        assert isinstance(rows, int) and isinstance(columns, int)
        return rows, columns

    operator, source = call.operator, call.inputs[0]
    weights = read_weights(operator, 1, 3, axis=0, rank=4)
    outputs, *taps, channels = weights.values.shape
    stride, pad, size = pair("stride_"), pair("pad_"), pair("out_")
    reach = [-(-count // step) for count, step in zip(taps, stride, strict=True)]
    first = [before // step for before, step in zip(pad, stride, strict=True)]
    last = [(count - 1 + before) // step for count, before, step in zip(size, pad, stride, strict=True)]
    places = np.indices((*reach, channels)).reshape(3, -1).T.astype(np.int64)
    window = Window(
        operator,
        source,
        places,
        weights=weights,
        rows=np.zeros((outputs, len(places)), np.int8),
        activation=operator.options_as(ConvOptions).activation,
        images=source.shape[0],
        size=pair("window."),
        pixel=channels,
        out=(last[0] - first[0] + 1, last[1] - first[1] + 1),
        pad=(reach[0] - 1 - first[0], reach[1] - 1 - first[1]),
        around=source.zero_point,
    )
    place = place_of(window, ends.source_aligned)
    pixel = stride[1] * outputs
    row = window.out[1] * pixel
    found: list[Layer] = []
    for a, b in itertools.product(*map(range, stride)):
        mine = _phase(window, place, weights.values, (a, b), stride)
        layer = multiplied(*mine, outputs % LANES == 0, pixel)
        place_out = a * row + b * outputs
        parts = [replace(one, fields={**one.fields, "out": one.fields["out"] + place_out}) for one in layer.parts]
        found.append(replace(layer, parts=parts))
    runs = Runs(stride[0] * row, size[1] * outputs, row, stride[0], pad[1] % stride[1] * outputs, pad[0] % stride[0])
    return Layer(
        window,
        place,
        [part for layer in found for part in layer.parts],
        found[0].gather,
        max(layer.unpacked for layer in found),
        runs,
        by_row=True,
    )


def _phase(
    window: Window, place: Place, values: NDArray[Any], remainders: tuple[int, int], stride: tuple[int, int]
) -> tuple[Window, Place]:
    """Give the outputs with these remainders their weights; the last tap of a window is the first of the file's."""
    row, column_, channel = window.places.T
    reach = row.max() + 1, column_.max() + 1
    taps = [a + (n - 1 - at) * s for a, n, at, s in zip(remainders, reach, (row, column_), stride, strict=True)]
    exists = (taps[0] < values.shape[1]) & (taps[1] < values.shape[2])
    rows = np.where(exists, values[:, taps[0] * exists, taps[1] * exists, channel], 0)
    if place.gathers or exists.all() or not exists.any():
        return replace(window, rows=rows), place
    places = window.places[exists]
    offsets = places[:, 0] * place.row_bytes + places[:, 1] * window.pixel + places[:, 2]
    return replace(window, rows=rows[:, exists], places=places), replace(place, column=column(offsets, aligned=True))
