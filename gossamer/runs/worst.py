"""Search for the schedule of faults that harms an experiment most, over many fast simulations.

The search ends by looking for a smaller schedule that still does 90 % of the harm. By default, a fault affects at most
a quarter of the nodes and of the rounds, and every fault ends before the last round. If the metric is an error, the
delay is measured to 105 % of its value without faults. The experiment that the command writes repeats the result in
every place, or only in virtual time if its nodes run freely.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path
from random import Random
from statistics import median
from typing import Final

from gossamer.errors import GossamerError, RunError
from gossamer.experiment import Experiment
from gossamer.experiment._dump import dump
from gossamer.experiment.derived import portable_values
from gossamer.runs.cores import Workers
from gossamer.runs.fault_schedules import REACH, Limits, Schedule, limits_of, size, smaller, with_troubles
from gossamer.runs.jobs import prepare
from gossamer.runs.memory import engine_at
from gossamer.runs.studying import on_this_machine, run_trial
from gossamer.runs.watching import Watcher
from gossamer.trials import TimedOutcome
from gossamer.util.files import write_whole

LEAST_BUDGET: Final = 40
_DRAWN: Final = 5  # one in so many runs tries a schedule drawn blindly
_PARENTS: Final = 10
_BATCH: Final = 20  # of schedules between two looks at the results: the search is the same for any number of cores
_SHRINKING: Final = 5  # one in so many runs is kept for making the schedule smaller
_KEPT: Final = 0.9  # of the harm, by a smaller schedule that still does it
REACHED: Final = 0.95  # times the score without faults, or an error divided by it: what "time" and "seconds" wait for


@dataclass(frozen=True)
class WorstRequest:
    """Hold what is asked for."""

    experiment: Path
    overrides: tuple[str, ...]
    budget: int  # simulations
    troubles: int
    hurt: str  # accuracy (the task's score), time (in rounds), seconds (of free nodes)
    seed: int
    jobs: int | None
    out: Path | None
    reach: float = REACH
    kinds: tuple[str, ...] = ()  # of faults; none: all that the experiment can have


@dataclass(frozen=True)
class Worst:
    """Hold what a search found; harm is how much worse the score is, in its own units, or rounds, or seconds."""

    experiment: Experiment  # with the smallest schedule that does the harm
    schedule: Schedule
    file: Path
    untroubled: float  # score, rounds or seconds without faults
    harm: float
    random: float  # the median harm of schedules drawn blindly
    runs: int
    falls_short: bool = False  # with these faults the run never gets there: rounds and seconds count to its end

    @property
    def times(self) -> float:
        """Return how many times as harmful as a random schedule it is."""
        return self.harm / self.random if self.random > 0 else float("inf")


def find_worst(request: WorstRequest, watcher: Watcher) -> Worst:
    """Search, and write the experiment with the faults found. Raises GossamerError."""
    experiment = prepare(request.experiment, request.overrides, watcher.warn, engine=engine_at("sim")).experiment
    head = experiment.experiment
    if head.rounds < 4 or head.nodes < 2:
        raise GossamerError(
            "is too small to inject faults into", str(request.experiment), "use at least 4 rounds and 2 nodes"
        )
    if request.budget < LEAST_BUDGET:
        raise GossamerError(f"is {request.budget}", "--budget", f"use at least {LEAST_BUDGET}")
    if request.hurt == "seconds" and head.pace != "free":
        mend = 'use --hurt time, which counts rounds, or experiment.pace = "free"'
        raise GossamerError("is 'seconds', which counts the virtual time of free-running nodes", "--hurt", mend)
    limits = _limits(experiment, request)
    file = request.out or Path("runs") / f"{head.name}-worst.toml"
    if file.exists() or file.is_symlink():
        raise RunError("exists", str(file), "name another with --out, or delete it")
    if experiment.faults.event:
        watcher.say("note: the experiment's own [[faults.event]] are ignored; its Byzantine nodes are kept")
    with on_this_machine(request.jobs, _BATCH, watcher, [experiment]) as workers:
        search = _Search(experiment, request, limits, workers, watcher)
        schedule = search.shrink(search.search())
    named = head.model_copy(update={"name": f"{head.name[:58]}-worst"})
    found = with_troubles(experiment, schedule).model_copy(update={"experiment": named})
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        write_whole(file, dump(portable_values(found)))
    except OSError as error:
        raise RunError(f"cannot be written: {error.strerror or error}", str(file), "name another with --out") from error
    harm, short = search.known[schedule], schedule in search.short
    return Worst(found, schedule, file, search.untroubled, harm, search.random, len(search.known) + 1, short)


def _limits(experiment: Experiment, request: WorstRequest) -> Limits:
    if not 0 < request.reach <= 1:
        raise GossamerError(f"is {request.reach:g}", "--reach", "use a share above 0, at most 1")
    limits = limits_of(experiment, request.troubles, request.reach)
    for kind in request.kinds:
        if kind not in limits.kinds:
            raise GossamerError(f"is {kind!r}", "--only", f"this experiment supports {', '.join(limits.kinds)}")
    return replace(limits, kinds=request.kinds or limits.kinds)


class _Search:
    """Know the harm of every schedule tried so far."""

    def __init__(
        self, experiment: Experiment, request: WorstRequest, limits: Limits, workers: Workers, watcher: Watcher
    ) -> None:
        self.known: dict[Schedule, float] = {}
        self.short: set[Schedule] = set()  # with which the target is never reached
        self.random = 0.0
        self._experiment, self._request, self._workers, self._watcher = experiment, request, workers, watcher
        self._draws = Random(request.seed)
        self._limits = limits
        ((_, outcome),) = workers.map(run_trial, [(with_troubles(experiment, ()), "sim")])
        if isinstance(outcome, str):
            raise RunError(outcome)
        self._metric, last = outcome.metric, float(outcome.mean_score[-1])
        if math.isinf(last):
            raise RunError(f"the {self._metric.label} is not finite even without faults", mend="lower train.lr")
        self._target = REACHED * last if self._metric.higher_is_better else last / REACHED
        self.untroubled = self._measure(outcome)

    def search(self) -> Schedule:
        """Breed schedules, the worst of them most; return the worst."""
        budget = self._request.budget - self._request.budget // _SHRINKING - 1
        drawn = {self._limits.draw(self._draws): None for _ in range(budget // _DRAWN)}
        self._try(drawn)
        self.random = median(self.known[schedule] for schedule in drawn)
        while len(self.known) < budget:
            parents = self._worst()[:_PARENTS]
            children: dict[Schedule, None] = {}
            for _ in range(100 * _BATCH):
                if len(children) == min(_BATCH, budget - len(self.known)):
                    break
                one, other = self._draws.choice(parents), self._draws.choice(parents)
                child = self._limits.vary(self._draws, one, other)
                if child not in self.known:
                    children[child] = None
            if not children:  # few schedules are possible, and all were tried
                break
            self._try(children)
            unit = self._metric.factor if self._request.hurt == "accuracy" else 1  # points
            harm, random = unit * self.known[self._worst()[0]], unit * self.random
            self._watcher.say(f"{len(self.known)} schedules: harm {harm:.4g}, random {random:.4g}")
        return self._worst()[0]

    def shrink(self, schedule: Schedule) -> Schedule:
        """Return the smallest schedule found that does nearly the same harm."""
        least = _KEPT * self.known[schedule]
        while (left := self._request.budget - 1 - len(self.known)) > 0:
            tried = list(smaller(schedule))
            self._try(islice((one for one in tried if one not in self.known), left))
            able = [one for one in tried if self.known.get(one, float("-inf")) >= least]
            if not able:
                break
            schedule = min(able, key=lambda one: (size(one), -self.known[one], one))
        return schedule

    def _worst(self) -> list[Schedule]:
        return sorted(self.known, key=lambda schedule: (-self.known[schedule], size(schedule), schedule))

    def _try(self, schedules: Iterable[Schedule]) -> None:
        new: Sequence[Schedule] = list(schedules)
        calls = [(with_troubles(self._experiment, schedule), "sim") for schedule in new]
        for number, outcome in self._workers.map(run_trial, calls):
            if isinstance(outcome, str):
                raise RunError(outcome)
            if self._falls_short(outcome):
                self.short.add(new[number])
            harm = self._measure(outcome) - self.untroubled
            self.known[new[number]] = -self._metric.merit(harm) if self._request.hurt == "accuracy" else harm

    def _falls_short(self, outcome: TimedOutcome) -> bool:
        """Tell whether the curve by which rounds or seconds are counted never reaches the target."""
        if self._request.hurt == "seconds":
            return outcome.history.reaching(self._target) is None
        return self._request.hurt != "accuracy" and not outcome.reaches(outcome.mean_score, self._target).any()

    def _measure(self, outcome: TimedOutcome) -> float:
        """Return the last score, or the rounds or seconds until nearly the untroubled one is reached."""
        if self._request.hurt == "accuracy":
            return float(outcome.mean_score[-1])
        if self._request.hurt == "seconds":
            return outcome.seconds_until(self._target)
        reached = outcome.reaches(outcome.mean_score, self._target).nonzero()[0]
        return float(reached[0] + 1 if len(reached) else len(outcome.mean_score) + 1)
