"""Report a state only once it has lasted (SPEC.md 15.15); the C is firmware/fleet/sensing/gs_hold.h."""

from __future__ import annotations

import numpy as np
from numpy.typing import ArrayLike, NDArray

from gossamer.spec.spotting import UNKNOWN


def hold_states(labels: ArrayLike, passed_ms: ArrayLike, hold_ms: int, first: int = UNKNOWN) -> NDArray[np.uint8]:
    """Return the state that a board reports with each window, from their labels [n] and the state before them.

    `passed_ms` is the time from each window's predecessor, or one step for all.
    """
    labels = np.asarray(labels, np.uint8)
    if not hold_ms:
        return labels
    ends_ms = np.cumsum(np.minimum(np.broadcast_to(passed_ms, labels.shape), hold_ms), dtype=np.int64)
    states, state, previous, began_ms, seen_ms = [], first, first, 0, 0
    for label, now_ms in zip(labels.tolist(), ends_ms.tolist(), strict=True):
        began_ms, previous = began_ms if label == previous else now_ms, label
        if label == state or now_ms - began_ms >= hold_ms:
            state, seen_ms = label, now_ms
        elif now_ms - seen_ms >= 3 * hold_ms:
            state, seen_ms = UNKNOWN, now_ms
        states.append(state)
    return np.array(states, np.uint8)


def hold_alarms(labels: ArrayLike, passed_ms: ArrayLike, hold_ms: int) -> NDArray[np.uint8]:
    """Return the same for a board that has learned what is normal (0), and reports anomalies (1).

    The state changes once the windows against it have outlasted those for it by the hold time.
    """
    labels = np.asarray(labels, np.uint8)
    steps_ms = np.minimum(np.broadcast_to(passed_ms, labels.shape), hold_ms)
    states, state, lead_ms = [], 0, 0
    for label, step_ms in zip(labels.tolist(), steps_ms.tolist(), strict=True):
        if label != state and lead_ms >= hold_ms:
            state, lead_ms = label, 0
        else:
            lead_ms = max(0, lead_ms + (step_ms if label != state else -step_ms))
        states.append(state)
    return np.array(states, np.uint8)
