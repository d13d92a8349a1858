"""Do `gossamer study`."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from gossamer.cli._run import Printer
from gossamer.cli.printing import print_table
from gossamer.errors import ExperimentError, Problem
from gossamer.experiment.origins import origins_of
from gossamer.fleet.trial.study_file import load_fleet_study
from gossamer.fleet.trial.study_report import FleetEnding
from gossamer.fleet.trial.study_verdict import check_fleet_study, judge_fleet_study
from gossamer.report import score_writer
from gossamer.results.guarantee import GUARANTEE_HEADING, guarantee_cell
from gossamer.results.references import labelled
from gossamer.runs import studying
from gossamer.runs.judging.studies import check_study, judge_study
from gossamer.runs.judging.thresholds import Thresholds
from gossamer.runs.judging.verdict import Verdict
from gossamer.runs.studying import Found, StudyEnding, StudyRequest
from gossamer.trials import (
    grouped,
    has_privacy,
    in_line,
    is_fleet_study,
    load_study,
    modelled_costs,
    network_note,
    ranking,
    reference_intervals,
    reference_means,
    setting_lines,
    warnings_of,
    weakest_guarantee,
    with_common_seeds,
    write_p,
    write_score,
)
from gossamer.trials.columns import WHERE_DEFINED
from gossamer.trials.report import final_score, level_with_best, origin_notes, ranking_note, score_beside
from gossamer.util.quantities import significant

__all__ = ["StudyRequest", "run_studies"]


def run_studies(
    request: StudyRequest, more: Sequence[Path], thresholds: Thresholds, cases: Sequence[str]
) -> Iterator[tuple[Verdict, dict[str, Any]]]:
    """Run the request's study and then the others; yield the verdict of each, and what programs read.

    Raises: ExperimentError with the problems of all studies that were refused, after the others have run.
    """
    requests = [request]
    if more:
        paths = (request.study, *more)
        requests = [replace(request, study=path, out=request.out and request.out / path.stem) for path in paths]
    problems: list[Problem] = []
    for one in requests:
        try:
            ending = _run(one, thresholds, cases)
        except ExperimentError as error:
            if not more:
                raise
            problems += error.problems
            _StudyPrinter().warn(f"{one.study} is skipped: {error.problems[0]}")
            continue
        if isinstance(ending, FleetEnding):
            verdict = judge_fleet_study(ending, thresholds, cases)
        else:
            verdict = judge_study(ending, thresholds, cases)
        yield verdict, _describe_study(ending)
    if problems:
        raise ExperimentError(problems)


def _run(request: StudyRequest, thresholds: Thresholds, cases: Sequence[str]) -> StudyEnding | FleetEnding:
    studying.announce(request.study, _StudyPrinter())
    is_fleet = is_fleet_study(request.study)
    if cases or any(thresholds.given()):
        if is_fleet:
            check_fleet_study(load_fleet_study(request.study), thresholds, cases)
        else:
            check_study(load_study(request.study), thresholds, cases)
    if is_fleet and request.figures:
        raise ExperimentError([Problem(str(request.study), "--figures", "does not apply to a fleet", "leave it out")])
    if is_fleet:
        from gossamer.fleet.trial.study import run_fleet_study

        return run_fleet_study(request, Printer())
    return studying.run_study(request, _StudyPrinter())


def _describe_study(ending: StudyEnding | FleetEnding) -> dict[str, Any]:
    if isinstance(ending, FleetEnding):
        warnings = ending.warnings
        situations = ending.situations()
    else:
        warnings = warnings_of(ending.found, ending.references)
        situations = [_describe(where, cases, ending) for where, cases in grouped(ending.found).items()]
    return {
        "study": ending.study.name,
        "trials": len(ending.study.trials),
        "failed": list(ending.failed),
        "warnings": warnings,
        "situations": situations,
        "folder": str(ending.folder),
    }


class _StudyPrinter(Printer):
    """Print the ranking, too."""

    def sum_up(self, ending: StudyEnding) -> None:
        metric, target = ending.study.metric, ending.study.target
        ranked = ending.study.ranking_metric
        is_private = has_privacy(ending.found)
        for where, cases in grouped(ending.found).items():
            rows = [[in_line(where) or "case", ranked.heading, "gap to the best", "p", "MB sent per node"]]
            rows[0] += score_beside(ending.study)
            if target is None:
                rows[0] += ["modelled s", "modelled J per node"]
            else:
                rows[0] += [f"modelled s to {score_writer(metric)(target)}", "modelled J per node until then"]
            if is_private:
                rows[0].append(GUARANTEE_HEADING)
            compared = _compared(cases)
            for place in ranking(cases):
                behind = write_score(place.behind, ranked) if place.p == place.p else "-"
                value = write_score(place.value, ranked)
                found = compared[place.name]
                sent = _node_bytes(found) / 1e6
                rows.append([in_line(place.name), value, behind, write_p(place.p), f"{sent:.3f}"])
                rows[-1] += score_beside(ending.study, found)
                spent = list(modelled_costs(found, target).values())[-2:]
                rows[-1] += [significant(cost.mean) for cost in spent]
                met = sum(not math.isnan(own.figures(target).get("rounds_to_target", 0)) for _, own in found)
                if 0 < met < len(found):
                    rows[-1][-1] += f" ({met} of {len(found)} seeds)"
                if is_private:
                    rows[-1].append(guarantee_cell(weakest_guarantee(found)))
            for name, score in labelled(reference_intervals(ending.references, where), metric, is_private).items():
                rows.append([f"({name})", write_score(score, metric), *[""] * (len(rows[0]) - 2)])
            print()
            print_table(rows, left=range(len(rows[0])), least=[0, 15, 16, 8])
            for line in setting_lines(cases):
                print(in_line(line))
        if note := ranking_note(ending.study):
            print(f"\n{note}")
        if ending.references:
            print("\nthe baselines in parentheses train for as many steps as the best case, tuned on validation data")
        if target is not None:
            print(f"\nseconds and joules count until the {metric.label} reaches {target:g}, in the seeds where it does")
        if note := network_note(ending.found):
            print(f"\n{note}")
        for text in origin_notes(ending.found):
            print(f"\n{in_line(text)}")
        out = ending.folder
        print(f"\n{WHERE_DEFINED}")
        print(f"table: {out / 'table.csv'}\ncurves: {out / 'curves.csv'}\nreport: {out / 'report.html'}")


def _describe(where: str, cases: dict[str, Found], ending: StudyEnding) -> dict[str, Any]:
    """Return the ranking of a situation's cases, the best first, for programs."""
    study = ending.study
    metric = study.ranking_metric.name
    compared = _compared(cases)
    ranked = [
        {
            "case": place.name,
            metric: place.value.mean,
            f"{metric}_half": place.value.half,  # of its 95 % interval
            **({study.metric.name: final_score(compared[place.name]).mean} if study.rank_by.figure else {}),
            **({"setting": dict(setting)} if (setting := cases[place.name][0][0].setting) else {}),
            **(guarantee._asdict() if (guarantee := weakest_guarantee(cases[place.name])) else {}),
            "p": place.p,
            "level_with_best": level_with_best(place),
            "bytes_node": _node_bytes(compared[place.name]),
            **_costs(compared[place.name], study.target),
            **({"figures": own.values()} if (own := origins_of(cases[place.name][0][0].experiment)) else {}),
        }
        for place in ranking(cases)
    ]
    situation = {"situation": where, "cases": ranked, "references": reference_means(ending.references, where)}
    return {**situation, "references_private": False} if has_privacy(ending.found) else situation


def _compared(cases: dict[str, Found]) -> dict[str, Found]:
    """Return the runs behind each case's score. If no seed is common to all cases, there are no scores to match."""
    return {name: own or cases[name] for name, own in with_common_seeds(cases).items()}


def _costs(own: Found, target: float | None) -> dict[str, float]:
    """Return the modelled means over runs, with the joules of all nodes beside those of one."""
    nodes = own[0][0].experiment.experiment.nodes
    means = {name: value.mean for name, value in modelled_costs(own, target).items()}
    return means | {name.replace("_node", ""): nodes * mean for name, mean in means.items() if "_node" in name}


def _node_bytes(own: Found) -> float:
    """Return what a node sent, mean over runs."""
    return sum(float(outcome.node_bytes[-1]) for _, outcome in own) / len(own)
