"""Write times and energies in the units that suit them."""

from __future__ import annotations

import math


def significant(value: float) -> str:
    """Write a number with three digits, or with all digits of its whole part; "-" for NaN."""
    return "-" if math.isnan(value) else f"{value:,.0f}" if abs(value) >= 999.5 else f"{value:.3g}"


def time_unit(seconds: float) -> tuple[str, float]:
    """Return the unit that suits a span of time, and its length in seconds."""
    units = (("years", 365 * 86_400, 2), ("days", 86_400, 3), ("h", 3600, 2), ("min", 60, 10), ("s", 1, 1))
    return next(((unit, size_s) for unit, size_s, least in units if seconds >= least * size_s), ("ms", 1e-3))


def duration(seconds: float) -> str:
    """Write a span of time in the unit that suits it: 86 ms, 12.3 s, 9.5 h, 14 days."""
    unit, size_s = time_unit(seconds)
    return "-" if math.isnan(seconds) else f"{significant(seconds / size_s)} {unit}"


def joules(value: float) -> str:
    """Write an energy: 4.2 mJ, 13.8 J."""
    if math.isnan(value):
        return "-"
    return f"{significant(1000 * value)} mJ" if 0 < value < 0.1 else f"{significant(value)} J"
