"""Requantize sixteen channels at once in QACC, whose lanes have 20 bits.

A lane starts as a channel's bias, moved so that output 0 lies near 0; with the products added it is Z, which is read as
16 bits, saturated. Then

    output = clamp(((Z * factor >> 15) + offset) >> shift)

for every sum that can occur: both sides of each step of tflite-micro's output are looked at (lower.requantize).

Where 16 bits are too few, Z is read as the sum of two words, which takes half as long again. Of what Z leaves over 512
each word holds up to 255, so that 510 and 511 are read alike: no output may step between them.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.lower.requantize import Channels, Ints, steps
from gossamer.codegen.vector.assembly import NoKernelError, Routine
from gossamer.codegen.vector.columns import LANES

STARTS_BYTES: Final = 48
_INT8: Final = (-128, 127)
_TRIES: Final = 200
_LANE: Final = 1 << 19
_WORD: Final = 1 << 15
_OFFSET_UNIT: Final = 16  # with two words
_GREATEST: Final = 32000  # what the greatest scale of 16 channels becomes, times 2^-15


class TooWideError(NoKernelError):
    """Say that Z needs more words."""


@dataclass(frozen=True)
class Lane:
    """Hold the constants of one channel."""

    start: int
    factor: int
    offset: int


@dataclass(frozen=True)
class Group:
    """Hold the constants of 16 channels."""

    lanes: list[Lane]
    shift: int  # that they share
    words: int  # as how many Z is read: 1 or 2
    ends: tuple[int, int]  # of their outputs

    @property
    def clamps(self) -> bool:
        """Tell whether an activation lets less than int8 through."""
        return self.ends != _INT8

    @property
    def common(self) -> NDArray[np.int32]:
        """Return what all groups have in common: the vectors that `Registers` reads at a3."""
        bytes_ = (-128, 1) if self.words == 1 else (-128, 1, -85, 3)  # -85 * 3 = -255
        words = () if self.words == 1 else (_OFFSET_UNIT,)
        vectors = np.repeat(np.array(bytes_, np.int8), LANES).tobytes() + np.repeat(np.array(words, "<i2"), 8).tobytes()
        return np.frombuffer(vectors, np.int32)

    @property
    def starts(self) -> bytes:
        """Return what QACC starts from, in the order in which `move_qacc` reads it, and the shift less 8: 48 bytes."""
        lanes = sum((lane.start & 0xFFFFF) << 20 * number for number, lane in enumerate(self.lanes))
        whole = lanes.to_bytes(40, "little")
        return whole[:16] + whole[20:36] + whole[16:20] + whole[36:] + (self.shift - 8).to_bytes(8, "little")

    @property
    def constants(self) -> bytes:
        """Return what `requantize` reads."""
        factors = [lane.factor for lane in self.lanes]
        low, high = [_low(factor) for factor in factors], [_high(factor) for factor in factors]
        offsets = [lane.offset for lane in self.lanes]
        rows = [low, offsets, high] if self.words == 1 else [low, high, offsets]
        halves = b"".join(np.array(values[half : half + 8], "<i2").tobytes() for half in (0, 8) for values in rows)
        return halves + b"".join(bytes([end & 255]) * LANES for end in self.ends if self.clamps)


def group(channels: Channels, weights: NDArray[Any], words: int, least: Ints | None = None) -> Group:
    """Find the constants of 16 channels with weights [16, terms], or of one for all lanes. Raises NoKernelError.

    `least` are the sums at which outputs step, if those are not tflite-micro's of a layer with weights.
    """
    ends = channels.least, channels.greatest
    channels = replace(channels, least=_INT8[0], greatest=_INT8[1])
    if least is None:
        least = steps(channels)
    reached = (least > channels.low[:, None]) & (least <= channels.high[:, None])
    scales = np.where(reached.any(axis=1), channels.multipliers * 2.0 ** (channels.shifts - 31), 0)
    shift = 8
    while 0 < scales.max() * 2 ** (shift + 1) < _GREATEST:
        shift += 1
    lanes = []
    for number, scale in enumerate(scales):
        one = channels.part(np.array([number]))
        mine = np.stack([np.arange(-127, 128), least[number]], 1)[reached[number]]
        if not len(mine):
            output = int((least[number] <= channels.low[number]).sum()) - 128
            lanes.append(_constant(output, shift, one, words))
        else:
            lanes.append(_stepping(mine, float(scale), shift, one, weights[number], words))
    return Group(lanes * (LANES // len(lanes)), shift, words, ends)


def _constant(output: int, shift: int, channel: Channels, words: int) -> Lane:
    """Keep Z below all words, so that it is read as the least, and let the factor make the output of that."""
    factor = -((2 * output + 1) << shift - 1) // words
    if abs(factor) >= 1 << 30 or -_LANE + int(channel.high[0]) >= -_WORD * words:
        raise NoKernelError("20 bits do not hold its sums")
    return Lane(-_LANE, factor, 0)


def _stepping(
    mine: NDArray[np.int64], scale: float, shift: int, channel: Channels, weights: NDArray[Any], words: int
) -> Lane:
    """Find the factor and the offset with which outputs step where they should; `mine` are (output, least sum)."""
    start = int(channel.bias[0]) + round((channel.zero_point + 0.5) / scale + 0.5)
    moves = [0] if words == 1 else sorted(range(-30, 31), key=abs)
    start += next((move for move in moves if words == 1 or ((mine[:, 1] + start + move) % 512 != 511).all()), _LANE)
    outputs, sums = mine[:, 0], mine[:, 1] + start
    if max(-int(sums[0]), int(sums[-1])) >= _WORD * words:
        raise TooWideError(f"its sums need more than {15 + words} bits")
    if not _holds(weights, start, int(sums[0]), int(sums[-1])):
        raise NoKernelError("20 bits do not hold its sums")
    low, high = np.clip([channel.low[0] + start, channel.high[0] + start], -_WORD * words, (_WORD - 1) * words)
    # At these sums the output is at least so much, at those less.
    reached, goals = np.concatenate([sums, [low]]), np.concatenate([outputs, [outputs[0] - 1]]) << shift
    missed, bounds = np.concatenate([sums - 1, [high]]), np.concatenate([outputs, [outputs[-1] + 1]]) << shift
    if outputs[0] == -127:
        reached, goals = reached[:-1], goals[:-1]
    if outputs[-1] == 127:
        missed, bounds = missed[:-1], bounds[:-1]
    true = round(scale * 2.0 ** (shift + 15))
    unit = max(1, true >> 25)
    for number in range(_TRIES):
        factor = true + unit * ((number + 1) // 2) * (-1) ** number
        least = int((goals - (reached * factor >> 15)).max())
        greatest = int((bounds - (missed * factor >> 15)).min()) - 1
        if words == 2:
            least, greatest = -(-least // _OFFSET_UNIT), greatest // _OFFSET_UNIT
        offset = (least + greatest) // 2
        if least <= greatest and abs(offset) + (0 if words == 2 else abs(_low(factor))) < _WORD:
            return Lane(start, factor, offset)
    raise NoKernelError("no multiplier reproduces its outputs")


def _holds(weights: NDArray[Any], start: int, first: int, last: int) -> bool:
    """Tell whether a lane saturates on the way only where the output stays at its end."""
    up, down = np.maximum(weights * 127, weights * -128), np.minimum(weights * 127, weights * -128)
    above, below = start + np.cumsum(up) >= _LANE, start + np.cumsum(down) < -_LANE
    rest_up, rest_down = up.sum() - np.cumsum(up), down.sum() - np.cumsum(down)
    return (
        abs(start) < _LANE
        and not (above.any() and (_LANE - 1 + rest_down[above]).min() < last)
        and not (below.any() and (-_LANE + rest_up[below]).max() >= first)
    )


def _low(factor: int) -> int:
    return factor - (_high(factor) << 15)


def _high(factor: int) -> int:
    return factor + (1 << 14) >> 15


def move_qacc(r: Routine, verb: str, address: str, last: int) -> None:
    """Load or store QACC's 40 bytes, and step by 36 and `last`."""
    for part, step in (("l.l.128", 16), ("h.l.128", 16), ("l.h.32", 4), ("h.h.32", last)):
        r.op(f"ee.{verb}.qacc_{part}.ip", address, step)


class Registers:
    """Take the registers of `requantize`, and set them.

    a2 points to what QACC starts from, a3 to what all layers have in common.
    """

    def __init__(self, r: Routine, words: int, clamps: bool) -> None:
        self.routine, self.words, self.clamps = r, words, clamps
        self.stream = r.register()  # points to what is read next
        self.common = "a3"
        self.kept = r.register()  # points to 48 bytes
        self.eight = r.register()  # 8, or 9 with two words
        self.zero = r.register()
        self.shift = r.register()  # 8 less than the shift that 16 channels share
        self.fifteen = r.register() if words == 2 else ""
        r.ops(f"l32i {self.shift}, a2, {STARTS_BYTES - 8}", f"movi {self.eight}, {7 + words}")
        r.ops(f"movi {self.zero}, 0", f"mov {self.kept}, a1", "ssai 15")
        if words == 2:
            r.op("movi", self.fifteen, 15)

    def start(self) -> None:
        """Go back to the table's begin, and give QACC what its lanes start from."""
        self.routine.op("mov", self.stream, "a2")
        move_qacc(self.routine, "ld", self.stream, 12)

    def load(self) -> None:
        """Load q7 for `requantize`, given that the last load was of q6."""
        self.routine.op("ee.vld.128.ip", "q7", self.common, -LANES if self.words == 1 else LANES)

    def loaded(self) -> None:
        """Do what is left of `load` where q7 is loaded as well."""
        if self.words == 1:
            self.routine.op("addi", self.common, self.common, -2 * LANES)


def requantize(r: Routine, a: Registers) -> None:
    """Turn QACC's lanes into 16 outputs in q4; uses q4 to q7, with two words all.

    The stream is at the constants. q6 and q7 have the first vectors in common (`Registers.load`).
    """
    words = a.words
    move_qacc(r, "st", a.kept, -36)
    r.op("ee.srcmb.s8.qacc", "q4", a.eight, 0)  # what is above the words' lower bytes
    move_qacc(r, "ld", a.kept, -36)
    if words == 2:
        r.op("ee.vmulas.s8.qacc.ld.ip", "q0", a.common, LANES, "q4", "q6")
        r.op("ee.vmulas.s8.qacc.ld.ip", "q1", a.common, LANES, "q4", "q6")
    r.ops("ee.vmulas.s8.qacc q4, q6", "ee.vmulas.s8.qacc q4, q6")
    r.op("ee.vmulas.s8.qacc.ld.ip", "q7", a.stream, LANES, "q6", "q7")
    r.op("ee.srcmb.s8.qacc", "q5", a.zero, 0)  # the lower byte, less 128
    if words == 2:
        r.ops("ee.vmulas.s8.qacc q0, q1", f"ee.srcmb.s8.qacc q3, {a.zero}, 0", "ee.xorq q3, q3, q6")
        r.ops("ee.orq q2, q4, q4", "ee.vzip.8 q3, q2")
    r.ops("ee.xorq q5, q5, q6", "ee.vzip.8 q5, q4")  # two times eight words
    for x, y, is_last in (("q5", "q3", False), ("q4", "q2", True)):
        (_eight if words == 1 else _eight_of_two)(r, a, x, y, is_last)
    r.op("ee.vunzip.8", "q5", "q4")
    if a.clamps:
        r.op("ee.vld.128.ip", "q6", a.stream, LANES)
        r.op("ee.vmax.s8.ld.incp", "q7", a.stream, "q4", "q4", "q6")
        r.op("ee.vmin.s8", "q4", "q4", "q7")


def _eight(r: Routine, a: Registers, x: str, _: str, is_last: bool) -> None:
    """Turn eight words into 256 times the outputs, saturated; q7 has the factors' low parts."""
    r.op("ee.vmul.s16.ld.incp", "q6", a.stream, "q7", x, "q7")  # Z * low part >> 15
    r.op("ee.vadds.s16.ld.incp", "q6", a.stream, "q7", "q7", "q6")  # + offset
    r.op("ee.mov.s16.qacc", "q7")
    _add(r, a, x, "q6", is_last)  # + Z * high part
    r.op("ee.srcmb.s16.qacc", x, a.shift, 0)


def _add(r: Routine, a: Registers, x: str, y: str, is_last: bool) -> None:
    """Add a product, and load the factors' low parts of the next eight words."""
    if is_last:
        r.op("ee.vmulas.s16.qacc", x, y)
    else:
        r.op("ee.vmulas.s16.qacc.ld.ip", "q7", a.stream, LANES, x, y)


def _eight_of_two(r: Routine, a: Registers, x: str, y: str, is_last: bool) -> None:
    """Do as `_eight` for the sums of two words."""
    r.op("ee.zero.qacc")
    r.op("ee.vmulas.s16.qacc.ld.ip", "q0", a.stream, LANES, x, "q7")
    r.op("ee.vmulas.s16.qacc.ld.ip", "q1", a.stream, LANES, y, "q7")
    r.op("ee.srcmb.s16.qacc", "q7", a.fifteen, 0)  # QACC keeps what is shifted
    r.op("ee.vmulas.s16.qacc.ld.ip", "q6", a.common, -4 * LANES if is_last else 0, x, "q0")
    _add(r, a, y, "q0", is_last)
    r.op("ee.vmulas.s16.qacc", "q1", "q6")  # + 16 * offset
    r.op("ee.srcmb.s16.qacc", x, a.shift, 0)
