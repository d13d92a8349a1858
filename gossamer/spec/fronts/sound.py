"""What the front ends for sound share: log-mel bands of 25 ms, every 10 ms (SPEC.md 15.2)."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from gossamer.spec import fmath
from gossamer.spec.fronts import F32, Backbone, FrontEnd, row_sums
from gossamer.spec.fronts.motion import Tables, power_spectrum
from gossamer.spec.fronts.tables import BANDS, FRAME, HOP, POINTS, RATE_HZ, bank, sound_tables, step_weights, taper

_FLOOR: Final = np.float32(0.01)  # of a band's power
_STEPS_MAX: Final = 64  # in a window
_BATCH_FRAMES: Final = 256  # that stay in the processor's cache


@dataclass(frozen=True)
class Sound(FrontEnd):
    """Turn each step of a stream into a row of numbers, and the rows of a window into features."""

    is_sound = True

    @classmethod
    def defaults(cls, given: Mapping[str, object], is_event: bool) -> dict[str, object]:
        return {"channels": 1, "rate_hz": RATE_HZ, "window": 128 * HOP, "step": 8 * HOP}

    @classmethod
    def limits(cls, backbone: Backbone | None) -> Mapping[str, int]:
        return {"channels": 1, "rate_hz": 2**32 - 1, "window": 8 * RATE_HZ, "step": RATE_HZ}

    def problems(self) -> Iterator[tuple[str, str]]:
        if self.rate_hz != RATE_HZ:
            yield "rate_hz", f"{RATE_HZ}; recordings are resampled, and a board must resample its microphone"
        if self.step % HOP:
            yield "step", f"multiples of {HOP}"
        elif self.window % self.step or self.window > _STEPS_MAX * self.step:
            yield "window", f"1 to {_STEPS_MAX} times fleet.front.step, which is {self.step}"

    def tables(self) -> list[F32]:
        return [np.array(table, np.float32) for table in sound_tables(self.window // self.step)]

    def read(self, readings: NDArray[np.int16]) -> tuple[F32, F32]:
        """Treat each window as the start of a stream."""
        features, lively = self.stream(readings[:, :, 0])
        return features[:, 0], lively[:, 0]

    def stream(self, samples: NDArray[np.int16]) -> tuple[F32, F32]:
        """Return the features [n, windows, features] and liveliness [n, windows] of n streams [n, samples]."""
        count, steps = len(samples), samples.shape[1] // self.step
        levels, powers = log_mel(samples[:, : steps * self.step])
        loudness = fmath.sqrt(row_sums(powers.reshape(count, steps, -1)))
        lively = row_sums(self.by_window(loudness) * self._weights())
        return self.features_of(levels.reshape(count, steps, -1, BANDS)), lively

    @abstractmethod
    def features_of(self, levels: F32) -> F32:
        """Return the features [n, windows, features] of the bands' logarithms [n, steps, frames, bands]."""

    def by_window(self, rows: F32) -> F32:
        """Return rows [n, steps, ...] as [n, windows, ..., steps of a window]."""
        return sliding_window_view(rows, self.window // self.step, axis=1)

    def _weights(self) -> F32:
        return np.array(step_weights(self.window // self.step), np.float32)


def log_mel(samples: NDArray[np.int16]) -> tuple[F32, F32]:
    """Return each band's natural logarithm [n, frames, bands] and each frame's power [n, frames] of streams.

    A frame ends after every HOP samples; zeros precede a stream.
    """
    frames = sliding_window_view(np.pad(samples, ((0, 0), (FRAME - HOP, 0))), FRAME, axis=1)[:, ::HOP]
    flat = frames.reshape(-1, FRAME)
    levels, powers = np.empty((len(flat), BANDS), np.float32), np.empty(len(flat), np.float32)
    for at in range(0, len(flat), _BATCH_FRAMES):
        batch = slice(at, at + _BATCH_FRAMES)
        bands = _band_powers(flat[batch])
        levels[batch], powers[batch] = fmath.log(bands + _FLOOR), row_sums(bands)
    return levels.reshape(*frames.shape[:2], BANDS), powers.reshape(frames.shape[:2])


def _band_powers(frames: NDArray[np.int16]) -> F32:
    mean = frames.sum(axis=1, dtype=np.int32).astype(np.float32) / np.float32(FRAME)  # a sum of integers has no order
    windowed = np.zeros((POINTS, len(frames)), np.float32)
    windowed[:FRAME] = (frames.T.astype(np.float32) - mean) * _taper()[:, None]
    power = power_spectrum(windowed, _waves())
    sums = np.zeros((BANDS + 2, len(frames)), np.float32)
    for line, below, falling, rising in zip(power, *_bank(), strict=True):
        sums[int(below)] += falling * line
        sums[int(below) + 1] += rising * line
    return sums[1:-1].T


@cache
def _waves() -> Tables:
    return Tables.of(POINTS)


@cache
def _taper() -> F32:
    return np.array(taper(), np.float32)


@cache
def _bank() -> F32:
    return np.array(bank(), np.float32)
