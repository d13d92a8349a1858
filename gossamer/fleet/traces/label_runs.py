"""Turn a label in every row, as activity data sets have it, into the lessons that an owner would give."""

from __future__ import annotations

from dataclasses import replace

import numpy as np

from gossamer.fleet.traces.board import Trace
from gossamer.fleet.traces.lessons import SAID_MS
from gossamer.fleet.traces.rows import NOBODY

_WINDOWS_PER_LESSON = 4


def with_runs_as_lessons(trace: Trace, window_ms: int, step_ms: int) -> Trace:
    """Replace each run of rows with one label by a few labels that name only the windows inside the run.

    A label alone reaches back 3 s, so that of a new state would rename the end of the state before it.
    A trace is returned as it is unless one of its runs lasts a whole window.
    """
    edges = np.flatnonzero(np.diff(trace.said.astype(np.int16), prepend=-1, append=-1))
    starts, stops = edges[:-1], edges[1:]
    is_run = (trace.said[starts] != NOBODY) & (stops - starts > 1)
    starts, stops = starts[is_run], stops[is_run]
    if not np.any(trace.ms[stops - 1] - trace.ms[starts] >= window_ms):
        return trace
    said, reach_ms = trace.said.copy(), np.full(len(trace.said), SAID_MS, np.uint32)
    span_ms = max(step_ms, min(SAID_MS, _WINDOWS_PER_LESSON * step_ms))
    for start, stop in zip(starts, stops, strict=True):
        times = trace.ms[start:stop].astype(np.int64)
        said[start:stop] = NOBODY
        after = slice(stop, int(np.searchsorted(trace.ms, times[-1] + SAID_MS)))
        reach_ms[after] = np.maximum(trace.ms[after] - times[-1] - 1, 0)  # Later labels must not rename the run.
        from_ms = int(times[0]) + window_ms  # The windows that end earlier have readings from before the run.
        while from_ms + step_ms <= times[-1]:
            row = min(int(np.searchsorted(times, from_ms + span_ms)), len(times) - 1)
            said[start + row], reach_ms[start + row] = trace.said[start], times[row] - from_ms
            from_ms = int(times[row]) + 1
    return replace(trace, said=said, said_ms=reach_ms, has_label_runs=True)
