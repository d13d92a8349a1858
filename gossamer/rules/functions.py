"""What rules can call: the same bits here and in the core (SPEC.md 14.2)."""

from __future__ import annotations

from typing import Any

import numpy as np

from gossamer.rules.errors import RulesFaultError
from gossamer.spec import fmath

_U32_END = 2**32


def below(u: Any, n: Any) -> Any:
    """Map a random draw, taken modulo 2^32, to an integer x with 0 <= x < n (SPEC.md 2.2)."""
    return (int(u) % _U32_END * int(n)) >> 32


def unit(u: Any) -> Any:
    """Map a random draw, taken modulo 2^32, to a float in [0, 1) that is a multiple of 2^-24 (SPEC.md 2.2)."""
    return np.float32(int(u) % _U32_END >> 8) * np.float32(2.0**-24)


def mul_div(a: Any, b: Any, c: Any) -> Any:
    """Return a * b // c, where all three and the result are u32. The product has 64 bits."""
    if not c:
        raise RulesFaultError("ZERO")
    if (found := int(a) * int(b) // int(c)) >= _U32_END:
        raise RulesFaultError("RANGE")
    return found


def exp(x: Any) -> Any:
    """Return e^x (SPEC.md 1.5)."""
    return np.float32(fmath.exp(x))


def log(x: Any) -> Any:
    """Return the natural logarithm (SPEC.md 1.6)."""
    return np.float32(fmath.log(x))


def sqrt(x: Any) -> Any:
    """Return the correctly rounded square root."""
    return np.sqrt(np.float32(x))


def finite(x: Any) -> bool:
    """Return whether a float is neither infinite nor NaN."""
    return bool(np.isfinite(x))


def to_u32(x: Any) -> Any:
    """Convert toward 0, into 0 .. 2^32 - 1; NaN gives 0. Rules write it u32(x)."""
    if not x > 0:
        return np.uint32(0)
    return np.uint32(min(int(x), _U32_END - 1)) if x < _U32_END else np.uint32(_U32_END - 1)
