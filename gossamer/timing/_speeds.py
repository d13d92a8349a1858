"""Time the untuned instructions of emulated nodes, including their test.

This bounds how long an emulator may be silent, and is the virtual time of runs that began before `ONE_CLOCK`.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.job import Job
from gossamer.spec.constants import PHASES, MessageType
from gossamer.timing._clock import slowness
from gossamer.timing._memory import memory_wait_s
from gossamer.timing._predicting import predict

F64 = NDArray[np.float64]

_ROUND: Final = int(MessageType.ROUND)
_COMMIT: Final = int(MessageType.COMMIT)
_TRAIN: Final = [PHASES.index("train")]
_TRAINING: Final = [PHASES.index(name) for name in ("train", "validate", "share")]
_MERGING: Final = [PHASES.index(name) for name in ("merge", "evaluate")]


class _Prediction(NamedTuple):
    """What the cost model says about one round of each node."""

    instructions: F64  # [N, PHASES]
    wait_s: F64  # [N, PHASES], for PSRAM and flash
    train_s: list[float]
    until_done_s: list[float]  # from ROUND to DONE
    until_report_s: list[float]  # from COMMIT to METRICS


class Speeds:
    """Tell how long a node takes, from its instructions, its board and the options of [time]."""

    def __init__(self, job: Job) -> None:
        experiment = job.experiment
        self._job = job
        cycles = slowness(experiment) * experiment.time.cycles_per_instruction
        self._instruction_s = cycles / (np.array(experiment.clocks_mhz()) * 1e6)
        self._predictions: dict[bool, _Prediction] = {}

    def work_s(self, node: int, type_: int, round_: int) -> float:
        """Return how long a node works at a message: ROUND and COMMIT set off nearly all there is to do."""
        if type_ not in (_ROUND, _COMMIT):
            return 0.0
        times = self._predicted(round_)
        return (times.until_done_s if type_ == _ROUND else times.until_report_s)[node]

    def task_s(
        self,
        node: int,
        type_: int,
        round_: int,
        answers: Sequence[bytes],
        local_steps: int | None = None,
        instructions: int | None = None,
    ) -> float:
        """Return what `Timeline.task_s` was in earlier runs, where the answers had no effect."""
        if instructions is not None:
            return self.counted_s(node, type_, round_, instructions, local_steps or 0)
        extra_s = 0.0 if local_steps is None else self.extra_s(node, round_, local_steps)
        return self.work_s(node, type_, round_) + extra_s

    def extra_s(self, node: int, round_: int, local_steps: int) -> float:
        """Return how much longer than `work_s` says a round takes whose steps an author's rules chose."""
        return self._predicted(round_).train_s[node] * (local_steps / int(self._job.local_steps[node]) - 1)

    def counted_s(self, node: int, type_: int, round_: int, instructions: int, local_steps: int) -> float:
        """Return how long counted instructions take, with the modelled waits for memory of that ROUND or COMMIT."""
        wait_s = self._scaled(self._predicted(round_).wait_s[node], node, local_steps)
        phases = _TRAINING if type_ == _ROUND else _MERGING
        return instructions * float(self._instruction_s[node]) + math.fsum(wait_s[phases])

    def phases_s(self, node: int, round_: int, counted: list[int], local_steps: int) -> F64:
        """Return the seconds of a round's predicted and counted instructions, [2, PHASES]."""
        predicted = self._scaled(self._predicted(round_).instructions[node], node, local_steps)
        return np.asarray(np.array([predicted, counted]) * self._instruction_s[node])

    def _scaled(self, by_phase: F64, node: int, local_steps: int) -> F64:
        """Adapt a prediction to the steps that a node really took."""
        scaled = by_phase.copy()
        scaled[_TRAIN] *= local_steps / max(int(self._job.local_steps[node]), 1)
        return scaled

    def _predicted(self, round_: int) -> _Prediction:
        """Add up the time of instructions and the waits for memory; rounds differ in whether they end with a test."""
        head = self._job.experiment.experiment
        tested = (round_ + 1) % head.eval_every == 0 or round_ + 1 == head.rounds
        if tested not in self._predictions:
            instructions, wait_s = predict(self._job, round_), memory_wait_s(self._job, round_)
            seconds = (
                instructions[:, phases].sum(axis=1) * self._instruction_s + wait_s[:, phases].sum(axis=1)
                for phases in (_TRAIN, _TRAINING, _MERGING)
            )
            self._predictions[tested] = _Prediction(instructions, wait_s, *(own.tolist() for own in seconds))
        return self._predictions[tested]
