"""Write the routines that compute up to 16 outputs per pixel, each in its own lane of QACC.

A convolution multiplies one input byte with the weights of all lanes. A depthwise layer multiplies a vector of inputs
with them. Either way one vector of weights streams from memory per multiplication.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.lower import Table
from gossamer.codegen.lower.requantize import Channels
from gossamer.codegen.vector import factors, packed
from gossamer.codegen.vector import outputs as output_stage
from gossamer.codegen.vector.assembly import Routine
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.pixels import Access, Steps, Tap, every_pixel
from gossamer.codegen.vector.schedule import fused

WHOLE: Final = (-1,)
"""The terms of a depthwise tap: its whole vector is one term."""

_UNROLLED: Final = 100  # multiplications, beyond which repeated input vectors are put into loops
_HELD: Final = ("q0", "q1")  # the first weights stay in these, unless spills need them

Terms = tuple[int, ...]  # the bytes of an input vector that are multiplied


@dataclass(frozen=True, eq=False)
class Group:
    """Hold the routine of up to 16 outputs and the two tables that it reads."""

    routine: Routine
    table: NDArray[np.int8]
    common: NDArray[np.int32]
    weights: slice  # the part of the table that holds only weights
    cycles: int  # per pixel

    def stored(self, is_packed: bool) -> Table | packed.Packed:
        """Return the table as it is stored; `is_packed` keeps weights of 4 bits in half the bytes."""
        if is_packed and self.weights.stop > self.weights.start:
            return packed.pack(self.table, self.weights.start, len(self.table) - self.weights.stop)
        return Table(self.table, "weights")


def group(steps: Steps, terms: Sequence[Terms], channels: Channels, weights: NDArray[Any]) -> Group:
    """Write a group whose input vectors are at `steps.offsets`; weights are [channels, terms] in the same order.

    Raises NoKernelError.
    """
    found = factors.fit(channels, weights, [len(each) for each in terms])
    ends = (channels.zero_point, channels.least, channels.greatest) if found.form.patches else (0, 0, 0)
    routine, order = _routine(steps, tuple(terms), found.form, ends)
    vectors = found.weights.T.astype(np.int8).tobytes()
    held = LANES * len(_held(found.form, weights.shape[1]))
    ahead = vectors[:held] + output_stage.starts_of(found)
    table = ahead + vectors[held:] + output_stage.constants_of(found, order, steps.stored_at)
    streamed = slice(len(ahead), len(ahead) + len(vectors) - held)
    cycles = steps.cycles + weights.shape[1] + found.cycles
    return Group(routine, np.frombuffer(table, np.int8), output_stage.common_of(found), streamed, cycles)


def _held(form: factors.Form, products: int) -> tuple[str, ...]:
    return () if form.spill_every else _HELD[:products]


@dataclass(frozen=True)
class _Vector:
    """Describe the code of one input vector. Equal descriptions give equal code, which a loop can repeat."""

    spills: bool  # before its products
    following: Tap | None  # the load of the next vector
    source: str
    # Per product: the byte, the register of its weights, and the register that later weights are loaded into, if any.
    products: tuple[tuple[int, str, str], ...]


@lru_cache(maxsize=64)
def _routine(
    steps: Steps, terms: tuple[Terms, ...], form: factors.Form, ends: tuple[int, int, int]
) -> tuple[Routine, list[output_stage.Constant]]:
    """gs_q8_vector_multiply_fn: a2 the group's table, a3 the common table, a4 in, a5 out, a6 rows."""
    r = Routine("gs_q8_vector_multiply_fn")
    count = sum(map(len, terms))
    held = _held(form, count)
    for vector in held:
        r.op("ee.vld.128.ip", vector, "a2", LANES)
    outputs = output_stage.Outputs(r, form, ends)
    access = Access(r, steps)
    first, *taps = access.taps
    # Weights are loaded two products ahead, into q6 and q7 in turn.
    weights = [*held, *(f"q{6 + number % 2}" for number in range(len(held), count))]
    ahead = iter(zip(weights, [*weights[2:], "", ""], strict=False))
    vectors = [
        _Vector(
            bool(form.spill_every and number and number % form.spill_every == 0),
            taps[number] if number < len(taps) else None,
            f"q{4 + number % 2}",
            tuple((byte, *next(ahead)) for byte in bytes_),
        )
        for number, bytes_ in enumerate(terms)
    ]

    def multiply(vector: _Vector) -> None:
        if vector.spills:
            outputs.spill()
        if vector.following:
            access.load("q5" if vector.source == "q4" else "q4", vector.following, "q3")
        for byte, weight, later in vector.products:
            if byte < 0:
                r.op("ee.vmulas.s8.qacc", vector.source, weight)
            else:
                r.op("ee.vsmulas.s8.qacc", weight, vector.source, byte)
            if later:
                r.op("ee.vld.128.ip", later, outputs.stream, LANES)

    def fuse_from(begin: int) -> None:
        r.lines[begin:] = fused(r.lines[begin:])

    def pixel() -> None:
        begin = len(r.lines)
        access.load("q4", first, "q3")
        outputs.start()
        for weight in weights[len(held) : 2]:
            r.op("ee.vld.128.ip", weight, outputs.stream, LANES)
        at = 0
        while at < len(vectors):
            pair, repeats = vectors[at : at + 2], 1
            while count > _UNROLLED and vectors[at + 2 * repeats : at + 2 * repeats + 2] == pair:
                repeats += 1
            if repeats == 1 or any(vector.spills for vector in pair):
                multiply(vectors[at])
                at += 1
                continue
            r.load(outputs.spare, repeats)
            with r.loop(outputs.spare):
                inner = len(r.lines)
                for vector in pair:
                    multiply(vector)
                fuse_from(inner)
            at += 2 * repeats
        access.store(outputs.requantize(f"q{6 + count % 2}", f"q{7 - count % 2}"), outputs.spare)
        outputs.patch()
        fuse_from(begin)

    every_pixel(r, steps, pixel)
    return r, outputs.constants
