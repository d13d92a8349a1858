"""Find the reasons why an experiment on a fleet's recordings may score differently from `fleet try`.

The experiment stands for one burst after all lessons, in a fleet that has the experiment's tables.
docs/results/bursts.md compares the two.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import numpy as np

from gossamer.experiment import Experiment, ranges
from gossamer.experiment.experiment_file import inherited_warnings
from gossamer.fleet.as_data.samples import BoardSamples
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.scoring.scoring import has_events

_TESTS_MIN: Final = 100  # With fewer, three windows make over three points.
_UNEVEN: Final = 2  # This is the greatest ratio between two teachers' numbers of samples.
_EARLY_SHARE: Final = 0.03  # So many of the test windows may come before the last burst has ended.
_BURST_DELAY_MS: Final = 10_000  # From the last lesson to the first round (SPEC.md 16.5).
_LACK: Final = 0.3  # Rehearsal matters if so much of the teachers' mix of classes differs from the fleet's.
_DECAY_OF_FEW: Final = 0.005  # From this planned decay on, the one that boards add for a noisy target matters.


def differences(experiment: Experiment, fleet: Fleet, samples: BoardSamples, rehearses: bool) -> Iterator[str]:
    """Yield each reason as a clause that can follow "because". With `rehearses`, the nodes have stand-ins."""
    if not fleet.learner.trains:
        yield "the fleet shares examples instead of training a network"
    elif fleet.has_means:
        yield "the fleet trains from the classes' means, which nodes cannot"
    elif not fleet.bursts:
        yield "the fleet's rounds follow its lessons and the clock, unless model.bursts is set"
    else:
        yield from _of_setup(experiment, fleet, samples)
        if experiment.data.fleet_weights and not rehearses:
            yield "the boards rehearse what their starting weights know, which these nodes do not"
        yield from _of_lessons(experiment, fleet, samples)
    yield from _of_scoring(fleet, samples)


def _of_setup(experiment: Experiment, fleet: Fleet, samples: BoardSamples) -> Iterator[str]:
    boards = len(samples.has_truth)
    if (experiment.data.partition, experiment.experiment.nodes) != ("nodes", boards):
        yield f"the nodes do not have the samples of the {boards} boards one by one"
    if experiment.time.round_every_s is None and not inherited_warnings(experiment):
        yield "the nodes do not follow the plan of the boards' bursts"
    if not _has_same_neighbours(experiment, fleet, boards):
        yield "the nodes may have other neighbours than the boards"
    faults = ("loss", "corruption")
    if any(getattr(experiment.link, name) != getattr(fleet.rules.link, name) for name in faults):
        yield "the two files differ in the errors of [link]"
    if fleet.rules.model.weights is not None and not experiment.data.fleet_weights:
        yield "the fleet starts from its model.weights, which the nodes take only with data.fleet_weights"
    if fleet.own.target and (experiment.burst.decay or 0) >= _DECAY_OF_FEW:
        yield "with so few samples, boards add a weight decay against noisy targets, which nodes lack"
    if fleet.own.ask is not None:
        yield "the boards also learn from the answers to their questions"


def _has_same_neighbours(experiment: Experiment, fleet: Fleet, boards: int) -> bool:
    own, topology = fleet.own, experiment.topology
    if own.links or own.trial.unheard(boards):
        return False
    if topology.kind == "watts_strogatz":
        return (topology.degree, topology.rewire, experiment.burst.speakers) == (own.peers // 2 * 2, 0, None)
    return topology.kind == "full" and (own.peers >= boards - 1 or experiment.burst.speakers is not None)


def _of_lessons(experiment: Experiment, fleet: Fleet, samples: BoardSamples) -> Iterator[str]:
    counts = np.zeros((len(samples.has_truth), len(fleet.own.classes)), np.int64)
    np.add.at(counts, (samples.board[~samples.is_test], samples.y[~samples.is_test]), 1)
    counts = counts[counts.any(axis=1)][:, counts.any(axis=0)]
    totals = counts.sum(axis=1)
    lacks = np.maximum(counts.sum(axis=0) / totals.sum() - counts / totals[:, None], 0).sum(axis=1)
    is_lopsided = np.average(lacks, weights=totals) > _LACK
    if is_lopsided and experiment.burst.gain is not None:
        taught = "values" if fleet.own.target else "classes"
        yield f"the boards are taught different {taught}, and rehearse those that they lack, which nodes do not"
    elif is_lopsided or (not experiment.burst.on and totals.max() > _UNEVEN * totals.min()):
        yield "the boards are taught unevenly, and a burst favours the one with the most lessons"
    if later := np.flatnonzero(samples.is_taught_later).tolist():
        yield f"the lessons of board {ranges(later)} go on in the half of the traces that only tests here"
    burst_ms = _BURST_DELAY_MS + 1000 * experiment.experiment.rounds * (experiment.time.round_every_s or 0)
    if np.mean(samples.tests_ms < samples.lessons_ms.max() + burst_ms) > _EARLY_SHARE:
        yield f"the fleet is tested before its last burst has ended, {burst_ms / 1000:.0f} s after the last lesson"


def _of_scoring(fleet: Fleet, samples: BoardSamples) -> Iterator[str]:
    if not samples.has_truth.any():
        yield "the traces have no truth, without which the fleet has no score"
    elif fleet.own.background is not None:
        yield "the fleet is scored by its events, and the nodes by windows that include the background"
    elif has_events(fleet):
        yield "the fleet is scored by the events that it reports, and the nodes by windows that lie well within them"
    elif fleet.own.unknown_below:
        yield "boards answer 'unknown' below fleet.unknown_below"
    elif not fleet.own.has_states:
        yield "without fleet.unknown_below, the fleet is scored on every window that an event mostly fills"
    if len(samples.tests_ms) < _TESTS_MIN:
        yield f"there are only {len(samples.tests_ms)} test windows"
