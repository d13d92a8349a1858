"""Check the figures that a run and a study's case have in common: score, bytes, seconds and joules."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from gossamer.experiment.module_time import UNPRICED
from gossamer.runs.judging.thresholds import Thresholds, flag
from gossamer.runs.judging.verdict import Check
from gossamer.spec.metric import Metric

FIGURE_THRESHOLDS: Final = ("min_accuracy", "target", "max_bytes", "max_seconds", "max_joules")


@dataclass(frozen=True)
class Figures:
    """The final figures of a run, or their means over seeds. NaN is what was not measured."""

    metric: Metric
    score: float
    bytes_sent: int
    has_cost: bool
    until: float | None  # The score until which the cost counts; None for the whole run.
    seconds: float
    joules: float
    is_reached: bool  # Whether `until` was reached, in a study by all seeds.
    unreached_in: str = ""  # The seeds that never reached `until`, in words.
    needs_torch: bool = False  # Then there is no cost.


def check_figures(figures: Figures, thresholds: Thresholds) -> Iterator[Check]:
    """Yield a check for each of `FIGURE_THRESHOLDS` that is given."""
    for name in ("min_accuracy", "target"):
        if (limit := getattr(thresholds, name)) is not None:
            yield _check_score(figures, flag(name), limit)
    if (limit := thresholds.max_bytes) is not None:
        passed = figures.bytes_sent <= limit
        message = f"{figures.bytes_sent:,} bytes were sent, {'within' if passed else 'more than'} --max-bytes {limit}"
        yield Check("--max-bytes", passed, message, figures.bytes_sent, limit)
    if (limit := thresholds.max_seconds) is not None:
        yield _check_cost(figures, "--max-seconds", limit, figures.seconds, "s")
    if (limit := thresholds.max_joules) is not None:
        yield _check_cost(figures, "--max-joules", limit, figures.joules, "J")


def _check_score(figures: Figures, option: str, limit: float) -> Check:
    metric, score = figures.metric, figures.score
    if math.isnan(score):
        return Check(option, False, f"{metric.label} was not measured, so {option} {limit:g} is not met", None, limit)
    passed = bool(metric.merit(score) >= metric.merit(limit))
    relation = "which meets" if passed else "below" if metric.higher_is_better else "above"
    return Check(option, passed, f"{metric.label} is {metric.show(score)}, {relation} {option} {limit:g}", score, limit)


def _check_cost(figures: Figures, option: str, limit: float, cost: float, unit: str) -> Check:
    if figures.needs_torch:
        return Check(option, False, f"{option} cannot be checked, because {UNPRICED}", None, limit)
    if not figures.has_cost:
        message = f"{option} cannot be checked, because this run has no modelled cost; use --on sim"
        return Check(option, False, message, None, limit)
    if not figures.is_reached:
        never = f"the {figures.metric.label} never reached {figures.until:g}{figures.unreached_in}"
        return Check(option, False, f"{option} is not met, because {never}", None, limit)
    if math.isnan(cost):
        return Check(
            option, False, f"{option} is not met, because free-running nodes outran their batteries", None, limit
        )
    passed = cost <= limit
    what = "the run" if figures.until is None else f"reaching {figures.until:g}"
    message = f"{what} takes {cost:,.6g} {unit} (modelled), {'within' if passed else 'more than'} {option} {limit:g}"
    return Check(option, passed, message, cost, limit)
