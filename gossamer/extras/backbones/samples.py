"""Provide the inputs that set a backbone's int8 ranges: the user's recordings or pictures, or generated ones."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

import numpy as np

from gossamer.codegen.ir import Array
from gossamer.errors import GossamerError
from gossamer.extras.backbones.layers import PICTURE
from gossamer.fleet.traces.audio import AUDIO, is_silent, read_audio
from gossamer.fleet.traces.entries import Entry
from gossamer.fleet.traces.pictures import PICTURES, read_picture
from gossamer.spec.fronts.sound import log_mel
from gossamer.spec.fronts.tables import HOP, RATE_HZ
from gossamer.util.files import sorted_paths

_WINDOW: Final = 76 * HOP  # samples that the speech embedding reads
_SOUNDS, _PICTURES = 96, 32  # at most
_OWN_MIN: Final = 8  # fewer would leave most activations unseen

Warn = Callable[[str], None]


def sounds(own: Path | None, warn: Warn) -> list[Array]:
    """Return log-mel windows [1, 76, 32, 1] of the recordings at `own`, or of generated sounds."""
    draw = np.random.default_rng(0)
    windows = [_generated_sound(draw) for _ in range(_SOUNDS)] if own is None else _recorded(own, warn)
    levels, _ = log_mel(np.stack(windows))
    return list((levels / np.float32(math.log(10)) + np.float32(2))[:, None, :, :, None])


def pictures(own: Path | None) -> list[Array]:
    """Return inputs (pixel - 128) / 128 of the pictures at `own`, or of generated ones."""
    if own is None:
        found = generated_pictures()
    else:
        found = [read_picture(Entry(path), PICTURE[1:], []) for path in _spread(_files(own, PICTURES), _PICTURES)]
        found = [picture for picture in found if np.ptp(picture, axis=(0, 1)).any()]
        _need_enough(len(found), "pictures that are not blank", own)
    return [((picture.astype(np.float32) - 128) / 128)[None] for picture in found]


def generated_pictures() -> list[Array]:
    """Return the same pictures [96, 96, 3] of shapes at every call."""
    draw = np.random.default_rng(0)
    return [_generated_picture(draw) for _ in range(_PICTURES)]


def _files(path: Path, suffixes: Sequence[str]) -> list[Path]:
    if not path.exists():
        raise GossamerError("no such file or folder", str(path), "correct --calibrate")
    if not path.is_dir():
        return [path]
    visible = (one for one in sorted_paths(path.rglob("*")) if one.is_file() and not one.name.startswith("."))
    found = [one for one in visible if one.suffix.lower() in suffixes]
    if not found:
        raise GossamerError(f"has no {', '.join(suffixes)} files", str(path), "correct --calibrate, or leave it out")
    return found


def _spread(paths: list[Path], most: int) -> list[Path]:
    """Return at most `most` paths, evenly spread, so that every folder has its share."""
    count = min(most, len(paths))
    return [paths[number * len(paths) // count] for number in range(count)]


def _need_enough(count: int, what: str, where: Path) -> None:
    if count < _OWN_MIN:
        fix = f"give at least {_OWN_MIN}, or leave out --calibrate"
        raise GossamerError(f"has {count} {what}", str(where), fix)


def _recorded(own: Path, warn: Warn) -> list[Array]:
    """Return windows from the recordings; louder ones are likelier, since most of a recording may be pauses."""
    windows: list[Array] = []
    faults: list[str] = []
    for path in _spread(_files(own, AUDIO), _SOUNDS):
        audio = read_audio(Entry(path), RATE_HZ, 1)
        faults += [f"{path}: {fault}" for fault in audio.faults]
        if not is_silent(audio.samples):
            count = max(1, len(audio.samples) // _WINDOW)
            padded = np.pad(audio.samples[:, 0], (0, max(0, _WINDOW - len(audio.samples))), "edge")
            windows += list(padded[: count * _WINDOW].reshape(count, _WINDOW))
    _need_enough(len(windows), f"stretches of {_WINDOW / RATE_HZ} s with sound", own)
    for fault in faults:
        warn(fault)
    weights = np.sqrt([window.std() + 1 for window in windows])
    chosen = np.random.default_rng(0).choice(len(windows), min(_SOUNDS, len(windows)), False, weights / weights.sum())
    return [windows[number] for number in chosen]


def _generated_sound(draw: np.random.Generator) -> Array:
    """Return a few syllables over background noise, between a whisper and nearly full scale."""
    sound = np.zeros(_WINDOW + RATE_HZ)
    at = int(draw.integers(RATE_HZ // 4))
    while at < _WINDOW:
        syllable = _syllable(draw, int(draw.uniform(0.04, 0.35) * RATE_HZ))
        sound[at : at + len(syllable)] += syllable * draw.uniform(0.1, 1)
        at += len(syllable) + int(draw.exponential(0.05) * RATE_HZ)
    sound = sound[:_WINDOW] / np.abs(sound).max() + draw.normal(0, 10 ** draw.uniform(-4, -1.5), _WINDOW)
    samples: Array = np.rint(sound * 10 ** draw.uniform(2.5, 4.4)).clip(-32768, 32767).astype(np.int16)
    return samples


def _syllable(draw: np.random.Generator, length: int) -> Array:
    """Return pulses or noise through three resonances that glide, as in a source-filter model of speech."""
    pitch_hz = draw.uniform(80, 280) * np.linspace(1, draw.uniform(0.7, 1.3), length)
    pulses = np.diff(np.floor(np.cumsum(pitch_hz) / RATE_HZ), prepend=0)
    spectrum = np.fft.rfft(pulses if draw.random() < 0.7 else draw.normal(size=length))
    hz, ends = np.fft.rfftfreq(length, 1 / RATE_HZ), []
    for _ in range(2):
        centres = draw.uniform((250, 800, 2200), (850, 2300, 3600))
        response = np.prod([1 / (1 - (hz / centre) ** 2 + 1j * hz * 120 / centre**2) for centre in centres], axis=0)
        ends.append(np.fft.irfft(spectrum * response * (hz > 60) / (1 + hz / 300) ** draw.random(), length))
    share = np.linspace(0, 1, length)
    syllable: Array = (ends[0] * (1 - share) + ends[1] * share) * np.hanning(length) ** draw.uniform(0.1, 1)
    return syllable / np.abs(syllable).max() if syllable.any() else syllable


def _generated_picture(draw: np.random.Generator) -> Array:
    """Return overlapping ellipses of all sizes, the "dead leaves" model of natural pictures' statistics."""
    side = PICTURE[1]
    rows, columns = np.mgrid[:side, :side]
    picture, saturation = np.full(PICTURE[1:], draw.uniform(0, 255)), draw.uniform(5, 70)
    for radius in np.sort(2 * 30 ** draw.random(int(draw.integers(10, 150))) ** 2)[::-1]:
        down, right, angle = rows - draw.uniform(0, side), columns - draw.uniform(0, side), draw.uniform(0, np.pi)
        along, across = down * np.cos(angle) + right * np.sin(angle), right * np.cos(angle) - down * np.sin(angle)
        inside = np.clip(radius - np.hypot(along, across * draw.uniform(1, 4)), 0, 1)[..., None]
        colour = draw.uniform(0, 255) + draw.normal(0, saturation, 3) + (along * draw.normal())[..., None]
        picture += inside * (colour - picture)
    pixels: Array = np.rint(picture + draw.normal(0, 3, picture.shape)).clip(0, 255).astype(np.uint8)
    return pixels
