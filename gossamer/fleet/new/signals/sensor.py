"""Describe the sensor behind some recordings, and make up what it reads at rest."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, Self

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files import F64, Recording, spread_of

_PEAK_COUNTS: Final = 16384  # This leaves room for readings of twice the recorded size; gs_sketch_signal.c knows it.
_STEADY_RATIO: Final = 1.8  # between the large and the small magnitudes of the recordings' means
_OFFSET_MIN: Final = 0.4  # A smaller mean, relative to the readings, is what remains of a movement around zero.
_NOISE: Final = (0.001, 0.1)  # relative to a channel's spread
_BIAS: Final = 0.05
_TILT_RAD: Final = 0.12  # the standard deviation about each axis


@dataclass(frozen=True, eq=False)
class Sensor:
    """The statistics of each channel. The vector of the `steady` channels has a constant `magnitude`, like gravity."""

    counts_per_unit: F64
    centre: F64
    spread: F64
    steady: list[int]
    magnitude: float

    @classmethod
    def of(cls, recordings: Sequence[Recording]) -> Self:
        """Measure the recordings."""
        readings = np.concatenate([recording.readings for recording in recordings])
        steady, magnitude = _steady_channels(recordings)
        peak = np.quantile(np.abs(readings), 0.999, axis=0)
        if len(steady) == 3:
            peak[steady] = max(magnitude, peak[steady].max())
        # With powers of two, a board's float32 products are exact.
        factors = 2 ** np.floor(np.log2(_PEAK_COUNTS / np.where(peak > 0, peak, 1)))
        spread = np.where(np.ptp(readings, axis=0) > 0, spread_of(recordings), 0)
        return cls(factors, np.median(readings, axis=0), spread, steady, magnitude)

    def counts(self, readings: F64) -> NDArray[np.int16]:
        """Convert readings as the Arduino library does."""
        counts: NDArray[np.int16] = np.rint(readings * self.counts_per_unit).clip(-32768, 32767).astype(np.int16)
        return counts

    def tilted(self, readings: F64, rng: np.random.Generator) -> F64:
        """Return what sensors of three axes would have read if they had been held a little differently."""
        from scipy.spatial.transform import Rotation  # This import is slow.

        if len(self.steady) != 3 or readings.shape[1] % 3:
            return readings
        rotation = Rotation.from_rotvec(rng.normal(0, _TILT_RAD, 3)).as_matrix()
        rotated: F64 = (readings.reshape(-1, 3) @ rotation).reshape(readings.shape)
        return rotated

    def any_pose(self, rng: np.random.Generator) -> F64:
        """Return a reading at rest, in a random orientation."""
        pose = self.centre + _BIAS * self.spread * rng.standard_normal(len(self.spread))
        if len(self.steady) == 3:
            direction = rng.normal(size=3)
            pose[self.steady] = self.magnitude * direction / np.linalg.norm(direction)
        return pose

    def pose_near(self, readings: F64) -> F64:
        """Return a reading at rest, in the orientation of some readings."""
        pose = self.centre.copy()
        pose[self.steady] = channel_medians(readings)[self.steady]
        return pose

    def rest(self, pose: F64, count: int, rng: np.random.Generator) -> F64:
        """Return readings around a pose, with white noise and a slow tremor of random strengths."""
        channels = len(pose)
        low, high = np.log(_NOISE)
        white, tremor = np.exp(rng.uniform(low, high, size=(2, 1)) + rng.normal(0, 0.4, (2, channels)))
        knots = rng.normal(size=(channels, count // int(rng.integers(4, 32)) + 2))
        before, after, share = _grid(knots.shape[1], count)
        lower = knots.take(before, axis=1)
        slow = (knots.take(after, axis=1) - lower) * share + lower
        noise = np.ascontiguousarray(rng.standard_normal((count, channels)).T)  # NumPy is faster along the long axis.
        readings: F64 = pose[:, None] + self.spread[:, None] * (white[:, None] * noise + tremor[:, None] * slow)
        return np.ascontiguousarray(readings.T)


@lru_cache(maxsize=1024)
def _grid(knots: int, count: int) -> tuple[NDArray[np.intp], NDArray[np.intp], F64]:
    """Return the knots before and after each of `count` evenly spaced points, and its distance from the former."""
    times = np.linspace(0, knots - 1, count)
    before = times.astype(np.intp)
    return before, np.minimum(before + 1, knots - 1), times - before


def channel_medians(readings: F64) -> F64:
    """Return each channel's median. For one gesture's few readings, this is several times faster than `np.median`."""
    ordered = np.sort(readings, axis=0)
    medians: F64 = (ordered[(len(ordered) - 1) // 2] + ordered[len(ordered) // 2]) / 2
    return medians


def eased(rest: F64, start: F64, count: int) -> F64:
    """Return readings of rest that begin at `start`, and settle within `count` readings."""
    weights = np.clip(1 - np.arange(1, len(rest) + 1) / (count + 1), 0, 1)[:, None]
    readings: F64 = rest + weights * (start - rest[0])
    return readings


def _steady_channels(recordings: Sequence[Recording]) -> tuple[list[int], float]:
    """Return the first three axes whose mean has one magnitude in all recordings, or else all channels, or none."""
    means = np.array([recording.readings.mean(axis=0) for recording in recordings])
    squares = np.array([np.square(recording.readings).mean(axis=0) for recording in recordings])
    channels = list(range(means.shape[1]))
    for group in *(channels[first : first + 3] for first in channels[:-2:3]), channels:
        low, magnitude, high = np.quantile(np.linalg.norm(means[:, group], axis=1), (0.15, 0.5, 0.85))
        size = np.sqrt(np.median(squares[:, group].sum(axis=1)))
        if high < _STEADY_RATIO * low and magnitude > _OFFSET_MIN * size:
            return group, float(magnitude)
    return [], 0.0
