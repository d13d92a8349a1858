"""Time the untuned instructions of emulated nodes, including their test, to bound how long one may be silent."""

from __future__ import annotations

from typing import Final

import numpy as np

from gossamer.job import Job
from gossamer.spec.constants import PHASES, MessageType
from gossamer.timing.clock import slowness
from gossamer.timing.memory import memory_wait_s
from gossamer.timing.predicting import predict

# The phases that a message starts. ROUND is answered by DONE, and COMMIT by METRICS.
_PHASES_OF: Final = {
    int(MessageType.ROUND): [PHASES.index(name) for name in ("train", "validate", "share")],
    int(MessageType.COMMIT): [PHASES.index(name) for name in ("merge", "evaluate")],
}


class Speeds:
    """Tell how long a node takes, from its instructions, its board and the options of [time]."""

    def __init__(self, job: Job) -> None:
        experiment = job.experiment
        self._job = job
        cycles = slowness(experiment) * experiment.time.cycles_per_instruction
        self._instruction_s = cycles / (np.array(experiment.clocks_mhz()) * 1e6)
        self._predictions: dict[bool, dict[int, list[float]]] = {}

    def work_s(self, node: int, type_: int, round_: int) -> float:
        """Return how long a node works at a message: ROUND and COMMIT set off nearly all there is to do."""
        return self._predicted(round_)[type_][node] if type_ in _PHASES_OF else 0.0

    def _predicted(self, round_: int) -> dict[int, list[float]]:
        """Add up the time of instructions and the waits for memory; rounds differ in whether they end with a test."""
        head = self._job.experiment.experiment
        tested = (round_ + 1) % head.eval_every == 0 or round_ + 1 == head.rounds
        if tested not in self._predictions:
            seconds = predict(self._job, round_) * self._instruction_s[:, None] + memory_wait_s(self._job, round_)
            self._predictions[tested] = {
                type_: seconds[:, phases].sum(axis=1).tolist() for type_, phases in _PHASES_OF.items()
            }
        return self._predictions[tested]
