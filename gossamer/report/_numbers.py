"""Write numbers, times and the values of options for a page."""

from __future__ import annotations

import math
from collections.abc import Callable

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


def score_change(metric: Metric, difference: float, half: float = math.nan) -> str:
    """Write a difference of scores, and how far its interval reaches; that of fractions in points."""
    text = with_interval(metric.factor * difference, metric.factor * half, metric.decimals(difference, 2))
    return f"{text} points" if metric.is_fraction else text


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


def with_interval(difference: float, half: float, digits: int) -> str:
    """Write a difference, and how far its interval reaches; that of a single node has none."""
    return f"{difference:+.{digits}f}" + ("" if math.isnan(half) else f" ± {half:.{digits}f}")
