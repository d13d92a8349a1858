"""Compute the constant tables of the front ends (SPEC.md 15.2), which are rounded to float32 when they are stored.

The ESPHome component loads this file where numpy is not installed, so it imports only the standard library.
"""

from __future__ import annotations

import math
from typing import Final

RATE_HZ, FRAME, HOP, BANDS = 8000, 200, 80, 32  # a frame has FRAME samples and begins HOP after the previous one
POINTS: Final = 256  # of a frame's Fourier transform
POOLED_MAX: Final = 7  # outputs of a speech model that `words` averages; also the number for a model that names none
LEVELS_GAIN: Final = 12.0  # of `levels`: a byte holds the logarithm of any reading, in steps of 9 %
_NARROW_HZ: Final = 6.25
_NARROW_BANDS: Final = 16
_WIDE_BANDS: Final = 8
_HALF_DECIBELS: Final = 8.685889638065035  # This is 20 / ln(10).
_LOW_HZ, _HIGH_HZ = 60, 3800
# In decibels, from spoken digits and ESC-10: the mean level of the lowest and highest band; mean and gain of a spread
# and of a change; the gain of a level.
_MEL_LEVELS, _MEL_SPREAD, _MEL_CHANGE, _MEL_LEVEL_GAIN = (6.0, -4.0), (14.0, 5.0), (3.5, 30.0), 6.0


def waves(window: int) -> tuple[list[float], list[float], list[float]]:
    """Return a Hann window [N], and a wave's cosine and negative sine [N / 2]."""
    turns = [2 * math.pi * i / window for i in range(window)]
    return (
        [0.5 - 0.5 * math.cos(turn) for turn in turns],
        [math.cos(turn) for turn in turns[: window // 2]],
        [-math.sin(turn) for turn in turns[: window // 2]],
    )


def vibration_edges(window: int, rate_hz: int) -> list[int]:
    """Return the last spectral line of each band of `vibration`.

    Sixteen bands of about 6 Hz resolve the rotation and its harmonics. Eight wider ones cover any lines above them.
    """
    lines = window // 2
    width = max(2, round(_NARROW_HZ * window / rate_hz))
    if 2 * _NARROW_BANDS * width > lines:
        return [band * lines // _NARROW_BANDS for band in range(1, _NARROW_BANDS + 1)]
    narrow = [band * width for band in range(1, _NARROW_BANDS + 1)]
    return narrow + [
        round(narrow[-1] * (lines / narrow[-1]) ** (band / _WIDE_BANDS)) for band in range(1, _WIDE_BANDS + 1)
    ]


def vibration_scaling(channels: int, bands: int) -> list[tuple[float, float]]:
    """Return the mean and gain of each feature of `vibration`. They turn logarithms into half decibels."""
    decibels = (128 / _HALF_DECIBELS, _HALF_DECIBELS)
    return [decibels] * (channels * (1 + bands)) + [(0.0, 1.0)] * channels + [decibels]


def taper() -> list[float]:
    """Return twice a Hann window: a frame of 200 samples then has the power of one of 400 at 16 kHz."""
    return [1 - math.cos(2 * math.pi * i / FRAME) for i in range(FRAME)]


def bank() -> tuple[list[float], list[float], list[float]]:
    """Return, per spectral line, the last edge below it and its weights in the triangles on that edge and the next.

    The triangles have equal areas and are evenly spaced on Slaney's mel scale: linear up to 1 kHz, then logarithmic.
    """
    per_mel = math.log(6.4) / 27
    low, high = _LOW_HZ * 15 / 1000, 15 + math.log(_HIGH_HZ / 1000) / per_mel
    mels = [low + (high - low) * i / (BANDS + 1) for i in range(BANDS + 2)]
    edges = [mel * 1000 / 15 if mel < 15 else 1000 * math.exp((mel - 15) * per_mel) for mel in mels]
    heights = [0, *(2 / (edges[i + 2] - edges[i]) for i in range(BANDS)), 0]
    belows, falling, rising = ([0.0] * (POINTS // 2 + 1) for _ in range(3))
    for line in range(len(belows)):
        hz = line * RATE_HZ / POINTS
        if edges[0] <= hz < edges[-1]:
            below = max(i for i, edge in enumerate(edges) if edge <= hz)
            share = (hz - edges[below]) / (edges[below + 1] - edges[below])
            belows[line], falling[line], rising[line] = below, (1 - share) * heights[below], share * heights[below + 1]
    return belows, falling, rising


def step_weights(steps: int) -> list[float]:
    """Weight the steps of a window, so that it is liveliest with a sound in its middle."""
    return [math.sin(math.pi * (i + 0.5) / steps) ** 2 for i in range(steps)]


def sound_tables(steps: int) -> list[list[float]]:
    """Return the tables of a front end for sound whose windows have so many steps."""
    return [taper(), *waves(POINTS)[1:], *bank(), step_weights(steps)]


def log_mel_quantization(scale: float, zero_point: int) -> list[float]:
    """Return the factor and offset that turn a natural logarithm into the input of a speech embedding."""
    return [1 / (math.log(10) * scale), 2 / scale + zero_point]


def words_options(has_mel: bool, pooled: int) -> list[float]:
    """Return the floats that end the tables of `words`. Options at their first values are left out."""
    if pooled != POOLED_MAX:
        return [has_mel, pooled]
    return [1] if has_mel else []


def features_crc(backbone_crc: int) -> int:
    """Return the CRC of the model that defines what a backbone's features mean (SPEC.md 15.1).

    english_3 was trained to keep the features of english_2, so that stored examples serve both.
    """
    english_2, english_3 = 0xEDF689E3, 0x57CB6615
    return english_2 if backbone_crc == english_3 else backbone_crc


def mel_scaling() -> list[tuple[float, float]]:
    """Return a mean and a gain for each feature of `mel` that suit any sound. Stored examples depend on them."""
    low, high = _MEL_LEVELS
    levels = [(low + (high - low) * band / (BANDS - 1), _MEL_LEVEL_GAIN) for band in range(BANDS)]
    return [*levels, *[_MEL_SPREAD] * BANDS, *[_MEL_CHANGE] * BANDS]
