"""Turn a recording into a trace that a running board senses from a given time on."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.traces.board import Trace, trace_of
from gossamer.fleet.traces.entries import Entry
from gossamer.fleet.traces.importing.writing import quiet_noise
from gossamer.fleet.traces.media import is_media, listens
from gossamer.fleet.traces.pictures import read_picture
from gossamer.fleet.traces.rows import MS_MAX, blank_rows
from gossamer.fleet.traces.sounds import sound_row_ms
from gossamer.fleet.traces.trace import read_fleet_trace

_PICTURE_S: Final = 10  # A single picture stays in view for so long.
_QUIET_BEFORE: Final = 0.75  # These two count windows. An event is reported some windows after its best one.
_QUIET_AFTER: Final = 2.0
_COLUMNS: Final = ("ms", "readings", "is_read", "pins", "said", "truth")


def idle_trace(name: str, fleet: Fleet) -> Trace:
    """Return a trace without readings, for a fleet's sensor."""
    front = fleet.own.front
    block = front.rate_hz * sound_row_ms(front.rate_hz) // 1000 if listens(fleet) else 1
    return replace(trace_of(name, blank_rows(1, block * front.channels)), block=block)


def read_played(fleet: Fleet, path: Path, from_ms: int, started_ms: int) -> Trace:
    """Return a trace, a sound or a single picture as a trace that begins at a time. Raises RunError.

    Pictures keep the pace of a camera that runs since `started_ms`, because applications time their labels by it.
    """
    front = fleet.own.front
    if front.picture:
        from_ms += (started_ms - from_ms) % max(1, 1000 // front.rate_hz)
    if not path.exists():
        raise RunError("does not exist", str(path), "name a recording of the fleet's sensor")
    if front.picture and not is_media(path):
        rows = blank_rows(_PICTURE_S * front.rate_hz, front.channels)
        rows["ms"] = 1000 * np.arange(len(rows)) // front.rate_hz
        rows["readings"] = read_picture(Entry(path), front.picture, [], front.region or ()).ravel()
        rows["is_read"] = True
        trace = trace_of(path.stem, rows)
    elif listens(fleet) and not is_media(path):
        raise RunError("is not audio, but fleet.front takes sound", str(path), "play a .wav file")
    else:
        trace = read_fleet_trace(fleet, path)
    if front.is_sound and not fleet.own.has_states:
        trace = _between_pauses(fleet, trace)
    if from_ms + int(trace.ms[-1]) > MS_MAX:
        raise RunError("would end more than 49 days after the boards' start", str(path), "play a shorter one")
    return replace(trace, ms=trace.ms + np.uint32(from_ms))


def _between_pauses(fleet: Fleet, trace: Trace) -> Trace:
    """Put quiet noise around a sound, which may be shorter than a window."""
    front = fleet.own.front
    row_ms = 1000 * trace.block // front.rate_hz
    before, after = (round(windows * front.window / trace.block) for windows in (_QUIET_BEFORE, _QUIET_AFTER))
    samples = trace.readings.reshape(-1, front.channels)
    noise = quiet_noise(samples, (before + after) * trace.block, front.rate_hz, np.random.default_rng(0))
    rows = blank_rows(before + len(trace.ms) + after, trace.readings.shape[1])
    own = slice(before, before + len(trace.ms))
    is_added = np.ones(len(rows), np.bool_)
    is_added[own] = False
    for column in _COLUMNS:
        rows[column][own] = getattr(trace, column)
    rows["readings"][is_added] = noise.reshape(before + after, -1)
    rows["is_read"][is_added] = True
    rows["ms"][:before] = row_ms * np.arange(before)
    rows["ms"][own] += before * row_ms
    rows["ms"][own.stop :] = rows["ms"][own.stop - 1] + row_ms * np.arange(1, after + 1)
    said_ms = None if trace.said_ms is None else np.pad(trace.said_ms, (before, after))
    return replace(trace_of(trace.name, rows, said_ms=said_ms), block=trace.block)


def true_spans(trace: Trace, label: int) -> list[tuple[int, int]]:
    """Return the first and the last millisecond of each stretch of rows whose truth is a class."""
    edges = np.flatnonzero(np.diff(trace.truth == label, prepend=False, append=False)).reshape(-1, 2)
    return [(int(trace.ms[first]), int(trace.ms[end - 1])) for first, end in edges]
