"""What the front ends for sound share: log-mel bands of 25 ms, every 10 ms (SPEC.md 15.2)."""

from __future__ import annotations

import math
from abc import abstractmethod
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from gossamer.spec import fmath
from gossamer.spec._fronts import F32, Backbone, FrontEnd, row_sums
from gossamer.spec._fronts.motion import Tables, power_spectrum

RATE_HZ, FRAME, HOP, BANDS = 8000, 200, 80, 32  # a frame has FRAME samples and begins HOP after the previous one
_POINTS: Final = 256  # of the Fourier transform
_LOW_HZ, _HIGH_HZ = 60, 3800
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
            yield "rate_hz", str(RATE_HZ)
        if self.step % HOP:
            yield "step", f"multiples of {HOP}"
        elif self.window % self.step or self.window > _STEPS_MAX * self.step:
            yield "window", f"1 to {_STEPS_MAX} times fleet.front.step, which is {self.step}"

    def tables(self) -> list[F32]:
        waves = _waves()
        return [_taper(), waves.cosine, waves.sine, *_bank(), self._weights()]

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
        """Weight the steps of a window, so that it is liveliest with a sound in its middle."""
        steps = self.window // self.step
        return np.array([math.sin(math.pi * (i + 0.5) / steps) ** 2 for i in range(steps)], np.float32)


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
    windowed = np.zeros((_POINTS, len(frames)), np.float32)
    windowed[:FRAME] = (frames.T.astype(np.float32) - mean) * _taper()[:, None]
    power = power_spectrum(windowed, _waves())
    sums = np.zeros((BANDS + 2, len(frames)), np.float32)
    for line, below, falling, rising in zip(power, *_bank(), strict=True):
        sums[int(below)] += falling * line
        sums[int(below) + 1] += rising * line
    return sums[1:-1].T


@cache
def _waves() -> Tables:
    return Tables.of(_POINTS)


@cache
def _taper() -> F32:
    """Return twice a Hann window: a frame of 200 samples then has the power of one of 400 at 16 kHz."""
    return np.array([1 - math.cos(2 * math.pi * i / FRAME) for i in range(FRAME)], np.float32)


@cache
def _bank() -> tuple[F32, F32, F32]:
    """Return, per spectral line, the last edge below it and its weights in the triangles on that edge and the next.

    The triangles have equal areas and are evenly spaced on Slaney's mel scale: linear up to 1 kHz, then logarithmic.
    """
    per_mel = math.log(6.4) / 27
    low, high = _LOW_HZ * 15 / 1000, 15 + math.log(_HIGH_HZ / 1000) / per_mel
    mels = [low + (high - low) * i / (BANDS + 1) for i in range(BANDS + 2)]
    edges = [mel * 1000 / 15 if mel < 15 else 1000 * math.exp((mel - 15) * per_mel) for mel in mels]
    heights = [0, *(2 / (edges[i + 2] - edges[i]) for i in range(BANDS)), 0]
    table = np.zeros((3, _POINTS // 2 + 1), np.float32)
    for line in range(table.shape[1]):
        hz = line * RATE_HZ / _POINTS
        if edges[0] <= hz < edges[-1]:
            below = max(i for i, edge in enumerate(edges) if edge <= hz)
            share = (hz - edges[below]) / (edges[below + 1] - edges[below])
            table[:, line] = below, (1 - share) * heights[below], share * heights[below + 1]
    return table[0], table[1], table[2]
