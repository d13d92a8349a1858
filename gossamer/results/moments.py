"""Find what a run's nodes had at a moment. Thresholds, reports, figures and studies all take it from here."""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.results.extra_columns import node_means
from gossamer.spec.metric import Metric
from gossamer.timing import Cost
from gossamer.timing.accounts import totals_at

F64 = NDArray[np.float64]

_POINTS: Final = 120  # The most moments of a free run that a curve shows.
_ROUNDING: Final = 1e-7  # More than the error of a running sum of scores, relative to its greatest term.


@dataclass(frozen=True)
class Moment:
    """What the N nodes of a run had at one moment."""

    seconds: float
    """The time since the first round began. It is modelled, except for free-running nodes in real time."""
    score: float
    """The mean of `scores`."""
    scores: NDArray[np.float64]
    """Each node's latest score, [N]; NaN if it is left out. Until its first test, a free-running node counts with 0,
    or with the run's greatest error."""
    rounds: NDArray[np.int64]
    """The rounds that each node has ended, [N]."""
    bytes_sent: NDArray[np.float64]
    """The bytes that each node has sent, [N]. A round under way counts in proportion to its time."""
    joules: NDArray[np.float64]
    """The modelled energy that each node has spent, [N], counted in the same way; NaN without `Run.cost`."""

    @property
    def mean_rounds(self) -> int:
        """The mean of `rounds`, rounded up."""
        return math.ceil(float(self.rounds.mean()))


class Course(NamedTuple):
    """The fields of T moments: `seconds` is [T], and the others are [T, N]."""

    seconds: F64
    scores: F64
    rounds: NDArray[np.int64]
    bytes_sent: F64
    joules: F64

    @property
    def mean_score(self) -> F64:
        """The mean over the nodes that have a score, [T]."""
        return node_means(self.scores)

    def moment(self, index: int) -> Moment:
        """Return one of them."""
        scores = self.scores[index]
        known = scores[~np.isnan(scores)]
        mean = float(known.mean()) if len(known) else math.nan
        own = self.rounds[index], self.bytes_sent[index], self.joules[index]
        return Moment(float(self.seconds[index]), mean, scores, *own)


@dataclass(frozen=True)
class History:
    """What N nodes reported in R rounds, and when."""

    metric: Metric
    scores: F64  # [R, N]; NaN where a node was not tested.
    bytes_sent: NDArray[Any]  # [R, N], in each round.
    cost: Cost | None
    at_s: F64 | None = None  # [R, N], for free-running nodes; 0 after a node has left.
    is_whole: bool = True  # False if the run ended early, so that fast nodes had rounds which were not recorded.

    @property
    def is_free(self) -> bool:
        """Whether each node ended its rounds at times of its own."""
        return self.at_s is not None and bool(self.at_s.any())

    @property
    def known_s(self) -> float:
        """The time until which the reports of all nodes are known."""
        if self.is_whole or self.at_s is None:
            return math.inf
        going_on = self._ended_s[-1][self.at_s[-1] > 0]
        return float(going_on.min(initial=math.inf))

    def at(self, times_s: F64) -> Course:
        """Return what the nodes had at some times. After the end of the run, that is what they ended with."""
        ended_s = self._ended_s
        reports = np.array([np.searchsorted(own_s, times_s, side="right") for own_s in ended_s.T]).T
        scores = np.take_along_axis(self._standing, reports, axis=0)
        rounds = reports if self.at_s is None else np.minimum(reports, (self.at_s > 0).sum(axis=0))
        if self.cost is None:
            joules = np.full(scores.shape, np.nan)
        elif self.cost.accounts is None:
            joules = totals_at(times_s, ended_s, self.cost.spent_j)
        else:
            joules = self.cost.accounts.joules_at(times_s)
        return Course(times_s, scores, rounds, totals_at(times_s, ended_s, self._bytes_so_far), joules)

    def by_round(self) -> Course:
        """Return each node's figures after each of its rounds. Only in lockstep do they belong to one moment."""
        numbers: NDArray[np.int64] = np.indices(self.scores.shape)
        rounds = numbers[0] + 1
        seconds, joules = np.full(len(rounds), np.nan), np.full(rounds.shape, np.nan)
        if self.cost is not None and not self.is_free:
            seconds, joules = self.cost.elapsed_s, self.cost.spent_j
        return Course(seconds, self.latest_scores, rounds, self._bytes_so_far, joules)

    def round_costs(self) -> tuple[F64, F64]:
        """Return the modelled seconds and all nodes' joules after each round, both [R]; NaN if they are unknown.

        Free-running nodes count as of their own ends of the round, as their scores and bytes do in `by_round`. The
        seconds are the mean over those that ended it.
        """
        if self.cost is None or self.cost.accounts is None or self.at_s is None:
            course = self.by_round()
            return course.seconds, course.joules.sum(axis=1)
        accounts = self.cost.accounts
        return node_means(np.where(self.at_s > 0, accounts.ended_s, np.nan)), accounts.ended_j.sum(axis=1)

    def reaching(self, target: float) -> Moment | None:
        """Return the first moment at which the nodes' mean score was a target or better; None if it never was."""
        merit = self.metric.merit
        if not self.is_free:
            course = self.by_round()
            met = np.flatnonzero(merit(course.mean_score) >= merit(target))
            return course.moment(int(met[0])) if len(met) else None
        moments = (self.at(np.array([time_s])).moment(0) for time_s in self._candidates_s(target))
        return next((moment for moment in moments if merit(moment.score) >= merit(target)), None)

    def modelled(self, moment: Moment | None) -> tuple[float, float]:
        """Return a moment's modelled seconds and all nodes' joules; NaN if unknown, or if a battery was overdrawn."""
        if moment is None or self.cost is None:
            return math.nan, math.nan
        accounts = self.cost.accounts
        return self.cost.after(moment.mean_rounds) if accounts is None else accounts.until(moment.seconds)

    def report_times_s(self) -> F64:
        """Return the known times at which free-running nodes ended rounds, in ascending order."""
        times_s = np.unique(self._ended_s)
        return times_s[(times_s > 0) & (times_s <= self.known_s)]

    def _candidates_s(self, target: float) -> F64:
        """Return the times at which the mean may have been good enough, by a running sum over all reports."""
        counts = ~np.isnan(self._standing[-1])
        if not counts.any():
            return np.empty(0)
        merits = self.metric.merit(self._standing[:, counts])
        best = merits[np.isfinite(merits)].max(initial=self.metric.merit(target))
        allowed = best - self.metric.merit(target)
        # One gap above this keeps the mean from the target, and a greater one would spoil the sum.
        gaps = (best - merits).clip(0, 2 * counts.sum() * allowed + 1)
        times_s, which = np.unique(self._ended_s[:, counts].ravel(), return_inverse=True)
        sums = gaps[0].sum() + np.bincount(which, np.diff(gaps, axis=0).ravel()).cumsum()
        return np.asarray(times_s[sums / counts.sum() <= allowed + _ROUNDING * (gaps.max() + abs(best))])

    @cached_property
    def _ended_s(self) -> F64:
        """When each node ended each round, or its last one if it has left, [R, N]."""
        if self.cost is not None and self.cost.accounts is not None:
            return self.cost.accounts.ended_s
        if self.at_s is not None:
            return np.maximum.accumulate(self.at_s, axis=0)
        assert self.cost is not None
        return np.broadcast_to(self.cost.elapsed_s[:, None], self.scores.shape)

    @cached_property
    def _bytes_so_far(self) -> F64:
        return np.asarray(self.bytes_sent.cumsum(axis=0, dtype=np.float64))

    @cached_property
    def latest_scores(self) -> F64:
        """Each node's latest score after each round, [R, N]; NaN before its first test."""
        numbers = np.where(np.isnan(self.scores), 0, np.arange(len(self.scores))[:, None])
        return np.take_along_axis(self.scores, np.maximum.accumulate(numbers, axis=0), axis=0)

    @cached_property
    def _standing(self) -> F64:
        """What each node counts with after 0 to R reports, [R + 1, N]."""
        standing = np.vstack([np.full(self.scores.shape[1], np.nan), self.latest_scores])
        if not self.is_free:
            return standing
        # Were untested nodes left out, the fastest node could reach a target alone.
        merits = self.metric.merit(self.scores[np.isfinite(self.scores)])
        worst = 0.0 if self.metric.is_fraction else self.metric.merit(merits.min() if len(merits) else -math.inf)
        return np.where(np.isnan(standing) & ~np.isnan(standing[-1]), worst, standing)


def courses(histories: Sequence[History], points: int = _POINTS) -> list[Course]:
    """Return curves of runs of one experiment that can be averaged: by round in lockstep, else at common times."""
    if not all(history.is_free for history in histories):
        return [history.by_round() for history in histories]
    reports_s = np.unique(np.concatenate([history.report_times_s() for history in histories]))
    reports_s = reports_s[reports_s <= min(history.known_s for history in histories)]
    if len(reports_s) > points:
        # Half of the points follow the reports, which crowd at the start if some nodes are slow.
        shares = np.linspace(0, 1, points // 2)
        evenly = np.searchsorted(reports_s, shares * reports_s[-1]).clip(max=len(reports_s) - 1)
        reports_s = reports_s[np.union1d(evenly, (shares * (len(reports_s) - 1)).astype(np.int64))]
    return [history.at(reports_s) for history in histories]
