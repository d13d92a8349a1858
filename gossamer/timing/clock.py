"""Find the seconds and joules of each node's rounds (docs/experiments/experiment.md).

A lockstep round is priced from what the nodes did in it, so rounds give the same numbers one by one as all at once.
A free run has recorded its times, and only the currents are applied to them.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import Experiment
from gossamer.experiment.measurements import FlashTimes
from gossamer.spec.constants import PolicyKind
from gossamer.timing.links import SeparateLinks
from gossamer.timing.network import Counts, SharedChannel
from gossamer.timing.power import Currents
from gossamer.timing.workload import Workload
from gossamer.util.flash_chip import CHECKPOINT_HEAD_BYTES, PAGE_BYTES, SECTOR_BYTES
from gossamer.util.streams import EnvironmentStream, between, fractions

F64 = NDArray[np.float64]


def slowness(experiment: Experiment) -> F64:
    """Return the factor by which [time] slows each node, [N]."""
    head, options = experiment.experiment, experiment.time
    drawn = fractions(head.seed, EnvironmentStream.SPEED, np.arange(head.nodes), 0)
    return np.linspace(1.0, options.slowest, head.nodes) * between(1.0, options.spread, drawn)


def checkpoint_sectors(workload: Workload) -> F64:
    """Return the sectors that each node erases for a checkpoint, [N]."""
    return np.ceil((CHECKPOINT_HEAD_BYTES + workload.checkpoint_bytes) / SECTOR_BYTES)


def checkpoint_s(experiment: Experiment, workload: Workload) -> F64:
    """Return how long each node waits for its flash when it writes a checkpoint, [N]."""
    # The head is programmed last, and on its own (gs_flash.c).
    pages = np.ceil((CHECKPOINT_HEAD_BYTES + workload.checkpoint_bytes) / PAGE_BYTES) + 1
    flash = FlashTimes.of(experiment.time.measured)
    return np.asarray(checkpoint_sectors(workload) * (flash.erase_us / 1e6) + pages * (flash.program_us / 1e6))


class _Busy(NamedTuple):
    """The seconds for which nodes work in some rounds, each [R, N]."""

    before_s: F64  # Until they can send.
    receive_s: F64
    after_s: F64
    flash_s: F64


@dataclass(frozen=True)
class Rounds:
    """Hold what some rounds cost each node, all [R, N]."""

    duration_s: F64
    airtime_s: F64
    computing_s: F64
    flash_s: F64
    joules: dict[str, F64]  # by cause
    pause_s: F64  # The part of the duration that follows the round's work, until `time.round_every_s` is over.
    pause_joules: dict[str, F64]  # The part of `joules` that is spent in it.
    busy_s: F64  # From the start of the round to the end of its work.

    @property
    def checkpoints(self) -> NDArray[np.bool_]:
        """Whether a node wrote a checkpoint."""
        return self.flash_s > 0

    @property
    def all_joules(self) -> F64:
        """The sum over the causes."""
        return np.sum(list(self.joules.values()), axis=0)


class Clock:
    """Price the rounds of an experiment."""

    def __init__(self, experiment: Experiment, workload: Workload) -> None:
        self._experiment = experiment
        self._work = workload
        clocks_mhz = np.array(experiment.clocks_mhz())
        self._currents = Currents.of(experiment)
        by_clock = {mhz: Currents.of(experiment, mhz) for mhz in set(clocks_mhz.tolist())}
        self._compute_ma = np.array([by_clock[mhz].compute for mhz in clocks_mhz.tolist()])
        self._idle_ma = np.array([by_clock[mhz].idle for mhz in clocks_mhz.tolist()])
        self.network = (
            SharedChannel(experiment, workload) if experiment.radio.on else SeparateLinks(experiment, workload)
        )
        self._cycle_s = slowness(experiment) / (clocks_mhz * 1e6)
        self._slowdowns = experiment.slowdowns()
        self._flash_s = checkpoint_s(experiment, workload)
        self._has_radio = experiment.policy.kind is not PolicyKind.LOCAL
        self._sleeps = experiment.energy.wait == "sleep"

    def price(self, counts: Counts, first: int = 0) -> Rounds:
        """Return the cost of the lockstep rounds from `first` on."""
        here = counts.present
        before_s, receive_s, after_s, flash_s = self._busy(counts, first)
        computing_s = before_s + receive_s + after_s
        # A node that sleeps cannot receive, so then all begin to send together.
        ready_s = np.broadcast_to(before_s.max(axis=1, keepdims=True), here.shape) if self._sleeps else before_s
        exchange = self.network.exchange(counts, ready_s, first)
        heard_s = exchange.end_s + receive_s if self._sleeps else np.maximum(exchange.end_s, ready_s + receive_s)
        longest_s = (here * (heard_s + after_s + flash_s)).max(axis=1, keepdims=True)

        def joules_in(span_s: F64) -> dict[str, F64]:
            radio_s = here * (exchange.end_s - ready_s if self._sleeps else span_s)
            return self._joules(span_s, radio_s, computing_s, flash_s, exchange.sending_s, exchange.airtime_s)

        every_s = self._experiment.time.round_every_s
        busy_s = np.broadcast_to(longest_s, here.shape)
        busy_joules = joules_in(busy_s)
        duration_s = np.maximum(busy_s, every_s or 0)
        joules = joules_in(duration_s) if every_s else busy_joules
        pause_joules = {cause: own - busy_joules[cause] for cause, own in joules.items()}
        pause_s = duration_s - busy_s
        return Rounds(duration_s, exchange.airtime_s, computing_s, flash_s, joules, pause_s, pause_joules, busy_s)

    def read(self, at_s: F64, states_s: F64) -> Rounds:
        """Return the rounds of a free run from its recorded times, [R, N] and [R, N, STATES]."""
        computing_s, flash_s, sending_s, airtime_s, awake_s, paused_s = np.moveaxis(states_s, 2, 0)
        duration_s = np.diff(np.maximum.accumulate(at_s, axis=0), axis=0, prepend=0)  # A node that has left reports 0.
        busy_s = duration_s - paused_s
        spent = self._joules(duration_s, awake_s, computing_s, flash_s, sending_s, airtime_s)
        # A row includes the pause before its round. Currents and lives also count the one that would follow the last.
        pause_s = np.zeros(at_s.shape)
        left_s = (self._experiment.time.round_every_s or 0) - busy_s[-1]
        pause_s[-1] = np.where(at_s[-1] > 0, np.maximum(left_s, 0), 0)
        awake_share = awake_s.sum(axis=0) / np.maximum(duration_s.sum(axis=0), 1e-6)
        pause_joules = self.waiting_joules(pause_s, awake_share * pause_s)
        joules = {cause: spent[cause] + pause_joules[cause] for cause in spent}
        return Rounds(duration_s + pause_s, airtime_s, computing_s, flash_s, joules, pause_s, pause_joules, busy_s)

    def waiting_joules(self, waiting_s: F64, awake_s: F64) -> dict[str, F64]:
        """Return the energy by cause of free-running nodes that have no work, and are awake for a part of that time."""
        never_s = np.zeros_like(waiting_s)
        return self._joules(waiting_s, awake_s, never_s, never_s, never_s, never_s)

    def _busy(self, counts: Counts, first: int) -> _Busy:
        work, here = self._work, counts.present
        numbers = np.arange(first, first + len(here))[:, None]
        steps = work.steps if counts.local_steps is None else counts.local_steps
        has_turn = True if self._experiment.burst.speakers is None else counts.frames_sent > 0
        steps = steps * (has_turn & (numbers < self._experiment.training_rounds))
        saves = here & np.vectorize(self._experiment.time.is_checkpoint_due, [bool])(numbers + 1)
        slowed = here * self.slowed(numbers)
        cycle_s, waits_s = slowed * self._cycle_s, slowed * (steps * work.step_wait_s + work.round_wait_s)
        before_s = cycle_s * (steps * work.step + has_turn * work.before + counts.bytes_sent * work.byte_sent) + waits_s
        receive_s = cycle_s * counts.bytes_received * work.byte_received
        after_s = cycle_s * (work.after + counts.messages_merged * work.message_merged + saves * work.checkpoint)
        return _Busy(before_s, receive_s, after_s, saves * self._flash_s)

    def _joules(
        self, duration_s: F64, radio_s: F64, computing_s: F64, flash_s: F64, sending_s: F64, airtime_s: F64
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
            "sending": airtime_s * amperes.send,
            "listening": np.maximum(radio_s - sending_s, 0) * amperes.listen,
            "waiting": idle_s * self._idle_ma + np.maximum(asleep_s, 0) * amperes.sleep,
        }
        return {cause: mas * self._experiment.energy.volts / 1000 for cause, mas in charges.items()}

    def slowed(self, numbers: NDArray[np.int64]) -> F64:
        """Return the factors of the faults `slow`, [R, N]."""
        factors = np.ones((len(numbers), len(self._cycle_s)))
        for slow in self._slowdowns:
            during, nodes = (slow.first <= numbers) & (numbers < slow.end), list(slow.nodes)
            so_far, own = factors[:, nodes], during * slow.factor
            factors[:, nodes] = np.maximum(so_far, own)
        return factors
