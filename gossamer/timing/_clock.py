"""Lay out each node's round in time, from what it did (docs/experiments/experiment.md).

Every round is priced on its own, so rounds give the same numbers one by one as all at once.
"""

from __future__ import annotations

from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gossamer._flash_chip import CHECKPOINT_HEAD_BYTES, PAGE_BYTES, PAGE_PROGRAM_US, SECTOR_BYTES, SECTOR_ERASE_US
from gossamer.experiment import COSTS_CORRECTED, READING, Experiment
from gossamer.spec.constants import PolicyKind
from gossamer.streams import EnvironmentStream, between, fractions
from gossamer.timing._links import SeparateLinks
from gossamer.timing._network import Counts, Exchange, SharedChannel
from gossamer.timing._power import Currents
from gossamer.timing._workload import Workload

F64 = NDArray[np.float64]


def slowness(experiment: Experiment) -> F64:
    """Return the factor by which [time] slows each node, [N]."""
    head, options = experiment.experiment, experiment.time
    drawn = fractions(head.seed, EnvironmentStream.SPEED, np.arange(head.nodes), 0)
    return np.linspace(1.0, options.slowest, head.nodes) * between(1.0, options.spread, drawn)


@dataclass(frozen=True)
class Rounds:
    """Hold what some rounds cost each node, all [R, N]."""

    duration_s: F64
    airtime_s: F64
    checkpoints: NDArray[np.bool_]
    joules: dict[str, F64]  # by cause
    pause_s: F64  # The part of the duration that follows the round's work, until `time.round_every_s` is over.
    pause_joules: dict[str, F64]  # The part of `joules` that is spent in it.

    @property
    def all_joules(self) -> F64:
        """The sum over the causes."""
        return np.sum(list(self.joules.values()), axis=0)  # type: ignore[no-any-return]


class Clock:
    """Price the rounds of an experiment."""

    def __init__(self, experiment: Experiment, workload: Workload, reading: int = READING) -> None:
        self._experiment = experiment
        self._work = workload
        clocks_mhz = np.array(experiment.clocks_mhz())
        self._currents = Currents.of(experiment)
        by_clock = {mhz: Currents.of(experiment, mhz) for mhz in set(clocks_mhz.tolist())}
        self._compute_ma = np.array([by_clock[mhz].compute for mhz in clocks_mhz.tolist()])
        self._idle_ma = np.array([by_clock[mhz].idle for mhz in clocks_mhz.tolist()])
        retries_losses = reading >= COSTS_CORRECTED
        self.network = (
            SharedChannel(experiment, retries_losses) if experiment.radio.on else SeparateLinks(experiment, workload)
        )
        self._cycle_s = slowness(experiment) / (clocks_mhz * 1e6)
        self._slowdowns = experiment.slowdowns(reading)
        written_bytes = CHECKPOINT_HEAD_BYTES + workload.checkpoint_bytes
        self.sectors = np.ceil(written_bytes / SECTOR_BYTES)  # Each node erases so many for a checkpoint.
        pages = np.ceil(written_bytes / PAGE_BYTES) + 1  # The head is programmed last, and on its own (gs_flash.c).
        self._flash_s = self.sectors * (SECTOR_ERASE_US / 1e6) + pages * (PAGE_PROGRAM_US / 1e6)
        self._has_radio = experiment.policy.kind is not PolicyKind.LOCAL
        self._sleeps = experiment.energy.wait == "sleep"

    def price(self, counts: Counts, first: int = 0) -> Rounds:
        """Return the cost of the rounds from `first` on. Free-running nodes need all their rounds at once."""
        work, here = self._work, counts.present
        numbers = np.arange(first, first + len(here))[:, None]
        steps = work.steps if counts.local_steps is None else counts.local_steps
        every = self._experiment.time.checkpoint_every
        saves = here & (every != 0) & ((numbers + 1) % (every or 1) == 0)
        slowed = here * self._slowed(numbers)
        cycle_s, waits_s = slowed * self._cycle_s, slowed * (steps * work.step_wait_s + work.round_wait_s)
        before_s = cycle_s * (steps * work.step + work.before + counts.bytes_sent * work.byte_sent) + waits_s
        receive_s = cycle_s * counts.bytes_received * work.byte_received
        after_s = cycle_s * (work.after + counts.messages_merged * work.message_merged + saves * work.checkpoint)
        flash_s, computing_s = saves * self._flash_s, before_s + receive_s + after_s
        # A node that sleeps cannot receive, so then all begin to send together.
        ready_s = np.broadcast_to(before_s.max(axis=1, keepdims=True), here.shape) if self._sleeps else before_s
        exchange = self.network.exchange(counts, ready_s, first)
        if counts.at_s is not None:
            virtual_s = slowed * self._virtual_s(numbers, steps) + waits_s
            duration_s, radio_s = self._free_running(counts, before_s + after_s + flash_s - virtual_s)
            joules = self._joules(duration_s, radio_s, computing_s, flash_s, exchange)
            busy_s, busy_joules = duration_s, joules
        else:
            heard_s = exchange.end_s + receive_s if self._sleeps else np.maximum(exchange.end_s, ready_s + receive_s)
            longest_s = (here * (heard_s + after_s + flash_s)).max(axis=1, keepdims=True)

            def joules_in(span_s: F64) -> dict[str, F64]:
                radio_s = here * (exchange.end_s - ready_s if self._sleeps else span_s)
                return self._joules(span_s, radio_s, computing_s, flash_s, exchange)

            every_s = self._experiment.time.round_every_s
            busy_s = np.broadcast_to(longest_s, here.shape)
            busy_joules = joules_in(busy_s)
            duration_s = np.maximum(busy_s, every_s or 0)
            joules = joules_in(duration_s) if every_s else busy_joules
        pause_joules = {cause: own - busy_joules[cause] for cause, own in joules.items()}
        return Rounds(duration_s, exchange.airtime_s, saves, joules, duration_s - busy_s, pause_joules)

    def _joules(
        self, duration_s: F64, radio_s: F64, computing_s: F64, flash_s: F64, exchange: Exchange
    ) -> dict[str, F64]:
        """Return the energy by cause of rounds that last `duration_s`, with the radio on for `radio_s`."""
        awake_s = radio_s * 0.0 if self._sleeps else radio_s
        amperes = self._currents
        if self._has_radio and not self._sleeps:  # listening includes the idle processor
            base_ma = np.zeros_like(self._idle_ma)
            idle_s = np.zeros_like(radio_s)
            asleep_s = duration_s - radio_s
        else:
            radio_s, base_ma = radio_s * self._has_radio, self._idle_ma
            idle_s = np.maximum(awake_s - computing_s - flash_s, 0)
            asleep_s = duration_s - radio_s - computing_s - flash_s - idle_s
        charges = {
            "computing": computing_s * (self._compute_ma - self._idle_ma + base_ma),
            "flash": flash_s * (amperes.flash + base_ma),
            "sending": exchange.airtime_s * amperes.send,
            "listening": np.maximum(radio_s - exchange.sending_s, 0) * amperes.listen,
            "waiting": idle_s * self._idle_ma + np.maximum(asleep_s, 0) * amperes.sleep,
        }
        return {cause: mas * self._experiment.energy.volts / 1000 for cause, mas in charges.items()}

    def _slowed(self, numbers: NDArray[np.int64]) -> F64:
        """Return the factors of the faults `slow`, [R, N]."""
        factors = np.ones((len(numbers), len(self._cycle_s)))
        for slow in self._slowdowns:
            during, nodes = (slow.first <= numbers) & (numbers < slow.end), list(slow.nodes)
            factors[:, nodes] = np.maximum(factors[:, nodes], during * slow.factor)
        return factors

    # --- free-running nodes ---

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
