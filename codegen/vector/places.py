"""Say where a layer's windows and outputs are, and make its call."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.ir import DType, Operator, Tensor
from gossamer.codegen.lower import Call, Struct, Table
from gossamer.codegen.lower.calls import Field
from gossamer.codegen.vector import packed
from gossamer.codegen.vector.assembly import Routine, copy, copy_rows, fill, narrow
from gossamer.codegen.vector.columns import LANES, Column
from gossamer.codegen.vector.scalars import inlined

_SLACK: Final = 2 * LANES  # what routines read behind a band
_CACHED_BYTES: Final = 16 << 10  # half of the smallest data cache
_LARGE_BYTES: Final = 64 << 10  # of a layer's input and output; the largest data cache


@dataclass(frozen=True, eq=False)
class View:
    """Say which windows of its input a layer's outputs see."""

    operator: Operator
    source: Tensor
    places: NDArray[np.int64]  # [terms, 3]: row, column and channel of each term
    images: int = 1
    size: tuple[int, int] = (1, 1)  # of the image: rows, columns
    pixel: int = 1
    out: tuple[int, int] = (1, 1)
    stride: tuple[int, int] = (1, 1)
    pad: tuple[int, int] = (0, 0)
    around: int = 0  # what lies there
    abreast: int = 1  # pixels of the operator's output that count as one

    @property
    def out_row_bytes(self) -> int:
        """Count the bytes of one row of outputs."""
        output = self.operator.output
        return self.out[1] * self.abreast * output.shape[-1] * output.dtype.numpy.itemsize


Sized = Callable[[int], Call]
"""Make the call for a number of bytes of scratch, or the fewest with which it works."""


def round_up(number: int) -> int:
    """Return the next multiple of 16."""
    return -(-number // LANES) * LANES


@dataclass(frozen=True)
class Ends:
    """Tell whether a layer's tensors begin at multiples of 16; those in the caller's buffers begin anywhere."""

    source_aligned: bool
    output_aligned: bool
    in_strips: bool = False  # the layer is called for a few of its rows at a time


@dataclass(frozen=True)
class Place:
    """Say how windows are read: from the input or from a band of copied rows, in place or gathered into columns."""

    column: Column
    row_bytes: int  # from one row to the next, of the band if there is one
    has_band: bool
    gathers: bool
    anywhere: bool = False  # vectors are read in place at any address, which only the routines of 16 lanes can do
    is_aligned: bool = False  # every row of the input begins at a multiple of 16

    @property
    def moves(self) -> int:
        """Count the instructions that gather a window."""
        return (4 + 2 * (self.column.piece == 4)) * len(self.column.offsets) if self.gathers else 0

    def is_one(self, view: View) -> bool:
        """Tell whether there is a single pixel, whose vectors follow each other."""
        vectors = tuple(range(0, LANES * self.column.vectors, LANES))
        return view.out == (1, 1) and not self.gathers and self.column.offsets == vectors


@dataclass(frozen=True)
class Runs:
    """Describe outputs that are computed in scratch memory, and copied from there a run of bytes at a time."""

    row_bytes: int  # scratch that a row of pixels takes
    bytes: int
    step: int  # from one run to the next
    count: int  # of a row
    begin: int = 0  # bytes ahead of the first one
    skipped: int = 0  # the first runs of an image, which are none of the output's
    narrow: Routine | None = None  # copies them; else one after the other, which the caller's memory needs

    def fields(self, place: int, image_bytes: int) -> dict[str, Field]:
        """Return the members of gs_q8_vector_runs_t for rows that begin at a place in the scratch."""
        end = self.skipped + image_bytes // self.bytes
        fields: dict[str, Field] = {"place": place, "begin": self.begin, "bytes": self.bytes, "step": self.step}
        return fields | {"count": self.count, "first": self.skipped, "end": end, "narrow": self.narrow}


def runs_of(w: View, channels: int, is_aligned: bool) -> Runs:
    """Describe outputs whose pixels begin at multiples of 16 in the scratch; `is_aligned`: the output does, too."""
    pixel = round_up(channels)
    row = w.out[1] * pixel
    if pixel == channels:
        return Runs(row, row, row, 1)
    return Runs(row, channels, pixel, w.out[1], narrow=narrow(channels) if is_aligned else None)


def part(routine: Routine, weights: Table | packed.Packed, channels: NDArray[Any], first: int, out: int) -> Struct:
    """Describe what one routine computes, from the first of its input channels and to the first of its outputs."""
    fields: dict[str, Field] = {
        "multiply": routine,
        "weights": weights if isinstance(weights, Table) else weights.table,
        "channels": Table(channels, "channels"),
        "in": first,
        "out": out,
    }
    if isinstance(weights, packed.Packed):
        fields |= {"ahead": weights.ahead, "packed": weights.weights, "behind": weights.behind}
    return Struct("gs_q8_vector_part_t", fields)


@dataclass(frozen=True, eq=False)
class Layer:
    """Hold a layer's routines; calling it makes the call for a limit of scratch."""

    view: View
    place: Place
    parts: list[Struct]
    gather: Routine | None = None
    unpacked: int = 0  # bytes that weights take
    runs: Runs | None = None
    by_row: bool = False  # one row at a time
    sixteens: int = 0  # parts that multiply for sixteen outputs at once
    lead_bytes: int | None = None  # as in Call
    strip_rows: int = 0  # the most output rows of a call, if it runs in strips
    unpack: Callable[[], Routine] = packed.unpack  # writes the routine that doubles the weights' bytes

    @property
    def _cached_rows(self) -> int:
        """Return how many output rows may be computed at a time.

        Every part passes over these rows. Large tensors may be in PSRAM, so their rows must stay in the data cache from
        one part to the next. That does not apply to layers with many weights, which would be read again for each block.
        """
        w = self.view
        row_bytes = w.stride[0] * w.size[1] * w.pixel + w.out_row_bytes
        weight_bytes = sum(table.values.nbytes for each in self.parts for table in each.tables())
        if len(self.parts) == 1 or row_bytes * w.out[0] <= _LARGE_BYTES or weight_bytes > _CACHED_BYTES // 2:
            return w.out[0]
        return max(1, _CACHED_BYTES // row_bytes)

    def __call__(self, scratch_limit: int) -> Call:
        """Say where the input is, and how many rows are computed at a time."""
        w, place, runs, unpacked = self.view, self.place, self.runs, self.unpacked
        reach = int(w.places[:, 0].max()) + 1
        column_bytes = LANES * place.column.vectors * w.out[1] if place.gathers else 0
        band_row = place.row_bytes if place.has_band else 0
        run_bytes = runs.row_bytes if runs else 0
        past = _SLACK + (0 if place.is_one(w) else w.stride[1] * w.pixel)  # routines load ahead
        rows = min(w.out[0], self.strip_rows or w.out[0])
        block = most = 1 if self.by_row else min(rows, self.strip_rows or self._cached_rows)
        if block > 1 and (band_row or column_bytes or run_bytes):
            fixed = (reach - w.stride[0]) * band_row + 2 * past + unpacked
            block = (scratch_limit - fixed) // (w.stride[0] * band_row + column_bytes + run_bytes)
            block = max(1, min(most, block))
            block = -(-rows // -(-rows // block))  # blocks of one size, or nearly
        band_bytes = round_up(((block - 1) * w.stride[0] + reach) * band_row + past) if band_row else 0
        columns = block * column_bytes + _SLACK if place.gathers else 0
        left = round_up(w.pad[1] * w.pixel)
        results = round_up(band_bytes + columns + unpacked)
        fields: dict[str, Field] = {
            "parts": self.parts,
            "part_count": len(self.parts),
            "gather": self.gather,
            "copy": copy() if band_row or unpacked else None,
            "fill": fill() if band_row else None,
            "copy_rows": copy_rows(w.size[1] * w.pixel, band_row) if band_row and place.is_aligned else None,
            "is_direct": int(not (self.gather or unpacked or any(one.fields.get("to_row") for one in self.parts))),
            "images": w.images,
            "rows": w.size[0],
            "row_bytes": w.size[1] * w.pixel,
            "out_rows": w.out[0],
            "out_row_bytes": w.out_row_bytes,
            "stride_rows": w.stride[0],
            "reach_rows": reach,
            "pad_rows": w.pad[0],
            "block_rows": block,
            "band_row_bytes": band_row,
            "band_left": left,
            "band_first": left - w.pad[1] * w.pixel,
            "band_bytes": band_bytes,
            "zero_point": w.around,
            "unpack": self.unpack() if unpacked else None,
            "unpacked": band_bytes + columns,
            "runs": [Struct("gs_q8_vector_runs_t", runs.fields(results, w.operator.output.size // w.images))]
            if runs
            else None,
        }
        is_wide = w.source.dtype is DType.INT16
        if is_wide:
            fields |= {name: inlined(field) for name, field in fields.items() if isinstance(field, Routine)}
        return Call(
            w.operator,
            "gs_q8_vector16" if is_wide else "gs_q8_vector",
            Struct("gs_q8_vector_t", fields),
            (w.source,),
            (w.operator.output,),
            max(LANES, results + block * run_bytes if runs else band_bytes + columns + unpacked),
            reads_past=0 if band_row else _SLACK + max(0, w.stride[1] - int(w.places[:, 1].max()) - 1) * w.pixel,
            lead_bytes=self.lead_bytes,
        )


def row_of(w: View, is_aligned: bool, unit: int = LANES) -> tuple[int, bool]:
    """Return the bytes from one row to the next, and whether rows are copied into a band.

    Rows are read in place where nothing lies around them, if they begin at multiples of a unit.
    """
    rows, columns = int(w.places[:, 0].max()), int(w.places[:, 1].max())
    is_padded = any(w.pad) or (w.out[1] - 1) * w.stride[1] + columns >= w.size[1]
    is_padded |= (w.out[0] - 1) * w.stride[0] + rows >= w.size[0]
    in_place = w.size[1] * w.pixel
    if not is_padded and (unit == 1 or (is_aligned and (in_place % unit == 0 or w.images * w.size[0] == 1))):
        return in_place, False
    right = (w.out[1] - 1) * w.stride[1] + columns + 1 - w.pad[1]  # columns that windows see
    return round_up(w.pad[1] * w.pixel) + round_up(max(right, w.size[1]) * w.pixel), True
