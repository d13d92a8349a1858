"""Plan the rounds of an experiment with [burst] for the shards that its nodes have."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import Experiment
from gossamer.spec.burst_plan import RoundPlans, Turns
from gossamer.spec.roles import Roles


def round_plans_of(experiment: Experiment, samples: Sequence[int]) -> RoundPlans | None:
    """Return the plans for nodes with so many training samples, or None without [burst]."""
    burst = experiment.burst
    if not burst.on:
        return None
    gain, decay = np.float32(burst.gain or 0), np.float32(burst.decay or 0)
    turns = Turns.of(samples, burst.speakers)
    return RoundPlans(experiment.training_rounds, burst.speakers is not None, gain, decay, turns)


def check_burst_roles(experiment: Experiment, roles: Roles) -> None:
    """Raise ExperimentError if nodes of a burst would be frugal."""
    if experiment.burst.on and roles.has_frugal:
        what = "frugal boards cannot learn in bursts, which need a second copy of the weights"
        raise ExperimentError([Problem("", "boards", what, "choose a smaller model, or boards with PSRAM")])
