"""Judge a study: each case in each situation, by its means over the seeds."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator
from dataclasses import replace
from statistics import fmean

from gossamer._study import Study, grouped, in_line
from gossamer._util.text import counted
from gossamer.errors import GossamerError
from gossamer.fleet._trial.study_file import FleetStudy
from gossamer.fleet._trial.study_report import FleetEnding
from gossamer.runs._findings import Found, StudyEnding
from gossamer.runs._judging.figures import FIGURE_THRESHOLDS, Figures, check_figures
from gossamer.runs._judging.thresholds import Thresholds, flag
from gossamer.runs._judging.verdict import FAILED_EXIT, Check, Verdict

_FLEET_THRESHOLDS = {"min_accuracy": "accuracy", "min_found": "found", "max_false_alarms": "false_alarms_per_hour"}
_FLEET_ERROR = {"target": "rmse"}


def check_study(study: Study | FleetStudy, thresholds: Thresholds, cases: Collection[str]) -> None:
    """Refuse thresholds and names of cases that do not suit a study. Raises GossamerError."""
    if isinstance(study, FleetStudy):
        thresholds.check_among(_FLEET_ERROR if study.rank_by == "rmse" else _FLEET_THRESHOLDS, "a study of a fleet")
    else:
        thresholds.check_among(FIGURE_THRESHOLDS, "a study")
        thresholds.check_metric(study.trials[0].experiment.network.objective.metric)
    if cases and not any(thresholds.given()):
        raise GossamerError("selects the cases to judge, but no threshold is given", "--case", "add one")
    known = dict.fromkeys(getattr(trial, "tuned_case", "") or trial.case for trial in study.trials)
    for name in cases:
        if name not in known:
            mend = f"choose among {', '.join(map(repr, known))}"
            raise GossamerError(f"the study {study.name} has no case {name!r}", "--case", mend)


def judge_study(ending: StudyEnding | FleetEnding, thresholds: Thresholds, cases: Collection[str] = ()) -> Verdict:
    """Check that every trial has a result, and that `cases`, or all, meet the thresholds. Raises GossamerError."""
    check_study(ending.study, thresholds, cases)
    total = len(ending.study.trials)
    message = "\n".join([f"{len(ending.found)} of {counted(total, 'run')} finished", *ending.failed])
    checks = [Check("finished", not ending.failed, message, len(ending.found), total, FAILED_EXIT)]
    if isinstance(ending, FleetEnding):
        return Verdict(ending.study.name, (*checks, *_fleet_checks(ending, thresholds, cases)))
    study = ending.study
    until = study.target if thresholds.score is None else thresholds.score
    found = grouped(ending.found)
    for where, case in dict.fromkeys((trial.where, trial.case) for trial in study.trials):
        if cases and case not in cases:
            continue
        label = in_line(f"{case}, {where}" if where else case)
        seeds = found.get(where, {}).get(case)
        for check in check_figures(_figures(study, seeds or [], until), thresholds):
            if not seeds:
                check = Check(check.name, False, f"no run finished, so {check.name} is not met", None, check.limit)
            checks.append(replace(check, name=f"{label}: {check.name}", message=f"{label}: {check.message}"))
    return Verdict(study.name, tuple(checks))


def _fleet_checks(ending: FleetEnding, thresholds: Thresholds, cases: Collection[str]) -> Iterator[Check]:
    for where, case in dict.fromkeys((trial.where, trial.case) for trial in ending.study.trials):
        if cases and case not in cases:
            continue
        label = in_line(f"{case}, {where}" if where else case)
        for name in thresholds.given():
            figure, limit = (_FLEET_THRESHOLDS | _FLEET_ERROR)[name], getattr(thresholds, name)
            value = ending.mean(where, case, figure).mean
            if math.isnan(value):
                yield Check(f"{label}: {flag(name)}", False, f"{label}: {figure} was not measured", None, limit)
                continue
            is_met = value >= limit if name.startswith("min") else value <= limit
            message = (
                f"{label}: {figure} is {value:.4g}, which {'meets' if is_met else 'misses'} {flag(name)} {limit:g}"
            )
            yield Check(f"{label}: {flag(name)}", is_met, message, value, limit)


def _figures(study: Study, seeds: Found, until: float | None) -> Figures:
    """Return the means over the seeds. The cost is NaN if any seed missed the target: leaving it out would flatter."""
    rows = [outcome.figures(until) for _, outcome in seeds]

    def mean(column: str) -> float:
        return fmean(row[column] for row in rows) if rows else math.nan

    suffix = "" if until is None else "_to_target"
    unreached = sum(math.isnan(row.get("rounds_to_target", 0)) for row in rows)
    return Figures(
        metric=study.metric,
        score=mean(study.metric.name),
        bytes_sent=math.ceil(mean("bytes_all")) if rows else 0,
        has_cost=bool(rows) and all(outcome.cost is not None for _, outcome in seeds),
        until=until,
        seconds=mean(f"modelled_seconds{suffix}"),
        joules=mean(f"joules{suffix}"),
        is_reached=not unreached,
        unreached_in=f" in {unreached} of {counted(len(rows), 'seed')}",
    )
