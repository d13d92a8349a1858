"""Find the reasons why an experiment on a fleet's recordings may score differently from `fleet try`.

The experiment stands for one burst after all lessons, in a fleet that has the experiment's tables.
docs/results/bursts.md compares the two.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import numpy as np

from gossamer.experiment import Experiment, Fleet, ranges
from gossamer.fleet._as_data.samples import BoardSamples
from gossamer.fleet._building.bursts import air_ms
from gossamer.fleet._trying.scoring import has_events
from gossamer.spec.constants import BURST_SHARING_ROUNDS

_TESTS_MIN: Final = 100  # With fewer, three windows make over three points.
_UNEVEN: Final = 2  # This is the greatest ratio between two teachers' numbers of samples.
_EARLY_SHARE: Final = 0.03  # So many of the test windows may come before the last burst has ended.
_BURST_DELAY_MS: Final = 10_000  # These three are from SPEC.md 16.5.
_ROUND_MS: Final = 1000
_LONE_ROUND_MS: Final = 250


def differences(experiment: Experiment, fleet: Fleet, samples: BoardSamples) -> Iterator[str]:
    """Yield each reason as a clause that can follow "because"."""
    if not fleet.learner.trains:
        yield "the fleet shares examples instead of training a network"
    elif fleet.has_means:
        yield "the fleet trains from the classes' means, which nodes cannot"
    elif not fleet.bursts:
        yield "the fleet's rounds follow its lessons and the clock, unless model.bursts is set"
    else:
        yield from _of_setup(experiment, fleet, samples)
        yield from _of_lessons(experiment, fleet, samples)
    yield from _of_scoring(fleet, samples)


def _of_setup(experiment: Experiment, fleet: Fleet, samples: BoardSamples) -> Iterator[str]:
    boards = len(samples.has_truth)
    if (experiment.data.partition, experiment.experiment.nodes) != ("nodes", boards):
        yield f"the nodes do not have the samples of the {boards} boards one by one"
    if experiment.topology.kind != "full" or fleet.own.links or fleet.own.peers < boards - 1:
        yield "the nodes may have other neighbours than the boards"
    faults = ("loss", "corruption")
    if any(getattr(experiment.link, name) != getattr(fleet.rules.link, name) for name in faults):
        yield "the two files differ in the errors of [link]"
    if fleet.rules.model.weights is not None:
        yield "the fleet starts from given weights, with their scaling"
    elif fleet.adapts_training:
        yield "boards adapt their training unless model.burst_rounds is set, which nodes cannot"
    if fleet.own.ask is not None:
        yield "the boards also learn from the answers to their questions"


def _of_lessons(experiment: Experiment, fleet: Fleet, samples: BoardSamples) -> Iterator[str]:
    counts = np.zeros((len(samples.has_truth), len(fleet.own.classes)), np.int64)
    np.add.at(counts, (samples.board[~samples.is_test], samples.y[~samples.is_test]), 1)
    counts = counts[counts.any(axis=1)][:, counts.any(axis=0)]
    totals = counts.sum(axis=1)
    if not counts.all() or totals.max() > _UNEVEN * totals.min():
        yield "the boards are taught unevenly, and a burst favours the one with the most lessons"
    if later := np.flatnonzero(samples.is_taught_later).tolist():
        yield f"the lessons of board {ranges(later)} go on in the half of the traces that only tests here"
    round_ms = _LONE_ROUND_MS
    if len(counts) > 1:
        round_ms = max(_ROUND_MS, len(counts) * air_ms(fleet))
    burst_ms = _BURST_DELAY_MS + (experiment.experiment.rounds + BURST_SHARING_ROUNDS) * round_ms
    if np.mean(samples.tests_ms < samples.lessons_ms.max() + burst_ms) > _EARLY_SHARE:
        yield f"the fleet is tested before its last burst has ended, {burst_ms / 1000:.0f} s after the last lesson"


def _of_scoring(fleet: Fleet, samples: BoardSamples) -> Iterator[str]:
    if not samples.has_truth.any():
        yield "the traces have no truth, without which the fleet has no score"
    elif fleet.own.background is not None:
        yield "the fleet is scored by its events, and the nodes by windows that include the background"
    elif fleet.own.unknown_below and not has_events(fleet):
        yield "boards answer 'unknown' below fleet.unknown_below"
    elif not fleet.own.has_states and not has_events(fleet):
        yield "without fleet.unknown_below, the fleet is scored on every window that an event mostly fills"
    if len(samples.tests_ms) < _TESTS_MIN:
        yield f"there are only {len(samples.tests_ms)} test windows"
