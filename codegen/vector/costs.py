"""Estimate the cycles of a convolution per output pixel, so that its routines are chosen before any is written.

The constants are the lengths of the scheduled routines, in which nearly every instruction takes one cycle.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from gossamer.codegen.vector import packed
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.factors import SPILL_CYCLES, WIDE_CYCLES
from gossamer.codegen.vector.pixels import Steps
from gossamer.codegen.vector.places import Place

if TYPE_CHECKING:
    from gossamer.codegen.vector.layers import Window

_HELD: Final = 6  # vectors of a dot product that stay in registers, or two fewer where others stream
_OUTPUT_CYCLES, _CHANNEL_CYCLES, _PART_CYCLES = 10, 25, 80  # per output of ACCX, per channel of it, and per call
_BAND_CYCLES: Final = 4  # per vector that is copied into the band
_UNSPILLED_TERMS, _SPILL_TERMS = 160, 96  # typical for trained weights: terms without a spill, and between two
# The weights of 16 lanes are read for every pixel, so they must stay in the smallest data cache (32 KB).
_CACHED_BYTES: Final = 24 << 10
_LAST_RESORT: Final = 1e9


def lane_groups(w: Window, place: Place) -> list[range]:
    """Cut the outputs into runs of up to 16. Only reads at any address let a run span groups of the convolution."""
    size = len(w.rows) if place.anywhere else len(w.rows) // w.groups
    starts = ((group, first) for group in range(0, len(w.rows), size) for first in range(0, size, LANES))
    return [range(group + first, group + min(first + LANES, size)) for group, first in starts]


def _terms(w: Window, place: Place, lanes: int) -> int:
    """Count the multiplications of a run of outputs."""
    spanned = -(-lanes // (len(w.rows) // w.groups)) if place.anywhere else 1
    return len(w.places) * spanned


def in_lanes(w: Window, place: Place, steps: Steps) -> float:
    """Estimate a run of outputs that are computed in the lanes of QACC."""
    terms = _terms(w, place, steps.lanes)
    most = packed.SIXTEEN_BYTES if w.weights.bits == packed.BITS else _CACHED_BYTES
    if terms * LANES > most or w.out == (1, 1):  # a single pixel gains nothing for the larger tables
        return _LAST_RESORT
    spills = terms // _SPILL_TERMS if terms > _UNSPILLED_TERMS else 0
    return terms + steps.cycles + WIDE_CYCLES + SPILL_CYCLES * spills + _PART_CYCLES / math.prod(w.out)


def by_output(w: Window, place: Place) -> float:
    """Estimate one output that is computed as a dot product in ACCX."""
    if place.anywhere:
        return math.inf
    vectors = place.column.vectors
    streamed = vectors - _HELD + 2 if vectors > _HELD else 0
    overhead = _CHANNEL_CYCLES + _PART_CYCLES * w.groups / len(w.rows)
    return vectors + streamed + _OUTPUT_CYCLES + overhead / math.prod(w.out)


def _runs(w: Window, place: Place, unit: int) -> list[tuple[int, float, float]]:
    """Return for each run of outputs its length, its cycles in lanes, and its cycles as dot products."""
    offsets = place.column.offsets[: place.column.vectors]
    found = []
    for which in lane_groups(w, place):
        steps = Steps(offsets, 0, 0, 0, 0, False, place.anywhere, len(which), math.gcd(unit, which.start))
        found.append((len(which), in_lanes(w, place, steps), by_output(w, place) * len(which)))
    return found


def pixel(w: Window, place: Place, unit: int) -> float:
    """Estimate all outputs of a pixel, with the copies of its window; outputs begin at multiples of `unit`."""
    band = _BAND_CYCLES * w.stride[0] * place.row_bytes / LANES / w.out[1] if place.has_band else 0
    return band + w.groups * place.moves + sum(min(cycles) for _, *cycles in _runs(w, place, unit))


def weight_bytes(w: Window, place: Place, unit: int) -> int:
    """Count the bytes of a layer's weights, as its routines want them."""
    return LANES * sum(
        _terms(w, place, count) if lanes < products else count * place.column.vectors
        for count, lanes, products in _runs(w, place, unit)
    )
