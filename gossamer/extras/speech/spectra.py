"""Store recordings as power spectra, from which training makes the front end's bands for any voice.

These transforms are the fast ones of a library. They agree with SPEC.md 15.2 to rounding, which training does not mind.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray
from scipy.fft import rfft

from gossamer.errors import RunError
from gossamer.extras.speech.corpora import Utterance
from gossamer.fleet.traces.audio import is_silent, read_audio
from gossamer.fleet.traces.entries import Entry
from gossamer.spec.fronts import F32
from gossamer.spec.fronts.tables import BANDS, FRAME, HOP, POINTS, RATE_HZ, bank, taper
from gossamer.util.files import whole_file

LINES: Final = POINTS // 2  # the line at 4 kHz is in no band
FRAMES_PER_HOUR: Final = 3600 * RATE_HZ // HOP
_FLOOR: Final = np.float32(0.01)

I64 = NDArray[np.int64]


@dataclass(frozen=True)
class Spectra:
    """Hold recordings one after another, in a file of bfloat16. A recording that could not be used has no frames."""

    packed: NDArray[np.uint16]  # [frames, LINES]
    starts: I64  # of each recording, and the end of the last

    def powers(self, frames: slice | I64) -> F32:
        """Return the power [..., LINES] in these frames."""
        packed = self.packed[frames]
        return np.left_shift(packed, 16, dtype=np.uint32).view(np.float32)


def power_spectra(samples: NDArray[np.int16]) -> F32:
    """Return the power [frames, LINES] of a recording; a frame ends after every HOP samples."""
    frames = sliding_window_view(np.pad(samples.astype(np.float32), (FRAME - HOP, 0)), FRAME)[::HOP]
    lines = rfft((frames - frames.mean(axis=1, keepdims=True)) * np.array(taper(), np.float32), POINTS)[:, :LINES]
    return np.asarray(lines.real**2 + lines.imag**2, np.float32)


@cache
def band_weights() -> F32:
    """Return the weight [LINES, BANDS] of each spectral line in each of the front end's bands."""
    weights = np.zeros((LINES + 1, BANDS + 2), np.float32)
    for line, (below, falling, rising) in enumerate(zip(*bank(), strict=True)):
        weights[line, int(below) : int(below) + 2] = falling, rising
    return weights[:LINES, 1:-1].copy()


def levels_of(powers: F32) -> F32:
    """Return the model's input [..., BANDS] for spectra [..., LINES]: log10(power) + 2 of each band."""
    return np.asarray(np.log10(powers @ band_weights() + _FLOOR) + 2, np.float32)


def decoded(utterances: Iterable[Utterance], warn: Callable[[str], None]) -> Iterator[NDArray[np.int16]]:
    """Yield the samples of each recording, or none if it is unusable. Each kind of fault gets one warning."""
    counts: Counter[str] = Counter()
    examples: dict[str, object] = {}
    for utterance in utterances:
        samples, fault, example = np.empty(0, np.int16), "", str(utterance.path)
        try:
            audio = read_audio(Entry(utterance.path), RATE_HZ, 1)
        except RunError as error:
            fault, example = ("damaged", str(error)) if utterance.path.exists() else ("missing", example)
        else:
            if len(audio.samples) < FRAME or is_silent(audio.samples):
                fault = "silent"
            else:
                samples = audio.samples[:, 0]
        if fault:
            counts[fault] += 1
            examples.setdefault(fault, example)
        yield samples
    for fault, count in counts.items():
        warn(f"left out {count:,} {fault} recording{'s' * (count > 1)}; the first is {examples[fault]}")


def store_spectra(path: Path, recordings: Iterable[NDArray[np.int16]]) -> None:
    """Write the spectra of recordings to `path`, and then their places to a file beside it. Raises OSError."""
    lengths = [0]
    with whole_file(path) as partial, partial.open("wb") as file:
        for samples in recordings:
            powers = power_spectra(samples) if len(samples) else np.empty((0, LINES), np.float32)
            file.write(((powers.view(np.uint32) + 0x8000) >> 16).astype(np.uint16).tobytes())
            lengths.append(len(powers))
    with whole_file(_places(path)) as partial:
        np.save(partial, np.cumsum(lengths))


def open_spectra(path: Path) -> Spectra | None:
    """Map what `store_spectra` wrote into memory, if it is whole."""
    try:
        starts = np.load(_places(path))
        if not starts[-1]:
            return Spectra(np.empty((0, LINES), np.uint16), starts)
        return Spectra(np.asarray(np.memmap(path, np.uint16, "r", shape=(int(starts[-1]), LINES))), starts)
    except OSError, ValueError, EOFError:
        return None


def stamps_of(utterances: Sequence[Utterance]) -> list[tuple[str, int, int]]:
    """Return what tells whether stored spectra are still those of these recordings: paths, sizes and times."""
    found = [(one.path.resolve(), one.path.stat() if one.path.exists() else None) for one in utterances]
    return [(str(path), own.st_size, own.st_mtime_ns) if own else (str(path), -1, 0) for path, own in found]


def _places(path: Path) -> Path:
    return path.with_suffix(".npy")
