"""Find the constants with which straight lines, rounded and clamped, give a layer's outputs to the bit.

Elements become words of 16 bits, 256 times as great. A factor has a high part and a low one, of 2^-15:

    output = clamp((sum of x * high + (x * low >> 15), + offset) >> (shift + 8))

for every combination of inputs that can occur: all of them are looked at.
"""

from __future__ import annotations

import itertools
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

import numpy as np

from gossamer.codegen.lower.requantize import Ints

_SHIFT_MOST: Final = 14
_WORD: Final = 32767
_BENDS: Final = (0.0, *(sign * 2.0**-power for power in range(24, 9, -2) for sign in (1, -1)))
_NEAR: Final = 200  # offsets to look at


@dataclass(frozen=True)
class Line:
    """Hold the constants; the offset is the product of two words."""

    highs: tuple[int, ...]
    lows: tuple[int, ...]
    offset: tuple[int, int]
    shift: int
    below: int = 0  # what is taken away where the value is below 0


def fit(words: Sequence[Ints], slopes: Sequence[float], outputs: Ints) -> Line | None:
    """Find constants for words (16 bits) and the outputs that belong to them; slopes are outputs for each 256 words.

    Rounded halves may go away from 0 on both sides, so lines a little steeper or flatter are tried as well.
    """
    for shift, bend in itertools.product(range(_SHIFT_MOST, 4, -3), _BENDS):
        factors = [round(slope * (1 + bend) * 2.0 ** (shift + 15)) for slope in slopes]
        found = _with_factors(words, factors, outputs, shift, None, 0)
        if found:
            return found
    return None


def fit_sides(words: Ints, slope: float, outputs: Ints, is_below: Ints, rounding: int) -> Line | None:
    """Do as `fit` for one line whose values below 0 round the other way.

    `rounding`: by how much tflite-micro shifts to the right when it rounds; `slope` is outputs for each word.
    """
    for shift in range(_SHIFT_MOST, -1, -1):
        below = 1 << shift + 8 - rounding if 0 < rounding <= shift + 8 else 0
        if below > _WORD:
            continue
        factor = round(slope * 2.0 ** (shift + 8 + 15))
        found = _with_factors([words], [factor], outputs, shift, is_below, below)
        if found:
            return found
    return None


def _with_factors(
    words: Sequence[Ints], factors: Sequence[int], outputs: Ints, shift: int, is_below: Ints | None, below: int
) -> Line | None:
    highs = tuple(factor + (1 << 14) >> 15 for factor in factors)
    lows = tuple(factor - (high << 15) for factor, high in zip(factors, highs, strict=True))
    if max(map(abs, highs)) > _WORD:
        return None
    rest = np.clip(sum(x * low >> 15 for x, low in zip(words, lows, strict=True)), -_WORD - 1, _WORD)
    values = rest + sum(x * high for x, high in zip(words, highs, strict=True))
    if is_below is not None:
        values = values - is_below * below
    unit = shift + 8
    reached, missed = (outputs << unit) - values, (outputs + 1 << unit) - 1 - values
    least = int(reached.max(where=outputs > outputs.min(), initial=-_WORD * _WORD))
    greatest = int(missed.min(where=outputs < outputs.max(), initial=_WORD * _WORD))
    offset = _product(least, greatest)
    return Line(highs, lows, offset, shift, below) if offset else None


def _product(least: int, greatest: int) -> tuple[int, int] | None:
    """Return two words whose product lies within bounds, near the middle."""
    middle = (least + greatest) // 2
    numbers = range(max(least, middle - _NEAR), min(greatest, middle + _NEAR) + 1)
    for number in sorted(numbers, key=lambda number: abs(number - middle)):
        first = max(1, -(-abs(number) // _WORD))
        if first > _WORD:
            continue
        others = np.arange(first, _WORD + 1)
        exact = others[number % others == 0]
        if exact.size:
            return int(exact[0]), number // int(exact[0])
    return None
