"""Find the error codes in a column of readings, such as the -999 that a logger writes when a sensor fails.

A code is a lone value beyond a gap that the column's own tail would hardly leave. So the limit of a saturated sensor
and the end of a heavy tail are no codes. Nor is zero, which a device that is off really reads.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from itertools import product
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.scaling import moments, no_limits
from gossamer.util.interface import F64

_CODES_MAX: Final = 3  # At each end of a column.
_SHARE_MAX: Final = 0.25  # A value that fills more of the rows is a code only if it looks like one.
_TAIL_ROWS_MIN: Final = 20
_TAIL_SHARE: Final = 20  # The tail is one row in so many.
_GAP_SPANS: Final = 2  # A gap is wide beyond so many times the range of the readings...
_GAP_STEPS: Final = 16  # ...and so many times the largest step between the readings next to it.
_SURPRISE: Final = 10  # The tail leaves such a gap with a probability of exp(-10).
_TYPICAL_GAP_STEPS: Final = 4  # These three apply to a value that looks like a code.
_TYPICAL_SURPRISE: Final = 5
_TYPICAL_SPANS_ENOUGH: Final = 50  # So wide a gap needs no estimate of the tail.
_LEAST_GAP_STEPS: Final = 2
_REPEATS_MIN: Final = 3
_NINES: Final = re.compile(r"-?9{3,}(\.9+)?|-?99\.9+|-99")
_TYPICAL: Final = frozenset({-127, -200, -32768, 32767, 65535})
_DS18B20_RESET: Final = 85
LIMIT_DEVIATIONS: Final = 4  # A fleet's boards clip there too.
_MARGIN_SPANS: Final = 0.25
_Counts = NDArray[np.intp]


def error_codes(column: NDArray[Any]) -> F64:
    """Return the values of a column [n] of finite numbers that are error codes, in ascending order."""
    distinct, counts = np.unique(column, return_counts=True)
    values = distinct.astype(np.float64)
    negatives = int(np.searchsorted(values, 0))
    lows = sorted({*_before_gaps(values), negatives if negatives <= _CODES_MAX else 0})
    choices = sorted(product(lows, _before_gaps(values[::-1])), key=sum, reverse=True)
    for low, high in choices[:-1]:  # The last choice has no codes.
        end = len(values) - high
        if end - low < 2:  # Beside a single other value, it is the state of a switch.
            continue
        readings = values[low:end], counts[low:end]
        if _are_codes(values[:low][::-1], counts[:low][::-1], *readings) and _are_codes(
            values[end:], counts[end:], *readings
        ):
            return np.concatenate([values[:low], values[end:]])
    return values[:0]


def codes_by_column(values: NDArray[Any]) -> dict[int, F64]:
    """Return the error codes of each column of [n, d] that has some."""
    return {at: codes for at, column in enumerate(values.T) if len(codes := error_codes(column))}


def code_limits(values: NDArray[Any], codes: Mapping[int, F64]) -> F64:
    """Return the lower and the upper limits, [2, d], to which the columns of [n, d] with codes are clipped.

    The limits lie well beyond all readings, so that a model can still tell a code from them.
    """
    limits = no_limits(values.shape[1])
    for at, own in codes.items():
        readings = without(own, values[:, at]).astype(np.float64)
        mean, deviation = moments(readings.tolist())
        reach, margin = LIMIT_DEVIATIONS * deviation, max(deviation, _MARGIN_SPANS * np.ptp(readings))
        limits[:, at] = min(mean - reach, readings.min() - margin), max(mean + reach, readings.max() + margin)
    return limits.clip(*no_limits(1))


def clip_codes(values: NDArray[Any]) -> F64:
    """Return features [n, d] in which error codes lie just beyond the readings, as a model gets them."""
    return np.asarray(values.clip(*code_limits(values, codes_by_column(values))))


def without(codes: F64, column: NDArray[Any]) -> NDArray[Any]:
    """Return the values of a column [n] that are none of these codes."""
    return column[~np.isin(column, codes)]


def looks_like_code(value: float, count: int, least_reading: float) -> bool:
    """Tell whether a value that occurs `count` times is one that makers choose as a code."""
    if value in _TYPICAL or _NINES.fullmatch(f"{value:.7g}"):
        return True
    return count >= _REPEATS_MIN and (value == _DS18B20_RESET or (value < 0 <= least_reading and value.is_integer()))


def _before_gaps(values: F64) -> list[int]:
    """Return the numbers of leading values that a gap may separate from the others, and 0."""
    steps = np.abs(np.diff(values[:_TAIL_ROWS_MIN])).tolist()
    inner = steps[:-_CODES_MAX]  # The last steps may lead to the codes at the other end.
    numbers = range(1, min(_CODES_MAX + 1, len(steps)))
    return [0, *(at for at in numbers if steps[at - 1] > _LEAST_GAP_STEPS * max([steps[at], *inner[at:]]))]


def _are_codes(far: F64, far_counts: _Counts, readings: F64, counts: _Counts) -> bool:
    """Tell whether the values at one end of a column, from the inside out, are codes beside these distinct readings."""
    if not len(far):
        return True
    least, span = float(readings[0]), readings[-1] - readings[0]
    gap = max(least - far[0], far[0] - readings[-1])
    is_typical = [looks_like_code(*one, least) for one in zip(far.tolist(), far_counts.tolist(), strict=True)]
    if not (is_typical[0] or gap > _GAP_SPANS * span) or not far.all():
        return False
    rows, far_rows = int(counts.sum()), int(far_counts.sum())
    is_lone = np.abs(np.diff(far, prepend=np.inf)) > max(span, gap / _GAP_STEPS)
    is_rare = far_counts <= _SHARE_MAX * (rows + far_rows)
    if not (np.array(is_typical) | (is_lone & is_rare)).all():
        return False
    if far[0] < least:  # Mirror the column, so that its tail is at the upper end.
        readings, counts = -readings[::-1], counts[::-1]
    steps = np.diff(readings[-_TAIL_ROWS_MIN:])
    tail = _tail(readings, counts)
    surprise = _surprise(tail, gap, far_rows)
    if is_typical[0]:
        narrowest = max(_TYPICAL_GAP_STEPS * steps.max(), np.ptp(tail))
        if far[0] < 0 <= least:  # No sensor saturates there, and a zero may lie far below the other readings.
            narrowest = _LEAST_GAP_STEPS * np.median(steps)
        return bool((gap > narrowest and surprise > _TYPICAL_SURPRISE) or gap > _TYPICAL_SPANS_ENOUGH * span)
    is_sparse = rows - counts.max() < min(_TAIL_ROWS_MIN, rows // 4)  # Too few rows show how far readings reach.
    return bool(not is_sparse and gap > _GAP_STEPS * steps.max() and surprise > _SURPRISE)


def _tail(readings: F64, counts: _Counts) -> F64:
    """Return the greatest readings in ascending order, as distances from the first decile. None of them is 0."""
    rows = np.repeat(readings, counts)
    origin = min(rows[len(rows) // 10], readings[-2])
    above = rows[rows > origin] - origin
    length = max(_TAIL_ROWS_MIN, len(rows) // _TAIL_SHARE)
    return np.asarray(above[-min(length, len(above) // 4 + 2) :])


def _surprise(tail: F64, gap: float, rows_beyond: int) -> float:
    """Return -log of the probability that a power law through the tail leaves this gap before so many rows.

    The exponent is Hill's estimate, and the probability allows for its error in a short tail.
    """
    if not (heaviness := np.log(tail / tail[0]).sum()):
        return np.inf
    repeats = np.median(np.unique(tail, return_counts=True)[1])  # Repeated measurements make all values recur.
    spacing = max(1, rows_beyond / repeats) * np.log1p(gap / tail[-1])
    return float((len(tail) - 1) * np.log1p(spacing / heaviness))
