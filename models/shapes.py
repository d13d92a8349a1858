"""Generate a data set for object detection, in whole numbers, so that every machine makes the same bytes."""

from __future__ import annotations

from functools import cache
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.dataset import Dataset, frozen
from gossamer.models.objects import Objects
from gossamer.spec import rng
from gossamer.spec.constants import Stream

_NAMES: Final = ("disc", "ring", "cross")
_IMAGES, _SIDE, _TRIES = 2000, 48, 4
_RADIUS_MIN, _RADIUS_MAX = 4, 6


@cache
def shapes() -> Dataset:
    """Draw up to four discs, rings and crosses of different size and brightness on each noisy, unevenly lit image."""
    y, x = np.mgrid[:_SIDE, :_SIDE]
    light, down, across = (_below(number, limit, (_IMAGES, 1, 1)) for number, limit in enumerate((40, 33, 33)))
    noise = _below(3, 1 << 24, (_IMAGES, _SIDE, _SIDE // 4, 1)) >> np.arange(0, 24, 6) & 31  # four pixels a draw
    pixels = 32 + light + ((down - 16) * y + (across - 16) * x) // _SIDE + noise.reshape(_IMAGES, _SIDE, _SIDE)

    each = (_TRIES, _IMAGES)
    row, column = (_RADIUS_MIN + _below(number, _SIDE - 2 * _RADIUS_MIN, each) for number in (4, 5))
    radius = _RADIUS_MIN + _below(6, _RADIUS_MAX - _RADIUS_MIN + 1, each)
    label, brightness, drawn = _below(7, len(_NAMES), each), 60 + _below(8, 60, each), _below(9, 4, each) > 0
    for one in range(_TRIES):
        in_rows, in_columns = np.abs(row[:one] - row[one]), np.abs(column[:one] - column[one])
        apart = np.maximum(in_rows, in_columns)
        drawn[one] &= ~(drawn[:one] & (apart <= radius[:one] + radius[one] + 1)).any(axis=0)  # they would touch
        own = [values[one, drawn[one], None, None] for values in (row, column, radius, label, brightness)]
        pixels[drawn[one]] += own[4] * _covered(np.abs(y[:, :1] - own[0]), np.abs(x[:1] - own[1]), own[2], own[3])

    edges = np.stack([column - radius, row - radius, column + radius + 1, row + radius + 1], axis=-1)
    boxes = np.clip(edges[drawn], 0, _SIDE) / _SIDE
    return frozen(
        Dataset(
            name="shapes",
            x=pixels.astype(np.uint8).reshape(_IMAGES, -1),
            y=np.zeros(_IMAGES, np.uint8),
            classes=0,
            feature_scale=1 / 255,
            feature_offset=0.0,
            source="synthetic",
            licence="Apache-2.0",
            objects=Objects(np.nonzero(drawn)[1], label[drawn], boxes, _NAMES, (_SIDE, _SIDE, 1)),
        )
    )


def _below(number: int, limit: int, shape: tuple[int, ...]) -> NDArray[np.int64]:
    """Draw whole numbers below a limit, from the stream of that number."""
    draws = rng.draws(0, Stream.PARTITION, number, 1, np.arange(np.prod(shape)).reshape(shape))
    return np.asarray(rng.below(draws, limit), np.int64)


def _covered(
    down: NDArray[np.int64], across: NDArray[np.int64], radius: NDArray[np.int64], label: NDArray[np.int64]
) -> NDArray[np.bool_]:
    """Tell which pixels, at these distances from a shape's centre, belong to it."""
    squared = down * down + across * across
    disc = squared <= radius * (radius + 1)
    ring = disc & (squared > (radius - 2) * (radius - 1))
    cross = (np.minimum(down, across) <= 1) & (np.maximum(down, across) <= radius)
    return np.where(label == 0, disc, np.where(label == 1, ring, cross))
