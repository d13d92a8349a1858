"""The front end `rows` (SPEC.md 15.2)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.fronts import F32, Backbone, FrontEnd

ROW_FEATURES_MAX: Final = 1024


class Rows(FrontEnd):
    """Take the floats that the application has computed. A fleet file selects it with `fleet.features`."""

    @classmethod
    def limits(cls, backbone: Backbone | None) -> Mapping[str, int]:
        return {**super().limits(backbone), "channels": 2 * ROW_FEATURES_MAX, "window": 1}

    @property
    def features(self) -> int:
        return self.channels // 2

    def read(self, readings: NDArray[np.int16]) -> tuple[F32, F32]:
        return np.ascontiguousarray(readings[:, 0], "<i2").view("<f4"), np.zeros(len(readings), np.float32)


def row_readings(rows: F32) -> NDArray[np.int16]:
    """Return rows [n, features] as a trace holds them, without rounding: each float fills two channels."""
    return np.ascontiguousarray(rows, "<f4").view("<i2")
