"""Apply a run's weights to samples in the form in which the experiment's data gave them (`Run.predict`)."""

from __future__ import annotations

import re
import warnings
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError
from gossamer.job import Job
from gossamer.models._describing import model_inputs
from gossamer.models._inference import Inference
from gossamer.spec.constants import Task
from gossamer.spec.nn import F32


class Predictor:
    """Hold a job's model, and what its inputs and outputs mean."""

    def __init__(self, job: Job) -> None:
        self._experiment = job.experiment
        self._interface = job.interface()
        self._inference = Inference(job)

    def predict(self, x: Any, weights: F32, outputs: bool) -> NDArray[Any]:
        """Return predictions, or the last layer's outputs, of weights [P] or [P, M]. Raises GossamerError."""
        if (name := self._interface.prescaled_set) is not None:
            mend = "predict in a callback, which has the scaled samples (docs/experiments/studies.md)"
            mend += ", or train on your own file"
            raise GossamerError(f"the set {name!r} uses its own built-in scaling", "predict", mend)
        features = model_inputs(self._interface, self._experiment.network.input, x, "predict")
        if outputs:
            return self._inference.outputs(features, weights)
        predicted, names = self._inference.predict(features, weights), self._interface.classes
        if not names or not self._experiment.network.objective.has_classes:
            return predicted
        whole = all(re.fullmatch(r"0|-?[1-9]\d*", name) for name in names)
        labels: NDArray[Any] = np.array(list(map(int, names)) if whole else names)[predicted]
        return labels

    def load_into(self, model: Any, weights: F32) -> None:
        """Give a Keras or PyTorch model the weights [P]. Raises GossamerError."""
        from gossamer.models._frameworks._returning import load_into

        load_into(model, self._experiment, self._interface, self._inference.with_frozen(weights))
        centre, unit = self._interface.affine()
        if self._interface.by_sample or not (np.allclose(centre, 0) and np.allclose(unit, 1)):
            what = "nodes scaled the samples, so the model needs them scaled alike"
            warnings.warn(f"{what}; `predict` takes unscaled ones", stacklevel=3)
        task = self._inference.job.task
        if self._experiment.network.task is Task.REGRESSION and task.meaning:
            warnings.warn(f"nodes standardized the targets: {task.meaning}", stacklevel=3)
