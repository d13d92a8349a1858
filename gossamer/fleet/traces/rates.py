"""Measure the sample rate of a recording, and bring it to the fleet's.

A recording may be up to 200 times as fast as the fleet, or 10 % slower. If over a quarter of its rows repeat the
previous time, `fleet.traces.rate_hz` must replace the times.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.traces.rows import NOBODY, RELEASED, Rows, Spool, blank_rows, is_gap, spans

TOLERANCE: Final = 0.02  # a sensor's own oscillator is off by about as much
_RUN: Final = 256  # intervals whose median is the rate at one place
_HALF_TAPS: Final = 24  # periods of the new rate on each side of a reading
_CUTOFF: Final = 0.445  # of the new rate: flat up to 0.4, and at least 60 dB down from 0.5 on
_KAISER_BETA: Final = 6.0
_NEAR_MS: Final = 1e-3  # times that differ by less are equal

F64 = NDArray[np.float64]


@dataclass(frozen=True)
class Rate:
    """Hold what the intervals between readings tell."""

    hz: float  # without pauses
    steady_hz: float  # the same, if intervals of several periods are readings that failed
    bunched: float  # share of the readings that have about the time of the one before
    other: tuple[float, float] | None  # time in ms and rate of the first stretch with another rate

    def matches(self, rate_hz: float) -> bool:
        """Tell whether the readings can be used as they are."""
        return any(abs(hz / rate_hz - 1) <= TOLERANCE for hz in (self.hz, self.steady_hz))


def measure_rate(rows: Rows, times_ms: F64) -> Rate | None:
    """Return the rate of the rows that have readings; None if there are fewer than two."""
    usual = 0.0
    count = failed = bunched = 0  # of intervals that are no pauses
    total_ms = 0.0
    other = None
    for span in spans(rows, times_ms):
        read_ms = times_ms[span][rows["is_read"][span]]
        steps = np.diff(read_ms)
        if not usual and (steps > 0).any():
            # Readings that arrive in bunches are very close; what counts is the interval between the bunches.
            between = steps[steps > np.quantile(steps, 0.9) / 100]
            usual = float(np.median(between))
        # Times in whole milliseconds make the intervals of a fast sensor differ by one.
        steady = max(1.6 * usual, usual + 1 if usual >= 1 else 0)
        own = steps[steps <= 4 * usual]
        count, total_ms = count + len(own), total_ms + float(own.sum())
        long_steps = own[own > steady] / usual
        failed += int((np.rint(long_steps) - 1).sum())
        bunched += int((own <= usual / 4).sum())
        runs = np.median(steps[: len(steps) // _RUN * _RUN].reshape(-1, _RUN), axis=1)
        if other is None and (odd := (runs > steady) | ((runs > 0) & (runs < usual / 1.6))).any():
            other = float(read_ms[odd.argmax() * _RUN]), 1000 / float(runs[odd.argmax()])
    if not count:
        return None
    hz = 1000 * count / total_ms if total_ms else math.inf
    return Rate(hz, hz * (1 + failed / count), bunched / count, other)


def resample(rows: Rows, times_ms: F64, from_hz: float, rate_hz: int) -> Rows:
    """Return rows with readings at exactly `rate_hz`. Gaps stay gaps; labels and button presses keep their times."""
    spool = Spool(rows.dtype)
    reach_ms = 1000 * (_HALF_TAPS + 8 * max(1, rate_hz // from_hz)) / rate_hz  # of the filter and the spline
    for span in spans(rows, times_ms):
        first = math.ceil(times_ms[span.start] * rate_hz / 1000 - 1e-6)
        end = math.ceil(times_ms[span.stop] * rate_hz / 1000 - 1e-6) if span.stop < len(rows) else None
        around = slice(
            bisect_left(times_ms, times_ms[span.start] - reach_ms),
            bisect_left(times_ms, times_ms[min(span.stop, len(rows) - 1)] + reach_ms),
        )
        near, near_ms = rows[around], times_ms[around]
        pieces = [happenings(rows, span)]
        for read_ms, readings in _stretches(near, near_ms, from_hz, rate_hz):
            low = max(first, math.ceil((read_ms[0] - _NEAR_MS) * rate_hz / 1000))
            high = math.floor((read_ms[-1] + _NEAR_MS) * rate_hz / 1000) + 1
            ticks = np.arange(low, high if end is None else min(high, end))
            if len(ticks) and len(read_ms) > 1:
                latest_ms = ticks * 1000 / rate_hz + 2 * _NEAR_MS
                newest = np.searchsorted(near_ms, latest_ms, "right") - 1
                piece = near[newest]
                piece["ms"], piece["said"], piece["is_read"] = ticks * 1000 // rate_hz, NOBODY, True
                piece["readings"] = _filtered(read_ms, readings, ticks, from_hz, rate_hz)
                pieces.insert(-1, piece)
        merged = np.concatenate(pieces, dtype=rows.dtype)
        # Rounding must not take a row past the first one of the next span.
        if end is not None:
            merged["ms"] = np.minimum(merged["ms"], min(end * 1000 // rate_hz, int(rows["ms"][span.stop])))
        spool.add(merged[np.argsort(merged["ms"], kind="stable")])
    found = spool.array()
    return found if len(found) else blank_rows(1, rows["readings"].shape[1])


def happenings(rows: Rows, span: slice) -> Rows:
    """Return the rows of a span that have a label or change a pin, without their readings."""
    own = rows[span]
    at_start = rows["pins"][span.start - 1] if span.start else np.uint64(RELEASED)
    before = np.concatenate([[at_start], own["pins"][:-1]])
    happens = (own["said"] != NOBODY) | (own["pins"] != before)
    found: Rows = own[happens]
    found["is_read"], found["readings"] = False, 0
    return found


def _stretches(rows: Rows, times_ms: F64, from_hz: float, rate_hz: int) -> list[tuple[F64, NDArray[np.int16]]]:
    """Split the readings at gaps. One that follows another too closely is dropped, as it would make the spline ring."""
    read_ms, readings = times_ms[rows["is_read"]], rows["readings"][rows["is_read"]]
    kept = np.diff(read_ms, prepend=-np.inf) > 250 / from_hz
    read_ms, readings = read_ms[kept], readings[kept]
    cuts = np.flatnonzero(is_gap(np.diff(read_ms), min(from_hz, rate_hz))) + 1
    return list(zip(np.split(read_ms, cuts), np.split(readings, cuts), strict=True)) if len(read_ms) else []


def _filtered(
    read_ms: F64, readings: NDArray[np.int16], ticks: NDArray[np.int64], from_hz: float, rate_hz: int
) -> NDArray[np.int16]:
    """Return the readings at ticks of the new rate: a spline on a fine, even grid, then a low-pass filter."""
    from scipy.interpolate import CubicSpline  # importing takes a second, and most traces do not need it
    from scipy.signal import firwin, upfirdn

    fine = math.ceil(2 * from_hz / rate_hz)
    first: int = (ticks[0] - _HALF_TAPS) * fine
    last: int = (ticks[-1] + _HALF_TAPS) * fine
    grid_ms = np.arange(first, last + 1) * (1000 / rate_hz / fine)
    even = CubicSpline(read_ms, readings.astype(np.float64))(grid_ms.clip(read_ms[0], read_ms[-1]))
    taps = firwin(2 * _HALF_TAPS * fine + 1, _CUTOFF, window=("kaiser", _KAISER_BETA), fs=fine)
    found = upfirdn(taps, even, down=fine, axis=0)[2 * _HALF_TAPS :][: len(ticks)]
    counts: NDArray[np.int16] = np.rint(found).clip(-32768, 32767).astype(np.int16)
    return counts
