"""Apply a run's weights to samples in the form in which the experiment's data gave them (`Run.predict`)."""

from __future__ import annotations

import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import GossamerError
from gossamer.job import Job
from gossamer.models.dataset_reader import samples_of
from gossamer.models.describing import model_inputs
from gossamer.models.inference import Inference, Node
from gossamer.models.rescaling import FoldingError, for_inputs, for_targets, is_scaled, unscaled_targets
from gossamer.spec.constants import Task
from gossamer.spec.nn import F32
from gossamer.util.interface import Interface


class Predictor:
    """Hold a job's model, and what its inputs and outputs mean."""

    def __init__(self, job: Job, repeat: Callable[[], Job] | None = None) -> None:
        """`repeat` returns the job after its simulation. It is called if predictions depend on more than weights."""
        self._repeat = repeat
        self._experiment = job.experiment
        self._interface = job.interface()
        self._inference = Inference(job)

    def predict(self, x: Any, weights: F32, outputs: bool, given: Path, node: Node = None) -> NDArray[Any]:
        """Return predictions, or the last layer's outputs, of weights [P] or [P, M].

        `given` is the run's folder of inputs. Raises GossamerError.
        """
        if (name := self._interface.prescaled_set) is not None:
            mend = "predict in a callback, which has the scaled samples (docs/experiments/studies.md)"
            mend += ", or train on your own file"
            raise GossamerError(f"the set {name!r} uses its own built-in scaling", "predict", mend)
        x = samples_of(x, tuple(self._interface.shape), given)
        features = model_inputs(self._interface, self._experiment.network.input, x, "predict")
        if self._repeat and self._inference.job.predicts_with_state:
            self._inference, self._repeat = Inference(self._repeat()), None
        if outputs:
            return self._inference.outputs(features, weights, node)
        predicted, names = self._inference.predict(features, weights, node), self._interface.classes
        if not names or not self._experiment.network.objective.has_classes:
            return predicted
        whole = all(re.fullmatch(r"0|-?[1-9]\d*", name) for name in names)
        labels: NDArray[Any] = np.array(list(map(int, names)) if whole else names)[predicted]
        return labels

    def load_into(self, model: Any, weights: F32, scaled: bool, node: int | None = None) -> None:
        """Give a Keras or PyTorch model the weights [P], as they are if `scaled`. Raises GossamerError."""
        from gossamer.models.frameworks.returning import load_into

        if self._experiment.model.module is not None:
            self._load_into_module(model, weights, scaled, node)
            return
        values = self._inference.with_frozen(weights)
        load_into(model, self._experiment, self._interface, values if scaled else self._unscaled(values))

    def _load_into_module(self, model: Any, weights: F32, scaled: bool, node: int | None) -> None:
        from gossamer.models.modules.inference import load_into

        task = self._inference.job.task
        scales_targets = self._experiment.network.task is Task.REGRESSION and task.constants[0]
        if not scaled and (scales_targets or is_scaled(self._interface)):
            what = f"cannot take up the run's scaling of the {'targets' if scales_targets else 'inputs'}"
            fix = "pass scaled=True for a model that takes and gives values as nodes scaled them, or use `predict`"
            raise GossamerError(what, "model", fix)
        load_into(model, self._experiment, weights, node)

    def _unscaled(self, values: F32) -> F32:
        """Fold the scalings into the parameters, so that they take and give the user's values. Raises GossamerError."""
        network = self._experiment.network
        try:
            values = for_inputs(network, values, self._interface, Interface(self._interface.shape))
            if network.task is not Task.REGRESSION:
                return values
            return for_targets(network, values, self._inference.job.task.constants, unscaled_targets(network.classes))
        except FoldingError as error:
            fix = "pass scaled=True for a model that takes and gives values as nodes scaled them, or use `predict`"
            raise GossamerError(f"cannot take up the run's scaling, because {error}", "model", fix) from None
