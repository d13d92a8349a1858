"""Write numbers, times and the values of options for a page."""

from __future__ import annotations

import math
from collections.abc import Callable

from gossamer._results.comparison import Comparison, FreeDifference
from gossamer._util.text import counted
from gossamer.spec._metric import Metric


def percent(value: float) -> str:
    """Write a share: 0.9123 as 91.2 %."""
    if math.isnan(value):
        return "-"
    return f"{value * 100:.4g} %" if 0.995 <= value < 1 else f"{value * 100:.3g} %"


def compact(value: float) -> str:
    """Write a plain number shortly."""
    return f"{value:.3g}"


def amount(value: float) -> str:
    """Write an error in the user's units, with four digits or all of a whole number's."""
    return "-" if math.isnan(value) else f"{value:,.0f}" if 1e3 <= abs(value) < 1e9 else f"{value:.4g}"


def score_writer(metric: Metric) -> Callable[[float], str]:
    """Return what writes the scores of a metric."""
    return percent if metric.is_fraction else amount


def score_change(metric: Metric, difference: float) -> str:
    """Write a difference of scores; that of fractions in points."""
    text = f"{metric.factor * difference:+.{metric.decimals(difference, 2)}f}"
    return f"{text} points" if metric.is_fraction else text


def score_changes(comparison: Comparison) -> str:
    """Say how the scores differ. If the runs end at different points, give their last scores and a common round's."""
    metric = comparison.first.metric
    final, common = (
        "not measured" if math.isnan(change) else score_change(metric, change)
        for change in (comparison.final_difference, comparison.score_difference)
    )
    if comparison.caveat is None:
        return f"final {metric.label} {common}"
    last = f"last {metric.label} {final} after {comparison.first.rounds} and {comparison.second.rounds} rounds"
    return f"{last}, and {common} after {counted(comparison.scored_rounds, 'round')} of both"


def tolerance_text(comparison: Comparison, found: FreeDifference) -> str:
    """Name the largest difference with which free-running runs agree."""
    return f"the tolerance of {score_change(comparison.first.metric, found.tolerance).lstrip('+')}"


def size(value: float) -> str:
    """Write a number of bytes: 1234567 as 1.23 MB."""
    for unit in ("B", "kB", "MB", "GB"):
        if abs(value) < 1000 or unit == "GB":
            break
        value /= 1000
    return f"{value:.3g} {unit}"


def option_text(value: object) -> str:
    """Write an option's value much as TOML does, in at most 120 characters."""
    match value:
        case None:
            return "not set"
        case bool():
            return str(value).lower()
        case tuple() | list():
            text = f"[{', '.join(map(option_text, value))}]"
        case dict():
            text = f"{{{', '.join(f'{key} = {option_text(own)}' for key, own in value.items() if own is not None)}}}"
        case _:
            text = str(value)
    return text if len(text) <= 120 else f"{text[:117]}..."


def clock_time(recorded: str) -> str:
    """Write a record's ISO 8601 time for people."""
    return recorded.replace("T", " ").replace("+00:00", " UTC")
