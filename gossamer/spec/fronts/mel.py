"""The front end `mel` (SPEC.md 15.2)."""

from __future__ import annotations

from typing import Final

import numpy as np

from gossamer.spec import fmath
from gossamer.spec.fronts import F32, row_sums
from gossamer.spec.fronts.sound import Sound
from gossamer.spec.fronts.tables import BANDS, HOP

_DECIBELS: Final = np.float32(4.3429448)  # 10 / ln(10)


class Mel(Sound):
    """Compute each mel band's relative mean level, its spread, and its mean change per frame, in decibels."""

    @property
    def features(self) -> int:
        return 3 * BANDS

    def features_of(self, levels: F32) -> F32:
        level = levels * _DECIBELS
        frames = level.reshape(len(level), -1, BANDS)
        change = np.abs(np.diff(frames, axis=1, prepend=frames[:, :1])).reshape(level.shape)
        mean, square, mean_change = (self._mean(values) for values in (level, level * level, change))
        spread = fmath.sqrt(np.maximum(square - mean * mean, np.float32(0)))
        return np.concatenate([mean - (row_sums(mean) / np.float32(BANDS))[..., None], spread, mean_change], axis=2)

    def _mean(self, values: F32) -> F32:
        """Add up values [n, steps, frames, bands] within each step, then over the steps of each window."""
        return row_sums(self.by_window(row_sums(values.swapaxes(2, 3)))) / np.float32(self.window // HOP)
