"""Adapt weights that were trained on a table or on arrays so that a fleet's boards give the same answers."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.config.converting import ConversionError, Rewriter
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.window_order import REORDERED
from gossamer.fleet.image.image import FEATURE_OFFSET
from gossamer.fleet.image.weights_file import BYTES_PER_UNIT, F32, Given
from gossamer.spec.nn import Network, forward
from gossamer.util.interface import F64

# Standardized inputs have a root mean square of 1. Far below it they vanish in rounding, and far above it they clip.
INPUT_RMS: Final = (0.1, 2.5)
_INPUT_MOST: Final = -FEATURE_OFFSET
_UNCLIPPED: Final = 0.999  # The share of the values that a new scaling leaves inside the range of a byte.
_AGREEMENT_GOOD: Final = 0.99  # With this share of equal answers, a run's own scaling is kept.
_AGREEMENT_LEAST: Final = 0.9
_SAMPLES_COMPARED: Final = 256
_CLEARLY: Final = 2  # An order is evident if the other one makes the channels this many times rougher.
_BY_CHANNEL: Final = "by_channel"
_BY_READING: Final = "by_reading"


def adapted(fleet: Fleet, given: Given) -> Given:
    """Return the weights, layers, scaling and outlines for boards. Raises RunError."""
    rewriter = Rewriter(given.model, given.weights)
    rewriter.fold()
    scaling, samples = given.scaling, given.samples
    outlines = given.outlines
    if given.front is not None and REORDERED.items() <= given.front.items():  # Its scaling is in the boards' order.
        _read_by_channel(rewriter)
        if samples is not None:
            samples = samples.reshape(len(samples), given.front["window"], -1).swapaxes(1, 2).reshape(samples.shape)
        given = replace(given, front={key: value for key, value in given.front.items() if key not in REORDERED})
    elif given.front is None and scaling.shape[1] == fleet.own.front.features:
        sources = _sources(fleet, given, rewriter)
        if samples is not None:
            scaling, samples = _fit_bytes(given, samples, rewriter)
        if rewriter.is_dense:
            rewriter.permute(sources)
        elif not np.array_equal(sources, np.arange(len(sources))):
            _read_by_channel(rewriter)
        scaling = scaling[:, np.argsort(sources)]
        samples = None if samples is None else samples[:, np.argsort(sources)]
        outlines = {name: outline[:, np.argsort(sources)] for name, outline in outlines.items()}
    given = replace(
        given, weights=rewriter.weights, model=rewriter.model, scaling=scaling, samples=samples, outlines=outlines
    )
    return given if samples is None or given.labels is None else given.with_outlines_of_inputs(samples, given.labels)


def root_mean_square(inputs: NDArray[np.floating]) -> float:
    """Return the typical size of a model's inputs on a board, which clips them."""
    sizes = np.abs(inputs, dtype=np.float64)
    squares = np.minimum(sizes, _INPUT_MOST) ** 2
    return float(np.sqrt(squares.mean()))


# --- order ------------------------------------------------------------------------------------------------------------


def _read_by_channel(rewriter: Rewriter) -> None:
    try:
        rewriter.read_by_channel()
    except ConversionError as error:
        fix = "train it on samples of [channels, readings]"
        raise RunError(f"cannot read a window channel after channel, because {error}", None, fix) from error


def _sources(fleet: Fleet, given: Given, rewriter: Rewriter) -> NDArray[np.int64]:
    """Return the feature of the front end that each input of the model means, [d]. Raises RunError."""
    front, interface = fleet.own.front, given.interface
    unmoved = np.arange(front.features)
    positions = unmoved if interface is None else interface.positions
    axes = [] if interface is None else [size for size in interface.shape if size > 1]
    if front.kind != "raw" or min(front.channels, front.window) == 1:
        if len(axes) > 2:  # Boards and nodes both have a picture's channels last.
            return unmoved
        if not rewriter.is_dense and not np.array_equal(positions, unmoved):
            channels = given.network.input.channels
            what = (
                f"is a convolutional model for a window of raw readings in {channels} channels, "
                f"but fleet.front gives a flat list of {front.features} features"
            )
            raise RunError(what, None, f'write front = {{ kind = "raw", channels = {channels}, ... }}')
        return positions
    by_reading = unmoved.reshape(front.channels, front.window).T.ravel()
    slides = fleet.order != _BY_CHANNEL and rewriter.slides_over_readings(front.channels, front.window)
    expected = by_reading if slides else unmoved
    order = _known_order(fleet, axes)
    if order is None:
        order = _evident_order(given, positions, front.channels)
        is_square = axes == [front.channels, front.window]
        if rewriter.is_dense and (order == _BY_READING or (is_square and order is None)):
            doubt = "seems to have been" if order else "may have been"
            what = f"{doubt} trained on samples that go reading after reading, but boards go channel after channel"
            raise RunError(what, None, f'write order = "{_BY_READING}" under [model] if so, and else "{_BY_CHANNEL}"')
    if order is None:
        return positions if rewriter.is_dense else expected
    sources = (by_reading if order == _BY_READING else unmoved)[positions]
    if not rewriter.is_dense and not np.array_equal(sources, expected):
        what = f"reads {given.network.input}, which does not match samples that go {order.replace('_', ' ')}"
        fix = f"train it with model.input = [1, {front.window}, {front.channels}] on samples of [readings, channels]"
        if fleet.order is not None:
            fix = f"remove model.order, or {fix}"
        elif np.array_equal(sources, unmoved):
            fix = f'write order = "{_BY_CHANNEL}" under [model] to use it as it was trained, or {fix}'
        raise RunError(what, None, fix)
    return sources


def _known_order(fleet: Fleet, axes: Sequence[int]) -> str | None:
    """Return the order of the training samples, if the fleet file or their shape tells it."""
    channels, window = fleet.own.front.channels, fleet.own.front.window
    if fleet.order is not None or channels == window:
        return fleet.order
    orders: dict[tuple[int, ...], str] = {(channels, window): _BY_CHANNEL, (window, channels): _BY_READING}
    return orders.get(tuple(axes))


def _evident_order(given: Given, positions: NDArray[np.int64], channels: int) -> str | None:
    """Return the order in which each channel's mean, spread and values change far less from reading to reading."""
    mean, gain = given.scaling.astype(np.float64)
    unit = BYTES_PER_UNIT / gain
    clues = [np.stack([mean, unit])]
    if given.samples is not None:
        values = mean + unit * given.samples
        clues = [np.stack([values.mean(axis=0), values.std(axis=0)]), values]
    for clue in clues:
        rows = clue[:, np.argsort(positions)]
        by_channel = np.mean(np.diff(rows.reshape(len(rows), channels, -1), axis=2) ** 2)
        by_reading = np.mean(np.diff(rows.reshape(len(rows), -1, channels), axis=1) ** 2)
        if max(by_channel, by_reading) > _CLEARLY * min(by_channel, by_reading):
            return _BY_CHANNEL if by_channel < by_reading else _BY_READING
    return None


# --- scaling ----------------------------------------------------------------------------------------------------------


def _fit_bytes(given: Given, samples: F32, rewriter: Rewriter) -> tuple[F32, F32]:
    """Return the scaling and the samples, and change the inputs' units if bytes hold them badly. Raises RunError."""
    compared = samples[:: -(-len(samples) // _SAMPLES_COMPARED)]
    answers = _answers(given, compared)

    def agreement(centre: F64, unit: F64) -> float:
        steps = np.clip(np.rint((compared - centre) / unit * BYTES_PER_UNIT), -128, 127)
        return float(np.mean(_answers(given, centre + unit * steps / BYTES_PER_UNIT) == answers))

    scaling, width = given.scaling, samples.shape[1]
    best = agreement(np.zeros(width), np.ones(width))
    has_range = INPUT_RMS[0] <= root_mean_square(samples) <= INPUT_RMS[1]
    if (best < _AGREEMENT_GOOD or not has_range) and (shared := rewriter.shared_scales()) is not None:
        scales = _fitting_scales(samples, *shared)
        centre, unit = (np.resize(own, width) for own in scales)
        if (fitted := agreement(centre, unit)) > best or not has_range:
            rewriter.rescale(*scales)
            mean, gain = scaling.astype(np.float64)
            scaling = np.array([mean + centre * BYTES_PER_UNIT / gain, gain / unit], np.float32)
            samples, best, has_range = ((samples - centre) / unit).astype(np.float32), fitted, True
    if best < _AGREEMENT_LEAST or not has_range:
        what = f"has inputs that do not fit a board's bytes: {1 - best:.0%} of its answers would change"
        raise RunError(what, None, 'train it with data.scaling = "standard"')
    return scaling, samples


def _fitting_scales(samples: F32, count: int, has_offsets: bool) -> tuple[F64, F64]:
    """Return the centres and units, [count] each, that standardize samples without clipping many values."""
    values = samples.astype(np.float64).reshape(-1, count)
    centre = values.mean(axis=0) if has_offsets else np.zeros(count)
    distances = np.abs(values - centre)
    unit = np.maximum(np.sqrt(np.mean(distances**2, axis=0)), np.quantile(distances, _UNCLIPPED, axis=0) / _INPUT_MOST)
    return centre, np.where(unit > 0, unit, 1)


def _answers(given: Given, inputs: NDArray[np.floating]) -> NDArray[np.int64]:
    with np.errstate(all="ignore"):
        outputs = forward(Network(given.network), given.weights[:, None], inputs.T[:, :, None].astype(np.float32))
    classes: NDArray[np.int64] = outputs[:, :, 0].argmax(axis=0)
    return classes
