"""Build the programs whose cycles `gossamer board calibrate --on hil` counts, and predict those cycles."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer import models
from gossamer.codegen.export import compile_file
from gossamer.codegen.inspection.check import random_inputs
from gossamer.codegen.program import Settings, Target
from gossamer.errors import RunError
from gossamer.job import Job
from gossamer.runs.jobs import prepare
from gossamer.timing.calibration import BASE, CASES
from gossamer.timing.measured import by_activity, modelled_cycles
from gossamer.twin_emu.cycles.bench import Bench, Measurement
from gossamer.twin_emu.cycles.rounds import RoundsProgram

# Pairs of a model and a policy from the calibration set. The clock's table is off by up to 20 % for a single one. These
# were chosen so that its errors cancel on the cycle model, because a ratio should show the board and not the table.
_WORKLOADS: Final = (
    ("dense", "gist"),
    ("flat", "dpsgd 32"),
    ("adam", "dpsgd 8"),
    ("conv odd", "gist channels"),
    ("conv large", "dpsgd 4"),
    ("max pool wide", "dpsgd 16"),
    ("depthwise", "dpsgd small frames"),
)
_SMALL: Final = ("data.samples_per_node=100", "data.test_max=16", "policy.fifo=2")  # Two nodes share one RAM.
_INT8_MODEL: Final = Path(models.__file__).parent / "zoo/keywords_dscnn/keywords_dscnn_int8.tflite"

Figures = Mapping[str, float]  # By their keys in the file of measurements.


def reference_jobs() -> list[Job]:
    """Return the experiments that a board runs."""
    return [prepare(BASE, (*CASES[policy], *CASES[model], *_SMALL), lambda _: None) for model, policy in _WORKLOADS]


class ReferenceWork:
    """Hold both programs in a folder, and their predicted cycles. Raises ToolchainError, BuildError."""

    def __init__(self, folder: Path) -> None:
        jobs = reference_jobs()
        self.rounds = RoundsProgram(jobs, folder)
        model = compile_file(_INT8_MODEL, Settings(target=Target.ESP32S3))
        self.inference = Bench(model, random_inputs(model.graph, 1), folder)
        self._expected = self.inference.predicted()
        by_phase = np.array([modelled_cycles(job).mean(axis=0) for job in jobs])
        self.predicted: Figures = {**round_figures(by_phase), **self.inference_figures(self._expected, "cycle model")}

    def inference_figures(self, found: Measurement, where: str) -> Figures:
        """Return the cycles of the int8 model. Raises RunError if its outputs were wrong."""
        if found.checksums != self._expected.checksums:
            raise RunError("the model's outputs are wrong", where, "test the board with `gossamer board list --check`")
        return {"int8_inference_cycles": sum(found.layers)}


def round_figures(cycles: NDArray[np.float64]) -> Figures:
    """Reduce [workloads, PHASES] to a round's activities. The mean is geometric, so that all workloads weigh alike."""
    activities = by_activity(cycles).items()
    return {f"{name}_cycles": float(np.exp(np.log(np.maximum(own, 1)).mean())) for name, own in activities}
