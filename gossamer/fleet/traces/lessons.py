"""Make the boards' traces from recordings that are sorted by class.

Each board first senses its share of the teaching recordings and is told the class of each, as if its owner pressed a
button. Then all boards sense the same test recordings, which none was taught, and only these are scored.

The options `boards` and `labels_per_class` do not change the image, because the scaling is measured on all recordings.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise, zip_longest
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.traces.board import Trace, trace_of
from gossamer.fleet.traces.rows import MS_MAX, Spool, blank_rows, is_gap, spans

SAID_MS: Final = 3000  # a label is about the windows that ended within this time (firmware/port/pc/main.c)
_WINDOWS_A_LABEL: Final = 4  # a board queues eight samples, of which the background may take half
_TEST_SHARE: Final = 4  # one recording in so many
_PAUSE_PERIODS: Final = 8  # between recordings, so that no window has readings of two
SETTLE_MS: Final = 10_000  # between teaching and testing, for the last round to end

Readings = NDArray[np.int16]  # [n, channels], at the fleet's rate and without a gap


@dataclass(frozen=True)
class Clip:
    """Hold a recording of one class."""

    trace: Trace
    label: int
    is_held_out: bool


def deal_clips(fleet: Fleet, clips: Sequence[Clip], where: str) -> tuple[list[Trace], str]:
    """Return a trace per board, and a sentence on how the recordings were dealt. Raises RunError."""
    own, options = fleet.own, fleet.own.traces
    lessons: list[list[tuple[float, int, Readings]]] = [[] for _ in range(options.boards)]
    tests: list[tuple[float, int, Readings]] = []
    dealt = 0
    for label in sorted({clip.label for clip in clips}):
        taught, tested = _split(fleet, [clip for clip in clips if clip.label == label], where)
        pieces = [piece for readings in taught for piece in _pieces(fleet, readings)]
        most = min(len(pieces), options.boards * (options.labels_per_class or len(pieces)))
        for turn in range(most):  # spread over all recordings, and each class over the whole time
            board = (dealt + turn + turn // options.boards) % options.boards  # not always the same part of a recording
            lessons[board].append(((turn + 0.5) / most, label, pieces[turn * len(pieces) // most]))
        dealt += most
        tests += [((turn + 0.5) / len(tested), label, readings) for turn, readings in enumerate(tested)]
    players = [_Player(fleet, where) for _ in lessons]
    from_ms = 0
    for at_once in zip_longest(*(sorted(share, key=lambda lesson: lesson[:2]) for share in lessons)):
        for player, lesson in zip(players, at_once, strict=True):
            if lesson is not None:
                player.free_ms = from_ms  # boards keep in step, so that none waits long for the test
                player.play(lesson[2], lesson[1], is_told=True)
        from_ms = max(player.free_ms for player in players)
    from_ms += SETTLE_MS
    for player in players:
        player.free_ms = from_ms
        for _, label, readings in sorted(tests, key=lambda test: test[:2]):
            player.play(readings, label, is_told=False)
    seconds = sum(len(readings) for *_, readings in tests) / own.front.rate_hz
    told = f"{len(clips):,} recordings by class: the boards get {dealt:,} labels and are tested on {seconds:,.0f} s"
    return [trace_of(str(number), player.rows.array(), from_ms) for number, player in enumerate(players)], told


def _split(fleet: Fleet, clips: Sequence[Clip], where: str) -> tuple[list[Readings], list[Readings]]:
    """Split the recordings of a class into those to teach with and those to test on: the owner's, or the last ones."""
    front, name = fleet.own.front, fleet.own.classes[clips[0].label]
    runs = [(clip, readings) for clip in clips for readings in _runs(clip.trace, front.rate_hz, front.window)]
    if not runs:
        what = f"no recording of {name!r} has {front.window} readings without a gap"
        raise RunError(what, where, "record longer ones, or lower fleet.front.window")
    taught = [readings for clip, readings in runs if not clip.is_held_out]
    tested = [readings for clip, readings in runs if clip.is_held_out]
    if taught and tested:
        return taught, tested
    every = taught or tested
    if len(every) > 1:
        kept = max(1, len(every) // _TEST_SHARE)
        return every[:-kept], every[-kept:]
    kept = max(front.window, len(every[0]) // _TEST_SHARE)
    if not _is_state(fleet) or len(every[0]) < kept + front.window:
        fix = "record another, so that one is left to test on"
        split = '; with fleet.labels = "state" a long one is split' if not _is_state(fleet) else ""
        raise RunError(f"has only one recording of {name!r}", where, fix + split)
    return [every[0][:-kept]], [every[0][-kept:]]


def _is_state(fleet: Fleet) -> bool:
    return fleet.own.labels == "state"


def _runs(trace: Trace, rate_hz: int, least: int) -> list[Readings]:
    """Return the stretches of a recording that have no gap and `least` readings or more."""
    ms, readings = trace.ms, trace.readings
    if not trace.is_read.all():
        ms, readings = ms[trace.is_read], readings[trace.is_read]
    cuts = [0]
    for span in spans(ms):
        steps = np.diff(ms[span.start : span.stop + 1].astype(np.int64))
        cuts += (span.start + 1 + np.flatnonzero(is_gap(steps, rate_hz))).tolist()
    return [readings[first:end] for first, end in pairwise([*cuts, len(ms)]) if end - first >= least]


def _pieces(fleet: Fleet, readings: Readings) -> Iterator[Readings]:
    """Yield what single labels are about: all parts of a state, or the liveliest part of an event."""
    front = fleet.own.front
    more = min(_WINDOWS_A_LABEL - 1, max(0, SAID_MS * front.rate_hz // 1000 - 2) // front.step)
    if _is_state(fleet):
        for first in range(0, len(readings) - front.window + 1, (more + 1) * front.step):
            yield readings[first : first + front.window + more * front.step]
    else:
        starts = range(0, len(readings) - front.window + 1, front.step)
        first = max(starts, key=lambda at: float(readings[at : at + front.window].var(axis=0).sum()))
        yield readings[first : first + front.window]


class _Player:
    """Write recordings one after the other into a board's trace."""

    def __init__(self, fleet: Fleet, where: str) -> None:
        self._front, self._where = fleet.own.front, where
        self.rows = Spool(blank_rows(0, self._front.channels).dtype)
        self.free_ms = 0  # always a whole second, at which boards take a reading at any rate

    def play(self, readings: Readings, label: int, is_told: bool) -> None:
        """Append a recording, and a row without readings that ends it and may tell its class. Raises RunError."""
        rate_hz = self._front.rate_hz
        end_ms = self.free_ms + 1000 * len(readings) // rate_hz
        if end_ms > MS_MAX - 2 * SETTLE_MS:
            raise RunError("has over 49 days of recordings per board", self._where, "leave some out")
        for span in spans(readings):
            rows = blank_rows(span.stop - span.start, self._front.channels)
            rows["ms"] = self.free_ms + 1000 * np.arange(span.start, span.stop) // rate_hz
            rows["readings"], rows["is_read"], rows["truth"] = readings[span], True, label
            self.rows.add(rows)
        last = blank_rows(1, self._front.channels)
        last["ms"] = end_ms
        if is_told:
            last["said"] = label
        self.rows.add(last)
        pause_ms = 1000 * _PAUSE_PERIODS // rate_hz
        if is_told:  # the next label, a window after the pause at the earliest, must not reach back to this recording
            pause_ms += max(0, SAID_MS - 1000 * self._front.window // rate_hz)
        self.free_ms = -(-(end_ms + pause_ms) // 1000) * 1000
