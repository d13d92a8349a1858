"""Lower convolutions and dense layers of int16 activations and int8 weights: eight outputs in the lanes of QACC.

To gs_q8_vector an int16 image is one of twice as many bytes. The weights of a convolution stay bytes in flash, and are
widened into the scratch before a routine runs, or in registers where that does not pay.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.lower import Call, Table
from gossamer.codegen.vector import packed, scaling16
from gossamer.codegen.vector.assembly import Routine
from gossamer.codegen.vector.columns import Column, column
from gossamer.codegen.vector.pixels import Access, Steps, every_pixel
from gossamer.codegen.vector.places import Ends, Layer, Place, View, part, row_of
from gossamer.codegen.vector.pooling import summed_pixels
from gossamer.codegen.vector.scalars import InlineRoutine, factor_of, values_of
from gossamer.codegen.vector.scaling16 import LANES, Constants, Lane, Scaler
from gossamer.codegen.vector.schedule import fused

_BYTES: Final = 2  # of a value
_VECTOR: Final = _BYTES * LANES
_WIDENED_MOST: Final = 1536  # terms whose weights are widened into the scratch, 16 bytes each
_LOOPED_LEAST: Final = 24  # instructions that are worth the cycles to start a loop

_Block = list[str]
_Products = Callable[[Constants, str], list[_Block]]
"""Given the register that points to the weights, write what must come first, and return the instructions for each
vector of a window. These vectors are in q0 and q1 in turn, and q2 is lost between them."""


def lower(call: Call, ends: Ends) -> Layer:
    """Write the routines of a call of gs_q8_conv16. Raises NoKernelError."""
    number, view = call.parameters.number, _view(call, ends)
    groups, per_group = number("groups"), number("rows")
    rows = values_of(call, "weights").reshape(groups * per_group, -1)
    is_depthwise = groups > 1 and per_group == number("channels") == 1
    place = _place(view, ends, _VECTOR if is_depthwise or groups == 1 else _BYTES * number("channels"))
    pixel = view.stride[1] * view.pixel
    steps = Steps(place.column.offsets, _BYTES * len(rows), view.out[1], pixel, view.stride[0] * place.row_bytes)
    steps = replace(steps, anywhere=place.anywhere)
    if is_depthwise:
        steps = replace(steps, offsets=tuple(_offsets(view, place.row_bytes).tolist()))
    is_widened = not is_depthwise and math.prod(view.out) > 1 and rows.shape[1] <= _WIDENED_MOST

    lanes, parts, unpacked = _lanes(call, rows), [], 0
    size = len(rows) if is_depthwise else per_group
    for group, first in itertools.product(range(0, len(rows), size), range(0, size, LANES)):
        which = slice(group + first, group + min(first + LANES, size))
        own = np.zeros((rows.shape[1], LANES), np.int8)
        own[:, : which.stop - which.start] = rows[which].T
        products, weights = _depthwise(own) if is_depthwise else _across(place.column, own, is_widened)
        unit = math.gcd(_VECTOR, steps.out, _BYTES * which.start) if ends.output_aligned else 1
        mine = replace(steps, lanes=_BYTES * len(lanes[which]), unit=unit)
        routine, constants = _routine(mine, lanes[which], products, number("least"), number("greatest"))
        seen = which.start if is_depthwise else group // per_group * number("channels")
        parts.append(part(routine, weights, constants.view(np.int32), _BYTES * seen, _BYTES * which.start))
        unpacked = weights.bytes if isinstance(weights, packed.Packed) else 0
    return Layer(view, place, parts, unpacked=unpacked, unpack=_widen)


def lower_mean(call: Call, ends: Ends) -> Layer:
    """Write the routines of a mean or a sum over neighbouring pixels, given the portable call. Raises NoKernelError."""
    outputs, count, run = summed_pixels(call)
    places = np.array([(0, pixel, 0) for pixel in range(count)])
    view = View(call.operator, call.inputs[0], places, 1, (1, outputs * count), _BYTES * run, (1, outputs), (1, count))
    place = _place(view, ends, _VECTOR)
    steps = Steps(tuple(_offsets(view, 0).tolist()), view.pixel, outputs, count * view.pixel, place.row_bytes)
    offset, zero_point = map(call.parameters.number, ("offset", "zero_point"))
    lane = scaling16.rounded_twice(*factor_of(call), offset, (-count << 15, count << 15), zero_point)

    def add_up(constants: Constants, _: str) -> list[_Block]:
        ones = constants.load(1)
        return [[f"ee.vmulas.s16.qacc q{pixel % 2}, {ones}"] for pixel in range(count)]

    parts = []
    for first in range(0, view.pixel, _VECTOR):
        unit = math.gcd(_VECTOR, view.pixel) if ends.output_aligned else 1
        mine = replace(steps, anywhere=place.anywhere, lanes=min(_VECTOR, view.pixel - first), unit=unit)
        routine, constants = _routine(mine, [lane] * LANES, add_up, scaling16.LEAST, scaling16.GREATEST)
        parts.append(part(routine, Table(constants, "constants"), constants.view(np.int32), first, first))
    return Layer(view, place, parts)


def _view(call: Call, ends: Ends) -> View:
    """Describe the windows in bytes; those of single pixels make one long row."""
    number = call.parameters.number

    def pair(name: str) -> tuple[int, int]:
        return number(f"{name}_rows"), number(f"{name}_columns")

    terms = np.indices((*pair("tap"), number("channels"))).reshape(3, -1).T
    places: NDArray[np.int64] = terms * np.array([*pair("dilation"), _BYTES], np.int64)
    pixel = _BYTES * number("groups") * number("channels")
    view = View(call.operator, call.inputs[0], places, number("images"), pair("in"), pixel, pair("out"), pair("stride"))
    if pair("tap") != (1, 1) or view.stride != (1, 1) or view.size != view.out or ends.in_strips:
        return replace(view, pad=pair("pad"))
    row = (1, view.images * math.prod(view.size))
    return replace(view, images=1, size=row, out=row)


def _offsets(view: View, row_bytes: int) -> NDArray[np.int64]:
    offsets: NDArray[np.int64] = view.places @ np.array([row_bytes, view.pixel, 1])
    return offsets


def _place(view: View, ends: Ends, group_bytes: int) -> Place:
    """Read the windows at multiples of 16 where they lie so without a further copy, and else at any address."""
    row_bytes, has_band = row_of(view, ends.source_aligned, 1)
    is_aligned = not (view.pixel % _VECTOR or group_bytes % _VECTOR) and (has_band or ends.source_aligned)
    has_aligned_rows = ends.source_aligned and view.size[1] * view.pixel % _VECTOR == 0
    found = column(_offsets(view, row_bytes), aligned=is_aligned)
    return Place(found, row_bytes, has_band, False, not is_aligned, has_aligned_rows)


def _lanes(call: Call, rows: NDArray[Any]) -> list[Lane]:
    """Describe the requantization of every output. Raises NoKernelError."""
    describe = scaling16.rounded_twice if call.parameters.number("narrow") else scaling16.rounded_once
    reaches = (np.abs(rows).sum(axis=1) << 15).tolist()
    numbers = [values_of(call, name).tolist() for name in ("multipliers", "shifts", "bias")]
    return [
        describe(multiplier, shift, bias, (-reach, reach))
        for multiplier, shift, bias, reach in zip(*numbers, reaches, strict=True)
    ]


def _routine(
    steps: Steps, lanes: Sequence[Lane], products: _Products, least: int, greatest: int
) -> tuple[Routine, NDArray[np.int8]]:
    """Return the routine of up to eight outputs, and its constants.

    gs_q8_vector_multiply_fn: a2 weights, a3 constants, a4 in, a5 out, a6 rows.
    """
    r = InlineRoutine("gs_q8_vector_multiply_fn")
    constants = Constants(r)
    scaler = Scaler(constants, lanes)
    weights, spare = r.register(), r.register()
    access = Access(r, steps)

    def turn() -> None:
        begin = len(r.lines)
        r.ops(f"mov {constants.address}, a3", f"mov {weights}, a2")
        scaler.start()
        _fold(r, _blocks(r, access, products(constants, weights)), spare)
        scaler.finish(least, greatest)
        access.store(scaling16.RESULT, spare)
        r.lines[begin:] = fused(r.lines[begin:])

    every_pixel(r, steps, turn)
    return r, constants.table


def _blocks(r: Routine, access: Access, products: Sequence[_Block]) -> list[_Block]:
    """Write the load of the first vector, and put that of each other one ahead of the previous one's products."""
    first, *others = access.taps
    access.load("q0", first, "q2")
    blocks = []
    for number, tap in enumerate(others):
        begin = len(r.lines)
        access.load(f"q{(number + 1) % 2}", tap, "q2")
        blocks.append([*map(str.strip, r.lines[begin:]), *products[number]])
        del r.lines[begin:]
    return [*blocks, products[-1]]


def _fold(r: Routine, blocks: Sequence[_Block], counter: str) -> None:
    """Write blocks, with a loop wherever a pair of them repeats."""
    at = 0
    while at < len(blocks):
        pair, count = blocks[at : at + 2], 1
        while blocks[at + 2 * count : at + 2 * count + 2] == pair:
            count += 1
        if (count - 1) * sum(map(len, pair)) < _LOOPED_LEAST:
            r.ops(*blocks[at])
            at += 1
            continue
        r.load(counter, count)
        with r.loop(counter):
            r.ops(*itertools.chain(*pair))
        at += 2 * count


def _depthwise(weights: NDArray[np.int8]) -> tuple[_Products, Table]:
    """Multiply lane by lane, with weights [taps, 8]; they are few, and are stored as int16."""

    def products(constants: Constants, address: str) -> list[_Block]:
        loads = [f"ee.vld.128.ip q{6 + tap % 2}, {address}, {_VECTOR}" for tap in range(len(weights))]
        constants.routine.ops(loads[0])
        return [
            [*loads[tap + 1 : tap + 2], f"ee.vmulas.s16.qacc q{tap % 2}, q{6 + tap % 2}"] for tap in range(len(weights))
        ]

    return products, Table(weights.astype("<i2").view(np.int8).reshape(-1), "weights")


def _across(window: Column, weights: NDArray[np.int8], is_widened: bool) -> tuple[_Products, Table | packed.Packed]:
    """Multiply each input with the weights of all lanes, [terms, 8]."""
    vectors = window.terms[:, ::_BYTES]
    used = [np.flatnonzero(vector >= 0).tolist() for vector in vectors]
    if is_widened:
        table = _in_pairs(weights[vectors[vectors >= 0]])
        return partial(_from_words, used), packed.Packed(Table(table, "weights"), 0, 2 * table.size, 0)
    table = np.concatenate([_in_pairs(weights[vector[vector >= 0]]) for vector in vectors])
    return partial(_from_bytes, used), Table(table, "weights")


def _in_pairs(weights: NDArray[np.int8]) -> NDArray[np.int8]:
    """Put the weights of two terms into each vector, the first one's into the upper bytes of its lanes."""
    even = np.concatenate([weights, np.zeros((len(weights) % 2, LANES), np.int8)])
    return even.reshape(-1, 2, LANES)[:, ::-1].transpose(0, 2, 1).reshape(-1)


def _from_words(used: Sequence[Sequence[int]], constants: Constants, address: str) -> list[_Block]:
    """Multiply with widened weights, each of which is loaded two multiplications ahead."""
    count, numbers = sum(map(len, used)), itertools.count()
    constants.routine.ops(*(f"ee.vld.128.ip q{6 + term}, {address}, {_VECTOR}" for term in range(min(2, count))))

    def multiply(vector: int, lane: int, term: int) -> str:
        factors = f"q{6 + term % 2}, q{vector % 2}, {lane}"
        if term + 2 >= count:
            return f"ee.vsmulas.s16.qacc {factors}"
        return f"ee.vsmulas.s16.qacc.ld.incp q{6 + term % 2}, {address}, {factors}"

    return [[multiply(vector, lane, next(numbers)) for lane in lanes] for vector, lanes in enumerate(used)]


def _from_bytes(used: Sequence[Sequence[int]], constants: Constants, address: str) -> list[_Block]:
    """Widen the weights of two terms at a time, and multiply with them."""
    constants.load(1, "q3")
    constants.routine.op("ee.vld.128.ip", "q6", address, _VECTOR)
    blocks: list[_Block] = []
    for vector, lanes in enumerate(used):
        blocks.append([])
        for at in range(0, len(lanes), 2):
            blocks[-1] += _widened(address if vector + 1 < len(used) or at + 2 < len(lanes) else "")
            pair = zip(("q5", "q4"), lanes[at : at + 2], strict=False)
            blocks[-1] += [f"ee.vsmulas.s16.qacc {weights}, q{vector % 2}, {lane}" for weights, lane in pair]
    return blocks


def _widened(address: str) -> _Block:
    """Widen the upper bytes of q6 into q5 and the lower ones into q4, and load the next q6 if there is an address.

    SAR is 8, and q3 holds ones.
    """
    upper = f"ee.vmul.s16.ld.incp q6, {address}, q5, q6, q3" if address else "ee.vmul.s16 q5, q6, q3"
    return ["ee.vsl.32 q4, q6", upper, "ee.vmul.s16 q4, q4, q3"]


def _widen() -> Routine:
    """Turn a4 vectors from a3 on, as `_in_pairs` has them, into twice as many from a2 on."""
    r = Routine("gs_q8_vector_unpack_fn")
    stores = [f"ee.vst.128.ip {vector}, a2, {_VECTOR}" for vector in ("q5", "q4")]
    r.ops("movi a5, 1", "s8i a5, a1, 0", "ee.vldbc.8 q3, a1", "ee.zero.q q4", "ee.vzip.8 q3, q4", "ssai 8")
    r.ops(f"ee.vld.128.ip q6, a3, {_VECTOR}", "addi a4, a4, -1")
    with r.loop("a4"):
        r.ops(*_widened("a3"), *stores)
    r.ops(*_widened(""), *stores)
    return r
