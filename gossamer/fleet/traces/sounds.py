"""Read a board's audio trace: NAME.wav, what is true in NAME.txt, and what the owner labels in NAME.told.txt."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.traces.audio import frame_powers, read_audio
from gossamer.fleet.traces.board import Trace
from gossamer.fleet.traces.cells import need_class
from gossamer.fleet.traces.entries import Entry
from gossamer.fleet.traces.rows import NOBODY, RELEASED
from gossamer.fleet.traces.tracks import Span, read_track
from gossamer.util.files import split_name

TRUTH, TOLD = ".txt", ".told.txt"
_ROW_MS: Final = 10
_EVENT_S: Final = 2.0  # a board remembers its windows for a few seconds only


def sound_row_ms(rate_hz: int) -> int:
    """Return the length of a row, which has a whole number of both samples and milliseconds."""
    return math.lcm(_ROW_MS, 1000 // math.gcd(1000, rate_hz))


def read_sound_trace(fleet: Fleet, path: Path, *, with_labels: bool = True) -> tuple[Trace, list[str]]:
    """Return a trace with a block of samples per row, and warnings. Raises RunError."""
    front, name = fleet.own.front, split_name(path)[0]
    audio = read_audio(Entry(path), front.rate_hz, front.channels)
    notes, duration_s = [*audio.changes, *audio.faults], len(audio.samples) / front.rate_hz
    tracks = [path.with_name(name + ending) for ending in (TRUTH, TOLD)]
    classes = fleet.own.classes
    true, told = (
        read_track(Entry(track), duration_s, notes, classes) if with_labels and track.exists() else []
        for track in tracks
    )
    row_ms = sound_row_ms(front.rate_hz)
    block = front.rate_hz * row_ms // 1000
    if not (count := len(audio.samples) // block):
        raise RunError(f"lasts under {row_ms} ms", str(path), "record a longer one")
    labels = _labels(fleet, [_loudest(fleet, span, audio.samples) for span in told], row_ms)
    rows = max(count, max(labels, default=0) + 1)  # the last label may come after the last sample
    readings = audio.samples[: count * block].reshape(count, -1)
    readings = np.pad(readings, ((0, rows - count), (0, 0))) if rows > count else readings
    is_read = (np.arange(rows) < count) & ~_pauses(readings, -(-front.window // block))
    said, said_ms, truth = np.full(rows, NOBODY, np.uint8), np.zeros(rows, np.uint32), np.full(rows, NOBODY, np.uint8)
    for row, (label, last_ms) in labels.items():
        said[row], said_ms[row] = label, last_ms
    for span in true:
        first, end = (round(1000 * seconds / row_ms) for seconds in (span.begin_s, span.end_s))
        label = need_class(span.name, fleet.own.classes, span.where)
        if fleet.own.labels == "event" and 0 < first < rows and truth[first - 1] == label:
            truth[first - 1] = NOBODY  # or two events would count as one
        truth[first : max(end, first + 1)] = label
    ms, pins = np.arange(rows, dtype=np.uint32) * row_ms, np.full(rows, RELEASED, np.uint64)
    # One row tells a board that a pause begins; with more, it would report a dead microphone after a minute.
    needed = is_read | np.concatenate([[False], is_read[:-1]]) | (said != NOBODY) | (truth != NOBODY)
    needed[[0, -1]] = True
    own = slice(None) if needed.all() else needed
    arrays = ms[own], readings[own], is_read[own], pins[own], said[own], truth[own]
    return Trace(name, *arrays, block=block, said_ms=said_ms[own]), notes


def _loudest(fleet: Fleet, span: Span, samples: NDArray[np.int16]) -> Span:
    """Shorten the long label of an event to the part around its loudest tenth of a second."""
    if fleet.own.labels != "event" or fleet.own.learn_normal_s or span.end_s - span.begin_s <= _EVENT_S:
        return span
    rate_hz = fleet.own.front.rate_hz
    own, frame = samples[round(span.begin_s * rate_hz) : round(span.end_s * rate_hz)], max(1, rate_hz // 10)
    middle_s = span.begin_s + (int(frame_powers(own, frame).argmax()) + 0.5) * frame / rate_hz
    begin_s = min(max(span.begin_s, middle_s - _EVENT_S / 2), span.end_s - _EVENT_S)
    return replace(span, begin_s=begin_s, end_s=begin_s + _EVENT_S)


def _labels(fleet: Fleet, told: Sequence[Span], row_ms: int) -> dict[int, tuple[int, int]]:
    """Return by row the class that is told then, and within how many milliseconds its windows have ended.

    An event is meant by the windows whose middle is in its span, a state by those that are wholly in it. What
    is normal is told in advance, for the time that follows.
    """
    front, found = fleet.own.front, dict[int, tuple[int, int]]()
    window_ms, step_ms = (1000 * readings / front.rate_hz for readings in (front.window, front.step))
    is_ahead = bool(fleet.own.learn_normal_s)
    for span in told:
        begin_ms, end_ms = 1000 * span.begin_s, 1000 * span.end_s
        if fleet.own.labels == "state" and end_ms - begin_ms >= window_ms + step_ms:
            first_ms, last_ms = begin_ms + window_ms, end_ms
        else:
            first_ms, last_ms = begin_ms + window_ms / 2, end_ms + window_ms / 2
        row = math.ceil((begin_ms if is_ahead else max(last_ms, window_ms + step_ms)) / row_ms)
        while row in found:
            row += 1
        label = need_class(span.name, fleet.own.classes, span.where)
        reach_ms = end_ms - begin_ms if is_ahead else max(row * row_ms - first_ms, step_ms + row_ms)
        found[row] = label, math.ceil(reach_ms)
    return found


def _pauses(readings: NDArray[np.int16], margin: int) -> NDArray[np.bool_]:
    """Tell which rows are more than `margin` rows from any sample that is not zero.

    No microphone delivers digital silence, so it stands for a time in which nothing was recorded.
    """
    heard = np.concatenate([[0], np.cumsum(readings.any(axis=1))])
    rows = np.arange(len(readings))
    first, end = np.maximum(rows - margin, 0), np.minimum(rows + margin + 1, len(rows))
    return np.asarray(heard[end] == heard[first])
