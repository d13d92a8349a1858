"""Draw the stand-ins with which boards rehearse what their starting weights know (SPEC.md 16.11, TRUSTS_GIVEN).

An experiment's nodes do not rehearse. Instead, their samples are mixed with these, which the starting weights have
labelled.
"""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.image.image import FEATURE_OFFSET, FEATURE_SCALE
from gossamer.fleet.image.regression import answers_to
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.traces.targets import stored_inputs
from gossamer.spec import fmath
from gossamer.spec.nn import F32, Network, forward, ordered_sum

U8 = NDArray[np.uint8]
OUTLINED_SAMPLES: Final = 32  # An outline stands for so many samples. Boards count fewer for a smaller class.
_ROWS_MAX: Final = 4096
_BYTES_MAX: Final = 256_000
_ROWS_AT_ONCE: Final = 256  # This bounds the memory of a convolutional network's activations.
_ZERO: Final = 128


def rehearsed_outlines(fleet: Fleet, given: Given) -> list[U8]:
    """Return the outlines of the starting weights that the fleet's boards rehearse, each [4, features]."""
    if fleet.bursts is None or fleet.bursts.declines_outlines:
        return []
    return [given.outlines[name] for name in fleet.own.classes if name in given.outlines]


def draw_stand_ins(given: Given, outlines: list[U8]) -> tuple[U8, U8] | tuple[F32, F32]:
    """Return rows [n, features], and labels [n] that are drawn from the targets which boards would give them.

    The rows are the training samples if the boards have those, and otherwise come from the outlines, of which there
    must be one. With a numeric target, they are floats, and the labels are the weights' answers [n, 1]. Equal
    arguments give equal results on every machine.
    """
    random = np.random.RandomState(0)
    count = max(1, min(_ROWS_MAX, _BYTES_MAX // outlines[0].shape[1]))
    samples = given.trained_on.samples
    if given.target:
        rows = np.concatenate(list(samples.values())) if samples else _draw_outlined(np.array(outlines), count, random)
        mean, gain = given.scaling
        return stored_inputs(rows, given.scaling), answers_to(given, mean + (rows - np.float32(_ZERO)) / gain)[:, None]
    if not samples:
        rows = _draw_outlined(np.array(outlines), count, random)
        return rows, _draw_answers(given, rows, random)
    labels = np.concatenate([np.full(len(own), given.classes.index(name), np.uint8) for name, own in samples.items()])
    chosen = random.randint(len(labels), size=count)
    rows = np.concatenate(list(samples.values()))[chosen]
    keeps_label = random.randint(2, size=count) == 1
    return rows, np.where(keeps_label, labels[chosen], _draw_answers(given, rows, random))


def _draw_outlined(outlines: U8, count: int, random: np.random.RandomState) -> U8:
    mean, *axes, spread = outlines[random.randint(len(outlines), size=count)].astype(np.int64).swapaxes(0, 1)
    rows = mean + np.trunc((2 * random.randint(256, size=mean.shape) - 255) * spread / 128)
    for axis in axes:
        rows += (2 * random.randint(2, size=(count, 1)) - 1) * (axis - _ZERO)
    return np.asarray(np.clip(rows, 0, 255), np.uint8)


def _draw_answers(given: Given, rows: U8, random: np.random.RandomState) -> U8:
    """Draw a class for each row, with the probabilities of the starting weights."""
    inputs = rows.T[:, :, None] * np.float32(FEATURE_SCALE) + np.float32(FEATURE_OFFSET)
    parts = np.split(inputs, range(_ROWS_AT_ONCE, len(rows), _ROWS_AT_ONCE), axis=1)
    network = Network(given.network)
    logits = np.concatenate([forward(network, given.weights[:, None], part) for part in parts], axis=1)[..., 0]  # ty: ignore[invalid-argument-type]
    odds: F32 = fmath.exp(logits - logits.max(axis=0))
    limits = random.random_sample(len(rows)) * ordered_sum(odds)
    return np.asarray((np.cumsum(odds, axis=0)[:-1] <= limits).sum(axis=0), np.uint8)
