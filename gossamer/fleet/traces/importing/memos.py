"""Find the utterances in a voice memo, in which one word or sound is repeated with pauses.

Every limit is relative to the memo's own noise, loudness and pace, so neither the gain nor the kind of sound matters.

A file is taken for a memo if it lasts over four windows (5.1 s), or over two if it is a person's only file of its
class.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from gossamer.fleet.traces.audio import in_frames
from gossamer.util.text import counted

_FRAMES_PER_S: Final = 50  # the times below are in these frames
_LOWEST_HZ: Final = 200  # hum, wind and handling are mostly below it
_AROUND: Final = 75  # on each side of a frame, within which there is a pause
_APART: Final = 25  # two peaks of the level
_PEAK_DB: Final = 6  # above the noise; steady noise stays below it
_FAINT_DB: Final = 18  # below the typical utterance, from where on a sound is none
_EDGE: Final = 15  # of the memo, in which the phone is touched
_CLICK: Final = 9  # with the smoothing, which adds two frames
_PAUSE_MIN, _PAUSE_MAX = 15, 40  # a shorter gap is always within an utterance, and a longer one never
_SPARE: Final = 3  # on each side of an utterance, for its faint start and end

Levels = NDArray[np.float64]  # in dB, per frame
Runs = NDArray[np.int64]  # [n, 2]: the first frame and the end of each sound


@dataclass(frozen=True)
class Memo:
    """Hold the first sample and the end of each utterance, and how many other sounds were left out."""

    spans: list[tuple[int, int]]
    clicks: int = 0
    too_long: int = 0

    @property
    def is_doubtful(self) -> bool:
        """Tell whether the utterances differ too much in length to be of one word."""
        lengths = [end - first for first, end in self.spans]
        return self.too_long > 0 or max(lengths) > 3 * min(lengths)

    def describe(self, rate_hz: int) -> str:
        """Say what was found, so that the owner can compare it with what was said."""
        lengths = [(end - first) / rate_hz for first, end in self.spans]
        extremes = dict.fromkeys(f"{length:.1f}" for length in (min(lengths), max(lengths)))
        found = f"{counted(len(lengths), 'example')} of {' to '.join(extremes)} s"
        others = {"click": self.clicks, "overlong sound": self.too_long}
        left_out = " and ".join(counted(count, name) for name, count in others.items() if count)
        return f"is split at its pauses into {found}" + (f", without {left_out}" if left_out else "")


def split_memo(samples: NDArray[np.int16], rate_hz: int, longest: int) -> Memo:
    """Find utterances of at most `longest` samples in audio [n, channels]. Continuous talk or noise has none."""
    frame = max(2, rate_hz // _FRAMES_PER_S)
    if len(samples) < _APART * frame:
        return Memo([])
    levels = _levels(samples, frame, rate_hz)
    noise = _nearby(levels, _AROUND).min(axis=1)
    peaks = levels[(levels == _nearby(levels, _APART).max(axis=1)) & (levels > noise + _PEAK_DB)]
    if len(peaks) < 2:
        return Memo([])
    loud = np.sort(peaks)[-3:][0]  # the two loudest may be the taps that start and stop the recording
    typical = float(np.median(peaks[peaks > loud - _FAINT_DB]))
    above_noise = noise + np.maximum(_PEAK_DB - 2, (typical - noise) / 2)
    threshold = np.maximum(typical - _FAINT_DB - 4, above_noise)
    is_sound = levels > threshold
    runs: Runs = np.flatnonzero(np.diff(is_sound, prepend=False, append=False)).reshape(-1, 2)
    is_tap = (runs[:, 1] - runs[:, 0] <= _CLICK) & ((runs[:, 0] < _EDGE) | (runs[:, 1] > len(levels) - _EDGE))
    least = max(typical - _FAINT_DB, (2 * typical + float(np.median(noise))) / 3 - 3)
    groups = [own for own in _utterances(runs[~is_tap]) if levels[own[0, 0] : own[-1, 1]].max() > least]
    if not groups:
        return Memo([])
    spans = np.array([(own[0, 0], own[-1, 1]) for own in groups])
    lengths, sounding = spans[:, 1] - spans[:, 0], np.array([np.diff(own).sum() for own in groups])
    is_outer = (spans[:, 0] < _EDGE) | (spans[:, 1] > len(levels) - _EDGE)
    is_click = sounding < np.where(is_outer, 0.5, 0.3) * np.median(sounding)
    is_long = lengths * frame > longest
    if 3 * lengths[is_long].sum() > lengths.sum():
        return Memo([])
    kept = (spans[~is_click & ~is_long] + (-_SPARE, _SPARE)).clip(0, len(levels)) * frame
    return Memo([(first, end) for first, end in kept.tolist()], int(is_tap.sum() + is_click.sum()), int(is_long.sum()))


def _levels(samples: NDArray[np.int16], frame: int, rate_hz: int) -> Levels:
    powers = np.concatenate([_powers(frames, rate_hz) for frames in in_frames(samples, frame)])
    return np.asarray(10 * np.log10(_nearby(powers, 1).mean(axis=1) + 0.1))


def _powers(batch: NDArray[np.int16], rate_hz: int) -> NDArray[np.float64]:
    """Return the power above the lowest frequencies in each frame of a batch [frames, frame, channels]."""
    frames = batch.mean(axis=2, dtype=np.float32)
    frame = frames.shape[1]
    spectra = np.fft.rfft((frames - frames.mean(axis=1, keepdims=True)) * np.hanning(frame).astype(np.float32))
    lowest = min(_LOWEST_HZ * frame // rate_hz, frame // 8)
    magnitudes = np.abs(spectra[:, lowest:])
    powers = np.square(magnitudes, dtype=np.float64).sum(axis=1)
    return np.asarray(powers / frame**2)


def _nearby(values: Levels, reach: int) -> Levels:
    """Return the values around each one, [n, 2 * reach + 1]."""
    return sliding_window_view(np.pad(values, reach, "edge"), 2 * reach + 1)


def _gaps(runs: Runs) -> NDArray[np.int64]:
    return runs[1:, 0] - runs[:-1, 1]


def _utterances(runs: Runs) -> list[Runs]:
    """Group sounds. The gap between the words of a command is clearly shorter than the memo's usual pause."""
    gaps = _gaps(runs)
    if not (pauses := gaps[gaps >= _PAUSE_MIN]).size:
        return [runs] if len(runs) else []
    least = np.clip(0.6 * np.percentile(pauses, 75), _PAUSE_MIN, _PAUSE_MAX)
    groups = np.split(runs, 1 + np.flatnonzero(gaps >= least))
    usual = float(np.median([own[-1, 1] - own[0, 0] for own in groups]))
    return [part for own in groups for part in _divided(own, usual)]


def _divided(runs: Runs, usual: float) -> Iterator[Runs]:
    """Separate utterances that followed each other quickly, and so are twice as long together as the others."""
    gaps = _gaps(runs)
    if runs[-1, 1] - runs[0, 0] < 2 * usual or gaps.max(initial=0) < _PAUSE_MIN:
        yield runs
    else:
        for part in np.split(runs, [1 + int(gaps.argmax())]):
            yield from _divided(part, usual)
