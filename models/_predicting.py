"""Apply a run's weights to samples in the form in which the experiment's data gave them (`Run.predict`)."""

from __future__ import annotations

import ast
import re
import warnings
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer._given_form import GivenForm, column_names
from gossamer.errors import GossamerError
from gossamer.experiment import Experiment
from gossamer.models._dataset import Dataset, is_transposed
from gossamer.models._inference import Inference
from gossamer.models.prepare import deal, job_of
from gossamer.spec.constants import Task
from gossamer.spec.nn import F32


def feature_names(experiment: Experiment, dataset: Dataset) -> list[str]:
    """Name the features of a table or a data frame, in order; none if they have no names. Raises RunError."""
    if (form := _given_form(experiment)) is not None:
        return form.columns
    quoted = [column.name for column in dataset.columns if column.use == "feature"]
    if len(quoted) != dataset.x.shape[1] or not all(re.fullmatch(r"'.*'|\".*\"", name) for name in quoted):
        return []
    names = list(map(ast.literal_eval, quoted))
    return [] if "".join(names).isdecimal() else names  # a file without a header


def _given_form(experiment: Experiment) -> GivenForm | None:
    return GivenForm.beside(Path(experiment.data.file[0])) if experiment.data.file else None


class Predictor:
    """Hold an experiment's model, and how its data were scaled and its classes named. Raises ExperimentError."""

    def __init__(self, experiment: Experiment, reading: int) -> None:
        dealt = deal(experiment, reading=reading)
        self._experiment, self._dataset = experiment, dealt.dataset
        self._inference = Inference(job_of(experiment, dealt))
        self._form, self._names = _given_form(experiment), feature_names(experiment, dealt.dataset)

    def predict(self, x: Any, weights: F32, outputs: bool) -> NDArray[Any]:
        """Return predictions, or the last layer's outputs, of weights [P] or [P, M]. Raises GossamerError."""
        features = self._features(x)
        if outputs:
            return self._inference.outputs(features, weights)
        predicted, names = self._inference.predict(features, weights), self._dataset.class_names
        if not names or not self._experiment.network.objective.has_classes:
            return predicted
        whole = all(re.fullmatch(r"0|-?[1-9]\d*", name) for name in names)
        labels: NDArray[Any] = np.array(list(map(int, names)) if whole else names)[predicted]
        return labels

    def load_into(self, model: Any, weights: F32) -> None:
        """Give a Keras or PyTorch model the weights [P]. Raises GossamerError."""
        from gossamer.models._frameworks._returning import load_into

        load_into(model, self._experiment, self._form, self._inference.with_frozen(weights))
        job, probe = self._inference.job, np.tile([[0.0], [1.0]], self._dataset.x.shape[1])
        scaled = probe if self._dataset.scaling is None else self._dataset.scaling.apply(probe)
        if not np.allclose(self._inference.as_seen(scaled), probe):
            what = "nodes scaled the samples, so the model needs them scaled alike"
            warnings.warn(f"{what}; `predict` takes unscaled ones", stacklevel=3)
        if self._experiment.network.task is Task.REGRESSION and job.task.meaning:
            warnings.warn(f"nodes standardized the targets: {job.task.meaning}", stacklevel=3)

    def _features(self, x: Any) -> F32:
        """Return samples [n, d] as the model sees them."""
        dataset, width = self._dataset, self._dataset.x.shape[1]
        if self._experiment.data.set is not None and dataset.x.dtype != np.uint8 and dataset.scaling is None:
            mend = "predict in a callback, which has the scaled samples (docs/experiments/studies.md)"
            mend += ", or train on your own file"
            raise GossamerError(f"the set {dataset.name!r} uses its own built-in scaling", "predict", mend)
        try:
            values = self._arranged(np.asarray(x.detach() if hasattr(x, "detach") else self._in_order(x), np.float64))
        except (TypeError, ValueError) as error:
            raise GossamerError(
                f"x is not an array of numbers: {error}", "predict", "give the features only"
            ) from error
        if values.ndim < 2 or np.prod(values.shape[1:]) != width:
            mend = f"give [samples, {width}], also for a single sample"
            raise GossamerError(f"x has shape {list(values.shape)}", "predict", mend)
        if dataset.objects is not None and is_transposed(values.shape[1:], dataset.objects.shape):
            mend = f"give each image as {list(dataset.objects.shape)}: height, width and channels"
            raise GossamerError(f"x has shape {list(values.shape)}", "predict", mend)
        values = values.reshape(len(values), width)
        if (wrong := np.flatnonzero(~np.isfinite(values).all(axis=1))).size:
            raise GossamerError(f"sample {wrong[0]} has a value that is not finite", "predict", "fill it in")
        if dataset.x.dtype == np.uint8 and not ((values >= 0) & (values <= 255) & (values == np.floor(values))).all():
            mend = "give unscaled values, as in the training data"
            raise GossamerError("x must hold whole numbers from 0 to 255, as the training samples did", "predict", mend)
        return self._inference.as_seen(values if dataset.scaling is None else dataset.scaling.apply(values))

    def _in_order(self, x: Any) -> Any:
        """Pick the features out of a data frame by name. Raises GossamerError if one is missing."""
        own = column_names(x)
        if not (own and self._names) or own == self._names:
            return x
        if missing := [name for name in self._names if name not in own]:
            mend = "name the columns as in the training data, or give an array in their order"
            raise GossamerError(f"x has no column {', '.join(map(repr, missing[:5]))}", "predict", mend)
        return x[self._names]

    def _arranged(self, values: NDArray[np.float64]) -> NDArray[np.float64]:
        """Rearrange samples in the form that a PyTorch module took, as its training samples were."""
        form = self._form
        if form is not None and form.order and list(values.shape[1:]) in (form.shape, [len(form.order)]):
            return values.reshape(len(values), len(form.order))[:, form.order]
        return self._channels_last(values)

    def _channels_last(self, values: NDArray[np.float64]) -> NDArray[np.float64]:
        """Move the channels behind, where the shape shows that they stand first, as in PyTorch."""
        *_, channels = shape = self._experiment.network.input
        own, last = ([size for size in sizes if size > 1] for sizes in (values.shape[1:], shape))
        return np.moveaxis(values, 1, -1) if channels > 1 and own != last and own == [channels, *last[:-1]] else values
