"""Requantize the eight 40-bit lanes of QACC to int16, with the bits of tflite-micro.

Its output is (sum * factor + offset) >> shift, of which the product has up to 70 bits and the shift differs between
lanes. So the lanes are brought to one shift, a multiple of 15, the sum is cut into pieces of 16 bits and the constants
into digits of 15, and their products are added as in long multiplication, from the lowest digit up. No bit is lost
before the last shift, so nothing has to be searched for.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.vector.assembly import NoKernelError, Routine
from gossamer.codegen.vector.lanes import move_qacc

LANES: Final = 8
LEAST, GREATEST = -(1 << 15), (1 << 15) - 1
_DIGIT: Final = 15  # bits
_DOUBLINGS_MOST: Final = 7  # of the 2^30 that two pieces hold
_REPEATS_MOST: Final = 16  # of the multiplication with a highest digit, which is the greatest factor
_QACC_BITS: Final = 40
_LOW, _HIGH, _TOP, _SIGN, _ONE, RESULT = "q0", "q1", "q2", "q3", "q4", "q5"


@dataclass(frozen=True)
class Lane:
    """Describe an output: (x * factor + offset - (x < 0) * below) >> shift, where x is `start` plus the products."""

    factor: int = 0
    offset: int = 0
    shift: int = 0
    below: int = 0
    start: int = 0
    ends: tuple[int, int] = (0, 0)  # of x

    def output(self, x: int) -> int:
        """Compute it, with saturation."""
        return max(LEAST, min(GREATEST, (x * self.factor + self.offset - (x < 0) * self.below) >> self.shift))

    def __neg__(self) -> Lane:
        offset = (1 << self.shift) - 1 - self.offset  # so that it still rounds the same way
        return replace(self, factor=-self.factor, offset=offset, below=-self.below)

    def is_served(self, bits: int) -> bool:
        """Tell whether an x that saturates at so many bits and a sign still gives the same int16."""
        held = (max(-(1 << bits), min((1 << bits) - 1, end)) for end in self.ends)
        return [*map(self.output, held)] == [*map(self.output, self.ends)]


def rounded_once(multiplier: int, shift: int, bias: int, ends: tuple[int, int]) -> Lane:
    """Describe gs_q8_rescale_wide of a bias plus products that lie between two ends. Raises NoKernelError."""
    factor, right = min((multiplier + (1 << 15)) >> 16, GREATEST), 15 - shift
    reach = max(abs(end + bias) for end in ends)
    if reach >> 47 or reach * factor >> right + 31:
        raise NoKernelError("its requantized sums may not fit 32 bits")
    # With a tiny factor the bias can be far greater than any sum of products, and then belongs into the offset.
    most = ((GREATEST - 1) << right) // max(1, factor) if right >= 2 * _DIGIT else 0
    start = bias - max(-most, min(most, bias))
    offset = (bias - start) * factor + (1 << right - 1)
    return _simplified(Lane(factor, offset, right, 0, start, (ends[0] + start, ends[1] + start)))


def rounded_twice(multiplier: int, shift: int, bias: int, ends: tuple[int, int], zero_point: int = 0) -> Lane:
    """Describe gs_q8_rescale in the same way, plus a zero point. Raises NoKernelError."""
    left, right = max(0, shift), max(0, -shift)
    if (ends[0] + bias) << left < -(1 << 31) or (ends[1] + bias) << left >= 1 << 31:
        raise NoKernelError("its sums may not fit 32 bits")
    # The second rounding takes halves away from zero. Where a negative x first rounds to 0, both ways give 0.
    offset = (1 << 30) + ((1 << right) // 2 << 31) + (zero_point << 31 + right)
    below = 1 << 31 if right else 0
    return _simplified(Lane(multiplier << left, offset, 31 + right, below, bias, (ends[0] + bias, ends[1] + bias)))


def _simplified(lane: Lane) -> Lane:
    least, greatest = map(lane.output, lane.ends)
    return Lane(offset=least) if least == greatest else lane


class Constants:
    """Collect the vectors that a routine reads one after the other, and write their loads."""

    def __init__(self, routine: Routine) -> None:
        self.routine, self.address = routine, routine.register()
        self._data = bytearray()
        self._loads = 0

    @property
    def table(self) -> NDArray[np.int8]:
        """Return them all."""
        return np.frombuffer(bytes(self._data), np.int8)

    def load(self, values: int | Sequence[int] | NDArray[Any], vector: str = "") -> str:
        """Load one number for all lanes, or one for each, by default into q6 and q7 in turn; return the register."""
        if not vector:
            vector, self._loads = f"q{6 + self._loads % 2}", self._loads + 1
        numbers = [values] * LANES if isinstance(values, int) else [*values, *[0] * (LANES - len(values))]
        self._data += np.array(numbers, "<i2").tobytes()
        self.routine.op("ee.vld.128.ip", vector, self.address, 2 * LANES)
        return vector

    def load_qacc(self, values: Sequence[int]) -> None:
        """Set the lanes of QACC."""
        if all(LEAST <= value <= GREATEST for value in values):
            self.routine.op("ee.mov.s16.qacc", self.load(values))
            return
        lanes = sum(value % (1 << _QACC_BITS) << _QACC_BITS * number for number, value in enumerate(values))
        data = lanes.to_bytes(_QACC_BITS, "little")
        self._data += data[:16] + data[20:36] + data[16:20] + data[36:] + bytes(8)
        move_qacc(self.routine, "ld", self.address, 12)


class Scaler:
    """Write the instructions that requantize up to eight lanes. They use every vector register, and the frame."""

    def __init__(self, constants: Constants, lanes: Sequence[Lane]) -> None:
        """Take registers, and set them and SAR, which must stay 8. Raises NoKernelError."""
        self._constants, self._lanes = constants, lanes
        self._routine = r = constants.routine
        served = (count for count in range(_DOUBLINGS_MOST + 1) if all(lane.is_served(30 + count) for lane in lanes))
        self._doublings = next(served, -1)
        if self._doublings < 0 or any(abs(end) >> _QACC_BITS - 1 for lane in lanes for end in lane.ends):
            raise NoKernelError(f"its sums may not fit {_QACC_BITS} bits")
        self._is_short = all(lane.is_served(_DIGIT) for lane in lanes)
        self._shifts = {shift: r.register() for shift in dict.fromkeys((0, _DIGIT, _DIGIT + self._doublings))}
        for shift, register in self._shifts.items():
            r.load(register, shift)
        self._frame = r.register()
        r.ops(f"mov {self._frame}, a1", "ssai 8")

    def start(self) -> None:
        """Set QACC to what the products are added to."""
        self._constants.load_qacc([lane.start for lane in self._lanes])

    def finish(self, least: int = LEAST, greatest: int = GREATEST) -> None:
        """Turn QACC into outputs in RESULT, clamped to ends on both sides of 0. Raises NoKernelError."""
        r = self._routine
        self.scale(self._cut(), self._lanes)
        # What is added with saturation and taken away again stops at the end.
        for distance in (LEAST - least, GREATEST - greatest):
            if distance:
                vector = self._constants.load(distance)
                r.op("ee.vadds.s16", RESULT, RESULT, vector)
                r.op("ee.vsubs.s16", RESULT, RESULT, vector)

    def _cut(self) -> dict[str, int]:
        """Cut QACC into pieces; return their registers, the highest first, with the place of their lowest bit."""
        r = self._routine
        pieces = {_TOP: _DIGIT + self._doublings} if self._doublings else {}
        pieces |= {} if self._is_short else {_HIGH: _DIGIT}
        for vector, place in pieces.items():
            move_qacc(r, "st", self._frame, -36)
            self._shift(vector, place)
            move_qacc(r, "ld", self._frame, -36)
            minus = self._constants.load(-(1 << _DIGIT))
            r.ops(*[f"ee.vmulas.s16.qacc {vector}, {minus}"] * (1 << place - _DIGIT))
        self._shift(_LOW, 0)
        return pieces | {_LOW: 0}

    def scale(self, pieces: Mapping[str, int], lanes: Sequence[Lane]) -> None:
        """Compute outputs of an x that is in pieces: whole in QACC, and saturated in RESULT. It keeps q0 to q2."""
        r = self._routine
        terms = {vector: [lane.factor << place for lane in lanes] for vector, place in pieces.items()}
        self._constants.load(1, _ONE)
        terms[_ONE] = [lane.offset for lane in lanes]
        if any(lane.below for lane in lanes):
            r.op("ee.vmul.s16", _SIGN, next(iter(pieces)), _ONE)  # shifted by 8 twice: -1 or 0
            r.op("ee.vmul.s16", _SIGN, _SIGN, _ONE)
            terms[_SIGN] = [lane.below for lane in lanes]
        count = -(-max(lane.shift for lane in lanes) // _DIGIT)
        digits = {
            vector: [_digits(n << count * _DIGIT - lane.shift, count) for n, lane in zip(own, lanes, strict=True)]
            for vector, own in terms.items()
        }
        r.op("ee.zero.qacc")
        for place in range(count + 1):
            for vector, own in digits.items():
                left = np.array([each[place] for each in own])
                while left.any():  # only the highest digits can be too large for one multiplication
                    some = left.clip(LEAST, GREATEST)
                    r.op("ee.vmulas.s16.qacc", vector, self._constants.load(some))
                    left -= some
            self._shift(RESULT, _DIGIT if place < count else 0)

    def _shift(self, vector: str, places: int) -> None:
        """Shift QACC to the right, and put its lanes into a register with saturation."""
        self._routine.op("ee.srcmb.s16.qacc", vector, self._shifts[places], 0)


def _digits(number: int, count: int) -> list[int]:
    """Return the lowest digits of a number, and then the rest. Raises NoKernelError."""
    rest = number >> count * _DIGIT
    if abs(rest) > _REPEATS_MOST * GREATEST:
        raise NoKernelError("its requantization multiplier is too large")
    return [*(number >> place * _DIGIT & GREATEST for place in range(count)), rest]
