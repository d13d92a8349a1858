"""Find out whether a Keras or PyTorch model was trained on the user's values, where nodes would scale these.

A model does not say so, but its answers do. A new model, and one that was trained on scaled values, is left as it is.
"""

from __future__ import annotations

from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.experiment import Experiment
from gossamer.experiment.trained_scaling import TrainedScaling
from gossamer.job import Job
from gossamer.models.first_weights import looks_new, probing_samples, pytorch_limit
from gossamer.models.inference import Inference
from gossamer.models.rescaling import is_scaled, unscaled_targets
from gossamer.spec.constants import Task
from gossamer.spec.nn import F32, Model
from gossamer.util.interface import Interface

_BIASES_LEAST: Final = 8
_CLEARLY: Final = 0.8  # An error is clearly smaller if it is below this share of another.
_BY_FAR: Final = 0.5
_BEYOND_CHANCE: Final = 0.25  # A new classifier can halve the errors of a constant answer by luck.


def may_scale(experiment: Experiment) -> bool:
    """Tell whether nodes may scale an experiment's samples or targets."""
    return experiment.data.scaling != "none" or experiment.network.task is Task.REGRESSION


def scaling_of_model(job: Job) -> TrainedScaling:
    """Return the scaling of the model whose weights a job starts from, as far as it differs from the data's."""
    if job.experiment.model.node_weights is not None or job.interface().board_scaling is not None:
        return TrainedScaling()
    with np.errstate(all="ignore"):
        return _Answers(job).scaling()


class _Answers:
    """A model's answers to some of a job's samples."""

    def __init__(self, job: Job) -> None:
        self._job = job
        self._inference = Inference(job)
        self._model = model = job.experiment.network
        self._weights = model.part(job.given, frozen=False)
        self._is_trained = _looks_trained(model, job.given)
        self._has_new_head = looks_new(model, model.blocks[-1], job.given)
        self._scaled, self._y = probing_samples(self._inference)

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

    def _takes_unscaled(self, x: F32) -> bool:
        if self._relative_loss(x) < min(_CLEARLY, self._relative_loss(self._scaled)):
            return True  # A new classifier can be accurate by luck, but rarely has a low loss.
        unscaled, scaled = self._error(x), self._error(self._scaled)
        if self._is_trained and self._job.interface().shift is not None:
            # The model cannot know a scaling that was fitted here, unless its answers show that it does.
            return self._has_new_head or not scaled < _CLEARLY * unscaled
        has_skill = unscaled < (_CLEARLY if self._model.task is Task.REGRESSION else _BEYOND_CHANCE)
        return unscaled < _CLEARLY * scaled and (has_skill or (self._is_trained and not self._has_new_head))

    def _gives_unscaled(self, x: F32) -> bool:
        unscaled, standardized = self._regression_errors(x)
        if min(unscaled, standardized) < _CLEARLY:
            return _CLEARLY * unscaled < standardized
        return self._is_trained and not self._has_new_head and _BY_FAR * unscaled < standardized

    def _error(self, x: F32) -> float:
        """Return an error that is about 1 for a constant answer, whatever the classes' order or the targets' units."""
        if self._model.task is Task.REGRESSION:
            return min(self._regression_errors(x))
        if self._model.task is Task.AUTOENCODER:
            return float(_rms(self._inference.outputs(x, self._weights) - x) / _rms(x - x.mean(axis=0)))
        if self._model.task is not Task.CLASSIFICATION:
            return 1 - float(self._inference.evaluate(x, self._y, self._weights)[1])
        counts = np.zeros((self._model.classes,) * 2)
        np.add.at(counts, (self._inference.predict(x, self._weights), self._y), 1)
        return float((len(x) - counts.max(axis=1).sum()) / (len(x) - counts.sum(axis=0).max()))

    def _relative_loss(self, x: F32) -> float:
        """Return a classifier's cross-entropy relative to that of the best constant answer, and 1 for other models."""
        if self._model.task is not Task.CLASSIFICATION:
            return 1.0
        shares = np.unique(self._y, return_counts=True)[1] / len(self._y)
        return float(self._inference.evaluate(x, self._y, self._weights)[0] / -(shares * np.log(shares)).sum())

    def _regression_errors(self, x: F32) -> tuple[float, float]:
        """Return the RMSE in spreads of the targets, if the outputs are in their units and if they are standardized."""
        outputs = self._inference.outputs(x, self._weights)
        mean, spread = np.reshape(self._job.task.constants[1:], (2, -1))
        return _rms((outputs - self._y) / spread), _rms(outputs - (self._y - mean) / spread)


def _looks_trained(model: Model, values: F32) -> bool:
    """Tell whether any layer has learned. Weights of another initialization, beside PyTorch's biases, have not."""
    changed = [block for block in model.blocks if not looks_new(model, block, values)]
    if not changed:
        return False
    sizes = np.concatenate([np.abs(values[b.at + b.weights : b.at + b.size]) / pytorch_limit(b) for b in changed])
    # Drawn biases fill their range evenly. Training moves some beyond it, or leaves them near 0 if they began there.
    return bool(len(sizes) < _BIASES_LEAST or sizes.max() > 1 or sizes.mean() < 1 / 3)


def _rms(values: NDArray[Any]) -> Any:
    return np.sqrt(np.square(values, dtype=np.float64).mean())
