"""Make data sets up, of whole numbers and of arithmetic that is the same to the bit everywhere."""

from __future__ import annotations

import math
from functools import cache
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.dataset import Dataset, frozen
from gossamer.models.scaling import standardized
from gossamer.spec import rng
from gossamer.spec.constants import Stream

_BLOBS, _BLOBS_SAMPLES, _BLOBS_FEATURES = 20, 20_000, 32


@cache
def blobs() -> Dataset:
    """Make enough samples for thousands of nodes: clouds of bytes around 20 centres, two a class, in whole numbers."""
    cells = np.arange(_BLOBS_SAMPLES * _BLOBS_FEATURES).reshape(_BLOBS_SAMPLES, _BLOBS_FEATURES)
    words = rng.draws(0, Stream.PARTITION, 0, 0, cells).astype("<u4")
    noise = (
        words.view(np.uint8).reshape(*cells.shape, 4).sum(axis=2, dtype=np.int64) - 510
    )  # near normal, deviation 148
    centres = 64 + rng.below(rng.draws(0, Stream.PARTITION, 1, 0, cells[:_BLOBS]), 128)
    blob = np.arange(_BLOBS_SAMPLES) % _BLOBS
    return frozen(
        Dataset(
            name="blobs",
            x=np.clip(centres[blob] + noise // 3, 0, 255).astype(np.uint8),
            y=(blob // 2).astype(np.uint8),
            classes=_BLOBS // 2,
            feature_scale=1 / 64,
            feature_offset=-2.0,
            source="synthetic",
            licence="Apache-2.0",
        )
    )


# The digits 0 to 9 as lines of twelve points.
_DIGITS: Final = (
    (5, 6, 6.5, 6.75, 7, 7, 7, 7, 6.75, 6.5, 6, 5),
    (5, 3, 3, 3.4, 3.8, 4.2, 4.6, 5, 5.4, 5.8, 5, 5),
    (5, 6, 6.5, 6.5, 6, 5.25, 4.75, 4, 3.5, 3.5, 4, 5),
    (5, 6, 6.5, 6.5, 6, 5, 5, 6, 6.5, 6.5, 6, 5),
    (5, 4.4, 3.8, 3.2, 2.6, 2.6, 5, 5, 5, 5, 5, 5),
    (5, 3, 3, 3, 3, 5, 6, 6.5, 6.5, 6, 4.5, 5),
    (5, 4, 3.5, 3.25, 3, 3, 3, 3, 3.25, 3.5, 4, 5),
    (5, 7, 7, 6.6, 6.2, 5.8, 5.4, 5, 4.6, 4.2, 5, 5),
    (5, 4, 3.5, 3.5, 4, 5, 5, 4, 3.5, 3.5, 4, 5),
    (5, 4, 3.5, 3.5, 4, 5, 5, 5, 5, 4.7, 4.3, 5),
)
_SAMPLES_1D, _POINTS, _WIDE, _LENGTH = 5000, 12, 72, 40
_PAD_MIN, _PAD_MAX = 36, 60
_SHIFTS = 48
# exp(-k * k / 8) for k = 0 to 8, over their sum with both signs: a bell of deviation 2, written out since no two
# C libraries promise the same last bit.
_BELL: Final = (
    0.199474647864745,
    0.17603575888479037,
    0.12098748976534904,
    0.06475993660472744,
    0.026995957967298846,
    0.00876430436278587,
    0.002215963172596555,
    0.0004363490205067883,
    6.691628957263553e-05,
)


@cache
def mnist_1d() -> Dataset:
    """Draw digits as lines and make them hard to read: MNIST-1D, 40 float32 features, mean 0 and variance 1 in all.

    Published is a recipe with another generator of random numbers; so these are other samples of the same kind.
    Source: Greydanus, Kobak: "Scaling Down Deep Learning with MNIST-1D", ICML 2024, appendix A.
    """
    cells = np.arange(_SAMPLES_1D)
    pad, scale, shift, shear = (rng.draws(0, Stream.PARTITION, 2, part, cells) for part in range(4))
    y = cells % len(_DIGITS)
    x = lines(
        _templates()[y],
        _PAD_MIN + rng.below(pad, _PAD_MAX - _PAD_MIN + 1),
        0.4 * _half(scale) + 1,
        rng.below(shift, _SHIFTS),
        0.25 * _normal(3),
        0.02 * _normal(4),
        0.75 * _half(shear),
    )
    return frozen(
        Dataset(
            name="mnist_1d",
            x=standardized(x.ravel().tolist()).reshape(x.shape),
            y=y.astype(np.uint8),
            classes=len(_DIGITS),
            feature_scale=1.0,
            feature_offset=0.0,
            source="synthetic, following S. Greydanus, D. Kobak: Scaling Down Deep Learning with MNIST-1D, 2024",
            licence="Apache-2.0",
        )
    )


def lines(
    templates: NDArray[np.float64],
    pad: NDArray[np.int64],
    scale: NDArray[np.float64],
    shift: NDArray[np.int64],
    smooth: NDArray[np.float64],
    rough: NDArray[np.float64],
    shear: NDArray[np.float64],
) -> NDArray[np.float64]:
    """Pad templates [n, 12] with zeros, stretch to 72 points, scale, rotate, add noise, shear; return [n, 40].

    `smooth` [n, 72] is smoothed and stands where the padding is; `rough` [n, 72] is added everywhere. Others are [n].
    """
    padded = np.concatenate([templates, np.zeros((len(templates), _PAD_MAX))], axis=1)
    # Whole numbers say which points are of the digit: a product of floats could round to what is none.
    steps = np.arange(_WIDE) * (_POINTS + pad - 1)[:, None]
    left, part = steps // (_WIDE - 1), (steps % (_WIDE - 1)) / (_WIDE - 1)
    wide = _between(padded, left, part) * scale[:, None]
    turned = (np.arange(_WIDE) - shift[:, None]) % _WIDE
    drawn = np.take_along_axis(left < _POINTS, turned, axis=1)
    wide = np.where(drawn, np.take_along_axis(wide, turned, axis=1), _smoothed(smooth)) + rough
    wide = wide - shear[:, None] * (np.arange(_WIDE) / (_WIDE - 1) - 0.5)
    steps = np.arange(_LENGTH) * (_WIDE - 1)
    left, part = steps // (_LENGTH - 1), (steps % (_LENGTH - 1)) / (_LENGTH - 1)
    return _between(wide, np.broadcast_to(left, (len(wide), _LENGTH)), part)


def _between(rows: NDArray[np.float64], left: NDArray[np.int64], part: NDArray[np.float64]) -> NDArray[np.float64]:
    """Interpolate each row between its points `left` and the next ones."""
    right = np.minimum(left + 1, rows.shape[1] - 1)
    a, b = np.take_along_axis(rows, left, axis=1), np.take_along_axis(rows, right, axis=1)
    between: NDArray[np.float64] = a + (b - a) * part
    return between


def _smoothed(noise: NDArray[np.float64]) -> NDArray[np.float64]:
    """Convolve rows with the bell; beyond their ends they are mirrored."""
    reach = len(_BELL) - 1
    wide = np.pad(noise, ((0, 0), (reach, reach)), "symmetric")
    result = _BELL[0] * noise
    for k in range(1, reach + 1):
        count = noise.shape[1]
        result = result + _BELL[k] * (wide[:, reach - k :][:, :count] + wide[:, reach + k :][:, :count])
    return result


def _templates() -> NDArray[np.float64]:
    """Give every digit variance 1, let it begin at 0, and make it six times smaller."""
    rows = [standardized(list(points), np.float64) for points in _DIGITS]
    return np.stack([(row - row[0]) / 6 for row in rows])


def _half(drawn: NDArray[np.uint32]) -> NDArray[np.float64]:
    """Map draws to -0.5 <= x < 0.5."""
    return drawn.astype(np.float64) / 2**32 - 0.5


def _normal(part: int) -> NDArray[np.float64]:
    """Draw near the standard normal distribution, [samples, 72]: twelve bytes less their mean, over their deviation."""
    cells = np.arange(_SAMPLES_1D * _WIDE * 3).reshape(_SAMPLES_1D, _WIDE, 3)
    words = rng.draws(0, Stream.PARTITION, 2, part, cells).astype("<u4")
    sums: NDArray[np.int64] = words.view(np.uint8).sum(axis=2, dtype=np.int64)
    return (sums - 1530) / math.sqrt(65535)
