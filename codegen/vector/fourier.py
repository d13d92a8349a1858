"""Write the Fourier transform of int16 for the vector unit.

The steps and their rounding are those of firmware/signal/gs_signal_fft_passes.h, whose words are used here. A vector
holds four points, real part first; for a turn, two vectors become one of real and one of imaginary parts.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import numpy as np

from gossamer.codegen.ir import Array
from gossamer.codegen.vector.words import IN, OUT, SIGN, SPARE, TABLE, WORDS, WordRoutine, masks

POINTS_LEAST: Final = 32
_ONE: Final = 32767
_HALF: Final = 1 << 14  # of the last bit that a product keeps
_POINTS: Final = WORDS // 2  # of a vector
_POINT_BYTES: Final = 4


def transform(size: int, places: Array, turns: Array, split_turns: Array, is_aligned: bool) -> WordRoutine:
    """Transform one frame of `size` samples, given the tables of gs_signal_fft_t; the points are a power of 2."""
    r = _Transform(len(places), is_aligned)
    apart = 4 if r.points.bit_length() % 2 else 2
    half = r.constant(_HALF)
    r.first_pass(apart, size, places, half)
    while apart < r.points:
        r.later_pass(apart, turns, half)
        apart *= 4
    r.drop(half)
    r.split_ends()
    r.split(split_turns)
    return r


class _Transform(WordRoutine):
    def __init__(self, points: int, is_aligned: bool) -> None:
        super().__init__(is_aligned)
        self.points = points
        self.fifteen = self.number(15)

    def first_pass(self, terms: int, size: int, places: Array, half: str) -> None:
        """Combine points as they lie in the input, and put the results in their places. No sum overflows yet."""
        count = self.points // terms
        self.table += places[:count].tolist()
        sources = [self.pointer(IN, n * count * _POINT_BYTES) for n in range(terms)]
        place = self.register()
        given = [masks(2 * count, range(size - 2 * count * n)) for n in range(terms)]
        for kind in self.each(zip(*given, strict=True)):
            z = [self.read(source, mask) for source, mask in zip(sources, kind, strict=True)]
            self._share(z, terms, half)
            results = self._combine(z, wraps=False) if terms == 4 else self.sum_and_difference(*z)
            for lane in range(_POINTS):
                self.ops(f"l16ui {place}, {TABLE}, {2 * lane}", f"addx4 {place}, {place}, {OUT}")
                for n, x in enumerate(results):
                    self.ops(f"ee.movi.32.a {x}, {SPARE}, {lane}", f"s32i {SPARE}, {place}, {n * _POINT_BYTES}")
            self.add(TABLE, 2 * _POINTS)
            self.drop(*results)
        self.free(place, *sources)

    def later_pass(self, apart: int, turns: Array, half: str) -> None:
        """Combine four points that lie so many apart; if two, a vector has those of two blocks."""
        span = max(apart, _POINTS)
        for k in (np.arange(span) % apart).reshape(-1, _POINTS):
            for pair in ((0, 2), (1, 3)):
                self._list_turns(turns[np.outer(pair, k).reshape(-1) * (self.points // (4 * apart))])
        places = [self.pointer(OUT, n * apart * _POINT_BYTES) for n in range(4)]
        turn, block_bytes = self.register(), 4 * apart * _POINT_BYTES
        with self.repeat(self.points // (4 * span)):
            self.op("mov", turn, TABLE)
            with self.repeat(span // _POINTS):
                z = [self.vector() for _ in places]
                for x, at in zip(z, places, strict=True):
                    if apart < _POINTS:
                        self.op("ee.vld.l.64.ip", x, at, block_bytes)
                        self.op("ee.vld.h.64.ip", x, at, -block_bytes)
                    else:
                        self.op("ee.vld.128.ip", x, at, 0)
                self._share(z, 4, half)
                z[0], z[2] = self._turned(z[0], z[2], turn, half)
                z[1], z[3] = self._turned(z[1], z[3], turn, half)
                for x, at in zip(self._combine(z, wraps=True), places, strict=True):
                    if apart < _POINTS:
                        self.op("ee.vst.l.64.ip", x, at, block_bytes)
                        self.op("ee.vst.h.64.ip", x, at, block_bytes)
                        self.drop(x)
                    else:
                        self.write(x, at, block_bytes if apart == _POINTS else 16)
            if apart > _POINTS:
                for at in places:
                    self.add(at, block_bytes - apart * _POINT_BYTES)
        self.op("mov", TABLE, turn)
        self.free(turn, *places)

    def split_ends(self) -> None:
        """Make the first and the last bin of point 0."""
        re, im, last = self.register(), self.register(), self.pointer(OUT, self.points * _POINT_BYTES)
        self.load(SPARE, _ONE // 2)
        for x, offset in ((re, 0), (im, 2)):
            self.ops(f"l16si {x}, {OUT}, {offset}", f"mull {x}, {x}, {SPARE}")
            self.ops(f"addmi {x}, {x}, {_HALF}", f"srai {x}, {x}, 15")
        for name, at in (("add", OUT), ("sub", last)):
            self.ops(f"{name} {SPARE}, {re}, {im}", f"extui {SPARE}, {SPARE}, 0, 16", f"s32i {SPARE}, {at}, 0")
        self.free(re, im, last)

    def split(self, turns: Array) -> None:
        """Make the other bins, from the middle outwards: eight above it, and one by one their mirror images."""
        for eight in turns[::-1].reshape(-1, WORDS, 2):
            self._list_turns(eight)
        middle = self.points // 2
        below, above = (self.pointer(OUT, point * _POINT_BYTES) for point in (middle - WORDS + 1, middle))
        mirror = [(*divmod(k, _POINTS), (WORDS - 1 - k) * _POINT_BYTES) for k in range(WORDS)]
        zero, one = self.number(0), self.number(1)
        self.op("ssai", 0)
        with self.repeat(middle // WORDS):
            a = self.vector(), self.vector()
            for n, lane, offset in mirror:
                self.ops(f"l32i {SPARE}, {below}, {offset}", f"ee.movi.32.q {a[n]}, {SPARE}, {lane}")
            b = self.new("ee.vld.128.ip", above, 16), self.new("ee.vld.128.ip", above, -16)
            low, high = self._bins(*self._parts(a, b, zero), one)
            for n, lane, offset in mirror:
                self.ops(f"ee.movi.32.a {low[n]}, {SPARE}, {lane}", f"s32i {SPARE}, {below}, {offset}")
            self.drop(*low)
            for x in high:  # last, since the middle is its own image
                self.write(x, above)
            self.add(below, -WORDS * _POINT_BYTES)

    def _parts(self, a: Sequence[str], b: Sequence[str], zero: str) -> tuple[Sequence[str], Sequence[str]]:
        """Turn points and their images into what the even and the odd samples have: real and imaginary parts."""
        self.op("ee.vunzip.16", *a)
        self.op("ee.vunzip.16", *b)
        minus, half = self.constant(-1), self.constant(_HALF)
        self.op("ee.vmul.s16", b[1], b[1], minus)  # -32768 stays
        self._share([*a, *b], 2, half)
        self.drop(minus)
        even, (re, im) = zip(*map(self.sum_and_difference, a, b, strict=True), strict=True)
        self._imaginary_part(re, im, TABLE, half)
        self.drop(half)
        odd_im = self._wrapped(zero)
        half = self.constant(_HALF)
        self._real_part(re, im, TABLE, half)
        self.drop(half, re, im)
        return even, (self._wrapped(zero), odd_im)

    def _bins(self, even: Sequence[str], odd: Sequence[str], one: str) -> tuple[Sequence[str], Sequence[str]]:
        """Turn these parts into bins below the middle, and above."""
        plus, minus = self.constant(1), self.constant(-1)
        low, high = (self.vector(), self.vector()), (even[0], odd[1])
        for total, x, y in zip(low, high, (odd[0], even[1]), strict=True):
            for result, factor in ((total, plus), (x, minus)):
                self.ops(f"ee.mov.s16.qacc {x}", f"ee.vmulas.s16.qacc {y}, {factor}")
                self.op("ee.srcmb.s16.qacc", result, one, 0)
            self.drop(y)
        self.drop(plus, minus)
        self.op("ee.vzip.16", *low)
        self.op("ee.vzip.16", *high)
        return low, high

    def _wrapped(self, zero: str) -> str:
        """Return the low 16 of 17 bits of a product in QACC: what saturation leaves, plus what it cuts off."""
        x, rest = self.new("ee.srcmb.s16.qacc", self.fifteen, 0), self.constant(-1)
        self.ops(f"ee.vmulas.s16.qacc {x}, {rest}", f"ee.srcmb.s16.qacc {rest}, {zero}, 0")
        sign = self.constant(SIGN)
        self.add_wrapping(x, rest, sign)
        self.drop(sign)
        return x

    def _share(self, vectors: Sequence[str], terms: int, half: str) -> None:
        factor = self.constant(_ONE // terms)
        for x in vectors:
            self.ops(f"ee.mov.s16.qacc {half}", f"ee.vmulas.s16.qacc {x}, {factor}")
            self.op("ee.srcmb.s16.qacc", x, self.fifteen, 0)
        self.drop(factor)

    def _combine(self, z: Sequence[str], wraps: bool) -> Sequence[str]:
        """Turn four shares into their transform; only sums of all four can overflow."""
        even, along = self.sum_and_difference(z[0], z[2])
        odd, re = self.sum_and_difference(z[1], z[3])
        across = self.vector()  # times -i; the upper halves are of no account
        self.op("ee.vunzip.16", re, across)
        self.negate(re)
        self.op("ee.vzip.16", across, re)
        self.drop(re)
        sign = self.constant(SIGN) if wraps else None
        first, third = self.sum_and_difference(even, odd, sign)
        second, fourth = self.sum_and_difference(along, across, sign)
        if sign:
            self.drop(sign)
        return first, second, third, fourth

    def _turned(self, x: str, y: str, turn: str, half: str) -> tuple[str, str]:
        """Turn two vectors of shares by the next eight turns."""
        self.op("ee.vunzip.16", x, y)
        self._imaginary_part(x, y, turn, half)
        im = self.new("ee.srcmb.s16.qacc", self.fifteen, 0)
        self._real_part(x, y, turn, half)
        self.ops(f"ee.srcmb.s16.qacc {x}, {self.fifteen}, 0", f"ee.vzip.16 {x}, {im}")
        self.drop(y)
        return x, im

    def _list_turns(self, eight: Array) -> None:
        """Add a vector of cosines to the table, and one of sines."""
        self.table += eight.T.reshape(-1).tolist()

    def _imaginary_part(self, re: str, im: str, turn: str, half: str) -> None:
        self._dot(im, re, turn, half, -16)

    def _real_part(self, re: str, im: str, turn: str, half: str) -> None:
        """Follow `_imaginary_part`: this spoils `im`, and goes on to the next turns."""
        self.negate(im)
        self._dot(re, im, turn, half, 16)

    def _dot(self, x: str, y: str, turn: str, half: str, step: int) -> None:
        """Put x * cosine + y * sine + half into QACC."""
        factor = self.new("ee.vld.128.ip", turn, 16)
        self.op("ee.mov.s16.qacc", half)
        self.op("ee.vmulas.s16.qacc.ld.ip", factor, turn, step, x, factor)
        self.op("ee.vmulas.s16.qacc", y, factor)
        self.drop(factor)
