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
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.machines.appliance_runs import (
    RUN_MINUTES,
    RUNNING,
    Span,
    ends_with_drying,
    find_runs,
    may_hide_tumbling,
    power_of,
    tumbles_after,
)
from gossamer.fleet.traces.rows import NOBODY, RELEASED
from gossamer.fleet.traces.trace import Trace
from gossamer.spec.spotting import UNKNOWN
from gossamer.util.text import counted

_I64 = NDArray[np.int64]
_Presses = list[tuple[int, int]]  # The time and the label of each.
_MINUTE_MS: Final = 60_000
_PRESSES: Final = 8  # at even distances within the taught run
_PRESSED_AFTER_MINUTES: Final = (8, 10, 12)
_TUMBLING_PRESSES: Final = 6
_SETTLED_MS: Final = 3 * _MINUTE_MS  # By then, a window has no readings of the run.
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
    traces = [_with_truth(trace, say) if (trace.truth == NOBODY).all() else trace for trace in traces]
    if any((trace.said != NOBODY).any() or (trace.pins != RELEASED).any() for trace in traces):
        if number > 1:
            say("warning: fleet.traces.teach has no effect, because the traces have lessons of their own")
        return list(traces)
    taught = []
    for trace in traces:
        runs = _runs(trace, 1)
        if not runs:
            what = f"has no run of {RUN_MINUTES} minutes with readings above {RUNNING}, so there is nothing to teach"
            fix = (
                "use the power in watts; for kilowatts, set fleet.traces.counts_per_unit = 1000; or add a column label"
            )
            raise RunError(what, f"trace {trace.name}", fix)
        if number > len(runs):
            what = f"has {counted(len(runs), 'run')}, but fleet.traces.teach is {number}"
            raise RunError(what, f"trace {trace.name}", f"allowed 1 .. {len(runs)}")
        lessons, tumbled = _presses(trace, runs, number - 1)
        if tumbled is not None:
            what = f"trace {trace.name} tumbles after run {tumbled + 1}, so {own.classes[1]!r} is also taught then"
            say(f"note: {what}; do the same on a board, or its notices will wait until the tumbling stops")
        taught.append(_with_lessons(trace, lessons))
    presses = f"{own.classes[0]!r} {_PRESSES} times during it, {own.classes[1]!r} {len(_PRESSED_AFTER_MINUTES)} times"
    say(f"run {number} is taught: {presses} after it; fleet.traces.teach chooses another")
    return taught


def _with_truth(trace: Trace, say: Callable[[str], None]) -> Trace:
    truth, power = np.ones(len(trace.ms), np.uint8), power_of(trace)
    runs = find_runs(power)
    if doubtful := [number for number, run in enumerate(runs, 1) if may_hide_tumbling(power, run)]:
        say(
            f"warning: trace {trace.name} has too few readings to tell a dryer's tumbling from drying, so run "
            f"{doubtful[0]} may have ended earlier than is taught and scored; for a dryer, let the meter report "
            "every 10 s, or add a column truth"
        )
    for first_s, last_s in runs:
        truth[slice(*np.searchsorted(trace.ms, 1000 * np.array([first_s, last_s + 1], np.uint32)))] = 0
    return replace(trace, truth=truth)


def _presses(trace: Trace, runs: Sequence[tuple[int, int]], taught: int) -> tuple[_Presses, int | None]:
    """Return the presses that teach a run, and the index of the run whose tumbling they teach, if the machine tumbles.

    That is the taught run, unless its door was opened at once.
    """
    began_ms, ended_ms = runs[taught]
    presses = [(int(ms), 0) for ms in np.linspace(began_ms, ended_ms, _PRESSES + 2)[1:-1]]
    power = power_of(trace)
    next_s = [*(first_ms // 1000 for first_ms, _ in runs[1:]), len(power)]
    tumbles = [
        tumbles_after(power, last_ms // 1000, until_s) for (_, last_ms), until_s in zip(runs, next_s, strict=True)
    ]
    tumbled = next((index for index in (taught, *range(len(runs))) if tumbles[index]), None)
    if tumbled is not None:
        presses += _tumbling_presses(runs[tumbled][1], tumbles[tumbled])
        if ends_with_drying(power, (began_ms // 1000, ended_ms // 1000)):
            # Cooling draws little, so without this press it would pass for tumbling and end the run too early.
            presses.append((ended_ms - _MINUTE_MS, 0))
    still_ms = 1000 * tumbles[taught][-1][1] if tumbles[taught] else ended_ms
    return presses + [(still_ms + _MINUTE_MS * minutes, 1) for minutes in _PRESSED_AFTER_MINUTES], tumbled


def _tumbling_presses(ended_ms: int, tumbles: Sequence[Span]) -> _Presses:
    """Return presses at the ends of some tumbles, where the mean power is highest."""
    ends_ms = [1000 * last_s for _, last_s in tumbles if 1000 * last_s >= ended_ms + _SETTLED_MS]
    chosen = np.unique(np.linspace(0, len(ends_ms) - 1, _TUMBLING_PRESSES).astype(int))
    return [(ends_ms[at], 1) for at in chosen]


def _with_lessons(trace: Trace, presses: _Presses) -> Trace:
    """Add the presses, but not those after the trace's end or in a next run that has begun soon."""
    said = np.array(trace.said)
    for ms, label in presses:
        row = np.searchsorted(trace.ms, np.uint32(ms))
        if row < len(said) and trace.truth[row] in (label, NOBODY):
            said[row] = label
    return replace(trace, said=said)


def _runs(trace: Trace, finished: int) -> list[tuple[int, int]]:
    """Return the first and last time of each stretch whose truth is another class than `finished`."""
    is_running = (trace.truth != finished) & (trace.truth != NOBODY)
    edges = np.flatnonzero(np.diff(is_running, prepend=False, append=False)).reshape(-1, 2)
    return [(int(trace.ms[first]), int(trace.ms[end - 1])) for first, end in edges]


def _taught_until(spans: Sequence[tuple[int, int]], lessons_ms: Sequence[int]) -> int:
    """Return when the last run with lessons, and the idle time after it, were taught.

    A later run's tumbling may be taught long after that, and the runs in between can still be judged.
    """
    in_runs_ms = [at for at in lessons_ms if any(began_ms <= at <= ended_ms for began_ms, ended_ms in spans)]
    last_ms = max(lessons_ms, default=0)
    running_ms = max(in_runs_ms, default=last_ms)
    next_ms = min((began_ms for began_ms, _ in spans if began_ms > running_ms), default=last_ms + 1)
    return max((at for at in lessons_ms if running_ms < at < next_ms), default=last_ms)


def judge_notices(
    fleet: Fleet, trace: Trace, ms: _I64, states: NDArray[np.uint8], lessons_ms: Sequence[int], end_ms: int
) -> Notices:
    """Match the runs of a trace with the notices among a board's states [n], up to `end_ms`.

    Only what follows the lessons is judged, and no run that has a lesson before its notice is due.
    """
    own, finished = fleet.own, len(fleet.own.classes) - 1
    notices_ms = ms[1:][(states[1:] == finished) & (states[:-1] != finished) & (states[:-1] != UNKNOWN)]
    due_ms = 1000 * own.front.span // own.front.rate_hz + own.hold_ms
    end_ms = min(end_ms, int(trace.ms[-1]))
    spans = [span for span in _runs(trace, finished) if span[0] < end_ms]
    taught_ms = _taught_until(spans, lessons_ms)
    runs = []
    for (began_ms, ended_ms), next_ms in zip(spans, [*(span[0] for span in spans[1:]), end_ms + 1], strict=False):
        its = notices_ms[(began_ms <= notices_ms) & (notices_ms < min(next_ms, ended_ms + due_ms + _LATE_MS))].tolist()
        if began_ms < taught_ms:
            outcome = "taught" if any(began_ms <= at <= ended_ms for at in lessons_ms) else "untaught"
        elif any(began_ms <= at < min(next_ms, ended_ms + due_ms + _LATE_MS) for at in lessons_ms):
            outcome = "taught"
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
        yield f"a run had no notice in time; teach {finished!r} in each idle state, such as a dryer's tumbling"
    if notices.strays_ms or "repeated" in outcomes:
        yield f"a stray notice follows a very short run, or an idle state that was not taught as {finished!r}"
    if not notices.later and notices.runs:
        yield "no whole run follows the lessons, so no notice is scored; use a longer trace, or teach an earlier run"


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
