"""Write the inner loops of depthwise convolutions: sixteen channels at once, a lane of QACC each."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.lower.requantize import Channels, fit
from gossamer.codegen.vector import lanes, products
from gossamer.codegen.vector.assembly import NoKernelError, Routine
from gossamer.codegen.vector.columns import LANES
from gossamer.codegen.vector.pixels import Access, Steps, every_pixel
from gossamer.codegen.vector.requantize import Clamp

_LANE_MOST: Final = (1 << 19) - 1
_HELD: Final = 4  # taps whose weights stay in q0 to q3


def part(
    steps: Steps, channels: Channels, rows: NDArray[Any], is_aligned: bool
) -> tuple[Routine, NDArray[np.int8], NDArray[np.int32]]:
    """Return the routine of 16 or 8 channels with weights [channels, taps], its weights and its constants.

    `is_aligned`: the output begins at a multiple of 16. Raises NoKernelError.
    """
    found = group(replace(steps, unit=steps.unit if is_aligned else 1), channels, rows)
    return found.routine, found.table, found.common


def group(steps: Steps, channels: Channels, rows: NDArray[Any]) -> products.Group:
    """Write the group of up to 16 channels, or of 8 channels of two pixels. Raises NoKernelError."""
    if steps.half:
        channels, rows = channels.part(np.tile(np.arange(8), 2)), np.tile(rows, (2, 1))
    return products.group(steps, [products.WHOLE] * rows.shape[1], channels, rows)


def _held(taps: int, words: int) -> int:
    return min(taps, _HELD) if words == 1 else 0


def depthwise(steps: Steps, words: int, clamps: bool) -> Routine:
    """Compute 16 lanes of every pixel and requantize them at once, with the constants of `lanes.group`.

    gs_q8_vector_multiply_fn: a2 weights, a3 what all layers have in common, a4 in, a5 out, a6 rows.
    """
    r = Routine("gs_q8_vector_multiply_fn")
    held = _held(len(steps.offsets), words)
    for number in range(held):
        r.op("ee.vld.128.ip", f"q{number}", "a2", LANES)
    a = lanes.Registers(r, words, clamps)  # a2 is behind the weights that are held
    access = Access(r, steps)

    def turn() -> None:
        a.start()
        (_pairs if steps.half else _pixels)(r, access, len(steps.offsets), held, a.stream, a.common)
        a.load()
        lanes.requantize(r, a)
        access.store("q4")

    every_pixel(r, steps, turn)
    return r


def extracted(channels: Channels) -> NDArray[np.int32]:
    """Return the formulas of 16 lanes for what is shifted to a word's top. Raises NoKernelError."""
    if channels.low.min() < -_LANE_MOST or channels.high.max() > _LANE_MOST:
        raise NoKernelError("20 bits do not hold its sums")
    # One more channel, which uses all bits of a lane, makes the formulas expect sums where they are.
    channels = replace(
        channels,
        multipliers=np.concatenate([channels.multipliers, [0]]),
        shifts=np.concatenate([channels.shifts, [-1]]),
        bias=np.concatenate([channels.bias, [0]]),
        low=np.concatenate([channels.low, [-_LANE_MOST]]),
        high=np.concatenate([channels.high, [_LANE_MOST]]),
    )
    found = fit(channels, own_shifts=True)
    if found is None:
        raise NoKernelError("a channel's sums are too wide for one multiplication")
    table = [found.factors, found.offsets, np.where(found.below > 0, found.middles, -(2**31)), found.below]
    return np.stack(table, 1)[:-1].astype(np.int32)


def extracting(steps: Steps, channels: Channels, held: int, add: Callable[[Routine, Access, str], None]) -> Routine:
    """Requantize the 16 lanes of every pixel one after the other, for sums that `lanes` has no constants for.

    `add` writes the products, given what points behind the `held` vectors of weights, which are in q0 and so on.
    gs_q8_vector_multiply_fn: a2 weights, a3 channels, a4 in, a5 out, a6 rows.
    """
    r = Routine("gs_q8_vector_multiply_fn")
    for number in range(held):
        r.op("ee.vld.128.ip", f"q{number}", "a2", LANES)
    stream, kept, mask, value, other, more = (r.register() for _ in range(6))
    r.ops(f"mov {kept}, a1", f"movi {mask}, -1", f"slli {mask}, {mask}, 12")
    clamp = Clamp(r, channels.least, channels.greatest)
    access = Access(r, steps)

    def turn() -> None:
        r.op("mov", stream, "a2")
        r.op("ee.zero.qacc")
        add(r, access, stream)
        lanes.move_qacc(r, "st", kept, -36)
        for lane in range(LANES):
            word, bit = divmod(20 * (lane % 8), 32)
            place = 4 * word + lane // 8 * 16 if word < 4 else 32 + lane // 8 * 4
            r.op("l32i", value, "a1", place)
            if bit <= 12:
                if bit < 12:
                    r.op("slli", value, value, 12 - bit)
            else:
                following = 4 * (word + 1) + lane // 8 * 16 if word < 3 else 32 + lane // 8 * 4
                r.ops(f"l32i {other}, a1, {following}", f"ssai {bit - 12}", f"src {value}, {other}, {value}")
            if bit:
                r.op("and", value, value, mask)
            r.ops(f"l32i {other}, a3, {16 * lane}", f"mulsh {value}, {value}, {other}", f"ssr {other}")
            r.ops(f"l32i {other}, a3, {16 * lane + 4}", f"add {value}, {value}, {other}")
            r.ops(f"l32i {other}, a3, {16 * lane + 8}", f"salt {other}, {value}, {other}")
            r.ops(f"l32i {more}, a3, {16 * lane + 12}", f"mull {other}, {other}, {more}")
            r.ops(f"sub {value}, {value}, {other}", f"sra {value}, {value}")
            clamp.put(value, "a5", lane % 8 if steps.half else lane)
            if steps.half and lane == 7:
                r.add("a5", steps.out)
        r.add("a5", steps.out)

    every_pixel(r, steps, turn)
    return r


def _pixels(r: Routine, access: Access, taps: int, held: int, stream: str, then_q6: str) -> None:
    """Add the products of 16 channels; every multiplication loads what is next, the last one q6."""
    now, then = "q4", "q5"
    access.op("ee.vld.128", now, "a4", access.next())
    for tap in range(taps):
        weight = f"q{tap}"
        if tap >= held:
            weight = f"q{6 + tap % 2}"
            r.op("ee.vld.128.ip", weight, stream, LANES)
        if tap + 1 < taps:
            access.op("ee.vmulas.s8.qacc.ld", then, "a4", access.next(), now, weight)
        else:
            r.op("ee.vmulas.s8.qacc.ld.ip", "q6", then_q6, LANES, now, weight)
        now, then = then, now


def _pairs(r: Routine, access: Access, taps: int, held: int, stream: str, then_q6: str) -> None:
    """Add the products of 8 channels of two pixels; multiplications load weights, the last one q6."""
    for tap in range(taps):
        access.op("ee.vld.l.64", "q4", "a4", access.next())
        access.op("ee.vld.h.64", "q4", "a4", access.next())
        weight = f"q{tap}" if tap < held else "q6"
        if tap == held == 0:
            r.op("ee.vld.128.ip", "q6", stream, LANES)
        if tap + 1 < held:
            r.op("ee.vmulas.s8.qacc", "q4", weight)
        else:
            r.op("ee.vmulas.s8.qacc.ld.ip", "q6", stream if tap + 1 < taps else then_q6, LANES, "q4", weight)
