"""The front end `impact` (SPEC.md 15.2)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath
from gossamer.spec.constants import FRONT_BANDS
from gossamer.spec.fronts import F32, FrontEnd, remove_mean, row_sums
from gossamer.spec.fronts.motion import Tables, band_powers, window_problems

_AXES: Final = 3
_PARTS: Final = 8  # The quietest of these parts of a window is taken for the steady noise.
_UNIT: Final = np.float32(32)  # This stands for a ratio of 1, because scaling treats a spread below 1 as noise.
_ONE: Final = np.float32(1)


class Impact(FrontEnd):
    """Describe knocks, taps and slams by 33 features that do not depend on how a three-axis sensor is mounted.

    The channels must be the axes of one sensor, in the same unit.
    """

    @property
    def features(self) -> int:
        return 1 + 2 * FRONT_BANDS

    def problems(self) -> Iterator[tuple[str, str]]:
        yield from window_problems(self.window)
        if self.channels > _AXES:
            yield "channels", f'1 .. {_AXES}, the axes of one sensor; kind = "motion" takes more'

    def tables(self) -> list[F32]:
        tables = Tables.of(self.window)
        return [tables.hann, tables.cosine, tables.sine]

    def read(self, readings: NDArray[np.int16]) -> tuple[F32, F32]:
        tables = Tables.of(self.window)
        part_readings = self.window // _PARTS
        energy = np.zeros(len(readings), np.float32)
        parts = np.zeros((len(readings), _PARTS), np.float32)
        bands = np.zeros((len(readings), FRONT_BANDS), np.float32)
        # Each of these adds squares over the axes, and a rotation does not change the length of a vector.
        for channel in range(self.channels):
            centred, channel_energy = remove_mean(readings[:, :, channel].astype(np.float32))
            energy = energy + channel_energy
            parts = parts + row_sums((centred * centred).reshape(-1, _PARTS, part_readings))
            bands = bands + band_powers(centred, tables)

        # Logarithms alone put a loud slam nearer to a knock than to silence. The shares ignore loudness, and are
        # cumulative so that doors which ring in neighbouring bands look alike. The burst is near 0 for steady noise,
        # whose flat spectrum would otherwise resemble a knock's.
        burst = _UNIT * (energy - parts.min(axis=1) / np.float32(part_readings)) / (energy + _ONE)
        whole = (energy + _ONE) * np.float32(3 * self.window * self.window // 16)
        above = np.zeros(len(readings), np.float32)
        shares = np.empty_like(bands)
        for band in reversed(range(FRONT_BANDS)):
            above = above + bands[:, band]
            shares[:, band] = burst * fmath.sqrt(above / whole)
        return np.column_stack([fmath.log(energy + _ONE), fmath.log(bands + _ONE), shares]), above
