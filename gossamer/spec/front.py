"""Turn windows of sensor readings into features, many windows at once (SPEC.md 15.2)."""

from __future__ import annotations

from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.spec import fmath
from gossamer.spec.constants import Front
from gossamer.spec.fronts import F32, front_class
from gossamer.spec.fronts.motion import Tables

__all__ = ["F32", "Tables", "features", "to_bytes"]

BYTES_PER_UNIT: Final = 32  # A model's input changes by 1 when the byte of a feature changes by this much.


def features(kind: Front, readings: NDArray[np.int16]) -> tuple[F32, F32]:
    """Return features [n, F] ahead of scaling, and how lively each window is [n]; readings are [n, N, channels]."""
    _, window, channels = readings.shape
    return front_class(kind)(channels, window).read(readings)


def to_bytes(found: F32, mean: F32, gain: F32) -> NDArray[np.uint8]:
    """Scale features as the fleet does: mean and gain [F] are the same numbers on every board."""
    scaled: F32 = fmath.rint(np.clip((found - mean) * gain + np.float32(128), np.float32(0), np.float32(255)))
    return scaled.astype(np.uint8)
