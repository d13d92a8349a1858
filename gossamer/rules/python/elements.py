"""Compute the operations on single elements with numpy, with the bits of gs_rules_elements.h (SPEC.md 14.8)."""

from __future__ import annotations

import operator
from collections.abc import Callable
from typing import Any, Final

import numpy as np

from gossamer.spec import fmath

_BY_SQUARING_MAX: Final = 64
_ANGLE_MAX: Final = 8192
_ONE, _NAN, _LOG2E, _PI, _TWO_BY_PI = map(np.float32, (1, np.nan, np.log2(np.e), np.pi, 2 / np.pi))
_QUARTER: Final = [np.float32(float.fromhex(part)) for part in ("0x1.92p0", "0x1.fb4p-12", "0x1.4442d2p-24")]


def to_whole(x: Any) -> Any:
    """Convert as `u32` does."""
    x = np.asarray(x)
    if x.dtype == np.float32:
        x = np.where(x > 0, np.minimum(x.astype(np.float64), 2**32 - 1), 0)
    return x.astype(np.uint32)[()]


def _by_squaring(base: Any, exponent: Any) -> Any:
    result = np.ones(np.broadcast(base, exponent).shape, np.asarray(base).dtype)
    for bit in range(int(np.max(exponent, initial=0)).bit_length()):
        result, base = np.where((exponent >> np.uint32(bit)) & np.uint32(1), result * base, result), base * base
    return result[()]


def _power(x: Any, y: Any) -> Any:
    size, is_whole = np.abs(y), np.floor(y) == y
    is_small = is_whole & (size <= _BY_SQUARING_MAX)
    exact = _by_squaring(x, to_whole(np.where(is_small, size, np.float32(0))))
    general = np.where(np.abs(x) == 1, _ONE, fmath.exp(y * fmath.log(np.abs(x))))
    is_odd = is_whole & (size < 2**24) & (to_whole(size) % 2 == 1)
    general = np.where((x < 0) & ~is_whole & np.isfinite(x), _NAN, np.where((x < 0) & is_odd, -general, general))
    return np.where(y == 0.5, np.sqrt(x), np.where(is_small, np.where(y < 0, _ONE / exact, exact), general))[()]


def where(test: Any, then: Any, other: Any) -> Any:
    """Pick by a condition, and return a single value as a numpy scalar."""
    return np.where(test, then, other)[()]


def _log2(x: Any) -> Any:
    near = fmath.log(x) * _LOG2E
    return where(_power(np.float32(2), np.rint(near)) == x, np.rint(near), near)


def _log1p(x: Any) -> Any:
    total = _ONE + x
    return where((total == 1) | (x == np.inf), x, fmath.log(total) * (x / (total - _ONE)))


def _wave(x: Any, turns: int) -> Any:
    """Return the sine of |x| plus so many quarter turns."""
    size = np.abs(x)
    quarters = np.rint(size * _TWO_BY_PI)
    r = ((size - quarters * _QUARTER[0]) - quarters * _QUARTER[1]) - quarters * _QUARTER[2]
    z, quadrant = r * r, to_whole(quarters) + np.uint32(turns)
    sine = r * (_ONE - z / 6 * (_ONE - z / 20 * (_ONE - z / 42 * (_ONE - z / 72))))
    cosine = _ONE - z / 2 * (_ONE - z / 12 * (_ONE - z / 30 * (_ONE - z / 56 * (_ONE - z / 90))))
    found = np.where(quadrant & 1, cosine, sine)
    return where(size <= _ANGLE_MAX, np.where(quadrant & 2, -found, found), _NAN)


def _arccos(x: Any) -> Any:
    is_small = np.abs(x) <= 0.5
    t = where(is_small, x, np.sqrt((_ONE - np.abs(x)) / 2))
    series = _ONE
    for k in range(19, 0, -2):
        series = _ONE + np.float32(k * k) / np.float32((k + 1) * (k + 2)) * (t * t) * series
    angle = t * series
    return where(is_small, _PI / 2 - angle, np.where(x < 0, _PI - 2 * angle, 2 * angle))


def _position(i: Any, j: Any, rows: Any, columns: Any) -> Any:
    """Return where an element lies in a matrix, or a position that no array has."""
    i, j = (
        where(index < 0, index + np.int64(count), index).astype(np.int64) for index, count in ((i, rows), (j, columns))
    )
    return where((i >= 0) & (i < rows) & (j >= 0) & (j < columns), i * columns + j, np.int64(2**32 - 1))


# Those that give whole numbers are in `whole.py`, if they can overflow.
ELEMENTWISE: Final[dict[str, Callable[..., Any]]] = {
    "+": operator.add, "-": operator.sub, "*": operator.mul, "/": operator.truediv,
    "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge,
    "==": operator.eq, "!=": operator.ne, "negative": operator.neg,
    "not": np.logical_not, "and": np.logical_and, "or": np.logical_or,
    "abs": np.abs, "sqrt": fmath.sqrt, "exp": fmath.exp, "log": fmath.log, "finite": np.isfinite, "isnan": np.isnan,
    "floor": np.floor, "ceil": np.ceil, "rint": np.rint, "power": _power, "whole": to_whole, "where": where,
    "fill": lambda value, array, mask: where(mask, value, array),
    "copy": lambda x: np.array(x, np.int64 if x.dtype.kind in "iu" else None)[()],
    "float": lambda x: np.asarray(x).astype(np.float32)[()],
    "log2": _log2, "log1p": _log1p, "tanh": fmath.tanh, "cos": lambda x: _wave(x, 1),
    "sin": lambda x: where(np.signbit(x), -_wave(x, 0), _wave(x, 0)),
    "position": _position,
    "arccos": _arccos, "square": lambda x: x * x,
    "sign": lambda x: where(x == 0, np.float32(0), np.sign(x)),
    "minimum": lambda a, b: where((b < a) | (b != b), b, a),
    "maximum": lambda a, b: where((b > a) | (b != b), b, a),
}  # fmt: skip
