"""Keep the modelled figures of runs that began before `COSTS_CORRECTED`, and say what is wrong with them."""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from gossamer.air import Channel
from gossamer.experiment import Experiment
from gossamer.timing._billing import Bill
from gossamer.timing._clock import Rounds


def earlier_bill(rounds: Rounds, capacity_j: NDArray[np.float64], powered: NDArray[np.bool_]) -> Bill:
    """Bill every round that a node began with power in full, with its pause."""
    each_j = rounds.all_joules
    return Bill(
        elapsed_s=(powered * rounds.duration_s).cumsum(axis=0).max(axis=1),
        spent_j=(powered * each_j).cumsum(axis=0),
        joules_by_cause={cause: (powered * own).sum(axis=0) for cause, own in rounds.joules.items()},
        is_empty=each_j.cumsum(axis=0) >= capacity_j,
    )


def earlier_warnings(experiment: Experiment, rounds: Rounds, billed: Bill) -> list[str]:
    """Name the faults that affect such a run."""
    channel, link = Channel.of(experiment.radio), experiment.link
    has_loss = bool(link.loss) or any(own.loss for own in link.between)
    faults = {
        "billed the pause after the last round": rounds.pause_s.any(),
        "let nodes spend more than their batteries hold": billed.is_empty.any(),
        "charged no retries for lost frames": experiment.radio.on and channel.options.retries and has_loss,
        "accepted an impossible radio.throughput_kbps": not channel.is_possible,
    }
    if not (found := [fault for fault, applies in faults.items() if applies]):
        return []
    mend = "for correct seconds and joules, start anew with another --out"
    return [f"the cost model of the version that began this run {' and '.join(found)}; {mend}"]
