"""Write numbers, times and the values of options for a page."""

from __future__ import annotations

import math
from collections.abc import Callable

from gossamer.results.comparison import Comparison, FreeDifference
from gossamer.spec.metric import Metric
from gossamer.util.text import counted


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


def changes(comparison: Comparison) -> str:
    """Say how scores and bytes differ at the runs' ends, and also in a common round if they end at different ones."""
    first, second = comparison.first, comparison.second
    metric = first.metric
    final, common = (
        "not measured" if math.isnan(change) else score_change(metric, change)
        for change in (comparison.final_difference, comparison.score_difference)
    )
    at_the_ends = f"{metric.label} {final}"
    if not first.is_fetched and not second.is_fetched:  # A snapshot does not know what was sent.
        at_the_ends += f" with {_bytes_change(first.bytes_sent, second.bytes_sent)}"
    if comparison.caveat is None:
        return f"final {at_the_ends}"
    text = f"last {at_the_ends}, after {first.rounds} and {second.rounds} rounds"
    rounds = comparison.scored_rounds
    if not rounds or rounds == first.rounds == second.rounds:
        return text
    sent = (int(run.columns["bytes_sent"][:rounds].sum()) for run in (first, second))
    return f"{text}; at the last common round, after {counted(rounds, 'round')}, {common} with {_bytes_change(*sent)}"


def _bytes_change(first: int, second: int) -> str:
    if first == second:
        return "the same bytes"
    share = abs(second - first) / first if first else math.inf
    direction = "more" if second > first else "fewer"
    if not first or share < 0.001:
        return f"{abs(second - first):,} {direction} bytes"
    if second >= 2 * first:
        return f"{second / first:,.1f} times the bytes"
    return f"{percent(share)} {direction} bytes"


def why_no_weights(comparison: Comparison) -> str:
    """Say why the weights of two runs were compared in no round."""
    if comparison.first.rounds and comparison.second.rounds:
        return "weights are not compared, because the runs have different nodes or layers"
    return "the runs have no round in common"


def tolerance_text(comparison: Comparison, found: FreeDifference) -> str:
    """Name the largest difference with which free-running runs agree."""
    return f"the tolerance of {score_change(comparison.first.metric, found.tolerance).lstrip('+')}"


def size(value: float) -> str:
    """Write a number of bytes: 1234567 as 1.23 MB."""
    for unit in ("B", "kB", "MB", "GB"):
        if abs(value) < 999.5 or unit == "GB":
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
