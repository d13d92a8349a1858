"""Convert between a regression network with one output and the wider one that boards run."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

import numpy as np

from gossamer.errors import RunError
from gossamer.experiment import Experiment
from gossamer.experiment.quantity_layers import narrowed, widened
from gossamer.fleet.config.converting import Rewriter, network_of
from gossamer.fleet.config.quantity import RANGE_NAMES, obstacle_in_layers
from gossamer.fleet.config.weights import layer_options
from gossamer.fleet.image.trained_on import TrainedOn
from gossamer.fleet.image.weights_file import BYTES_PER_UNIT, Given
from gossamer.fleet.traces.targets import (
    TARGET,
    covering,
    full_rows,
    range_names,
    read_rows,
    stored_rows,
    target_moments,
)
from gossamer.spec.constants import QUANTITY_BYTES, QUANTITY_RANGES
from gossamer.spec.nn import F32, Network, blocks, forward
from gossamer.util.interface import F64, Interface

if TYPE_CHECKING:
    from gossamer.models.inference import Inference

_Layers = list[tuple[F64, F64]]  # Each dense layer's matrix and bias.


def _split(model: Mapping[str, Any], weights: F32) -> _Layers:
    parts = [weights[place].astype(np.float64) for _, place in network_of(model).tensors]
    return [(matrix.reshape(len(bias), -1), bias) for matrix, bias in zip(parts[::2], parts[1::2], strict=True)]


def _joined(layers: _Layers) -> F32:
    return np.concatenate([part.ravel() for layer in layers for part in layer], dtype=np.float32)


def board_weights(layers: _Layers) -> F32:
    """Return the boards' weights for a regression's dense layers, each a matrix [outputs, inputs] and a bias."""
    wide = [(np.pad(layers[0][0], ((0, 0), (0, QUANTITY_BYTES))), layers[0][1]), *layers[1:]]
    unused = QUANTITY_RANGES - 1
    wide[-1] = np.pad(wide[-1][0], ((0, unused), (0, 0))), np.pad(wide[-1][1], (0, unused))
    return _joined(wide)


def _rescale(layers: _Layers, old: F32, new: F32) -> None:
    """Let layers read and answer in another scaling, in place. Only output 0 and the features' inputs change."""
    (old_mean, old_gain), (mean, gain) = old.astype(np.float64), new.astype(np.float64)
    matrix, bias = layers[0]
    features = len(mean) + TARGET
    bias += matrix[:, :features] @ ((mean - old_mean) * old_gain / BYTES_PER_UNIT)[:features]
    matrix[:, :features] *= (old_gain / gain)[:features]
    matrix, bias = layers[-1]
    matrix[0] *= gain[TARGET] / old_gain[TARGET]
    bias[0] = bias[0] * gain[TARGET] / old_gain[TARGET] + (old_mean - mean)[TARGET] * gain[TARGET] / BYTES_PER_UNIT


def of_regression(experiment: Experiment, inference: Inference, weights: F32) -> Given:
    """Describe the weights of all layers of a run, with the samples that its folder keeps. Raises RunError."""
    job = inference.job
    interface = job.interface()
    model = json.loads(json.dumps(layer_options(experiment.values()["model"])))
    given = _for_boards(model, weights, interface, job.task.constants[1:], target_of(experiment))
    centre, unit = interface.affine()
    order = np.argsort(interface.positions)
    taught, tests = (
        full_rows((centre + unit * x)[:, order], y[:, 0]) for x, y in (inference.shards[0], inference.test)
    )
    given = given if interface.board_scaling is not None else fitted_to(given, taught, tests)
    return given if experiment.train.is_private else with_rows(given, taught, is_complete=False)


def target_of(experiment: Experiment) -> str:
    """Return the name of the number that a regression learns."""
    label = experiment.data.label
    name = label[0] if isinstance(label, tuple) else label
    return name if isinstance(name, str) and not name.isdecimal() else "target"


def _for_boards(
    model: Mapping[str, Any], weights: F32, interface: Interface, moments: Sequence[float], target: str
) -> Given:
    """Describe a regression network, whose output has a mean and a spread, for boards. Raises RunError."""
    rewriter = Rewriter(model, weights)
    rewriter.fold()
    if obstacle := obstacle_in_layers(rewriter.model, interface.width):
        raise RunError(obstacle, None, "train dense layers on one target")
    if interface.by_sample:
        what = "was trained with data.scaling = 'sample', but fleets scale each feature by itself"
        raise RunError(what, None, 'train it with data.scaling = "standard"')
    centre, unit = interface.affine()
    scaling = np.array([centre, BYTES_PER_UNIT / unit])
    rewriter.permute(interface.positions)
    of_target = np.array([[moments[0]], [BYTES_PER_UNIT / moments[1]]]).repeat(QUANTITY_BYTES, axis=1)
    scaling = np.hstack([scaling[:, np.argsort(interface.positions)], of_target]).astype(np.float32)
    weights = board_weights(_split(rewriter.model, rewriter.weights))
    front = None if interface.front is None else dict(interface.front)
    wide = widened(rewriter.model, interface.width)
    return Given(weights, scaling, wide, RANGE_NAMES, front, features=interface.features, target=target)


def plain_weights(given: Given, *, in_own_units: bool = False) -> F32:
    """Return the weights of the network `narrowed(given.model)`. Its output is scaled, unless `in_own_units`."""
    layers = _split(given.model, given.weights)
    if in_own_units:
        unscaled = given.scaling.copy()
        unscaled[:, TARGET] = 0, BYTES_PER_UNIT
        _rescale(layers, given.scaling, unscaled)
    layers[0] = layers[0][0][:, :TARGET], layers[0][1]
    layers[-1] = layers[-1][0][:1], layers[-1][1][:1]
    return _joined(layers)


def exported(given: Given) -> tuple[Network, F32, Interface]:
    """Return a network that answers in the target's units, its weights, and the way from a row to its inputs."""
    mean, gain = given.scaling[:, :TARGET].astype(np.float64)
    interface = Interface((len(mean),), features=given.features, shift=mean, divisor=BYTES_PER_UNIT / gain)
    return Network(network_of(narrowed(given.model))), plain_weights(given, in_own_units=True), interface


def answers_to(given: Given, rows: F32) -> F32:
    """Return what a board with these weights answers to full rows that it knows."""
    network, weights, _ = exported(given)
    inputs = read_rows(rows, given.scaling).T[:, :, None]
    parts = blocks(len(rows), max(shape.numbers for shape in network.model.shapes))
    return np.concatenate([forward(network, weights[:, None], inputs[:, some].copy())[0, :, 0] for some in parts])


def fitted_to(given: Given, taught: F32, tests: F32) -> Given:
    """Give a run's weights the scaling of its full rows, widened so that clipping changes none of their answers."""
    spread = taught.std(axis=0, dtype=np.float64)
    moments = np.array([taught.mean(axis=0, dtype=np.float64), np.where(spread > 0, spread, 1)])
    moments[:, TARGET:] = np.array(target_moments(taught[:, TARGET]))[:, None]
    scaling = covering(np.array([moments[0], BYTES_PER_UNIT / moments[1]], np.float32), np.concatenate([taught, tests]))
    layers = _split(given.model, given.weights)
    _rescale(layers, given.scaling, scaling)
    return replace(given, weights=_joined(layers), scaling=scaling, outlines={})


def with_rows(given: Given, taught: F32, *, is_complete: bool) -> Given:
    """Add the outlines of the full rows that weights were trained on, and their counts if these are all of them."""
    stored = stored_rows(taught, given.scaling)
    names = range_names(stored)
    return replace(given.with_outlines(stored, names), trained_on=TrainedOn.counting(names if is_complete else []))
