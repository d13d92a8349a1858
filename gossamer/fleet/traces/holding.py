"""Fill in the readings of slow sensors, which report only changes."""

from __future__ import annotations

import numpy as np

from gossamer.fleet.traces.rates import happenings
from gossamer.fleet.traces.rows import MS_MAX, NOBODY, RELEASED, SPAN_ROWS, Rows, Spool


def hold_readings(rows: Rows, rate_hz: int, tail_ms: int) -> Rows:
    """Return rows at `rate_hz`, in which each reading lasts until the next, and the last one for `tail_ms`.

    A row without a reading begins a gap, unless it is there for a label or a pin.
    """
    others = happenings(rows, slice(0, len(rows)))
    pins = rows["pins"]
    is_other = (rows["said"] != NOBODY) | (pins != np.concatenate([[np.uint64(RELEASED)], pins[:-1]]))
    reading_at = np.where(rows["is_read"] | ~is_other, np.arange(len(rows)), 0)
    reading_at = np.maximum.accumulate(reading_at)
    times_ms, spool = rows["ms"].astype(np.int64), Spool(rows.dtype)
    ticks = min(int(times_ms[-1]) + tail_ms, MS_MAX) * rate_hz // 1000 + 1
    for first in range(0, ticks, SPAN_ROWS):
        end = min(first + SPAN_ROWS, ticks)
        ms = np.arange(first, end) * 1000 // rate_hz
        newest = np.searchsorted(times_ms, ms, "right") - 1
        held = rows[newest]
        held["ms"], held["said"] = ms, NOBODY
        for field in ("readings", "is_read"):
            held[field] = rows[field][reading_at[newest]]
        is_own = (ms[0] <= others["ms"]) & (others["ms"].astype(np.int64) < end * 1000 // rate_hz)
        merged = np.concatenate([held, others[is_own]], dtype=rows.dtype)
        spool.add(merged[np.argsort(merged["ms"], kind="stable")])
    return spool.array()
