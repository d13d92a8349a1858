"""Cut a fleet's trace into windows, find the class of each, and compute their features as a board does."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.front import runnable_front
from gossamer.fleet.traces.lessons import SAID_MS
from gossamer.fleet.traces.rows import NOBODY, is_gap
from gossamer.fleet.traces.targets import stored_rows
from gossamer.fleet.traces.trace import Trace, has_truth
from gossamer.spec.front import to_bytes
from gossamer.spec.nn import F32, I64, Bool, ordered_sum

BACKGROUND_TIMES: Final = 4  # The background gets at most this many windows for each of the other classes'.
_BATCH_READINGS: Final = 1 << 20
_WINDOWS_AN_EVENT: Final = 3


@dataclass(frozen=True, eq=False)
class Labels:
    """Hold each window's class or NOBODY, and whether it is free: clear of every label and every known event."""

    classes: NDArray[np.uint8]
    is_free: Bool


class Windows:
    """Hold the windows of one trace that have no gap. Features are computed only for those that are asked for."""

    def __init__(self, fleet: Fleet, trace: Trace) -> None:
        self._own, self._trace = fleet.own, trace
        front, rows = fleet.own.front, np.flatnonzero(trace.is_read)
        is_table = trace.is_table
        breaks = is_gap(np.diff(trace.ms[rows].astype(np.int64)), front.rate_hz) if is_table else np.diff(rows) > 1
        edges = np.concatenate([[0], np.flatnonzero(breaks) + 1, [len(rows)]]) * trace.block
        self._readings = trace.readings[rows].reshape(len(rows) * trace.block, front.channels)
        self.starts = np.concatenate([np.arange(a, b - front.span + 1, front.step) for a, b in pairwise(edges)])
        self._first, self._middle, self._last = (
            rows[(self.starts + offset) // trace.block] for offset in (0, front.span // 2, front.span - 1)
        )
        self.first_ms = trace.ms[self._first]
        self.middle_ms = trace.ms[self._middle]
        self.last_ms = trace.ms[self._last]

    def __len__(self) -> int:
        return len(self.starts)

    def features(self, which: I64, scaling: F32) -> NDArray[np.uint8]:
        """Return the bytes [n, features] that a board makes of some windows (gs_sense.c)."""
        if self._own.target:
            return stored_rows(self.values(which), scaling, self._own.feature_bytes)
        count = self._own.front.mean_of
        parts = [to_bytes(self._read(which, part)[0], *scaling) for part in range(count)]
        return np.asarray((np.sum(parts, axis=0, dtype=np.int64) + count // 2) // count, np.uint8)

    def values(self, which: I64) -> F32:
        """Return the features [n, features] of some windows before they are scaled."""
        return self._read(which, 0)[0]

    def liveliness(self, which: I64) -> F32:
        """Return the measure by which a board chooses the window of an event."""
        return ordered_sum(np.stack([self._read(which, part)[1] for part in range(self._own.front.mean_of)]))

    def _read(self, which: I64, part: int) -> tuple[F32, F32]:
        front = self._own.front
        definition, starts = runnable_front(front), self.starts[which] + part * front.step
        found = [(np.zeros((0, front.features), np.float32), np.zeros(0, np.float32))]
        batch = max(1, _BATCH_READINGS // (front.window * front.channels))
        for at in range(0, len(starts), batch):
            found.append(definition.read(self._readings[starts[at : at + batch, None] + np.arange(front.window)]))
        return np.concatenate([features for features, _ in found]), np.concatenate([lively for _, lively in found])

    def labels_of_clip(self, label: int) -> Labels:
        """Label a recording of one class."""
        labels = Labels(np.full(len(self), NOBODY, np.uint8), np.zeros(len(self), bool))
        self._tell(labels, np.arange(len(self)), label)
        return labels

    def labels(self) -> Labels:
        """Label the windows by what the owner told the board, and by the ground truth, which prevails."""
        trace = self._trace
        labels = Labels(np.full(len(self), NOBODY, np.uint8), np.ones(len(self), bool))
        end_ms = trace.ms[self._last].astype(np.int64)
        for row in np.flatnonzero(trace.said != NOBODY).tolist():
            now_ms, reach_ms = int(trace.ms[row]), SAID_MS if trace.said_ms is None else int(trace.said_ms[row])
            first, end = np.searchsorted(end_ms, [now_ms - reach_ms, now_ms + 1]).tolist()
            self._tell(labels, np.arange(first, end), int(trace.said[row]))
        edges = np.flatnonzero(np.diff(trace.truth.astype(np.int16), prepend=-1, append=-1))
        for first, end in pairwise(edges.tolist()):
            if trace.truth[first] != NOBODY:
                self._know(labels, first, end)
        return labels

    def labels_with_background(self) -> Labels:
        """Also label the background. Without a ground truth, that is only the windows quieter than all events."""
        labels = self.labels()
        if self._own.background is None:
            return labels
        background = self._own.classes.index(self._own.background)
        free = np.flatnonzero(labels.is_free)
        if not has_truth(self._trace):
            events = np.flatnonzero(~np.isin(labels.classes, (NOBODY, background)))
            free = free[:: max(1, len(free) // (2 * BACKGROUND_TIMES * len(events)))] if len(events) else free[:0]
            free = free[self.liveliness(free) < self.liveliness(events).min(initial=np.inf)]
        labels.classes[free] = background
        return labels

    def _tell(self, labels: Labels, which: I64, label: int) -> None:
        """Label as a board does: all windows of a state, the liveliest of an event, or the newest of its pictures."""
        labels.is_free[which] = False
        if self._own.labels == "event" and len(which):
            which = which[-1:] if self._own.front.picture else which[[self.liveliness(which).argmax()]]
        labels.classes[which] = label

    def _know(self, labels: Labels, first: int, end: int) -> None:
        """Label the windows whose middle lies in a run of rows with one true class."""
        own, label = self._own, self._trace.truth[first]
        which = np.arange(*np.searchsorted(self._middle, [first, end]))
        if own.background is not None and own.classes[label] == own.background:
            inside = which[(self._first[which] >= first) & (self._last[which] < end)]  # clear of the events around
            labels.classes[inside], labels.is_free[inside] = label, False
            return
        touching = np.arange(np.searchsorted(self._last, first), np.searchsorted(self._first, end))
        labels.is_free[touching] = False
        if own.labels == "event" and not own.front.picture:
            nearest = touching[np.argsort(np.abs(2 * self._middle[touching] - first - end), kind="stable")]
            which = nearest[: min(max(1, len(which)), _WINDOWS_AN_EVENT)]
        labels.classes[which] = label
