"""Say phonemes in a simple synthetic voice, so that typed commands can be tried without any recording."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gossamer.spec.fronts.tables import RATE_HZ

Audio = NDArray[np.float64]
_FRAME: Final = 128  # samples; frames overlap by half
_HOP_MS: Final = 1000 * _FRAME // 2 // RATE_HZ
_BANDWIDTHS_HZ: Final = (80, 110, 160, 250)
_FOURTH_HZ: Final = 3400
_GLIDE_FRAMES: Final = 7


class _Part(NamedTuple):
    """A stretch of steady sound: the vocal tract's resonances, and the strength of each source."""

    ms: float
    first_hz: float
    second_hz: float
    third_hz: float
    voice: float = 0
    breath: float = 0  # noise that passes the resonances
    hiss: float = 0  # noise around `hiss_hz`
    hiss_hz: float = 3000
    muffled: float = 0  # 1 for a closed mouth, which passes little above the first resonance


# Milliseconds, and the three resonances of an adult man in Hz. A diphthong moves from one set to another.
_VOWELS: Final = {
    "IY": (120, [(290, 2250, 2950)]),
    "IH": (90, [(410, 1900, 2570)]),
    "EH": (110, [(570, 1750, 2480)]),
    "AE": (160, [(690, 1680, 2420)]),
    "AA": (160, [(730, 1150, 2500)]),
    "AO": (160, [(620, 920, 2500)]),
    "UH": (90, [(450, 1100, 2350)]),
    "UW": (140, [(320, 1100, 2250)]),
    "AH": (70, [(570, 1300, 2500)]),
    "ER": (130, [(470, 1320, 1650)]),
    "EY": (160, [(490, 1850, 2520), (330, 2200, 2700)]),
    "AY": (190, [(730, 1250, 2500), (430, 1950, 2550)]),
    "OY": (210, [(540, 880, 2450), (400, 1850, 2500)]),
    "AW": (200, [(730, 1400, 2480), (470, 980, 2400)]),
    "OW": (160, [(550, 1080, 2400), (420, 880, 2350)]),
}
_GLIDES: Final = {"W": (300, 650, 2200), "Y": (270, 2150, 3000), "R": (350, 1080, 1450), "L": (370, 1000, 2800)}
# The resonances at each place of articulation, and the centre of its noise.
_LIPS, _GUMS, _PALATE, _VELUM = (250, 950, 2200), (250, 1700, 2650), (280, 1850, 2700), (250, 1950, 2400)
_NASALS: Final = {"M": _LIPS, "N": _GUMS, "NG": _VELUM}
_STOPS: Final = {("P", "B"): (_LIPS, 900), ("T", "D"): (_GUMS, 3600), ("K", "G"): (_VELUM, 1900)}
_FRICATIVES: Final = {
    ("F", "V"): (_LIPS, 0.03, 2200),
    ("TH", "DH"): (_GUMS, 0.03, 3000),
    ("S", "Z"): (_GUMS, 0.14, 4100),
    ("SH", "ZH"): (_PALATE, 0.3, 2800),
}
_AFFRICATES: Final = {"CH": ("T", "SH"), "JH": ("D", "ZH")}


def _parts(phoneme: str) -> Iterator[_Part]:
    if phoneme in _VOWELS:
        ms, targets = _VOWELS[phoneme]
        yield from (_Part(ms / len(targets), *target, voice=1) for target in targets)
    elif phoneme in _GLIDES:
        yield _Part(65, *_GLIDES[phoneme], voice=0.6)
    elif phoneme in _NASALS:
        yield _Part(70, *_NASALS[phoneme], voice=0.4, muffled=0.8)
    elif phoneme in _AFFRICATES:
        stop, fricative = _AFFRICATES[phoneme]
        yield next(_parts(stop))
        yield next(_parts(fricative))._replace(ms=70)
    elif phoneme == "HH":
        yield _Part(70, 550, 1600, 2500, breath=0.15)
    for (voiceless, voiced), (place, hiss_hz) in _STOPS.items():
        if phoneme in (voiceless, voiced):
            yield _Part(55, *place, voice=0.08 if phoneme == voiced else 0, muffled=1)
            yield _Part(16, *place, hiss=0.2, hiss_hz=hiss_hz)
        if phoneme == voiceless:
            yield _Part(30, 400, *place[1:], breath=0.08, hiss=0.04, hiss_hz=hiss_hz)
    for (voiceless, voiced), (place, hiss, hiss_hz) in _FRICATIVES.items():
        if phoneme == voiceless:
            yield _Part(105, *place, hiss=hiss, hiss_hz=hiss_hz)
        elif phoneme == voiced:
            yield _Part(70, *place, voice=0.15, hiss=0.7 * hiss, hiss_hz=hiss_hz, muffled=0.9)


def _frames(phonemes: Sequence[str], pace: float) -> list[_Part]:
    """Return the sound of each frame. The resonances glide, and the last syllable is drawn out."""
    last_vowel = max((at for at, phoneme in enumerate(phonemes) if phoneme in _VOWELS), default=0)
    rows = []
    for at, phoneme in enumerate(phonemes):
        for part in _parts(phoneme):
            rows += [part] * round(part.ms * pace * (1.4 if at >= last_vowel else 1) / _HOP_MS)
    table = np.array(rows)
    for column in 1, 2, 3:
        padded = np.pad(table[:, column], _GLIDE_FRAMES // 2, "edge")
        table[:, column] = np.convolve(padded, np.ones(_GLIDE_FRAMES) / _GLIDE_FRAMES, "valid")
    return [_Part(*row) for row in table]


def say(phonemes: Sequence[str], pitch_hz: float, tract: float, pace: float, draw: np.random.Generator) -> Audio:
    """Return speech whose root mean square is 1. `tract` multiplies all resonances, and `pace` all durations."""
    frames = _frames(phonemes, pace)
    samples = (len(frames) + 1) * _FRAME // 2
    phase = 2 * np.pi * np.cumsum(pitch_hz * np.linspace(1.15, 0.85, samples)) / RATE_HZ
    harmonics = np.arange(1, RATE_HZ / 2 / (1.15 * pitch_hz))[:, None]
    buzz = (np.cos(harmonics * phase) / harmonics).sum(axis=0)
    noise = draw.normal(0, 1, samples)
    hz = np.fft.rfftfreq(2 * _FRAME, 1 / RATE_HZ) / tract
    speech = np.zeros(samples + _FRAME)
    for number, part in enumerate(frames):
        first = number * _FRAME // 2
        voiced, unvoiced = (
            np.fft.rfft(source[first : first + _FRAME] * np.hanning(_FRAME), 2 * _FRAME) for source in (buzz, noise)
        )
        resonances = np.ones(len(hz), complex)
        for centre_hz, width_hz in zip((*part[1:4], _FOURTH_HZ), _BANDWIDTHS_HZ, strict=True):
            resonances /= 1 - (hz / centre_hz) ** 2 + 1j * hz * width_hz / centre_hz**2
        resonances *= (1 + (hz / 2500) ** 4) * (1 - part.muffled * hz / (hz + 300))
        spectrum = resonances * (part.voice * voiced + 0.2 * part.breath * unvoiced)
        spectrum += 6 * part.hiss * unvoiced / (1 + ((hz - part.hiss_hz) / 800) ** 2)
        speech[first : first + 2 * _FRAME] += np.fft.irfft(spectrum)
    return np.asarray(speech / speech.std())
