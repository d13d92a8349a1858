"""Convert the instructions that an emulator counted into the cycles of a board.

An emulator lacks the tuned loops that boards run. The cost model predicts both its instructions and a board's cycles,
and their ratio converts the count. What the model did not foresee, such as a slow rule, is priced as untuned code.
"""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment.origins import cycle_ratios
from gossamer.job import Job
from gossamer.spec.constants import PHASES
from gossamer.timing.measured import phase_ratios
from gossamer.timing.phases import traffic_of
from gossamer.timing.predicting import predict
from gossamer.timing.rules import Rehearsal
from gossamer.timing.tuned import OTHER_CYCLES, board_costs, board_table

F64 = NDArray[np.float64]

_TRAIN: Final = PHASES.index("train")
_EVALUATE: Final = PHASES.index("evaluate")
_TRAINING: Final = [PHASES.index(name) for name in ("train", "validate", "share")]
_MERGING: Final = [PHASES.index(name) for name in ("receive", "merge")]
_FORESEEN: Final = 1.1  # A count may exceed the prediction by this factor through the model's error alone.


class CountedCycles:
    """The conversion for the nodes of a job. It leaves out the phase `evaluate`, which holds the test."""

    def __init__(self, job: Job) -> None:
        number = job.experiment.time.cycle_table_number
        costs, table = board_costs(job, number, Rehearsal.of(job)), board_table(number)
        cycles = [
            [table.of(work) for work in costs.phases(node, traffic, tested=False)]
            for node, traffic in enumerate(traffic_of(job, 0))
        ]
        self._expected = np.stack([predict(job, 0), np.array(cycles) * phase_ratios(job.experiment)], axis=1)
        self._expected[:, :, _EVALUATE] = 0
        self._planned_steps = np.maximum(job.local_steps, 1)
        self._untuned_cycles = OTHER_CYCLES * cycle_ratios(job.experiment)["sharing"]  # That phase is untuned code.

    def expected(self, node: int, steps: float) -> F64:
        """Return the predicted instructions and cycles of a round with so many local steps, [2, PHASES]."""
        expected: F64 = self._expected[node].copy()
        expected[:, _TRAIN] *= steps / self._planned_steps[node]
        return expected

    def of_training(self, node: int, steps: float, instructions: int) -> float:
        """Return the cycles of what a node counted up to its DONE."""
        return self._cycles(instructions, *self.expected(node, steps)[:, _TRAINING].sum(axis=1).tolist())

    def of_merging(self, node: int, instructions: int) -> float:
        """Return the cycles of what a node counted from its DONE to the end of its merge."""
        return self._cycles(instructions, *self._expected[node][:, _MERGING].sum(axis=1).tolist())

    def by_phase(self, node: int, steps: float, counted: list[int]) -> F64:
        """Return the predicted cycles of a round, and those of its counted instructions, [2, PHASES]."""
        instructions, cycles = self.expected(node, steps)
        converted = list(map(self._cycles, counted, instructions, cycles, strict=True))
        converted[_EVALUATE] = 0.0
        return np.array([cycles, converted])

    def _cycles(self, counted: float, predicted: float, predicted_cycles: float) -> float:
        """Convert a count. The result grows with it, so the count of unfinished work gives a lower bound."""
        foreseen = min(counted, _FORESEEN * predicted)
        return foreseen * predicted_cycles / max(predicted, 1) + (counted - foreseen) * self._untuned_cycles
