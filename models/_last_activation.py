"""Warn if the activation that a model ends in keeps its outputs from what the task asks of them."""

from __future__ import annotations

import math
from collections.abc import Iterator
from typing import Final, NamedTuple

import numpy as np

from gossamer.experiment import DataSection
from gossamer.models._dataset import Dataset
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
_ROUNDING: Final = 1e-4  # of a target's range, by which it may pass a bound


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


def activation_warnings(model: Model, data: DataSection, dataset: Dataset, samples: Indices) -> Iterator[str]:
    """Yield a warning if the model cannot predict these samples. It must have the constants of its task's `fit`."""
    if (last := last_activation(model)) is None:
        return
    said = f"model: the last activation, {last.name},"
    if model.objective.takes_logits and last.low >= 0:
        yield f"{said} keeps the logits from being negative, so no probability falls below 0.5; remove it"
    elif model.task is Task.REGRESSION:
        yield from (f"{said} {text}" for text in _of_regression(model, last, dataset, samples))
    elif model.task is Task.AUTOENCODER:
        x = dataset.x[samples]
        low, high = sorted(float(end) * dataset.feature_scale + dataset.feature_offset for end in (x.min(), x.max()))
        if _exceeds(low, high, last.low, last.high):
            what = f"gives only values {_span(last.low, last.high)}, but the scaled features range {_span(low, high)}"
            yield f"{said} {what}; remove it" + ', or set data.scaling = "range"' * (data.set is None)


def _of_regression(model: Model, last: Activation, dataset: Dataset, samples: Indices) -> Iterator[str]:
    """Describe the first target that lies beyond the predictions, in its own units."""
    assert dataset.targets is not None
    targets = dataset.targets[samples]
    ranges = list(zip(targets.min(axis=0).tolist(), targets.max(axis=0).tolist(), strict=True))
    bounds = np.tile(np.array([last.low, last.high], np.float32)[:, None], (len(ranges), 1, 1))
    for at, (own, reach) in enumerate(zip(ranges, model.objective.predict(bounds)[..., 0].tolist(), strict=True)):
        if _exceeds(*own, *reach):
            called = f"target {dataset.target_names[at]!r}" if dataset.target_names else "the target"
            what = f"predicts only values {_span(*reach)}, but {called} ranges {_span(*own)}"
            fix = "remove it"
            if not dataset.target_scaling and not any(_exceeds(*one, last.low, last.high) for one in ranges):
                fix += ", or set train.task_options = { standardize = false }"
            if np.isin(targets, (0, 1)).all():
                fix = f'for labels of 0 and 1, remove it and set train.task = "multi_label"; otherwise {fix}'
            yield f"{'cannot reach the standardized targets: it ' * bool(model.constants[0])}{what}; {fix}"
            return


def _exceeds(low: float, high: float, least: float, most: float) -> bool:
    return max(least - low, high - most) > _ROUNDING * (high - low)


def _span(low: float, high: float) -> str:
    return f"from {low:.4g} " + ("upwards" if math.isinf(high) else f"to {high:.4g}")
