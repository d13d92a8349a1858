"""Cut a clip for the page out of a trace. It is a copy, so the page never depends on the trace's file."""

from __future__ import annotations

import base64
from bisect import bisect_left, bisect_right
from dataclasses import replace
from datetime import datetime
from itertools import pairwise
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.traces.audio import encode_audio
from gossamer.fleet.traces.pictures import encode_picture
from gossamer.fleet.traces.rows import is_gap
from gossamer.fleet.traces.trace import Trace
from gossamer.report import PLOT_WIDTH, Clip, Stretch

_SOUND_MS, _SEARCHED_MS = 5000, 60_000  # a longer sound is shortened to the loudest part of its first minute
_PEAK, _GAIN_MAX = 0.8, 30.0  # more gain would make a quiet room sound like a storm
_LEVELS: Final = 40  # bars in the outline of a sound
_SLOW_MARGIN_MS: Final = 30 * 60_000  # enough to see where in a wash a reading was
_FRAME_PIXELS: Final = 320
_COLUMNS, _CHANNELS = 100, 6  # of a plot, at most


def cut_clip(fleet: Fleet, trace: Trace, first_ms: int, last_ms: int) -> Clip:
    """Return what a board sensed in this time. Of pictures, it is the newest one at `last_ms`."""
    front, first_ms = fleet.own.front, max(0, first_ms)
    if front.picture:
        return _picture(trace, last_ms, front.picture)
    if front.is_sound:
        return _sound(trace, first_ms, min(last_ms, first_ms + _SEARCHED_MS), front.rate_hz)
    clip = _plot(fleet, trace, first_ms, last_ms)
    if trace.began_s is None:
        return clip
    return replace(clip, date=f"{datetime.fromtimestamp(trace.began_s + first_ms / 1000):%b %d %H:%M}")


def frame_url(frame: NDArray[np.uint8]) -> str:
    """Return a whole picture [height, width, 3] for the page."""
    return _data_url(*encode_picture(frame, _FRAME_PIXELS))


def _rows(trace: Trace, first_ms: int, last_ms: int) -> NDArray[np.intp]:
    """Return the rows with readings in this time. numpy's own search would copy the times of a long trace."""
    first, end = bisect_left(trace.ms, max(0, first_ms)), bisect_right(trace.ms, last_ms)
    return first + np.flatnonzero(trace.is_read[first:end])


def _data_url(media_type: str, data: bytes) -> str:
    return f"data:{media_type};base64,{base64.b64encode(data).decode()}"


def _picture(trace: Trace, last_ms: int, shape: tuple[int, int, int]) -> Clip:
    earlier = range(bisect_right(trace.ms, last_ms) - 1, -1, -1)
    if (row := next((row for row in earlier if trace.is_read[row]), None)) is None:
        return Clip(last_ms)
    pixels = trace.readings[row].astype(np.uint8).reshape(shape)
    return Clip(int(trace.ms[row]), media=_data_url(*encode_picture(pixels)))


def _sound(trace: Trace, first_ms: int, last_ms: int, rate_hz: int) -> Clip:
    if not len(rows := _rows(trace, first_ms, last_ms)):
        return Clip(first_ms)
    blocks = trace.readings[rows].astype(np.float32) / 32768
    blocks -= blocks.mean()
    begun_ms = int(trace.ms[rows[0]])
    starts = (trace.ms[rows].astype(np.int64) - begun_ms) * rate_hz // 1000
    samples = np.zeros(starts[-1] + trace.block, np.float32)  # a pause stays silent
    samples[starts[:, None] + np.arange(trace.block)] = blocks
    if len(samples) > (most := _SOUND_MS * rate_hz // 1000):
        energy = np.concatenate([[0], np.cumsum(np.square(samples), dtype=np.float64)])
        tenth = rate_hz // 10
        loudest = int((energy[tenth:] - energy[:-tenth]).argmax())
        start = min(max(0, loudest - most // 2), len(samples) - most)
        samples, begun_ms = samples[start : start + most], begun_ms + 1000 * start // rate_hz
    peaks = np.array([np.abs(part).max(initial=0) for part in np.array_split(samples, _LEVELS)])
    gain = _PEAK / max(float(peaks.max()), _PEAK / _GAIN_MAX)
    levels = np.rint(100 * np.sqrt(peaks.clip(max=1))).astype(int).tolist()  # the root keeps quiet sounds visible
    louder = (samples * gain).astype(np.float32)
    return Clip(begun_ms, media=_data_url(*encode_audio(louder, rate_hz)), levels=levels)


def _plot(fleet: Fleet, trace: Trace, first_ms: int, last_ms: int) -> Clip:
    """Plot the time with half as much before and after it, in the units of the trace's file."""
    margin_ms = max(last_ms - first_ms, 1000 // fleet.own.front.rate_hz, 2) // 2
    if fleet.own.front.definition.is_slow:
        margin_ms = max(margin_ms, _SLOW_MARGIN_MS)
    from_ms, length_ms = first_ms - margin_ms, last_ms - first_ms + 2 * margin_ms
    if not len(rows := _rows(trace, from_ms, from_ms + length_ms)):
        return Clip(first_ms)
    ms, readings = trace.ms[rows].astype(np.int64) - from_ms, trace.readings[rows, :_CHANNELS]
    starts = np.flatnonzero(np.diff(ms * _COLUMNS // length_ms, prepend=-1))  # the first reading of each column
    per_unit = np.array(fleet.own.traces.counts_per_unit[:_CHANNELS] or (1,))
    low, high = ((pick.reduceat(readings, starts) / per_unit).round(4).T for pick in (np.minimum, np.maximum))
    apart_ms = np.diff(ms, prepend=ms[0])[starts]
    breaks = np.flatnonzero(is_gap(apart_ms, fleet.own.front.rate_hz) & (apart_ms * _COLUMNS > length_ms))
    x = ms[starts] * PLOT_WIDTH // length_ms
    parts = [slice(*edges) for edges in pairwise([0, *breaks.tolist(), len(starts)])]
    plot = [Stretch(x[part].tolist(), low[:, part].tolist(), high[:, part].tolist()) for part in parts]
    edge = margin_ms * PLOT_WIDTH // length_ms
    return Clip(first_ms, plot=plot, marked=(edge, PLOT_WIDTH - edge))
