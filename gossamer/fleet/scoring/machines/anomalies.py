"""Score a board that reports anomalies (docs/fleets/machines.md).

The states `changed` and `louder` both count as reports. A report is false if it begins in normal time. The time that a
report needs to end after a fault is exempt, which is 20 s with the defaults. A false alarm that was already on finds no
fault. The JSON of `fleet try` has the counts under `faults`.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.scoring.guesses import Mistake, Truths
from gossamer.spec.learners.anomaly import ANOMALY, NORMAL
from gossamer.util.text import counted

_I64 = NDArray[np.int64]
_TIMES_LISTED: Final = 5


@dataclass(frozen=True)
class Watched:
    """Hold a board's windows [n] outside its learning times, and when its alarms began."""

    ends_ms: _I64
    distance: NDArray[np.float32]
    rings: NDArray[np.bool_]  # the board reports an anomaly, which has lasted for the hold time
    alarms_ms: _I64
    span_ms: int
    step_ms: int
    hold_ms: int
    is_louder: NDArray[np.bool_] | None = None  # where boards tell the alarm "louder" from the notice "changed"

    @property
    def due_ms(self) -> int:
        """Return the time by which an alarm follows the start of its fault, and outlasts its end."""
        return self.span_ms + self.hold_ms + (self.step_ms if self.hold_ms else 0)


@dataclass(frozen=True)
class Faults:
    """Count the windows that lie within one truth, and the faults: stretches of `anomaly` that hold such a window."""

    auc: float | None  # None without windows of both kinds
    faults: int
    faults_found: int
    fault_windows: int
    fault_windows_found: int
    normal_windows: int
    false_windows: int
    normal_ms: int = 0  # that the normal windows stand for
    false_alarms_ms: tuple[int, ...] = ()  # when each began
    began_ms: tuple[int, ...] = ()  # of each fault, as is the next
    found_after_ms: tuple[int | None, ...] = ()  # None: it was missed
    too_short: int = 0  # missed faults that ended before an alarm was due
    masked: int = 0  # missed faults that began while a false alarm was on
    louder_windows: int = 0  # Of the false windows, those in the state "louder".
    louder_alarms_ms: tuple[int, ...] = ()  # Of the false alarms, those that were "louder".


def judge_faults(watched: Watched, truths: Truths) -> Faults:
    """Judge what a board reported; `truths` covers the whole trace, also where nothing is known."""
    truths = _without_seams(truths, watched.span_ms)
    first, end = truths.overlapped(watched.ends_ms, watched.span_ms)
    stretch = np.minimum(first, len(truths.label) - 1)
    within = (end - first == 1) & truths.is_asked[stretch]
    is_fault = within & (truths.label[stretch] == ANOMALY)
    truths = _with_whole_faults(truths, watched)
    stretch = np.searchsorted(truths.first_ms, watched.ends_ms, "right") - 1
    due_ms = watched.due_ms
    is_normal = within & ~_follows_fault(watched.ends_ms, due_ms, truths)
    is_louder = np.zeros_like(watched.rings) if watched.is_louder is None else watched.is_louder
    is_masked = _was_false_before(watched, is_normal, truths)
    # A report that is left from an earlier fault only finds windows that are anomalies by themselves.
    is_new = _reported_since(watched, truths.first_ms[stretch])
    finds = is_fault & watched.rings & (is_new | (~is_masked[stretch] & (watched.distance > 1)))
    faults = np.unique(stretch[is_fault])
    found, at = np.unique(stretch[finds], return_index=True)
    delays_ms = dict(zip(found.tolist(), (watched.ends_ms[finds][at] - truths.first_ms[found]).tolist(), strict=True))
    missed = np.setdiff1d(faults, found)
    then = np.searchsorted(truths.first_ms, watched.alarms_ms, "right") - 1
    is_false = (truths.label[then] == NORMAL) & ~_follows_fault(watched.alarms_ms, due_ms, truths)
    return Faults(
        _area_under_curve(watched.distance[is_normal], watched.distance[is_fault]),
        len(faults),
        len(found),
        int(is_fault.sum()),
        int((is_fault & watched.rings).sum()),
        int(is_normal.sum()),
        int((is_normal & watched.rings).sum()),
        int(is_normal.sum()) * watched.step_ms,
        tuple(watched.alarms_ms[is_false].tolist()),
        tuple(truths.first_ms[faults].tolist()),
        tuple(delays_ms.get(fault) for fault in faults.tolist()),
        int((truths.last_ms[missed] - truths.first_ms[missed] < due_ms).sum()) if watched.hold_ms else 0,
        int(is_masked[missed].sum()),
        int((is_normal & is_louder).sum()),
        tuple(np.intersect1d(watched.alarms_ms[is_false], watched.ends_ms[is_louder]).tolist()),
    )


def _without_seams(truths: Truths, span_ms: int) -> Truths:
    """Join stretches of one truth across unknown time that is shorter than a window, as between imported files."""
    known = np.flatnonzero(truths.is_asked)
    is_near = truths.first_ms[known[1:]] - truths.last_ms[known[:-1]] < span_ms
    return _joined(truths, known, is_near & (np.diff(truths.label[known]) == 0))


def _with_whole_faults(truths: Truths, watched: Watched) -> Truths:
    """Join faults between which an alarm cannot end, because the pause is too short or the board judged nothing."""
    faults = np.flatnonzero(truths.label == ANOMALY)
    ended_ms = truths.last_ms[faults[:-1]]
    resumed_ms = truths.first_ms[faults[1:]]
    windows = np.searchsorted(watched.ends_ms, resumed_ms) - np.searchsorted(watched.ends_ms, ended_ms, "right")
    has_normal = np.diff(np.cumsum(truths.label == NORMAL)[faults]) > 0
    is_unwatched = ~has_normal & (windows * watched.step_ms <= watched.hold_ms)
    return _joined(truths, faults, is_unwatched | (resumed_ms - ended_ms < watched.due_ms))


def _joined(truths: Truths, stretches: NDArray[np.intp], goes_on: NDArray[np.bool_]) -> Truths:
    """Extend each of some stretches [n] to the end of the next of them, wherever `goes_on` [n - 1] says so."""
    begins = np.ones(len(truths.label), np.bool_)
    for earlier, later in zip(stretches[:-1][goes_on], stretches[1:][goes_on], strict=True):
        begins[earlier + 1 : later + 1] = False
    ends = np.roll(begins, -1)
    return Truths(truths.first_ms[begins], truths.last_ms[ends], truths.label[begins], truths.is_asked[begins])


def _was_false_before(watched: Watched, is_normal: NDArray[np.bool_], truths: Truths) -> NDArray[np.bool_]:
    """Tell for each stretch whether the report that was on at its start had already been on in healthy time."""
    windows = np.arange(len(is_normal))
    last_calm = np.maximum.accumulate(np.where(watched.rings, -1, windows))
    last_false = np.maximum.accumulate(np.where(watched.rings & is_normal, windows, -1))
    was_false = np.concatenate([[False], last_false > last_calm])
    return np.asarray(was_false[np.searchsorted(watched.ends_ms, truths.first_ms)])


def _reported_since(watched: Watched, since_ms: _I64) -> NDArray[np.bool_]:
    """Tell for each window whether a report has begun between a time [n] and its end."""
    before = np.searchsorted(watched.alarms_ms, since_ms)
    return np.asarray(np.searchsorted(watched.alarms_ms, watched.ends_ms, "right") > before)


def list_wrong_alarms(faults: Faults, watched: Watched, truths: Truths) -> list[Mistake]:
    """Return each missed fault, and each false alarm from the windows that raised it to its last one."""
    truths = _with_whole_faults(_without_seams(truths, watched.span_ms), watched)
    missed_ms = [ms for ms, after_ms in zip(faults.began_ms, faults.found_after_ms, strict=True) if after_ms is None]
    ended_ms = truths.last_ms[np.searchsorted(truths.first_ms, missed_ms)].tolist()
    wrong = [Mistake(first_ms, last_ms, ANOMALY, NORMAL) for first_ms, last_ms in zip(missed_ms, ended_ms, strict=True)]
    lasts_ms = watched.ends_ms[watched.rings & ~np.concatenate([watched.rings[1:], [False]])]
    for ms in faults.false_alarms_ms:
        last_ms = int(lasts_ms[np.searchsorted(lasts_ms, ms)])
        wrong.append(Mistake(max(0, ms - watched.span_ms - watched.hold_ms), last_ms, NORMAL, ANOMALY))
    return wrong


def explain_faults(faults: Faults, *, follows: bool = False) -> Iterator[str]:
    """Yield the notes below the table of `fleet try`, for boards that follow slow changes or for others."""
    if faults.auc is None:
        yield "the AUC needs both normal and anomaly in the column truth, after the learning time"
    if times_ms := faults.false_alarms_ms:
        times = ", ".join(f"{ms / 1000:.0f} s" for ms in times_ms[:_TIMES_LISTED])
        more = " and later" if len(times_ms) > _TIMES_LISTED else ""
        options = "raise fleet.hold_s or " + ("lower fleet.sensitivity" if follows else "fleet.follow_drift")
        fix = f"let it learn what the machine did then, including a cold start, or {options}"
        yield f"raised {counted(len(times_ms), 'false alarm')}, at {times}{more}; {fix}"
    if faults.masked:
        yield f"{counted(faults.masked, 'fault')} began during a false alarm, which does not count as finding one"
    if faults.too_short:
        fix = "record for longer, or lower fleet.hold_s"
        yield f"{counted(faults.too_short, 'fault')} did not last long enough for an alarm; {fix}"


def _follows_fault(times_ms: _I64, within_ms: int, truths: Truths) -> NDArray[np.bool_]:
    """Tell for each time whether there was a fault at most so long before."""
    first, end = truths.overlapped(times_ms, within_ms)
    before = np.concatenate([[0], np.cumsum(truths.label == ANOMALY)])
    return np.asarray(before[end] > before[first])


def _area_under_curve(normal: NDArray[np.float32], faulty: NDArray[np.float32]) -> float | None:
    """Return the chance that a faulty window is farther off than a normal one; a tie counts half."""
    if not len(normal) or not len(faulty):
        return None
    rising = np.sort(normal)
    below = np.searchsorted(rising, faulty, "left") + np.searchsorted(rising, faulty, "right")
    return float(below.sum() / (2 * len(normal) * len(faulty)))
