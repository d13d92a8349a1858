"""Turn the guesses of overlapping windows into one event each (SPEC.md 15.15); the C is gs_spot.h."""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

UNKNOWN: Final = 255  # GOSSAMER_UNKNOWN
_STALE_MS: Final = 5000


def spot_events(
    ms: NDArray[np.int64], names: NDArray[np.bool_], likeness: NDArray[np.float32], span_ms: int, step_ms: int
) -> NDArray[np.int64]:
    """Return the positions of the windows that a board reports as events.

    The windows [n] end at `ms`, in order; `names` tells which of them name a class. The last candidate is included
    even if the windows end before its report.
    """
    if step_ms >= span_ms:
        return np.flatnonzero(names)
    events: list[int] = []
    at = np.flatnonzero(names)
    # A candidate is reported by the first window that ends a quarter of a span after it, unless that one is better.
    due = np.searchsorted(4 * ms, 4 * ms[at] + span_ms)
    due_ms = np.concatenate([ms, ms[-1:]])[due]
    best_ms, best_due, best = -span_ms, -1, 0.0
    for place, now_ms, value, own_due, own_due_ms in zip(
        at.tolist(), ms[at].tolist(), likeness[at].tolist(), due.tolist(), due_ms.tolist(), strict=True
    ):
        if now_ms - best_ms < span_ms:
            if place > best_due or value <= best:
                continue
            events.pop()
        events.append(place if own_due_ms - now_ms < span_ms + _STALE_MS else -1)
        best_ms, best_due, best = now_ms, own_due, value
    return np.array([place for place in events if place >= 0], np.int64)
