"""Find an appliance's runs in a slow sensor's trace, teach one, and judge the notices of the others.

A run is a wash, for example. The fleet's last class means that it has finished, and a notice is a change to that state.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.experiment import Fleet
from gossamer.fleet._traces.rows import NOBODY, RELEASED
from gossamer.fleet.trace import Trace
from gossamer.spec import UNKNOWN
from gossamer.words import counted

_I64 = NDArray[np.int64]
_MINUTE_MS: Final = 60_000
# Without a truth, a run lasts from its first to its last reading above _RUNNING counts. That needs hindsight, as a
# machine may soak for long, and only chooses the lessons and judges the notices; boards know nothing of it.
_RUNNING, _PAUSE_MINUTES, _RUN_MINUTES = 30, 15, 15
_PRESSES: Final = 8  # at even distances within the taught run
_PRESSED_AFTER_MINUTES: Final = (8, 10, 12)
_LATE_MS: Final = 15 * _MINUTE_MS  # beyond the window and the hold time; a later notice is a stray one


@dataclass(frozen=True)
class Run:
    """Hold a run and its notices. `outcome` is right, early, missed, repeated, taught, untaught or unfinished."""

    began_ms: int
    ended_ms: int
    outcome: str
    notices_ms: tuple[int, ...]


@dataclass(frozen=True)
class Notices:
    """Hold a board's runs, and the later notices that belong to none. `began_s` is the Unix time of 0 ms."""

    runs: tuple[Run, ...]
    strays_ms: tuple[int, ...]
    later: int  # runs that are judged
    right: int  # of those, with exactly one notice, after their end
    began_s: float | None = None


def has_notices(fleet: Fleet) -> bool:
    """Tell whether a fleet follows the states of a slow sensor."""
    own = fleet.own
    return own.front.definition.is_slow and own.labels == "state" and not fleet.learner.learns_normal


def teach_run(fleet: Fleet, traces: Sequence[Trace], say: Callable[[str], None]) -> list[Trace]:
    """Give traces a truth, and if nobody teaches in them, the lessons of run `fleet.traces.teach`. Raises RunError."""
    own, number = fleet.own, fleet.own.traces.teach
    if not has_notices(fleet) or len(own.classes) != 2 or own.front.channels != 1:
        return list(traces)
    traces = [_with_truth(trace) if (trace.truth == NOBODY).all() else trace for trace in traces]
    if any((trace.said != NOBODY).any() or (trace.pins != RELEASED).any() for trace in traces):
        if number > 1:
            say("warning: fleet.traces.teach has no effect, because the traces have lessons of their own")
        return list(traces)
    taught = []
    for trace in traces:
        runs = _runs(trace, 1)
        if not runs:
            what = f"has no run of {_RUN_MINUTES} minutes with readings above {_RUNNING}, so there is nothing to teach"
            fix = (
                "use the power in watts; for kilowatts, set fleet.traces.counts_per_unit = 1000; or add a column label"
            )
            raise RunError(what, f"trace {trace.name}", fix)
        if number > len(runs):
            what = f"has {counted(len(runs), 'run')}, but fleet.traces.teach is {number}"
            raise RunError(what, f"trace {trace.name}", f"allowed 1 .. {len(runs)}")
        taught.append(_with_lessons(trace, *runs[number - 1]))
    presses = f"{own.classes[0]!r} {_PRESSES} times during it, {own.classes[1]!r} {len(_PRESSED_AFTER_MINUTES)} times"
    say(f"run {number} is taught: {presses} after it; fleet.traces.teach chooses another")
    return taught


def _with_truth(trace: Trace) -> Trace:
    on_ms = trace.ms[trace.is_read & (np.abs(trace.readings[:, 0].astype(np.int32)) > _RUNNING)].astype(np.int64)
    truth = np.ones(len(trace.ms), np.uint8)
    for own in np.split(on_ms, np.flatnonzero(np.diff(on_ms) > _PAUSE_MINUTES * _MINUTE_MS) + 1):
        if len(own) and own[-1] - own[0] >= _RUN_MINUTES * _MINUTE_MS:
            truth[slice(*np.searchsorted(trace.ms, np.array([own[0], own[-1] + 1], np.uint32)))] = 0
    return replace(trace, truth=truth)


def _with_lessons(trace: Trace, began_ms: int, ended_ms: int) -> Trace:
    during = np.linspace(began_ms, ended_ms, _PRESSES + 2)[1:-1]
    after = ended_ms + _MINUTE_MS * np.array(_PRESSED_AFTER_MINUTES)
    said = np.array(trace.said)
    for label, times_ms in enumerate((during, after)):
        said[np.searchsorted(trace.ms, times_ms[times_ms <= trace.ms[-1]].astype(np.uint32))] = label
    return replace(trace, said=said)


def _runs(trace: Trace, finished: int) -> list[tuple[int, int]]:
    """Return the first and last time of each stretch whose truth is another class than `finished`."""
    is_running = (trace.truth != finished) & (trace.truth != NOBODY)
    edges = np.flatnonzero(np.diff(is_running, prepend=False, append=False)).reshape(-1, 2)
    return [(int(trace.ms[first]), int(trace.ms[end - 1])) for first, end in edges]


def judge_notices(
    fleet: Fleet, trace: Trace, ms: _I64, states: NDArray[np.uint8], lessons_ms: Sequence[int], end_ms: int
) -> Notices:
    """Match the runs of a trace with the notices among a board's states [n], up to `end_ms`.

    Only what follows the last of the lessons is judged.
    """
    own, finished = fleet.own, len(fleet.own.classes) - 1
    notices_ms = ms[1:][(states[1:] == finished) & (states[:-1] != finished) & (states[:-1] != UNKNOWN)]
    due_ms = 1000 * own.front.span // own.front.rate_hz + own.hold_ms
    taught_ms, end_ms = max(lessons_ms, default=0), min(end_ms, int(trace.ms[-1]))
    spans, runs = [span for span in _runs(trace, finished) if span[0] < end_ms], []
    for (began_ms, ended_ms), next_ms in zip(spans, [*(span[0] for span in spans[1:]), end_ms + 1], strict=False):
        its = notices_ms[(began_ms <= notices_ms) & (notices_ms < min(next_ms, ended_ms + due_ms + _LATE_MS))].tolist()
        if began_ms < taught_ms:
            outcome = "taught" if any(began_ms <= at <= ended_ms for at in lessons_ms) else "untaught"
        elif its:
            outcome = "early" if its[0] < ended_ms else "right" if len(its) == 1 else "repeated"
        else:
            outcome = "unfinished" if ended_ms + due_ms > end_ms else "missed"
        runs.append(Run(began_ms, ended_ms, outcome, tuple(its)))
    strays_ms = set(notices_ms[notices_ms > taught_ms].tolist()) - {at for run in runs for at in run.notices_ms}
    outcomes = [run.outcome for run in runs if run.outcome not in ("taught", "untaught", "unfinished")]
    return Notices(tuple(runs), tuple(sorted(strays_ms)), len(outcomes), outcomes.count("right"), trace.began_s)


def notice_rows(notices: Notices) -> list[list[str]]:
    """Return the headings, and then one row per run or stray notice, by time."""
    rows = [(at, ["-", "", "", _clock(notices, at), "stray: no run has just ended"]) for at in notices.strays_ms]
    for number, run in enumerate(notices.runs, 1):
        times = ", ".join(_clock(notices, at) for at in run.notices_ms) or "-"
        lasted = _minutes(run.ended_ms - run.began_ms)
        rows.append((run.began_ms, [str(number), _clock(notices, run.began_ms), lasted, times, _verdict(run)]))
    return [["run", "began", "lasted", "notices", "result"], *(row for _, row in sorted(rows))]


def notice_advice(fleet: Fleet, notices: Notices) -> Iterator[str]:
    """Say what helps against the kinds of mistakes that a board made."""
    outcomes, (*_, running, finished) = {run.outcome for run in notices.runs}, fleet.own.classes
    if "early" in outcomes:
        yield f"a notice came during a pause; raise fleet.hold_s above the longest one, or teach {running!r} in it"
    if "missed" in outcomes:
        yield f"a run had no notice in time; teach {finished!r} in each idle state, such as with the display on"
    if notices.strays_ms or "repeated" in outcomes:
        yield f"a stray notice follows a very short run, or an idle state that was not taught as {finished!r}"
    if not notices.later and notices.runs:
        yield "no whole run follows the lessons, so no notice is judged; use a longer trace, or teach an earlier run"


def _verdict(run: Run) -> str:
    if run.outcome == "right":
        return f"right, {_minutes(run.notices_ms[0] - run.ended_ms)} after its end"
    if run.outcome == "early":
        return f"early by {_minutes(run.ended_ms - run.notices_ms[0])}"
    return {"untaught": "before the lessons", "unfinished": "the trace ends too soon"}.get(run.outcome, run.outcome)


def _minutes(ms: int) -> str:
    return f"{ms / _MINUTE_MS:.0f} min"


def _clock(notices: Notices, ms: int) -> str:
    """Return a time in this PC's zone, or else the hours and minutes since the trace began."""
    if notices.began_s is None:
        return "{}:{:02}".format(*divmod(ms // _MINUTE_MS, 60))
    return f"{datetime.fromtimestamp(notices.began_s + ms / 1000):%Y-%m-%d %H:%M}"
