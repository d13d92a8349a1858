"""Choose how soon one event may follow another. All times are in readings."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import numpy as np

from gossamer.fleet.new.signals.planning import Plan
from gossamer.models.files import F64, by_class

DEBOUNCE_WINDOWS: Final = 1.3  # A long gesture may still be recognized one window after its best one.
_LEAST_WINDOWS: Final = 0.4
_PAUSE_S: Final = 0.5  # A gesture should count again after this pause.
_SETTLING_S: Final = 0.25
_ENERGY_SHARES: Final = np.array([0.02, 0.97])  # A threshold would count the tremor after a brief gesture too.


def movement_in(plan: Plan, readings: F64) -> range:
    """Return the indices from the start of a movement to its end. Their middle varies far less than the peak."""
    energy = np.square((readings - np.median(readings, axis=0)) * plan.sensor.counts_per_unit).sum(axis=1)
    first, last = np.searchsorted(energy.cumsum(), _ENERGY_SHARES * energy.sum())
    return range(first, last + 1)


def quickest_repeat(plan: Plan) -> float:
    """Return the time of the shortest gesture's movement, and of a pause."""
    return _shortest_with_pause(plan, lambda readings: len(movement_in(plan, readings)))


def spacing_of(plan: Plan) -> float:
    """Return `fleet.spacing_s`, which grows to cover the long movements, since their parts could each get an answer.

    It still lets the shortest gesture be repeated as it was recorded, with its margins.
    """
    lengths = [len(movement_in(plan, one.readings)) for one in plan.split.training if one.label != plan.rest]
    covering = float(np.quantile(lengths, 0.9)) + _SETTLING_S * plan.rate_hz
    spacing = min(max(quickest_repeat(plan), covering), _shortest_with_pause(plan, len))
    return min(spacing, DEBOUNCE_WINDOWS * plan.window)


def _shortest_with_pause(plan: Plan, length_of: Callable[[F64], int]) -> float:
    groups = by_class([recording for recording in plan.split.training if recording.label != plan.rest])
    shortest = min(float(np.median([length_of(one.readings) for one in group])) for group in groups.values())
    # A board waits for whole steps. Any excess would add up over a series, until a gesture is lost.
    steps = (shortest + _PAUSE_S * plan.rate_hz) // plan.step
    return max((steps - 0.5) * plan.step, _LEAST_WINDOWS * plan.window)
