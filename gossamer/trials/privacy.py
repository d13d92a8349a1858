"""Give the tables of a study a column for epsilon, if any of its trials is private."""

from __future__ import annotations

from collections.abc import Iterable

from gossamer.results.guarantee import Guarantee
from gossamer.trials.file import Trial
from gossamer.trials.results import Outcome


def weakest_guarantee(found: Iterable[tuple[Trial, Outcome]]) -> Guarantee | None:
    """Return the greatest epsilon of some trials with its delta, or None if none of them is private."""
    return max((outcome.guarantee for _, outcome in found if outcome.guarantee is not None), default=None)


def has_privacy(found: Iterable[tuple[Trial, Outcome]]) -> bool:
    """Tell whether any of the trials is private."""
    return weakest_guarantee(found) is not None
