"""Charge free-running nodes, in virtual time, what a board spends on their work (SPEC.md 10.5).

A node has two tasks in a round. From ROUND to DONE, it trains, validates and sends. From COMMIT to METRICS, it pays
for the frames that it has received, merges, and writes its checkpoint. The experimenter's test takes no time.

If the model needs PyTorch, only local steps take time, each `time.step_s`.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from operator import itemgetter
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.job import Job
from gossamer.network.frames import wire_bytes
from gossamer.spec.constants import DATA_TYPE_MIN, METRIC_WORDS, PHASES, MessageType
from gossamer.spec.messages import Metrics
from gossamer.spec.wire import parse_frame
from gossamer.timing.clock import checkpoint_s, slowness
from gossamer.timing.counted import CountedCycles
from gossamer.timing.workload import Workload

_ROUND: Final = int(MessageType.ROUND)
_METRICS: Final = int(MessageType.METRICS)
_EVALUATE: Final = PHASES.index("evaluate")
_TICKS_MODULUS: Final = 1 << 32
_INCOMING: Final = itemgetter(*map(list(METRIC_WORDS).index, ("bytes_received", "messages_merged")))


class _Prices(NamedTuple):
    """One node's part of a `Workload`, as Python floats, which are faster than numpy's one at a time."""

    steps: float
    step: float
    before: float
    byte_sent: float
    byte_received: float
    message_merged: float
    after: float
    checkpoint: float
    step_wait_s: float
    round_wait_s: float


class Timeline:
    """The durations of the nodes' tasks, at the prices that lockstep runs use. Raises RulesFaultError."""

    def __init__(self, job: Job, workload: Workload | None = None) -> None:
        experiment = job.experiment
        workload = workload or Workload.rehearsed(job)
        self._job = job
        columns = (getattr(workload, name).tolist() for name in _Prices._fields)
        self._prices = [_Prices(*values) for values in zip(*columns, strict=True)]
        factors = slowness(experiment) * experiment.time.cycles_per_instruction
        self._cycle_s: list[float] = (factors / (np.array(experiment.clocks_mhz()) * 1e6)).tolist()
        self._flash_s: list[float] = checkpoint_s(experiment, workload).tolist()
        self._step_s: list[float] | None = None
        if experiment.model.needs_torch and experiment.time.step_s is not None:
            self._step_s = (factors * experiment.time.step_s).tolist()
        self._is_checkpoint_due = experiment.time.is_checkpoint_due
        self._slowdowns = experiment.slowdowns()
        # What each node's newest tasks were charged.
        self._training_s = [0.0] * len(self._prices)
        self._merging_s = [0.0] * len(self._prices)

    def task_s(
        self,
        node: int,
        type_: int,
        round_: int,
        answers: Sequence[bytes],
        local_steps: int | None = None,
        instructions: int | None = None,
    ) -> float:
        """Return how long a node works at a ROUND or COMMIT, which it answered with these frames.

        Without `answers`, this is a lower bound. `local_steps` is needed if rules choose them. An emulator's count of
        `instructions` replaces the model's.
        """
        prices = self._prices[node]
        slowdown = self._slowdown(node, round_) if self._slowdowns else 1.0
        steps = prices.steps if local_steps is None else local_steps
        if self._step_s is not None:
            if type_ != _ROUND:
                return 0.0
            self._training_s[node] = slowdown * max(steps, 1) * self._step_s[node]  # A report at 0 s means absence.
            return self._training_s[node]
        if type_ == _ROUND:
            if instructions is None:
                sent_bytes = sum([wire_bytes(frame) for frame in answers if frame[1] >= DATA_TYPE_MIN])
                cycles = steps * prices.step + prices.before + sent_bytes * prices.byte_sent
            else:
                cycles = self._counted.of_training(node, steps, instructions)
            waits_s = steps * prices.step_wait_s + prices.round_wait_s
            self._training_s[node] = slowdown * (cycles * self._cycle_s[node] + waits_s)
            return self._training_s[node]
        cycles = self._merging_cycles(node, answers, instructions)
        if flash_s := self._saving_s(node, round_):
            cycles += prices.checkpoint
        self._merging_s[node] = slowdown * cycles * self._cycle_s[node]
        return self._merging_s[node] + flash_s

    def spent_s(self, node: int, round_: int) -> tuple[float, float]:
        """Return how long a node computed, and wrote to flash, in the round that it has just reported."""
        return self._training_s[node] + self._merging_s[node], self._saving_s(node, round_)

    def expected_s(self, node: int, rounds: int) -> float:
        """Return how long a node works in its first rounds, with the traffic that its topology suggests."""
        prices = self._prices[node]
        round_s = self._counted.expected(node, prices.steps)[1].sum() * self._cycle_s[node]
        round_s += prices.steps * prices.step_wait_s + prices.round_wait_s
        return float(rounds * round_s + sum(self._saving_s(node, number) for number in range(rounds)))

    def phases_s(self, node: int, round_: int, counted: list[int], local_steps: int) -> NDArray[np.float64]:
        """Return the seconds of a round's predicted and counted instructions, [2, PHASES]."""
        return self._counted.by_phase(node, local_steps, counted) * self._cycle_s[node] * self._slowdown(node, round_)

    @cached_property
    def _counted(self) -> CountedCycles:
        return CountedCycles(self._job)

    def _merging_cycles(self, node: int, answers: Sequence[bytes], instructions: int | None) -> float:
        payload = b"".join([parse_frame(frame, None).payload for frame in answers if frame[1] == _METRICS])
        if not payload:
            return 0.0
        report, prices = Metrics.parse(payload), self._prices[node]
        if instructions is not None:  # The ticks of a long test wrap around.
            return self._counted.of_merging(node, (instructions - report.ticks[_EVALUATE]) % _TICKS_MODULUS)
        received_bytes, merged = _INCOMING(report.values)
        return float(received_bytes * prices.byte_received + prices.after + merged * prices.message_merged)

    def _saving_s(self, node: int, round_: int) -> float:
        return self._flash_s[node] if self._step_s is None and self._is_checkpoint_due(round_ + 1) else 0.0

    def _slowdown(self, node: int, round_: int) -> float:
        factors = (slow.factor for slow in self._slowdowns if node in slow.nodes and slow.first <= round_ < slow.end)
        return max(factors, default=1.0)
