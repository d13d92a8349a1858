"""Judge a study: each case in each situation, by its means over the seeds."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from statistics import fmean

from gossamer.errors import GossamerError
from gossamer.runs.findings import Found, StudyEnding
from gossamer.runs.judging.figures import FIGURE_THRESHOLDS, Figures, check_figures
from gossamer.runs.judging.thresholds import Thresholds
from gossamer.runs.judging.verdict import FAILED_EXIT, Check, Verdict
from gossamer.trials import Study, grouped, in_line
from gossamer.util.suggestions import did_you_mean, joined_advice, similar_names
from gossamer.util.text import counted


def check_study(study: Study, thresholds: Thresholds, cases: Collection[str]) -> None:
    """Refuse thresholds and names of cases that do not suit a study. Raises GossamerError."""
    thresholds.check_among(FIGURE_THRESHOLDS, "a study")
    if (column := study.rank_by.column) and thresholds.min_accuracy is not None:
        raise GossamerError(f"the study is scored by {column.name}", "--min-accuracy", "use --target")
    thresholds.check_metric(column or study.trials[0].experiment.network.objective.metric)
    check_cases(study.name, [trial.tuned_case or trial.case for trial in study.trials], thresholds, cases)


def check_cases(study_name: str, known: Sequence[str], thresholds: Thresholds, cases: Collection[str]) -> None:
    """Refuse a selection of cases without a threshold, or with a name that is not `known`. Raises GossamerError."""
    if cases and not any(thresholds.given()):
        raise GossamerError("selects the cases to check, but no threshold is given", "--case", "add one")
    for name in cases:
        if name not in known:
            mend = f"choose among {', '.join(map(repr, dict.fromkeys(known)))}"
            mend = joined_advice(did_you_mean(similar_names(name, known)), mend)
            raise GossamerError(f"the study {study_name} has no case {name!r}", "--case", mend)


def check_finished(finished: int, total: int, failures: Sequence[str]) -> Check:
    """Return the check that none of a study's trials has failed."""
    total = max(total, finished + len(failures))  # Trials that failed while settings were tuned count too.
    message = "\n".join([f"{finished} of {counted(total, 'run')} finished", *failures])
    return Check("finished", not failures, message, finished, total, FAILED_EXIT)


def judged_cases(trials: Iterable[tuple[str, str]], cases: Collection[str]) -> Iterator[tuple[str, str, str]]:
    """Yield each distinct situation and case among `trials` with its label, for `cases` or else for all."""
    for where, case in dict.fromkeys(trials):
        if not cases or case in cases:
            yield where, case, in_line(f"{case}, {where}" if where else case)


def judge_study(ending: StudyEnding, thresholds: Thresholds, cases: Collection[str] = ()) -> Verdict:
    """Check that every trial has a result, and that `cases`, or all, meet the thresholds. Raises GossamerError."""
    study = ending.study
    check_study(study, thresholds, cases)
    checks = [check_finished(len(ending.found), len(study.trials), ending.failed)]
    until = study.target if thresholds.score is None else thresholds.score
    found = grouped(ending.found)
    for where, case, label in judged_cases(((trial.where, trial.case) for trial in study.trials), cases):
        seeds = found.get(where, {}).get(case)
        for check in check_figures(_figures(study, seeds or [], until), thresholds):
            if not seeds:
                check = Check(check.name, False, f"no run finished, so {check.name} is not met", None, check.limit)
            checks.append(replace(check, name=f"{label}: {check.name}", message=f"{label}: {check.message}"))
    return Verdict(study.name, tuple(checks))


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
        needs_torch=any(trial.experiment.model.needs_torch for trial, _ in seeds),
    )
