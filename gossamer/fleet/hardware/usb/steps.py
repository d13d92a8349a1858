"""Turn a trace into the timed messages that a board on USB plays (gs_hil_player.c)."""

from __future__ import annotations

import heapq
import itertools
import struct
from collections.abc import Iterator
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.traces.lessons import SAID_MS
from gossamer.fleet.traces.rows import NOBODY, RELEASED
from gossamer.fleet.traces.trace import Trace
from gossamer.fleet.twin.boards import Message

_Steps = Iterator[tuple[int, Message]]  # Each message comes with the time by which it is sorted.

_STEP_BYTES: Final = 256  # GS_HIL_DATA_BYTES has room for so many bytes of readings or pixels.
_BATCH_MS: Final = 20  # A sensor's readings are delivered this often, as from a FIFO.
_IDLE_MS: Final = 1000  # After the end of a sound or of the pictures, there is a gap this often.
_CUE_MS_MAX: Final = 30_000  # This is GS_CUE_MS_MAX.


def steps_of(fleet: Fleet, trace: Trace, from_ms: int) -> Iterator[Message]:
    """Yield what a board senses and is taught from a time on, and gaps without end after that."""
    front = fleet.own.front
    if front.picture:
        sensed = _pictures(trace, from_ms)
    elif front.is_sound or trace.block > 1:
        sensed = _sound(trace, front.rate_hz, from_ms)
    else:
        sensed = _sampled(trace, front.rate_hz, from_ms)
    has_cues = bool(fleet.own.actions and (front.picture or front.is_sound))
    lessons = sorted(_lessons(trace, from_ms, has_cues), key=lambda step: step[0])
    for _, message in heapq.merge(_levels(trace, from_ms), sensed, lessons, key=lambda step: step[0]):
        yield message


def _sensed(ms: int, data: bytes = b"") -> tuple[int, Message]:
    return ms, (Line.SENSED.code, struct.pack("<I", ms) + data)


def _readings(ms: int, readings: NDArray[np.int16]) -> _Steps:
    """Yield readings [n, channels] in as few steps as hold them."""
    most = _STEP_BYTES // readings[0].nbytes
    for first in range(0, len(readings), most):
        yield _sensed(ms, readings[first : first + most].astype("<i2").tobytes())


def _rows_from(trace: Trace, from_ms: int) -> range:
    return range(int(np.searchsorted(trace.ms, from_ms)), len(trace.ms))


def _idle(trace: Trace, from_ms: int) -> _Steps:
    return map(_sensed, itertools.count(max(from_ms, int(trace.ms[-1])) + _IDLE_MS, _IDLE_MS))


def _sound(trace: Trace, rate_hz: int, from_ms: int) -> _Steps:
    """Yield each block of sound at its end, as a microphone does."""
    yield _sensed(from_ms)  # No window may join two recordings.
    for row in _rows_from(trace, from_ms):
        end_ms = int(trace.ms[row]) + 1000 * trace.block // rate_hz
        if trace.is_read[row]:
            yield from _readings(end_ms, trace.readings[row].reshape(trace.block, -1))
        else:
            yield _sensed(end_ms)
    yield from _idle(trace, from_ms)


def _pictures(trace: Trace, from_ms: int) -> _Steps:
    """Yield each picture's parts as early as possible, except for the last, which makes the board wait for its time."""
    early_ms = from_ms
    for row in _rows_from(trace, from_ms):
        if not trace.is_read[row]:
            continue
        ms = int(trace.ms[row])
        pixels = trace.readings[row].astype(np.uint8).tobytes()
        for offset in range(0, len(pixels), _STEP_BYTES):
            end = offset + _STEP_BYTES
            data = struct.pack("<II", ms, offset) + pixels[offset:end]
            yield ms if end >= len(pixels) else early_ms, (Line.PIXELS.code, data)
        early_ms = ms + 1  # The picture's label comes first.
    yield from _idle(trace, from_ms)


def _sampled(trace: Trace, rate_hz: int, from_ms: int) -> _Steps:
    """Read a trace at the fleet's rate, as a board on the PC does: the newest row counts, for about two periods."""
    read_rows = np.flatnonzero(trace.is_read)
    read_ms = np.concatenate([[-np.inf], trace.ms[read_rows]])
    age_ms = 2 * (1 + 1000 // rate_hz)
    batch = max(1, rate_hz * _BATCH_MS // 1000)
    for first in itertools.count(0, batch):
        times_ms = from_ms + np.arange(first, first + batch) * 1000 // rate_hz
        newest = np.searchsorted(read_ms, times_ms, "right") - 1
        is_fresh = times_ms - read_ms[newest] <= age_ms
        for has_readings, group in itertools.groupby(range(batch), is_fresh.tolist().__getitem__):
            places = list(group)
            ms = int(times_ms[places[-1]])
            if has_readings:
                yield from _readings(ms, trace.readings[read_rows[newest[places] - 1]])
            else:
                yield _sensed(ms)


def _levels(trace: Trace, from_ms: int) -> _Steps:
    """Yield the inputs' levels at the start, and their changes."""
    first = _rows_from(trace, from_ms + 1).start
    before = trace.pins[first - 1] if first else np.uint64(RELEASED)
    rows = first + np.flatnonzero(np.diff(trace.pins[first:], prepend=before))
    for ms, pins in [(from_ms, int(before)), *zip(trace.ms[rows].tolist(), trace.pins[rows].tolist(), strict=True)]:
        high_pins, low_pins = divmod(pins, 1 << 32)
        yield ms, Line.LEVELS.pack(ms=ms, low_pins=low_pins, high_pins=high_pins)


def _lessons(trace: Trace, from_ms: int, has_cues: bool) -> _Steps:
    """Yield the labels. A cue before each keeps the lesson from switching the outputs of `fleet.actions`."""
    for row in np.flatnonzero((trace.said != NOBODY) & (trace.ms >= from_ms)):
        ms = int(trace.ms[row])
        reach_ms = SAID_MS if trace.said_ms is None else int(trace.said_ms[row])
        if has_cues:
            cue_ms = max(from_ms, ms - min(reach_ms, _CUE_MS_MAX))
            yield cue_ms, Line.CUE.pack(ms=cue_ms, for_ms=ms - cue_ms)
        yield ms, Line.TEACH.pack(ms=ms, label=int(trace.said[row]), reach_ms=reach_ms)
        from_ms = ms
