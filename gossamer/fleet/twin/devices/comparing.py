"""Compare what a driver has delivered with the part of the trace that it came from, and name the usual mistakes.

Each function returns what is wrong, or None. They allow for delay, rounding and resampling, which every driver has.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import permutations
from typing import Final

import numpy as np
from numpy.typing import NDArray

Counts = NDArray[np.int16]
_Reals = NDArray[np.float64]

_READING_TOLERANCE: Final = 0.03
_MATCHING_SHARE: Final = 0.75  # A reading that is measured across a step of the trace matches neither side of it.
_CHANGES_MIN: Final = 12
_CHANGES_SHARE: Final = 0.6
_BAND: Final = (0.02, 0.35)  # These shares of the sample rate are left alone by filters against offsets and aliases.
_LAGS_PER_SAMPLE: Final = 4
_LIKENESS_MIN: Final = 0.9
_GAIN_DB_MAX: Final = 4.5  # A shift by one bit is 6 dB.
_TILES: Final = 12
_PIXEL_ROUNDING: Final = 4.5  # This is half a step of five bits.


def compare_readings(delivered: Counts, trace: Counts, step: float) -> str | None:
    """Check that readings [n, channels] occur in a trace [m, channels], to within the sensor's `step`."""
    if _are_rows_of(delivered, trace):
        return None
    found = delivered.astype(np.float64)
    wanted = trace.astype(np.float64)
    tolerance = 1 + step + _READING_TOLERANCE * np.abs(wanted)

    def matches(readings: _Reals) -> NDArray[np.bool_]:
        is_close = np.ones((len(readings), len(wanted)), np.bool_)
        for channel in range(wanted.shape[1]):  # NumPy is slow to reduce over an axis as short as this one.
            is_close &= np.abs(readings[:, channel, None] - wanted[:, channel]) <= tolerance[:, channel]
        return np.asarray(is_close.any(axis=1))

    if (is_right := matches(found)).mean() >= _MATCHING_SHARE:
        return None
    if not delivered.any():
        return "delivers only zeros"
    for mistake, mended in _mended_readings(delivered, wanted):
        if matches(mended).mean() >= _MATCHING_SHARE:
            return f"delivers readings {mistake}"
    wrong = delivered[is_right.argmin()]
    nearest = trace[np.abs(wanted - wrong).sum(axis=1).argmin()]
    return f"delivers readings such as {wrong.tolist()}, where the nearest in the trace is {nearest.tolist()}"


def _are_rows_of(delivered: Counts, trace: Counts) -> bool:
    """Tell quickly whether all readings occur unchanged, as they do if the trace has the sensor's scale."""
    row = np.dtype((np.void, 2 * trace.shape[1]))
    found, wanted = (np.ascontiguousarray(rows, np.int16).view(row).ravel().tolist() for rows in (delivered, trace))
    return set(found) <= set(wanted)


def _mended_readings(delivered: Counts, wanted: _Reals) -> Iterator[tuple[str, _Reals]]:
    found = delivered.astype(np.float64)
    yield "with their two bytes swapped", delivered.byteswap().astype(np.float64)
    if found.shape[1] <= 3:
        for order in permutations(range(found.shape[1])):
            yield "with their channels in another order", found[:, order]
    if size := np.abs(wanted).mean():
        estimate = np.abs(found).mean() / size
        for factor in np.abs(found).max() / np.abs(wanted).max(), estimate, 2 ** np.round(np.log2(estimate)):
            yield f"that are {factor:.2g} times those of the trace", found / factor


def compare_changes(delivered: Counts, trace: Counts, step: float) -> str | None:
    """Check that consecutive readings change about as often as those of the same time in the trace."""
    found = int(np.count_nonzero((delivered[1:] != delivered[:-1]).any(axis=1)))
    if found >= _CHANGES_SHARE * len(delivered):
        return None
    wanted = int((np.abs(np.diff(trace.astype(np.int32), axis=0)) > 1 + step).any(axis=1).sum())
    wanted = wanted * len(delivered) // max(len(trace), len(delivered))
    if wanted < _CHANGES_MIN or found >= _CHANGES_SHARE * wanted:
        return None
    return f"repeats old readings: {found} of {len(delivered)} are new, but {wanted} in the trace"


def in_band(sound: Counts) -> _Reals:
    """Return the part of a sound [n] that drivers must not change, less the two ends that the filter cannot fill."""
    taps = np.arange(-64, 65)
    low, high = (2 * edge * np.sinc(2 * edge * taps) for edge in _BAND)
    return np.convolve(sound.astype(np.float64), (high - low) * np.hanning(len(taps)), "valid")


def compare_sound(delivered: Counts, trace: Counts) -> str | None:
    """Check that a sound [n] is a part of a longer one [m], at the same level."""
    if np.ptp(delivered) == 0:
        return "delivers silence"
    likeness, gain = _best_match(in_band(delivered), in_band(trace))
    if likeness >= _LIKENESS_MIN:
        if abs(gain_db := 20 * np.log10(gain)) <= _GAIN_DB_MAX:
            return None
        level = f"{abs(gain_db):.0f} dB too {'loud' if gain > 1 else 'quiet'}"
        return f"delivers sound that is {level}, as after a wrong shift or a gain other than the board's"
    if _best_match(in_band(delivered.byteswap()), in_band(trace))[0] >= _LIKENESS_MIN:
        return "delivers samples with their two bytes swapped"
    found, wanted = (np.abs(sound.astype(np.int32)).max() for sound in (delivered, trace))
    return (
        f"delivers distorted sound, with a peak of {found} for the trace's {wanted} and a correlation of {likeness:.2f}"
    )


def _best_match(part: _Reals, whole: _Reals) -> tuple[float, float]:
    """Return the correlation and the gain at the delay that fits best. The sign is ignored, since nobody hears it."""
    whole = np.pad(whole, (0, max(0, len(part) - len(whole))))
    size = 1 << len(whole).bit_length()
    sums = np.concatenate([[0], np.cumsum(whole**2)])
    energies = np.repeat(sums[len(part) :] - sums[: -len(part)], _LAGS_PER_SAMPLE) + len(part)
    spectrum = np.fft.rfft(whole, size) * np.fft.rfft(part, size).conj()
    products = _LAGS_PER_SAMPLE * np.abs(np.fft.irfft(spectrum, _LAGS_PER_SAMPLE * size)[: len(energies)])
    likeness = products / np.sqrt(energies * (np.square(part).sum() + 1))
    best = likeness.argmax()
    return float(likeness[best]), float(products[best] / energies[best])


def compare_picture(delivered: Counts, trace: Counts, slack_pixels: int) -> str | None:
    """Check that two pictures [height, width, colours] show the same, with edges that resizing may have moved."""
    wanted = _tiles(trace)

    def error(picture: Counts) -> float:
        return float(np.sqrt(np.square(_tiles(picture) - wanted).mean()))

    if (difference := error(delivered)) <= _PIXEL_ROUNDING:
        return None
    if not delivered.any():
        return "delivers black pictures"
    mended = {
        "upside down": delivered[::-1],
        "mirrored": delivered[:, ::-1],
        "turned by 180 degrees": delivered[::-1, ::-1],
        "with red and blue swapped": delivered[..., ::-1],
    }
    mistake = min(mended, key=lambda name: error(mended[name]))
    if error(mended[mistake]) < difference / 2:
        return f"delivers pictures {mistake}"
    if difference <= _PIXEL_ROUNDING + error(np.roll(trace, slack_pixels, (0, 1))):
        return None
    return (
        f"delivers pictures that differ by {difference:.0f} of 255, as after a wrong pixel format, byte order or crop"
    )


def _tiles(picture: Counts) -> _Reals:
    """Return the means of a coarse grid, which hardly depend on how a driver resizes."""
    means = picture.astype(np.float64)
    for _ in range(2):
        starts = np.unique(np.arange(_TILES) * len(means) // _TILES)
        means = (np.add.reduceat(means, starts) / np.diff(starts, append=len(means))[:, None, None]).swapaxes(0, 1)
    return means
