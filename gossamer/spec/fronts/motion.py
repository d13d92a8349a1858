"""The front end `motion` (SPEC.md 15.2)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath
from gossamer.spec.constants import FRONT_BANDS
from gossamer.spec.fronts import F32, FrontEnd, remove_mean, row_sums
from gossamer.spec.fronts.tables import waves

_PARTS: Final = 16  # of a window, for `shape`
_UNIT: Final = np.float32(32)  # a ratio of 1; scaling treats a spread below 1 as noise


@dataclass(frozen=True)
class Motion(FrontEnd):
    """Compute the log energy of each channel, and the log power in the bands of its spectrum.

    These features ignore sign and order in time.
    """

    pose: bool = False
    """Add each channel's mean, and the correlation of each pair of channels."""
    shape: bool = False
    """Add each channel's mean in 16 parts of the window. The default is true with `pose` and `labels = "event"`."""

    @classmethod
    def defaults(cls, given: Mapping[str, object], is_event: bool) -> dict[str, object]:
        return {"shape": True} if is_event and given.get("pose") is True else {}

    @property
    def features(self) -> int:
        pose = self.channels * (self.channels + 1) // 2
        return self.channels * (1 + FRONT_BANDS + self.shape * _PARTS) + self.pose * pose

    def problems(self) -> Iterator[tuple[str, str]]:
        return window_problems(self.window)

    def tables(self) -> list[F32]:
        tables = Tables.of(self.window)
        options = [np.array([self.pose, self.shape], np.float32)] if self.pose or self.shape else []
        return [tables.hann, tables.cosine, tables.sine, *options]

    def read(self, readings: NDArray[np.int16]) -> tuple[F32, F32]:
        tables = Tables.of(self.window)
        # In memory, the windows are the last axis. Sums over time and the Fourier transform then need no copies.
        by_channel = np.ascontiguousarray(readings.T[: self.channels]).astype(np.float32)
        channels = [values.T for values in by_channel]
        centred, energies = zip(*map(remove_mean, channels), strict=True)
        lively = row_sums(np.stack(energies, axis=1))
        columns: list[F32] = []
        for values, energy in zip(centred, energies, strict=True):
            columns += [fmath.log(energy + np.float32(1)), *fmath.log(band_powers(values, tables) + np.float32(1)).T]
        if self.pose:
            columns += _pose(channels, centred, energies)
        if self.shape:
            columns += _shape(centred, lively)
            # A shape depends on where the event lies in the window, so a label prefers the window that centres it.
            lively = row_sums(np.stack([row_sums(values * values * tables.hann) for values in centred], axis=1))
        return np.stack(columns, axis=1), lively


@dataclass(frozen=True)
class Tables:
    """Hold what `motion` multiplies with: a window [N], and a wave's cosine and negative sine [N / 2]."""

    hann: F32
    cosine: F32
    sine: F32

    @classmethod
    def of(cls, window: int) -> Tables:
        """Compute the tables for windows of a power of two of readings."""
        return cls(*(np.array(table, np.float32) for table in waves(window)))


def window_problems(window: int) -> Iterator[tuple[str, str]]:
    """Yield the allowed windows, unless this one is a power of two with a spectral line for each band."""
    least = 2 * FRONT_BANDS
    if window < least or window & (window - 1):
        yield "window", ", ".join(str(least << i) for i in range(6))


def power_spectrum(windowed: F32, tables: Tables) -> F32:
    """Return re * re + im * im [N / 2 + 1, n] of the Fourier transform of each column of `windowed` [N, n]."""
    count, columns = windowed.shape
    bits = count.bit_length() - 1
    re = windowed[[int(f"{i:0{bits}b}"[::-1], 2) for i in range(count)]]
    im = np.zeros_like(re)
    for half in (1 << bit for bit in range(bits)):
        c, s = (wave[:: count // 2 // half, None] for wave in (tables.cosine, tables.sine))
        (re_i, re_j), (im_i, im_j) = (
            part.reshape(count // 2 // half, 2, half, columns).swapaxes(0, 1) for part in (re, im)
        )
        x = c * re_j
        x -= s * im_j
        y = c * im_j
        y += s * re_j
        np.subtract(re_i, x, out=re_j)
        np.subtract(im_i, y, out=im_j)
        re_i += x
        im_i += y
    re, im = re[: count // 2 + 1], im[: count // 2 + 1]
    return re * re + im * im


def band_powers(centred: F32, tables: Tables) -> F32:
    """Return the power [n, FRONT_BANDS] in equal bands of the spectrum of each row of `centred` [n, N]."""
    window = centred.shape[1]
    power = power_spectrum(np.ascontiguousarray((centred * tables.hann).T), tables).T
    wide = window // 2 // FRONT_BANDS
    return row_sums(power[:, 1:].reshape(-1, FRONT_BANDS, wide))


def _pose(channels: Sequence[F32], centred: Sequence[F32], energies: Sequence[F32]) -> list[F32]:
    """Return the mean of each channel, then the correlation of each pair."""
    count = np.float32(channels[0].shape[1])
    spreads = [fmath.sqrt(energy + np.float32(1)) for energy in energies]
    return [row_sums(values) / count for values in channels] + [
        row_sums(centred[i] * centred[j]) / count * _UNIT / (spreads[i] * spreads[j])
        for i, j in combinations(range(len(channels)), 2)
    ]


def _shape(centred: Sequence[F32], lively: F32) -> list[F32]:
    """Return the mean of each channel in each part of the window, relative to the spread of all channels."""
    wide = centred[0].shape[1] // _PARTS
    factor = _UNIT / (fmath.sqrt(lively / np.float32(len(centred)) + np.float32(1)) * np.float32(wide))
    sums = (row_sums(values.T.reshape(_PARTS, wide, len(values)).swapaxes(1, 2)) for values in centred)
    return [column for parts in sums for column in parts * factor]
