"""Convert rows with a numeric target, as gs_quantity.h does.

A *full row* has the features and then the target once for each of its bytes, and a scaling has as many columns.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.quantity import RANGE_NAMES
from gossamer.fleet.traces.board import Trace
from gossamer.fleet.traces.rows import NOBODY
from gossamer.spec.constants import QUANTITY_BYTES, QUANTITY_QUARTILE
from gossamer.spec.front import BYTES_PER_UNIT, to_bytes
from gossamer.spec.fronts import F32

U8 = NDArray[np.uint8]
TARGET: Final = -QUANTITY_BYTES  # The column of the target in a full row.
_CODES_PER_STEP: Final = 32  # A target has so many codes for each step of a feature's byte.
_FINE_CODES: Final = 256  # A feature's second byte has so many codes for each step of its first.
_HELD_SPREADS: Final = 4  # A feature's byte holds so many to either side.
_ZERO_CODE: Final = 32768
_ZERO_BYTE: Final = 128
_TARGET_SPREADS_MAX: Final = 16  # Twice as many can be stored, which leaves room for later lessons.


def full_rows(x: NDArray[np.floating], targets: NDArray[np.floating]) -> F32:
    """Join features [n, F] and their targets [n]."""
    return np.column_stack([x, *[targets] * QUANTITY_BYTES]).astype(np.float32)


def rows_in(readings: NDArray[np.int16]) -> F32:
    """Return the full rows of a trace's readings."""
    return np.ascontiguousarray(readings, "<i2").view("<f4")


def target_moments(targets: NDArray[np.floating]) -> tuple[float, float]:
    """Return the mean and the spread by which boards scale a target. Its wildest values can still be stored."""
    values = targets.astype(np.float64)
    spread = max(values.std(), np.abs(values - values.mean()).max() / _TARGET_SPREADS_MAX)
    return float(values.mean()), float(spread or abs(values.mean()) or 1)


def covering(scaling: F32, rows: F32) -> F32:
    """Widen the scaling of each feature that some of these full rows would be clipped in."""
    mean, gain = scaling.astype(np.float64)
    steps = np.abs((rows - mean) * gain).max(axis=0)
    factors = np.maximum(steps / (_HELD_SPREADS * BYTES_PER_UNIT - 1), 1)
    factors[TARGET:] = 1
    return np.array([mean, gain / factors], np.float32)


def read_rows(rows: F32, scaling: F32) -> F32:
    """Return the inputs [n, F] with which a board answers full rows. They are clipped, but not rounded."""
    spreads: F32 = ((rows - scaling[0]) * scaling[1] / np.float32(BYTES_PER_UNIT))[:, :TARGET]
    return spreads.clip(-_HELD_SPREADS, _HELD_SPREADS)


def _codes(rows: F32, scaling: F32) -> F32:
    mean, gain = scaling[:, TARGET]
    with np.errstate(over="ignore"):
        codes: F32 = (rows[:, TARGET] - mean) * gain * np.float32(_CODES_PER_STEP) + np.float32(_ZERO_CODE)
    return codes


def stored_rows(rows: F32, scaling: F32, feature_bytes: int = 1) -> U8:
    """Return the bytes that boards store of full rows. A target that they would refuse is clipped.

    The features' second bytes come last. Only `stored_inputs` and `stored_targets` take samples that have them.
    """
    stored = to_bytes(rows, *scaling)
    stored[:, TARGET:] = np.rint(_codes(rows, scaling).clip(0, 0xFFFF)).astype("<u2")[:, None].view(np.uint8)
    if feature_bytes == 1:
        return stored
    with np.errstate(over="ignore"):
        rests = ((rows - scaling[0]) * scaling[1] - (stored - np.float32(_ZERO_BYTE)))[:, :TARGET]
    return np.hstack([stored, to_bytes(rests, *np.array([[0], [_FINE_CODES]], np.float32))])


def _offsets(stored: U8) -> NDArray[np.int64]:
    return np.ascontiguousarray(stored[:, TARGET:]).view("<u2")[:, 0].astype(np.int64) - _ZERO_CODE


def stored_inputs(stored: U8, scaling: F32) -> F32:
    """Return the inputs [n, F] on which a board trains for stored samples."""
    columns = scaling.shape[1]
    steps = stored - np.float32(_ZERO_BYTE)
    rests = steps[:, columns:] / np.float32(_FINE_CODES) if stored.shape[1] > columns else np.float32(0)
    return np.asarray((steps[:, : columns + TARGET] + rests) / BYTES_PER_UNIT, np.float32)


def stored_targets(stored: U8, scaling: F32) -> F32:
    """Return the targets of stored samples, in their own units."""
    mean, gain = scaling[:, TARGET].astype(np.float64)
    return np.asarray(mean + _offsets(stored[:, : scaling.shape[1]]) / _CODES_PER_STEP / gain, np.float32)


def ranges_of(stored: U8) -> U8:
    """Return the label that a board gives each stored sample."""
    return np.searchsorted([-QUANTITY_QUARTILE, 0, QUANTITY_QUARTILE], _offsets(stored), "right").astype(np.uint8)


def range_names(stored: U8) -> NDArray[np.str_]:
    """Return the class of each stored sample."""
    names: NDArray[np.str_] = np.array(RANGE_NAMES)[ranges_of(stored)]
    return names


def for_outlines(stored: U8) -> U8:
    """Return stored samples as outlines see them: the target is scaled as a feature is, and followed by a constant."""
    outlined = stored.copy()
    outlined[:, TARGET:] = _ZERO_BYTE
    outlined[:, TARGET] = ((_offsets(stored) + _CODES_PER_STEP // 2) // _CODES_PER_STEP + _ZERO_BYTE).clip(0, 255)
    return outlined


def taught_rows(trace: Trace) -> F32:
    """Return the full rows that a trace teaches. Each label follows its reading."""
    return rows_in(trace.readings[np.flatnonzero(trace.said != NOBODY) - 1])


def check_lessons(fleet: Fleet, traces: Iterable[Trace], scaling: F32) -> None:
    """Raise RunError if the tables of a fleet have a lesson whose target boards cannot store."""
    for trace in traces if fleet.own.target else ():
        rows = taught_rows(trace)
        codes = _codes(rows, scaling)
        if len(beyond := rows[(codes < 0) | (codes > 0xFFFF), TARGET]):
            least, most = stored_targets(np.array([[0, 0], [255, 255]], np.uint8), scaling)
            what = f"teaches {fleet.own.target} = {beyond[0]:g}, but boards store only {least:.4g} to {most:.4g}"
            fix = "check the units and correct the row, or run `gossamer new` on all tables"
            if fleet.rules.model.weights is None:
                fix = "check the units and correct the row, or widen fleet.target_range"
            raise RunError(what, f"the table {trace.name}", fix)
