"""Pictures in any light: the option `low_light` of the front end `model` (SPEC.md 15.2).

All functions take pictures [n, height, width, colours] with values from 0 to 255, and compute in integers.
"""

from __future__ import annotations

from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

Pictures = NDArray[np.integer[Any]]
_UNIT: Final = 16  # means are in sixteenths of a pixel's step
_GRID, _LIT_CELLS = 8, 4
_BLACK, _COVERED, _FAINT, _MEAN_MIN, _MIDDLE = (steps * _UNIT for steps in (12, 24, 4, 8, 128))
# Of each copy: the factors of the light and of the noise in 256ths, the direction of the shift, and whether it is grey.
_COPIES: Final = ((128, 5, 1, False), (64, 7, -1, True))


def is_dark(pictures: Pictures) -> NDArray[np.bool_]:
    """Tell for each picture whether it shows nothing: it is black, or dim and featureless."""
    cells = cell_means(pictures, _GRID)
    step = np.maximum(*(np.abs(np.diff(cells, axis=axis)).max(axis=(1, 2)) for axis in (1, 2)))
    _, green, blue = colour_means(pictures).T
    is_covered = (green + blue < 2 * _COVERED) & (step < _FAINT + cells.max(axis=(1, 2)) // 8)
    return np.asarray((np.count_nonzero(cells >= _BLACK, axis=(1, 2)) < _LIT_CELLS) | is_covered)


def darken(pictures: Pictures, copy: int) -> NDArray[np.uint8]:
    """Return copy 0 or 1 of each picture: shifted and noisy, at half the light or in grey at a quarter."""
    (light, noise, down, is_grey), (_, height, width, colours) = _COPIES[copy], pictures.shape
    rows = np.clip(np.arange(height) + down * (height // 16), 0, height - 1)
    columns = np.clip(np.arange(width) - down * (width // 16), 0, width - 1)
    values = pictures[:, rows][:, :, columns].astype(np.int32)
    if is_grey and colours == 3:
        values[:] = (77 * values[..., :1] + 150 * values[..., 1:2] + 29 * values[..., 2:]) // 256
    first = np.add.reduce(colour_means(pictures), axis=1) << 18
    index = (first[:, None] + np.arange(height * width)).astype(np.uint32).reshape(-1, height, width, 1)
    return np.asarray(np.clip(values * light + noise * _noise(index) + 128, 0, 65535) // 256, np.uint8)


def level(pictures: Pictures) -> NDArray[np.uint8]:
    """Return the pictures with their mean brightness in the middle of the range, and without a slight tint."""
    means = colour_means(pictures)
    overall = np.add.reduce(means, axis=1, keepdims=True) // 3
    gains = 256 * _MIDDLE // np.maximum(np.clip(means, 4 * overall // 5, 5 * overall // 4), _MEAN_MIN)
    own = gains[:, None, None, : pictures.shape[3]].astype(np.int32)
    return np.asarray(np.minimum((pictures * own + 128) // 256, 255), np.uint8)


def cell_means(pictures: Pictures, grid: int) -> NDArray[np.int64]:
    """Return the mean of all bytes of each cell [n, grid, grid], in sixteenths of a step."""
    _, height, width, colours = pictures.shape
    rows, columns = (np.arange(grid + 1) * side // grid for side in (height, width))
    sums = np.add.reduceat(np.add.reduce(pictures, axis=3, dtype=np.int64), rows[:-1], axis=1)
    sums = np.add.reduceat(sums, columns[:-1], axis=2)
    return np.asarray(_UNIT * sums // (colours * np.outer(np.diff(rows), np.diff(columns))))


def colour_means(pictures: Pictures) -> NDArray[np.int64]:
    """Return the mean of each colour [n, 3]. A grey picture has three equal ones."""
    count, height, width, _ = pictures.shape
    sums = np.add.reduce(pictures, axis=(1, 2), dtype=np.int64)
    return np.broadcast_to(_UNIT * sums // (height * width), (count, 3))


def _noise(index: NDArray[np.uint32]) -> NDArray[np.int32]:
    mixed: NDArray[np.integer[Any]] = index * np.uint32(0x9E3779B1)
    mixed = (mixed ^ mixed >> 15) * np.uint32(0x85EBCA77)
    return np.asarray((mixed >> 24) + (mixed >> 16 & 255), np.int32) - 255
