"""Refuse a model whose last activation keeps its outputs from what the task asks of them."""

from __future__ import annotations

import math
from typing import Any, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment import DataSection
from gossamer.models.dataset import Dataset
from gossamer.models.partition import Indices
from gossamer.spec.constants import LayerKind, Task
from gossamer.spec.nn import Model


class Activation(NamedTuple):
    """An activation function, and the bounds of its values."""

    name: str
    low: float
    high: float


_RELU: Final = Activation("relu", 0, math.inf)
_SILU: Final = Activation("silu", -0.2785, math.inf)
_BOUNDED: Final = {
    LayerKind.SIGMOID: Activation("sigmoid", 0, 1),
    LayerKind.HARD_SIGMOID: Activation("hard_sigmoid", 0, 1),
    LayerKind.TANH: Activation("tanh", -1, 1),
    LayerKind.RELU6: Activation("relu6", 0, 6),
    LayerKind.HARD_SWISH: Activation("hard_swish", -0.375, math.inf),
}
_KEEPING_BOUNDS: Final = (
    LayerKind.FLATTEN,
    LayerKind.DROPOUT,
    LayerKind.CHANNEL_DROPOUT,
    LayerKind.POOL_MAX,
    LayerKind.POOL_AVERAGE,
)
_TOLERANCE: Final = 0.05  # The RMSE that the bounds alone may cause, as a share of the targets' standard deviation.


def last_activation(model: Model) -> Activation | None:
    """Return the activation that bounds a model's outputs, if there is one."""
    for at, layer in reversed(list(enumerate(model.layers))):
        if layer.relu or (layer.kind is LayerKind.RELU and not layer.rate24):
            return _RELU
        if layer.kind is LayerKind.MULTIPLY and layer.source == at - 2:
            return _SILU if model.layers[at - 1].kind is LayerKind.SIGMOID else None
        if layer.kind not in _KEEPING_BOUNDS:
            return _BOUNDED.get(layer.kind)
    return None


def check_last_activation(model: Model, data: DataSection, dataset: Dataset, samples: Indices) -> None:
    """Raise ExperimentError if the model cannot predict these samples. It must have the constants of its task."""
    if (last := last_activation(model)) is None:
        return
    if model.objective.takes_logits and last.low >= 0:
        raise _refusal(last, "keeps the logits from being negative, so no probability falls below 0.5", "remove it")
    if model.task is Task.REGRESSION:
        _check_regression(model, last, dataset, samples)
    elif model.task is Task.AUTOENCODER:
        x = dataset.x[samples] * np.float32(dataset.feature_scale) + np.float32(dataset.feature_offset)
        if _exceeds(x, last.low, last.high):
            what = f"gives only values {_span(last.low, last.high)}, but the scaled features range {_range(x)}"
            may_rescale = data.set is None and data.scaling != "range"
            raise _refusal(last, what, 'remove it, or set data.scaling = "range"' if may_rescale else "remove it")


def _check_regression(model: Model, last: Activation, dataset: Dataset, samples: Indices) -> None:
    """Refuse the first target that lies beyond the predictions, in its own units."""
    assert dataset.targets is not None
    targets = dataset.targets[samples]
    bounds = np.tile(np.array([last.low, last.high], np.float32)[:, None], (targets.shape[1], 1, 1))
    for at, (own, reach) in enumerate(zip(targets.T, model.objective.predict(bounds)[..., 0].tolist(), strict=True)):
        if _exceeds(own, *reach):
            called = f"target {dataset.target_names[at]!r}" if dataset.target_names else "the target"
            what = f"predicts only values {_span(*reach)}, but {called} ranges {_range(own)}"
            if reach != [last.low, last.high]:
                what = f"cannot reach the standardized targets: it {what}"
            fix = "remove it"
            if np.isin(targets, (0, 1)).all():
                fix += '; for labels of 0 and 1, also set train.task = "multi_label"'
            raise _refusal(last, what, fix)


def _refusal(last: Activation, what: str, fix: str) -> ExperimentError:
    return ExperimentError([Problem("", "model.layers", f"the last activation, {last.name}, {what}", fix)])


def _exceeds(values: NDArray[Any], least: float, most: float) -> bool:
    beyond = np.square(values - values.clip(least, most), dtype=np.float64).mean()
    return bool(np.sqrt(beyond) > _TOLERANCE * values.std(dtype=np.float64))


def _range(values: NDArray[Any]) -> str:
    return _span(float(values.min()), float(values.max()))


def _span(low: float, high: float) -> str:
    return f"from {low:.4g} " + ("upwards" if math.isinf(high) else f"to {high:.4g}")
