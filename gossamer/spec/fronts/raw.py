"""The front end `raw` (SPEC.md 15.2)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.fronts import F32, Backbone, FrontEnd, remove_mean

_CHANNELS_MAX: Final = 1024  # A reading may be a whole row of a table.


class Raw(FrontEnd):
    """Use the readings themselves as features, channel by channel."""

    @classmethod
    def limits(cls, backbone: Backbone | None) -> Mapping[str, int]:
        return {**super().limits(backbone), "channels": _CHANNELS_MAX}

    @property
    def features(self) -> int:
        return self.channels * self.window

    def read(self, readings: NDArray[np.int16]) -> tuple[F32, F32]:
        channels = [readings[:, :, channel].astype(np.float32) for channel in range(self.channels)]
        lively = np.zeros(len(readings), np.float32)
        for values in channels:
            lively = lively + remove_mean(values)[1]
        return np.concatenate(channels, axis=1), lively
