"""The front end `levels` (SPEC.md 15.2)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath
from gossamer.spec.fronts import F32, FrontEnd
from gossamer.spec.fronts.tables import LEVELS_GAIN


class Levels(FrontEnd):
    """Take the logarithm of each channel's mean over the window and over its later half, for a slow sensor.

    By default, it has one channel, one reading per second, a window of 120 and a step of 2.
    """

    is_slow = True

    @classmethod
    def defaults(cls, given: Mapping[str, object], is_event: bool) -> dict[str, object]:
        return {"channels": 1, "rate_hz": 1, "window": 120, "step": 2}

    @property
    def features(self) -> int:
        return 2 * self.channels

    def problems(self) -> Iterator[tuple[str, str]]:
        if self.window < 2:
            yield "window", "2 or more"

    def scaling(self) -> F32:
        return np.outer(np.array([0, LEVELS_GAIN], np.float32), np.ones(self.features, np.float32))

    def read(self, readings: NDArray[np.int16]) -> tuple[F32, F32]:
        counts = self.window // 2, self.window
        sums = np.stack([readings[:, -count:].sum(axis=1, dtype=np.int32) for count in counts], axis=2)
        levels = fmath.log(np.abs(sums).astype(np.float32) / np.array(counts, np.float32) + np.float32(1))
        signed: F32 = np.where(sums < 0, -levels, levels).reshape(len(readings), self.features)
        return signed, np.zeros(len(readings), np.float32)
