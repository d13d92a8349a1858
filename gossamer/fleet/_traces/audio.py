"""Decode an audio file, and bring it to a fleet's rate and channels."""

from __future__ import annotations

import io
import math
import re
from dataclasses import dataclass
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet._traces.decoders import decode_with_ffmpeg, needs_ffmpeg
from gossamer.fleet._traces.entries import Entry

AUDIO: Final = (".wav", ".flac", ".ogg", ".mp3", ".aif", ".aiff")
_FULL_SCALE: Final = 32768
_FULL: Final = 0.99  # of full scale; the largest 8-bit sample is 127 / 128
_CLIPPED_MAX: Final = 0.001  # of all samples
_SILENT_COUNTS: Final = 16  # from the least sample to the greatest: 72 dB below full scale
_FRAMES: Final = 1 << 18  # decoded at a time
_RATE_MAX: Final = 384_000
_MP3_RATES: Final = (8000, 11_025, 12_000, 16_000, 22_050, 24_000, 32_000, 44_100, 48_000)
_HALF_TAPS, _KAISER_BETA = 16, 7.0  # flat up to 0.43 of the lower rate, and 70 dB down from 0.57 on
_UNSTATED: Final = 0x7FFF_0000  # programs that write to a pipe state a length of about 2 or 4 GB
_CUT: Final = re.compile(r"^\s*(?:data|SSND) : (\d+) \(should be (\d+)\)", re.MULTILINE)  # in libsndfile's log

Samples = NDArray[np.int16]  # [n, channels]


@dataclass(frozen=True)
class Audio:
    """Hold the samples of a file at the wanted rate, what was converted, and what is wrong with it."""

    samples: Samples
    changes: list[str]
    faults: list[str]


def read_audio(entry: Entry, rate_hz: int, channels: int) -> Audio:
    """Read a file in any format that libsndfile knows, or in a phone's with ffmpeg. Raises RunError."""
    values, own_hz, subtype, faults = _decode(entry)
    changes = [] if subtype == "PCM_16" else [f"has {_describe(subtype)} samples: converted to 16 bits"]
    if not np.isfinite(values).all():
        raise RunError("has samples that are not numbers", str(entry), "export it again as 16-bit WAV")
    if (peak := float(max(values.max(), -values.min()))) > 1 and subtype in ("FLOAT", "DOUBLE"):
        faults.append(f"its samples reach {peak:.3g} times full scale: scaled down")
        values /= peak
    elif np.mean((values >= _FULL) | (values <= -_FULL)) > _CLIPPED_MAX:
        faults.append(f"is clipped (over {_CLIPPED_MAX:.1%} of its samples are at full scale); record with less gain")
    if values.shape[1] != channels:
        values = _mixed(values, channels, str(entry), changes)
    if own_hz != rate_hz:
        values = _resampled(values, own_hz, rate_hz)
        changes.append(f"is sampled at {own_hz:,} Hz: resampled to {rate_hz:,} Hz")
    if own_hz < rate_hz:
        faults.append(f"has no sound above {own_hz // 2:,} Hz, which boards will hear; record at {rate_hz:,} Hz")
    values *= _FULL_SCALE
    samples = np.rint(values, out=values).clip(-_FULL_SCALE, _FULL_SCALE - 1, out=values).astype(np.int16)
    if is_silent(samples):
        faults.append("is silent; check the microphone and its gain")
    return Audio(samples, changes, faults)


def encode_audio(values: NDArray[np.float32], rate_hz: int) -> tuple[str, bytes]:
    """Return the media type and the bytes of a file that browsers play, from samples [n] with full scale at 1."""
    import soundfile

    is_small = rate_hz in _MP3_RATES and "MP3" in soundfile.available_formats()  # libsndfile has it since 1.1
    soundfile.write(file := io.BytesIO(), values, rate_hz, format="MP3" if is_small else "WAV")
    return "audio/mpeg" if is_small else "audio/wav", file.getvalue()


def frame_powers(samples: NDArray[np.int16], frame: int) -> NDArray[np.float64]:
    """Return the power of each whole frame of so many samples [n, channels], without its offset."""
    frames = samples[: len(samples) // frame * frame].reshape(-1, frame, samples.shape[1])
    return np.asarray(frames.var(axis=1).sum(axis=1))


def is_silent(samples: Samples) -> bool:
    """Tell whether samples hold nothing but an offset and the noise of their last bits."""
    return bool((samples.max(axis=0).astype(np.int32) - samples.min(axis=0)).max() < _SILENT_COUNTS)


def _decode(entry: Entry) -> tuple[NDArray[np.float32], int, str, list[str]]:
    """Return the samples [n, channels] with full scale at 1, their rate, their encoding, and warnings."""
    import soundfile  # it loads a shared library, which only fleets that listen need

    fix = "export it again as 16-bit WAV"
    content, faults = entry.read(), list[str]()
    if needs_ffmpeg(content, entry.path.suffix.lower()):
        content, faults = decode_with_ffmpeg(content, str(entry))
    try:
        with soundfile.SoundFile(io.BytesIO(content)) as file:
            # A damaged header may state any length, so the end is found by reading.
            blocks = [file.read(_FRAMES, "float32", always_2d=True)]
            while len(blocks[-1]) == _FRAMES:
                blocks.append(file.read(_FRAMES, "float32", always_2d=True))
            rate_hz, subtype, log = file.samplerate, file.subtype, file.extra_info
    except soundfile.LibsndfileError as error:
        raise RunError(f"cannot be read as audio: {error.error_string.rstrip('.')}", str(entry), fix) from error
    values = np.concatenate(blocks)
    if not len(values):
        raise RunError("has no samples", str(entry), "record it again; the recorder may have been interrupted")
    if not 100 <= rate_hz <= _RATE_MAX:
        raise RunError(f"states a rate of {rate_hz:,} Hz", str(entry), fix)
    if (cut := _CUT.search(log)) and int(cut[2]) < int(cut[1]) < _UNSTATED:
        faults.append(f"is truncated: it has {int(cut[2]) / int(cut[1]):.0%} of the audio that its header states")
    return values, rate_hz, subtype, faults


def _describe(subtype: str) -> str:
    bits = re.fullmatch(r"PCM_[SU]?(\d+)", subtype)
    return f"{bits[1]}-bit" if bits else "floating-point" if subtype in ("FLOAT", "DOUBLE") else "compressed"


def _mixed(values: NDArray[np.float32], channels: int, where: str, changes: list[str]) -> NDArray[np.float32]:
    """Return the mean of the channels, or the loudest where the others are empty or cancel it."""
    count = values.shape[1]
    if channels != 1:
        raise RunError(f"has {count} channels; the fleet has {channels}", where, f"record {channels}")
    mixed: NDArray[np.float32] = values.mean(axis=1, keepdims=True)
    spreads = values.std(axis=0)
    if mixed.std() < 0.55 * spreads.max():  # an I2S microphone fills one channel of two, which gives 0.5
        loudest = int(spreads.argmax())
        changes.append(f"has {count} channels: only channel {loudest + 1}, the loudest, is used")
        return values[:, loudest : loudest + 1].copy()
    changes.append(f"has {count} channels: mixed to mono")
    return mixed


def _resampled(values: NDArray[np.float32], from_hz: int, rate_hz: int) -> NDArray[np.float32]:
    from scipy.signal import firwin, resample_poly  # importing takes a second, and most traces do not need it

    up, down = (hz // math.gcd(from_hz, rate_hz) for hz in (rate_hz, from_hz))
    taps = firwin(2 * _HALF_TAPS * max(up, down) + 1, 1 / max(up, down), window=("kaiser", _KAISER_BETA))
    # Padding with zeros would turn a microphone's offset into a click at each end.
    found = resample_poly(values, up, down, window=taps.astype(np.float32), padtype="mean")
    return np.asarray(found, np.float32)
