"""Tell when a trial stands for an Arduino sketch, whose application the twin does not run.

The boards of a sketch derive their numbers from their MAC addresses, unless the fleet file names boards by number, as
in `fleet.links`. Their log lines use those numbers, but folders, scores, `[fleet.trial]` and tests count boards from 0.
"""

from __future__ import annotations

from pathlib import Path

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.protocol.numbers import needs_numbers
from gossamer.fleet.weights.recorded_lessons import IDLE_APP


def is_of_sketch(fleet: Fleet) -> bool:
    """Tell whether the fleet is of the kind that `gossamer new --from arduino` makes."""
    return bool(fleet.own.features) or fleet.own.traces.scored_from_s is not None


def has_sketch_radio(fleet: Fleet, app: Path) -> bool:
    """Tell whether this is the trial of a sketch, which always uses ESP-NOW. Questions may need a broker."""
    return is_of_sketch(fleet) and app == IDLE_APP and fleet.own.ask is None


def is_timed(fleet: Fleet, app: Path) -> bool:
    """Tell whether frames, training and writes to flash take time: by default for a sketch, or if measured."""
    trial = fleet.own.trial
    return has_sketch_radio(fleet, app) or trial.measured is not None if trial.timed is None else trial.timed


def derives_numbers(fleet: Fleet, app: Path) -> bool:
    """Tell whether this is a sketch's fleet, which has no application, and its file names no board."""
    return is_of_sketch(fleet) and app == IDLE_APP and not needs_numbers(fleet)


def tests_follow_lessons(fleet: Fleet, app: Path) -> bool:
    """Tell whether this is a sketch with starting weights whose traces leave no time for lessons before the tests."""
    has_weights = fleet.bursts is not None and fleet.rules.model.weights is not None
    return has_weights and app == IDLE_APP and fleet.own.traces.scored_from_s == 0
