"""Work out the values of a framework's tensors from a node's parameters: the inverse of taking a model over."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from itertools import zip_longest
from typing import Any

import numpy as np

from gossamer.errors import GossamerError
from gossamer.experiment import Experiment
from gossamer.models.frameworks import keras, keras_layers, pytorch
from gossamer.models.frameworks.steps import F32, Held, NormMode, Step, Taken
from gossamer.spec.nn import Model
from gossamer.util.interface import Interface


def load_into(model: Any, experiment: Experiment, interface: Interface, values: F32) -> None:
    """Give a Keras or PyTorch model the values of all parameters of an experiment's model. Raises GossamerError."""
    if not (keras.is_model(model) or pytorch.is_model(model)):
        raise GossamerError(f"is {type(model).__name__}", "model", "give a PyTorch module or a Keras model")
    reasons = []
    for taking in _takings(model, experiment, interface):
        try:
            taken = taking()
        except GossamerError as error:
            reasons.append(str(error).splitlines()[0].partition(";")[0].removeprefix("model: "))
            continue
        if (reason := _first_difference(taken, experiment.network)) is None:
            if keras.is_model(model):
                keras_layers.assign(_returned(taken, values))
            else:
                pytorch.assign(model, _returned(taken, values))
            return
        reasons.append(reason)
    raise GossamerError(
        f"is not the run's model: {reasons[0]}", "model", "give one of the architecture that it trained"
    )


def _takings(model: Any, experiment: Experiment, interface: Interface) -> Iterator[Callable[[], Taken]]:
    """Yield the ways in which the model may have been taken over, the likeliest first; a run does not record which."""
    task, (height, width, channels) = experiment.train.task or "classification", experiment.network.input
    tables = (layer for layer in experiment.model.all_layers if not isinstance(layer, int))
    named = frozenset(layer.name or "" for layer in tables if layer.kind == "batch_norm")
    modes: list[NormMode] = [named, "train", None] if named else [named]  # Keras names the layers of each copy anew
    if keras.is_model(model):
        yield from (partial(keras_layers.take, model, task, mode) for mode in modes)
        return
    for mode in modes:
        take = partial(pytorch.take, model, task=task, batch_norm=mode, check=False)
        if interface.order:
            yield partial(take, list(interface.shape), may_rearrange=True)
            continue
        yield partial(take, (channels, height, width), may_rearrange=False)
        for shape in ((height, width, channels), (height, width), (width, channels), (height * width * channels,)):
            yield partial(take, shape, may_rearrange=True)


def _first_difference(taken: Taken, trained: Model) -> str | None:
    """Say where a model's architecture differs from the one that nodes have trained."""
    own = taken.model()
    if own.input != trained.input:
        return f"it reads {own.input}, and the run's model {trained.input}"
    for step, ours, theirs in zip_longest(taken.steps, own.layers, trained.layers):
        if ours is None or theirs is None:
            return f"it has {len(own.layers)} layers, and the run's model {len(trained.layers)}"
        if replace(ours, frozen=theirs.frozen) != theirs:
            return f"its layer {step.name!r} differs from the run's"
    return None


def _returned(taken: Taken, values: F32) -> list[tuple[Any, F32]]:
    """Pair the framework's tensors with new values, given those of all parameters. Raises GossamerError."""
    found = []
    for block in taken.model().blocks:
        place = slice(block.at, block.at + block.size)
        if not np.array_equal(values[place], taken.weights[place]):
            step = taken.steps[block.layer]
            if step.is_constant:
                what = f"its layer {step.name!r} has constants, which differ from the run's"
                raise GossamerError(what, "model", "use the same ones, and leave that layer out of train.trainable")
            w, b = np.split(values[place], [block.weights])
            own = _of_step(step, w.reshape(block.outputs, -1), b)
            found += [(held.tensor, held.restored(array)) for held, array in own if held is not None]
    return found


def _of_step(step: Step, w: F32, b: F32) -> Iterator[tuple[Held | None, Any]]:
    if norm := step.norm:
        yield from zip((norm.gamma, norm.mean, norm.variance), (w[:, 0], w[:, 1], w[:, 2].clip(0)), strict=True)
        yield norm.beta, b
    elif step.folded:
        yield from _unfolded(step, w, b)
    else:
        yield from ((step.w, w), (step.b, b))


def _unfolded(step: Step, w: F32, b: F32) -> Iterator[tuple[Held | None, Any]]:
    """Split trained weights w and b between a layer and the last of the normalizations that were folded into it.

    For each channel, the framework computes

        y = scale * (factor * (kernel . x) + shift - mean) + beta,    where scale = gamma / sqrt(variance + epsilon).

    `factor` and `shift` stand for the layer's bias and the earlier normalizations, which stay as they are. Nodes
    compute y = w . x + b, so the two agree if

        kernel = w / (scale * factor)    and    mean = shift - (b - beta) / scale.
    """
    *earlier, norm = step.folded
    factor = np.ones(len(w))
    shift = step.b.array if step.b else np.zeros(len(w))
    for other in earlier:
        factor = factor * other.factor
        shift = shift * other.factor + other.shift
    with np.errstate(divide="ignore", invalid="ignore"):
        if step.w:  # The kernel takes up the change, so the scale stays. A scale of 0 is replaced as if gamma were 1.
            scale = np.where(norm.factor != 0, norm.factor, 1 / norm.deviation)
        else:  # A normalization that stands alone has a kernel of 1, so its scale must take up the change.
            scale = w[:, 0] / factor
    is_invertible = (np.isfinite(scale) & (scale * factor != 0)).all()
    if not is_invertible or (norm.gamma is None and (scale < 0).any()):
        what = f"the batch normalization {norm.name!r} cannot hold the factors that nodes have learned in its place"
        raise GossamerError(what, "model", "give it a scale, or freeze it before the run")
    yield step.w, w / (scale * factor)[:, None]
    if norm.gamma:
        yield norm.gamma, scale * norm.deviation
    else:
        yield norm.variance, scale**-2.0 - norm.epsilon
    beta = norm.beta.array if norm.beta else 0
    yield norm.mean, shift - (b - beta) / scale
