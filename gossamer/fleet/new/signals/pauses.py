"""Find the movements between the pauses of a log."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files import F64

EVENT_MAX_S: Final = 4.0
_SPAN_S: Final = 0.3  # Activity is the spread over this time, and a shorter lull is no pause.
_NOISE_RATIO: Final = 9  # The variance of noise changes by less than this factor.
# These three are shares of a log's high activity.
_PEAK: Final = 0.5
_MOVING: Final = 0.25
_QUIET: Final = 0.18
_PAUSED_SHARE_MIN: Final = 0.15
_USUAL_SHARE_MIN: Final = 0.6  # Of the time in movement, so much must belong to usual movements.
_LENGTH_RATIO: Final = 2.2  # A usual movement is at most so many times longer or shorter than the median.
_HOLD_MAX_S: Final = 0.8
_HOLD_RATIO: Final = 2


@dataclass(frozen=True)
class Movement:
    """The readings from `first` up to `end`. An unusual movement is cut off, or has another length than most."""

    first: int
    end: int
    is_usual: bool


def find_movements(readings: F64, rate_hz: float, is_hurried: bool = False) -> list[Movement]:
    """Return the movements in readings [n, channels], or none unless they are short, alike and set apart by pauses.

    A pause takes about 0.6 s, or half of that if `is_hurried`.
    """
    span = max(3, round(_SPAN_S * rate_hz / (2 if is_hurried else 1)))
    activity = _activity(readings, span)
    # The second term is for logs that are nearly all pause.
    high = max(np.quantile(activity, 0.95), _PEAK * np.quantile(activity, 0.99))
    if np.mean(activity < _QUIET * high) < _PAUSED_SHARE_MIN:
        return []
    spans = np.flatnonzero(np.diff(activity > _MOVING * high, prepend=False, append=False)).reshape(-1, 2)
    spans = _joined(spans, span)
    spans = spans[[activity[first:end].max() > _PEAK * high for first, end in spans]]
    spans = _joined(spans, _longest_hold(spans, rate_hz) + 1)
    lengths = spans[:, 1] - spans[:, 0]
    median = np.median(lengths)
    is_cut_off = ((spans[:, 0] == 0) | (spans[:, 1] == len(readings))) & (lengths < median - span)
    is_usual = (np.maximum(lengths / median, median / lengths) <= _LENGTH_RATIO) & ~is_cut_off
    if median > EVENT_MAX_S * rate_hz or lengths[is_usual].sum() < _USUAL_SHARE_MIN * lengths.sum():
        return []
    return [Movement(int(first), int(end), bool(usual)) for (first, end), usual in zip(spans, is_usual, strict=True)]  # ty: ignore[not-iterable]


def _activity(readings: F64, span: int) -> F64:
    """Return the spread of the standardized channels around each reading."""
    from scipy.ndimage import uniform_filter1d  # This import is slow.

    centred = readings - np.median(readings, axis=0)
    variances = (uniform_filter1d(centred**2, span, axis=0) - uniform_filter1d(centred, span, axis=0) ** 2).clip(0)
    overall = centred.var(axis=0)
    # Standardizing would blow up an axis that the gesture leaves alone. Such noise is rough, and always equally strong.
    low, high = np.quantile(variances, [0.25, 0.99], axis=0)
    is_noise = (np.diff(centred, axis=0).var(axis=0) >= overall / 2) & (high <= _NOISE_RATIO * low)
    activity: F64 = np.sqrt((variances[:, ~is_noise] / overall[~is_noise]).sum(axis=1))
    return activity


def _joined(spans: NDArray[np.intp], pause_min: int) -> NDArray[np.intp]:
    is_pause = np.concatenate([[True], spans[1:, 0] - spans[:-1, 1] >= pause_min, [True]])
    return np.column_stack([spans[is_pause[:-1], 0], spans[is_pause[1:], 1]])


def _longest_hold(spans: NDArray[np.intp], rate_hz: float) -> int:
    """Return the longest lull within gestures of two strokes, if short lulls and long pauses alternate, or else 0."""
    gaps = spans[1:, 0] - spans[:-1, 1]
    if len(gaps) < 5:
        return 0
    limit = min(_HOLD_MAX_S * rate_hz, np.quantile(gaps, 0.75) / _HOLD_RATIO)
    return int(limit) if np.mean(np.diff(gaps <= limit)) >= 0.75 else 0
