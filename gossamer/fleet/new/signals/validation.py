"""Compare the narrow network with the wide one on a part of the training recordings. The tests take no part.

Without --network, `new` compares the narrow and the wide network on a quarter of the training gestures, on variations
of them, and on made-up movement. It prints the result, and takes the narrow network if that misses at most 1 % of the
gestures where the wide one succeeds, with at most two more false alarms. If the narrow one is that close to flawless,
the wide one is not trained.
"""

from __future__ import annotations

import tempfile
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final, Self

import numpy as np

from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.new.signals.movement import movements
from gossamer.fleet.new.signals.planning import Plan
from gossamer.fleet.new.signals.preview import board_score
from gossamer.fleet.new.signals.splitting import Split, hold_out_events
from gossamer.fleet.new.signals.traces import Stretch, as_trace, held_out_events
from gossamer.fleet.new.signals.training import Background, event_samples, train_events
from gossamer.fleet.new.signals.windows import varied
from gossamer.fleet.new.signals.writing import write_fleet_file
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.traces.trace import NOBODY

_VARIATIONS: Final = 200  # A few recordings alone would let any two networks tie.
_MOVEMENTS: Final = 300  # Each lasts two windows.
_LOST_MAX: Final = 0.01
_ALARMS_TOLERANCE: Final = 2


@dataclass(frozen=True)
class Trial:
    """The number of validation events, the start times of those that a network misses, and its false alarms."""

    events: int
    missed_ms: frozenset[int]
    alarms: int

    @classmethod
    def of(cls, score: Score) -> Self:
        """Summarize a board's score."""
        missed_ms = frozenset(one.first_ms for one in score.confusion.wrong_events if one.truth != NOBODY)
        return cls(score.events, missed_ms, score.alarms)

    @property
    def found(self) -> float:
        """The share of the events that it finds."""
        return 1 - len(self.missed_ms) / self.events

    def lost_against(self, other: Trial) -> float:
        """Return the share of the events that only the other finds. Luck with other events does not offset these."""
        return len(self.missed_ms - other.missed_ms) / self.events

    def is_as_good_as(self, other: Trial) -> bool:
        """Tell whether it loses hardly any event, and adds hardly any false alarm."""
        return self.lost_against(other) <= _LOST_MAX and self.alarms <= other.alarms + _ALARMS_TOLERANCE


def compare_networks(plan: Plan, background: Background, seed: int) -> tuple[Trial, Trial | None] | None:
    """Return the trials of the narrow and the wide network, or None if no event can be spared for them.

    The wide one is not trained if even a flawless result could not outweigh the narrow one's.
    """
    inner = replace(plan, split=hold_out_events(plan.split.training, plan.window, plan.rest))
    events = [recording for recording in inner.split.tests if recording.label != plan.rest]
    if not events:
        return None
    rng = np.random.default_rng(seed)
    copies = [replace(one, readings=varied(plan, one.readings, rng)) for one in events * (_VARIATIONS // len(events))]
    stretches = [
        *held_out_events(replace(inner, split=Split([], [*inner.split.tests, *copies], "")), rng),
        *(Stretch(readings, gap_s=1) for readings in movements(inner, _MOVEMENTS, 2 * plan.window, rng)),
    ]
    trace = as_trace(plan, stretches)
    samples = event_samples(inner, background, seed)

    def trial(is_narrow: bool) -> Trial:
        with tempfile.TemporaryDirectory() as scratch:
            fleet_file = Path(scratch, "trial", "fleet.toml")
            fleet_file.parent.mkdir()
            write_fleet_file(fleet_file, inner, is_blank=False, is_narrow=is_narrow)
            fleet = load_fleet(fleet_file)
        return Trial.of(board_score(fleet, train_events(fleet, samples, seed), trace))

    narrow = trial(is_narrow=True)
    flawless = Trial(narrow.events, frozenset(), alarms=0)
    return narrow, None if narrow.is_as_good_as(flawless) else trial(is_narrow=False)
