"""State the privacy that a result has cost, beside its score."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

GUARANTEE_HEADING: Final = "epsilon (delta)"
NOT_PRIVATE: Final = "not private"


class Guarantee(NamedTuple):
    """The greatest epsilon of any node after all rounds, and the delta at which it holds."""

    epsilon: float
    delta: float


def recorded_guarantee(info: Mapping[str, Any]) -> Guarantee | None:
    """Return the guarantee in a run's `info`, or None if the run is not private."""
    privacy = info.get("privacy")
    return None if privacy is None else Guarantee(max(privacy["epsilon"]), privacy["delta"])


def guarantee_cell(guarantee: Guarantee | None) -> str:
    """Write a cell under `GUARANTEE_HEADING`."""
    return NOT_PRIVATE if guarantee is None else f"{guarantee.epsilon:.3g} ({guarantee.delta:g})"
