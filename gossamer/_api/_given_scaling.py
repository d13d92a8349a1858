"""Find out whether a Keras or PyTorch model was trained on the user's values, where nodes would scale these.

A model does not say so, but its answers do. A new model, and one that was trained on scaled values, is left as it is.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer._util.interface import Interface
from gossamer.errors import ExperimentError
from gossamer.experiment import load_experiment
from gossamer.experiment._trained_scaling import TrainedScaling
from gossamer.job import Job
from gossamer.models._first_weights import looks_new
from gossamer.models._inference import Inference
from gossamer.models._rescaling import is_scaled, unscaled_targets
from gossamer.models.prepare import deal, job_of
from gossamer.spec.constants import Task
from gossamer.spec.nn import F32

_SAMPLES: Final = 256
_CLEARLY: Final = 0.8  # An error is clearly smaller if it is below this share of another.
_BY_FAR: Final = 0.5


def scaling_of_model(path: Path, overrides: Sequence[str]) -> TrainedScaling:
    """Return the scaling of the model whose weights an experiment starts from, as far as it differs from the data's."""
    try:
        experiment = load_experiment(path, overrides)
        if experiment.data.scaling == "none" and experiment.network.task is not Task.REGRESSION:
            return TrainedScaling()
        job = job_of(experiment, deal(experiment))
    except ExperimentError:
        return TrainedScaling()  # Running the experiment reports this, with whatever else is wrong.
    if experiment.model.node_weights is not None or job.interface().board_scaling is not None:
        return TrainedScaling()
    with np.errstate(all="ignore"):
        return _Answers(job).scaling()


class _Answers:
    """A model's answers to some samples, which in a private run are the public ones."""

    def __init__(self, job: Job) -> None:
        self._job = job
        self._inference = Inference(job)
        self._model = model = job.experiment.network
        self._weights = model.part(job.given, frozen=False)
        self._is_new = [looks_new(model, block, job.given) for block in model.blocks]
        parts = job.shards if job.privacy is None else [(job.test_x, job.test_y)]
        x, y = (np.concatenate(arrays) for arrays in zip(*parts, strict=True))
        rows = slice(None, None, -(-len(x) // _SAMPLES))
        self._scaled = self._inference.as_seen(x[rows])
        self._y = y[rows]

    def scaling(self) -> TrainedScaling:
        """Return what is unscaled for the model, but not for the job."""
        interface = self._job.interface()
        x, inputs = self._scaled, None
        if is_scaled(interface) and not interface.by_sample:
            centre, unit = interface.affine()
            if self._takes_unscaled(unscaled := (x * unit + centre).astype(np.float32)):
                x, inputs = unscaled, Interface(interface.shape)
        is_standardized = self._model.task is Task.REGRESSION and self._model.constants[0]
        targets = unscaled_targets(self._model.classes) if is_standardized and self._gives_unscaled(x) else ()
        return TrainedScaling(inputs, targets)

    def _takes_unscaled(self, unscaled: F32) -> bool:
        error = self._error(unscaled)
        is_better = error < _CLEARLY * self._error(self._scaled)
        if not self._is_new[-1]:
            return is_better
        if self._model.task is Task.REGRESSION and is_better and error < _BY_FAR:
            return True
        # A new head on trained layers shows nothing. These cannot know a scaling that was fitted to the data here.
        return not all(self._is_new) and self._job.interface().shift is not None

    def _gives_unscaled(self, x: F32) -> bool:
        unscaled, standardized = self._regression_errors(x)
        if unscaled < _CLEARLY and unscaled < standardized:
            return True
        return not self._is_new[-1] and _BY_FAR * unscaled < standardized

    def _error(self, x: F32) -> float:
        """Return an error that depends neither on the order of the classes nor on the units of the targets."""
        if self._model.task is Task.REGRESSION:
            return min(self._regression_errors(x))
        if self._model.task is Task.AUTOENCODER:
            return _rms(self._inference.outputs(x, self._weights) - x) / _rms(x - x.mean(axis=0))
        if self._model.task is not Task.CLASSIFICATION:
            return 1 - float(self._inference.evaluate(x, self._y, self._weights)[1])
        counts = np.zeros((self._model.classes,) * 2)
        np.add.at(counts, (self._inference.predict(x, self._weights), self._y), 1)
        return float(1 - counts.max(axis=1).sum() / len(x))

    def _regression_errors(self, x: F32) -> tuple[float, float]:
        """Return the RMSE in spreads of the targets, if the outputs are in their units and if they are standardized."""
        outputs = self._inference.outputs(x, self._weights)
        mean, spread = np.reshape(self._job.task.constants[1:], (2, -1))
        return _rms((outputs - self._y) / spread), _rms(outputs - (self._y - mean) / spread)


def _rms(values: NDArray[Any]) -> Any:
    return np.sqrt(np.square(values, dtype=np.float64).mean())
