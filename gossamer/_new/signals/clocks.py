"""Find the sample rate and the interruptions in a column of times."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer._new.signals.recordings import F64

# The seconds per unit, by the words that name it.
_UNITS: Final = {
    r"s|secs?|seconds?": 1.0,
    r"ms|msec|millis(econds?)?": 1e-3,
    r"[uµ]s|micros(econds?)?": 1e-6,
    r"ns|nanos(econds?)?": 1e-9,
    r"min(utes?)?": 60.0,
    r"h|hours?": 3600.0,
}
_UNIX_S: Final = (1e9, 4e9)
_PAUSE_STEPS: Final = 10  # A shorter delay is jitter, or a few lost readings.
_RATE_MIN_HZ: Final = 0.9  # An unknown unit is the largest one that gives more than this rate.


@dataclass(frozen=True, eq=False)
class Clock:
    """`breaks` [n - 1] marks the steps at which the clock pauses or starts again."""

    breaks: NDArray[np.bool_]
    rate_hz: float | None = None
    is_stated: bool = False


def read_clock(name: str, times: F64) -> Clock:
    """Interpret a column. Several readings may share a time, as they do when they arrive in packets."""
    steps = np.diff(times)
    if not (steps > 0).any():
        return Clock(np.zeros(len(steps), np.bool_))
    breaks = (steps < 0) | (steps > _PAUSE_STEPS * np.quantile(steps[steps > 0], 0.9, method="lower"))
    step = float(np.nanmean(steps[~breaks]))
    if unit_s := _stated_unit_s(name, float(np.nanmedian(times))):
        return Clock(breaks, 1 / (step * unit_s), is_stated=True)
    if step == 1:  # The column may only count the rows.
        return Clock(breaks)
    rates = (1 / (step * unit_s) for unit_s in (1, 1e-3, 1e-6, 1e-9))
    return Clock(breaks, next((rate for rate in rates if rate > _RATE_MIN_HZ), None))


def _stated_unit_s(name: str, time: float) -> float | None:
    for words, unit_s in _UNITS.items():
        if re.search(rf"(?<![a-zµ])({words})(?![a-z])", name.lower()):
            return unit_s
    return next((unit_s for unit_s in (1, 1e-3, 1e-6, 1e-9) if _UNIX_S[0] < time * unit_s < _UNIX_S[1]), None)
