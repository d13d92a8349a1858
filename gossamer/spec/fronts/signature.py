"""The option `check_view` of the front end `model`: a picture's signature tells whether it resembles a lesson.

SPEC.md 15.2 has the arithmetic, and firmware/fleet/sensing/gs_signature.c the reasons.
"""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.constants import SIGNATURE_SIDE_MIN, Trouble
from gossamer.spec.fronts.light import Pictures, cell_means, colour_means

_I64 = NDArray[np.int64]
_GRID: Final = 4
_CELLS: Final = _GRID * _GRID
_CELL_SIDE: Final = SIGNATURE_SIDE_MIN // _GRID
_MEAN_MIN: Final = 128
_PLAIN: Final = 154
_LIGHT_LIMIT: Final = 128
_VIEW_LIMIT: Final = 205
_LOST_LIMIT: Final = 109
_SAME_LIGHT: Final = 13
_CONTRAST_SLACK: Final = 16


def signatures(pictures: Pictures) -> NDArray[np.uint8]:
    """Return the signatures [n, 34] of pictures [n, height, width, colours]: layout, detail, brightness and tint."""
    blocks = cell_means(pictures, SIGNATURE_SIDE_MIN)
    down = np.abs(np.diff(blocks, axis=1, prepend=blocks[:, :1]))
    across = np.abs(np.diff(blocks, axis=2, prepend=blocks[:, :, :1]))
    means = colour_means(pictures)
    mean = np.maximum(_total(means) // 3, _MEAN_MIN)
    usual_level = _CELL_SIDE**2 * mean
    levels = _by_cell(blocks)

    logs = _log(20 * levels + 3 * usual_level)
    centred = _CELLS * logs - _total(logs)
    layout = 128 + 32 * centred // _root(_total(centred**2) // _CELLS + _PLAIN**2)
    raised = levels + usual_level // 4
    detail = np.minimum(64 + _log(32 * _by_cell(down + across) + raised) - _log(raised), 255)
    brightness = _log(mean) // 2 - 48
    tint = 128 + _log(means[:, :1] + 64) // 2 - _log(means[:, 2:] + 64) // 2
    return np.hstack([layout, detail, brightness, tint]).astype(np.uint8)


def judge(signature: NDArray[np.uint8], taught: NDArray[np.uint8]) -> Trouble | None:
    """Return why a signature [34] matches none of the taught ones [n, 34]; None if it does, or if there are none."""
    apart = taught.astype(np.int64) - signature
    layout, detail, lighting = np.split(apart, [_CELLS, 2 * _CELLS], axis=1)
    distances: NDArray[np.int64] = np.abs(lighting)
    clipped = np.minimum(distances, 16)
    light = _total(clipped * (8, 12)) // 5
    keeps_contrast = 2 * _contrast(signature[None]) + _CONTRAST_SLACK >= _contrast(taught)
    is_uncovered = keeps_contrast & (_length(np.maximum(detail, 0)) < _LOST_LIMIT)
    is_alike = (_length(layout) + light < _LIGHT_LIMIT) & (_length(layout) + _length(detail) < _VIEW_LIMIT)
    if not len(taught) or (is_alike & is_uncovered).any():
        return None
    return Trouble.NEW_LIGHT if is_uncovered.any() and (light >= _SAME_LIGHT).all() else Trouble.BLOCKED


def _contrast(rows: NDArray[np.uint8]) -> _I64:
    return _length(rows[:, :_CELLS].astype(np.int64) - 128)


def _by_cell(blocks: _I64) -> _I64:
    cells = blocks.reshape(len(blocks), _GRID, _CELL_SIDE, _GRID, _CELL_SIDE)
    return np.asarray(np.add.reduce(cells, axis=(2, 4))).reshape(len(blocks), _CELLS)


def _total(rows: _I64) -> _I64:
    return np.asarray(np.add.reduce(rows, axis=1, keepdims=True))


def _length(rows: _I64) -> _I64:
    return _root(_total(rows**2))


def _root(values: _I64) -> _I64:
    return np.sqrt(values.astype(np.float32)).astype(np.int64)


def _log(values: _I64) -> _I64:
    """Return 32 * log2 of positive values, rounded down. Each squaring of the mantissa gives one bit."""
    result = np.frexp(values)[1].astype(np.int64) - 1
    mantissa = (values << 15) >> result
    for _ in range(5):
        mantissa = mantissa * mantissa >> 15
        result = 2 * result + (mantissa >> 16)
        mantissa >>= mantissa >> 16
    return result
