"""The front end `vibration` (SPEC.md 15.2)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import pairwise
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath
from gossamer.spec.fronts import F32, FrontEnd, remove_mean, row_sums
from gossamer.spec.fronts.motion import Tables, power_spectrum, window_problems
from gossamer.spec.fronts.tables import vibration_edges, vibration_scaling

_BOOST: Final = np.float32(64)  # It keeps the noise of a coarse sensor well above the 1 that is added to each power.
_UNIT: Final = np.float32(64)  # The length of the direction, if the readings are gravity alone.


class Vibration(FrontEnd):
    """Compute each channel's level and bands in fixed steps of half a decibel, and the direction of gravity.

    By default, it has three channels at 1000 Hz, a window and a step of 512, and `mean_of = 8`.
    """

    @classmethod
    def defaults(cls, given: Mapping[str, object], is_event: bool) -> dict[str, object]:
        rate_hz = given.get("rate_hz", 1000)
        usual = 128 if isinstance(rate_hz, int) and rate_hz <= 250 else 512
        window = given.get("window", usual)
        return {"channels": 3, "rate_hz": 1000, "window": usual, "step": window, "mean_of": 8}

    @property
    def edges(self) -> list[int]:
        """Return the last spectral line of each band."""
        return vibration_edges(self.window, self.rate_hz)

    @property
    def features(self) -> int:
        return self.channels * (2 + len(self.edges)) + 1

    def problems(self) -> Iterator[tuple[str, str]]:
        return window_problems(self.window)

    def tables(self) -> list[F32]:
        tables = Tables.of(self.window)
        return [tables.hann, tables.cosine, tables.sine, np.array(self.edges, np.float32)]

    def scaling(self) -> F32:
        return np.array(vibration_scaling(self.channels, len(self.edges)), np.float32).T.copy()

    def read(self, readings: NDArray[np.int16]) -> tuple[F32, F32]:
        tables = Tables.of(self.window)
        per_line = np.float32(3 * self.window * self.window // 16)
        lively = np.zeros(len(readings), np.float32)
        steady = np.zeros(len(readings), np.float32)
        means: list[F32] = []
        columns: list[F32] = []
        for channel in range(self.channels):
            values = readings[:, :, channel].astype(np.float32)
            means.append(row_sums(values) / np.float32(self.window))
            steady = steady + means[-1] * means[-1]
            centred, energy = remove_mean(values)
            lively = lively + energy
            power = power_spectrum(np.ascontiguousarray((centred * tables.hann).T), tables).T
            columns.append(_level(energy))
            for below, last in pairwise([0, *self.edges]):
                columns.append(_level(row_sums(power[:, below + 1 : last + 1]) / (np.float32(last - below) * per_line)))
        factor = _UNIT / fmath.sqrt(steady + lively + np.float32(1))
        columns += [mean * factor for mean in means]
        return np.stack([*columns, _level(steady + lively)], axis=1), lively


def _level(power: F32) -> F32:
    level: F32 = fmath.log(power * _BOOST + np.float32(1))
    return level
