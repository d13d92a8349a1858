"""Do `gossamer experiment worst`."""

from __future__ import annotations

from typing import Any

from gossamer.cli._run import Printer
from gossamer.experiment import dump
from gossamer.runs.fault_schedules import Schedule, Trouble
from gossamer.runs.worst import REACHED, Worst, WorstRequest, find_worst

__all__ = ["WorstRequest", "search_worst"]


def search_worst(request: WorstRequest) -> dict[str, Any]:
    """Search, print what was found, and return it for programs."""
    worst = find_worst(request, Printer())
    for line in _lines(worst, request.hurt):
        print(line)
    return {
        "experiment": worst.experiment.experiment.name,
        "file": str(worst.file),
        "hurt": request.hurt,
        "untroubled": worst.untroubled,
        "harm": worst.harm,
        "random_harm": worst.random,
        "runs": worst.runs,
        "falls_short": worst.falls_short,
        "events": _events(worst),
    }


def _events(worst: Worst) -> list[dict[str, Any]]:
    return [event.model_dump(exclude_none=True) for event in worst.experiment.faults.event]


def _lines(worst: Worst, hurt: str) -> list[str]:
    metric, figures = worst.experiment.network.objective.metric, (worst.untroubled, worst.harm, worst.random)
    if hurt == "accuracy":
        digits = metric.decimals(worst.untroubled, 2)
        untroubled, harm, random = (f"{metric.factor * value:.{digits}f}" for value in figures)
        unit, worse = (" %", "points less") if metric.is_fraction else ("", "more")
        what = f"{metric.label} without faults {untroubled}{unit}; with these {harm} {worse}, "
    else:
        unit, digits = ("seconds", 2) if hurt == "seconds" else ("rounds", 0)
        untroubled, harm, random = (f"{value:.{digits}f}" for value in figures)
        more = f"it is never reached, and the run ends after {harm} more" if worst.falls_short else f"{harm} more"
        goal = 100 * REACHED if metric.higher_is_better else 100 / REACHED
        what = (
            f"{untroubled} {unit} without faults to reach {goal:.0f} % of the final {metric.label}; with these {more}, "
        )
    what += f"with random ones {random} (median)"
    return [
        *_troubles(worst.schedule),
        "",
        dump({"faults": {"event": _events(worst)}}),
        f"{what}; {worst.runs} runs",
        f"experiment: {worst.file}\nsee it happen: gossamer run {worst.file}",
    ]


def _troubles(schedule: Schedule) -> list[str]:
    return [
        f"{_rounds(trouble)}: {trouble.do} node{'s' if len(trouble.nodes) > 1 else ''} "
        f"{', '.join(map(str, trouble.nodes))}"
        + ("" if trouble.rate is None else f", rate {trouble.rate}")
        + ("" if trouble.factor is None else f", factor {trouble.factor:g}")
        for trouble in schedule
    ]


def _rounds(trouble: Trouble) -> str:
    last = trouble.end - 1
    return f"round {last}" if trouble.first == last else f"rounds {trouble.first} to {last}"
