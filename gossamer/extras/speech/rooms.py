"""Put windows into simulated rooms, with microphones and noise. All of it acts on the bands' powers, which is cheap."""

from __future__ import annotations

import math
from typing import Final

import numpy as np
import torch
from torch import Tensor
from torch.nn.functional import interpolate

from gossamer.extras.speech.network import WINDOW
from gossamer.extras.speech.spectra import band_weights, power_spectra
from gossamer.spec.fronts.tables import BANDS, HOP

_HISS_FRAMES: Final = 20_000
_REVERBERATION_S: Final = torch.linspace(0.15, 0.9, 12)  # until it has fallen by 60 dB
_BAND: Final = torch.arange(BANDS)


def uniform(low: float, high: float, *shape: int) -> Tensor:
    """Draw numbers between two bounds."""
    return low + (high - low) * torch.rand(shape)


def chance(share: float, *shape: int) -> Tensor:
    """Draw booleans of which so many are true."""
    return torch.rand(shape) < share


class Rooms:
    """Draw from torch's global generator. Powers are [n, WINDOW, BANDS]."""

    def __init__(self, far: float = 0) -> None:
        """`far` is the share of the windows that surely get both a strong reverberation and noise."""
        self._far = far
        # How white noise flickers around its mean in each band. Reverberation flickers in the same way.
        hiss = power_spectra((1000 * torch.randn(_HISS_FRAMES * HOP)).numpy().astype(np.int16)) @ band_weights()
        self._hiss = torch.from_numpy(hiss / hiss.mean(axis=0)).unfold(0, WINDOW, 1).transpose(1, 2)
        lag = torch.arange(WINDOW)[:, None] - torch.arange(WINDOW)
        tails = 10 ** (-0.06 * lag.clamp(min=0) / _REVERBERATION_S[:, None, None]) * (lag >= 0)
        tails[:, lag == 0] = 0.5  # the first reflections arrive within the same frame
        self._tails = tails / tails[:, -1:].sum(dim=2, keepdim=True)
        self._ripples = torch.cos(torch.arange(1, 7)[:, None] * torch.linspace(0, math.pi, BANDS))

    def heard(self, commands: Tensor, talk: Tensor, noises: Tensor | None, alone: int) -> Tensor:
        """Return the levels of the commands, the talk, and so many windows of noise alone."""
        speech = torch.cat([commands, talk])
        count = len(speech)
        speech = speech * torch.exp(0.4 * _curve(count, 8))
        far = torch.randperm(count)[: round(self._far * count)] if self._far else torch.arange(0)
        speech = _normalized(self._reverberant(speech, far))
        speech[far] += self._steady(len(far), speech) * _decibels(-32, -17, len(far))
        sounds = self._bursts(2 * alone, speech)
        if noises is not None:
            sounds = torch.cat([_normalized(noises * self._colour(len(noises), 4)), sounds[:alone]])
        voices = speech[len(commands) :]  # a television, or people in the next room
        speech = speech + _some(voices, count, 0.13, -28, -10) + _some(sounds, count, 0.18, -30, -9)
        x = torch.cat([speech, sounds[torch.randperm(len(sounds))[:alone]]])
        x = (x + self._steady(len(x), speech) * _decibels(-60, -14, len(x))) * self._microphone(len(x))
        return torch.log10(x * _decibels(33, 80, len(x)) + 0.01) + 2

    def _reverberant(self, dry: Tensor, far: Tensor) -> Tensor:
        count = len(dry)
        tail = self._tails[torch.randint(len(self._tails), (count,))] @ dry
        modes = torch.exp(torch.randn(count, 1, BANDS) * torch.linspace(0.5, 0.2, BANDS))
        wet = tail * modes * self._colour(count, 2)
        gains = torch.where(chance(0.48, count, 1, 1), _decibels(-13, 4, count), 3e-3)
        gains[far] = _decibels(-4, 6, len(far))
        wet *= gains
        # The two arrive with any phase, so their sum flickers by more than the reverberation alone.
        flicker = self._flicker(count)
        return (dry + wet * flicker + (dry * wet).sqrt() * (self._flicker(count) - flicker)).maximum(0.05 * (dry + wet))

    def _steady(self, count: int, speech: Tensor) -> Tensor:
        """Return noise of power 1, between white and as dull as speech."""
        shape = speech.mean(dim=(0, 1)) ** uniform(0.1, 1.3, count, 1, 1) * self._colour(count, 5)
        return self._flicker(count) * shape / shape.mean(dim=2, keepdim=True)

    def _bursts(self, count: int, speech: Tensor) -> Tensor:
        """Return noise that comes and goes, slowly or quickly."""
        curves = torch.where(chance(0.5, count, 1, 1), _curve(count, 10), _curve(count, 40))
        return _normalized(self._steady(count, speech) * torch.exp(curves * uniform(0.3, 2.5, count, 1, 1)))

    def _microphone(self, count: int) -> Tensor:
        low = chance(0.3, count, 1, 1) * (uniform(0, 5, count, 1, 1) - _BAND).clamp(min=0)
        high = chance(0.25, count, 1, 1) * (_BAND - uniform(27, BANDS, count, 1, 1)).clamp(min=0)
        return self._colour(count, 4) * 10 ** (-0.6 * (low + high))

    def _colour(self, count: int, decibels: float) -> Tensor:
        """Return smooth gains [count, 1, BANDS]."""
        heights = torch.randn(count, 1, len(self._ripples)) / torch.arange(1, len(self._ripples) + 1) ** 0.7
        return 10 ** (decibels / 10 * heights @ self._ripples)

    def _flicker(self, count: int) -> Tensor:
        return self._hiss[torch.randint(len(self._hiss), (count,))]


def _decibels(low: float, high: float, count: int) -> Tensor:
    return 10 ** (uniform(low, high, count, 1, 1) / 10)


def _curve(count: int, points: int) -> Tensor:
    """Return lines [count, WINDOW, 1] through normally distributed points."""
    return interpolate(torch.randn(count, 1, points), WINDOW, mode="linear").transpose(1, 2)


def _normalized(powers: Tensor) -> Tensor:
    """Give the loudest 300 ms of each window a mean power of 1."""
    return powers / (powers.mean(dim=2).topk(30).values.mean(dim=1)[:, None, None] + 1e-9)


def _some(sounds: Tensor, count: int, share: float, low: float, high: float) -> Tensor:
    """Return one of the sounds, so many decibels loud, for a share of `count` windows, and silence for the others."""
    return sounds[torch.randint(len(sounds), (count,))] * (chance(share, count, 1, 1) * _decibels(low, high, count))
