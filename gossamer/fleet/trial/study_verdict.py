"""Judge a study of a fleet: each case in each situation, by its means over the seeds."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator
from typing import Final

from gossamer.fleet.trial.study_file import FleetStudy
from gossamer.fleet.trial.study_report import FleetEnding
from gossamer.runs.judging.studies import check_cases, check_finished, judged_cases
from gossamer.runs.judging.thresholds import Thresholds, flag
from gossamer.runs.judging.verdict import Check, Verdict

# The figure that each threshold limits, for fleets with classes and for those that answer with a number.
_OF_CLASSES: Final = {"min_accuracy": "accuracy", "min_found": "found", "max_false_alarms": "false_alarms_per_hour"}
_OF_NUMBERS: Final = {"target": "rmse"}


def check_fleet_study(study: FleetStudy, thresholds: Thresholds, cases: Collection[str]) -> None:
    """Refuse thresholds and names of cases that do not suit the study. Raises GossamerError."""
    thresholds.check_among(_OF_NUMBERS if study.rank_by == "rmse" else _OF_CLASSES, "a study of a fleet")
    check_cases(study.name, [trial.case for trial in study.trials], thresholds, cases)


def judge_fleet_study(ending: FleetEnding, thresholds: Thresholds, cases: Collection[str] = ()) -> Verdict:
    """Check that every trial has a result, and that `cases`, or all, meet the thresholds. Raises GossamerError."""
    check_fleet_study(ending.study, thresholds, cases)
    finished = check_finished(len(ending.found), len(ending.study.trials), ending.failed)
    return Verdict(ending.study.name, (finished, *_check_means(ending, thresholds, cases)))


def _check_means(ending: FleetEnding, thresholds: Thresholds, cases: Collection[str]) -> Iterator[Check]:
    for where, case, label in judged_cases(((trial.where, trial.case) for trial in ending.study.trials), cases):
        for name in thresholds.given():
            figure, limit = (_OF_CLASSES | _OF_NUMBERS)[name], getattr(thresholds, name)
            value = ending.mean(where, case, figure).mean
            if math.isnan(value):
                yield Check(f"{label}: {flag(name)}", False, f"{label}: {figure} was not measured", None, limit)
                continue
            is_met = value >= limit if name.startswith("min") else value <= limit
            message = (
                f"{label}: {figure} is {value:.4g}, which {'meets' if is_met else 'misses'} {flag(name)} {limit:g}"
            )
            yield Check(f"{label}: {flag(name)}", is_met, message, value, limit)
