"""Keep the modelled figures of runs that began before `COSTS_CORRECTED` or `ONE_CLOCK`, and name their faults."""

from __future__ import annotations

import numpy as np
from numpy.typing import NDArray

from gossamer._network import Channel
from gossamer.experiment import Experiment
from gossamer.timing._billing import Bill
from gossamer.timing._clock import Clock, Rounds
from gossamer.timing._network import Counts

F64 = NDArray[np.float64]


class EarlierFreeClock(Clock):
    """The figures that a free run before `ONE_CLOCK` printed. Its virtual time was not that of a board."""

    def price(self, counts: Counts, first: int = 0) -> Rounds:
        """Return the cost of all rounds at once."""
        work, numbers = self._work, np.arange(len(counts.present))[:, None]
        steps = work.steps if counts.local_steps is None else counts.local_steps
        before_s, receive_s, after_s, flash_s = self._busy(counts, first)
        exchange = self.network.exchange(counts, before_s, first)
        slowed = counts.present * self.slowed(numbers)
        virtual_s = slowed * self._virtual_s(numbers, steps) + slowed * (steps * work.step_wait_s + work.round_wait_s)
        duration_s, radio_s = self._free_running(counts, before_s + after_s + flash_s - virtual_s)
        computing_s = before_s + receive_s + after_s
        joules = self._joules(duration_s, radio_s, computing_s, flash_s, exchange.sending_s, exchange.airtime_s)
        zero = np.zeros_like(duration_s)
        no_joules = dict.fromkeys(joules, zero)
        return Rounds(duration_s, exchange.airtime_s, computing_s, flash_s, joules, zero, no_joules, duration_s)

    def _virtual_s(self, numbers: NDArray[np.int64], steps: F64) -> F64:
        """Return the computing time that virtual time has charged, apart from the waits that boards have too."""
        head, work = self._experiment.experiment, self._work
        tested = ((numbers + 1) % head.eval_every == 0) | (numbers + 1 == head.rounds)
        instructions = steps * work.virtual_step + work.virtual_round + tested * work.virtual_test
        instruction_s = self._cycle_s * self._experiment.time.cycles_per_instruction
        return np.asarray(instructions * instruction_s + tested * work.virtual_test_wait_s)

    def _free_running(self, counts: Counts, longer_s: F64) -> tuple[F64, F64]:
        """Return the rounds' durations and the time awake: the waits as simulated, with a board's longer work."""
        assert counts.at_s is not None
        duty, churn = self._experiment.duty, self._experiment.churn
        ends_s = np.maximum.accumulate(counts.at_s, axis=0)  # a node that has left reports 0
        simulated_s = np.diff(ends_s, axis=0, prepend=0)
        away_s = np.zeros_like(ends_s)  # since the start
        for absence in churn.absent:
            returns_s = np.inf if absence.returns_s is None else absence.returns_s
            away_s[:, absence.node] += ends_s[:, absence.node].clip(absence.leaves_s, returns_s) - absence.leaves_s
        awake = duty.awake_s / duty.period_s if duty.awake_s and duty.period_s else 1.0
        awake *= churn.up_s / (churn.up_s + churn.down_s) if churn.up_s and churn.down_s else 1.0
        duration_s = np.maximum(simulated_s + longer_s / awake, 0)
        return duration_s, awake * np.maximum(duration_s - np.diff(away_s, axis=0, prepend=0), 0)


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
