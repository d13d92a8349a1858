"""Decode an audio file, and bring it to a fleet's rate and channels."""

from __future__ import annotations

import io
import math
import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import IO, TYPE_CHECKING, Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.traces.decoders import decode_with_ffmpeg, needs_ffmpeg
from gossamer.fleet.traces.entries import Entry
from gossamer.fleet.traces.resampling import Values, resample_blocks
from gossamer.fleet.traces.rows import Spool, release, spans
from gossamer.util.installing import pip_install

if TYPE_CHECKING:
    from soundfile import SoundFile

AUDIO: Final = (".wav", ".flac", ".ogg", ".mp3", ".aif", ".aiff")
_FULL_SCALE: Final = 32768
_FULL: Final = 0.99  # of full scale; the largest 8-bit sample is 127 / 128
_CLIPPED_MAX: Final = 0.001  # of all samples
_SILENT_COUNTS: Final = 16  # from the least sample to the greatest: 72 dB below full scale
_FRAMES: Final = 1 << 18  # decoded at a time
_BLOCK_SAMPLES: Final = 1 << 25  # These are converted at a time: six minutes of stereo at 48 kHz.
_BATCH_SAMPLES: Final = 1 << 21
_RATE_MAX: Final = 384_000
_MP3_RATES: Final = (8000, 11_025, 12_000, 16_000, 22_050, 24_000, 32_000, 44_100, 48_000)
_EXPORT: Final = "export it again as 16-bit WAV"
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
    """Read a file in any format that libsndfile knows, or in a phone's with ffmpeg. Raises RunError.

    Memory does not grow with its length: long audio is decoded twice, block by block, and kept in a temporary file.
    """
    where = str(entry)
    with ExitStack() as stack:
        content = stack.enter_context(entry.seekable())
        faults: list[str] = []
        if needs_ffmpeg(content, entry.path.suffix.lower()):
            content, faults = stack.enter_context(decode_with_ffmpeg(content, where))
        source = _Source(content, where, rate_hz)
        survey = _survey(source)
        faults += source.faults
        changes = []
        if source.subtype != "PCM_16":
            changes.append(f"has {_describe(source.subtype)} samples: converted to 16 bits")
        blocks = source.blocks()
        if survey.peak > 1 and source.subtype in ("FLOAT", "DOUBLE"):
            faults.append(f"its samples reach {survey.peak:.3g} times full scale: scaled down")
            blocks = (block / survey.peak for block in blocks)
        elif survey.clipped > _CLIPPED_MAX:
            what = f"is clipped (over {_CLIPPED_MAX:.1%} of its samples are at full scale)"
            faults.append(f"{what}; record with less gain")
        if source.channels != channels:
            blocks = _mixed(blocks, survey, channels, where, changes)
        if source.rate_hz != rate_hz:
            blocks = resample_blocks(blocks, source.rate_hz, rate_hz)
            changes.append(f"is sampled at {source.rate_hz:,} Hz: resampled to {rate_hz:,} Hz")
        if source.rate_hz < rate_hz:
            what = f"has no sound above {source.rate_hz // 2:,} Hz, which boards will hear"
            faults.append(f"{what}; record at {rate_hz:,} Hz")
        spool = Spool(np.int16, (channels,))
        for block in blocks:
            counts = block * _FULL_SCALE
            spool.add(np.rint(counts, out=counts).clip(-_FULL_SCALE, _FULL_SCALE - 1, out=counts))
    samples = spool.array()
    if is_silent(samples):
        faults.append("is silent; check the microphone and its gain")
    return Audio(samples, changes, faults)


def _soundfile() -> Any:
    """Import soundfile, which loads a shared library that only fleets that listen need. Raises RunError."""
    try:
        import soundfile
    except OSError as error:  # It was installed from the wheel that expects the system's library.
        mend = f"run `{pip_install('--force-reinstall', '--no-deps', 'soundfile')}`, or `sudo apt install libsndfile1`"
        raise RunError("cannot load libsndfile, which reads and writes sound files", "soundfile", mend) from error
    return soundfile


def encode_audio(values: NDArray[np.float32], rate_hz: int) -> tuple[str, bytes]:
    """Return the media type and the bytes of a file that browsers play, from samples [n] with full scale at 1."""
    soundfile = _soundfile()
    is_small = rate_hz in _MP3_RATES and "MP3" in soundfile.available_formats()  # libsndfile has it since 1.1
    soundfile.write(file := io.BytesIO(), values, rate_hz, format="MP3" if is_small else "WAV")
    return "audio/mpeg" if is_small else "audio/wav", file.getvalue()


def frame_powers(samples: NDArray[np.int16], frame: int) -> NDArray[np.float64]:
    """Return the power of each whole frame of so many samples [n, channels], without its offset."""
    return np.concatenate([frames.var(axis=1).sum(axis=1) for frames in in_frames(samples, frame)])


def in_frames(samples: Samples, frame: int) -> Iterator[NDArray[np.int16]]:
    """Yield the whole frames of so many samples in at least one batch, [frames, frame, channels], of bounded size."""
    frames = samples[: len(samples) // frame * frame].reshape(-1, frame, samples.shape[1])
    count = max(1, _BATCH_SAMPLES // frame)
    for first in range(0, max(1, len(frames)), count):
        yield frames[first : first + count]
        release(samples)


def deviation(samples: Samples) -> float:
    """Return the standard deviation of all samples, in bounded memory."""
    mean = samples.mean()
    squares = sum(np.square(batch - mean).sum() for batch in in_frames(samples, 1))
    return math.sqrt(squares / samples.size)


def is_silent(samples: Samples) -> bool:
    """Tell whether samples hold nothing but an offset and the noise of their last bits."""
    return bool((samples.max(axis=0).astype(np.int32) - samples.min(axis=0)).max() < _SILENT_COUNTS)


class _Source:
    """Decode a file as often as it is asked for. A file that fits into one block is decoded only once."""

    def __init__(self, content: IO[bytes], where: str, wanted_hz: int) -> None:
        self._content = content
        self.where = where
        self.faults: list[str] = []
        self._only_block: Values | None = None
        with self._opened() as file:
            self.rate_hz: int = file.samplerate
            self.channels: int = file.channels
            self.subtype: str = file.subtype
            cut = _CUT.search(file.extra_info)
        if not 100 <= self.rate_hz <= _RATE_MAX:
            raise RunError(f"states a rate of {self.rate_hz:,} Hz, outside 100 to {_RATE_MAX:,}", where, _EXPORT)
        if cut and int(cut[2]) < int(cut[1]) < _UNSTATED:
            share = int(cut[2]) / int(cut[1])
            self.faults.append(f"is truncated: it has {share:.0%} of the audio that its header states")
        self._block_frames = _BLOCK_SAMPLES // self.channels // math.ceil(wanted_hz / self.rate_hz)

    def blocks(self) -> Iterator[Values]:
        """Yield all samples in blocks that are not empty. Raises RunError."""
        if self._only_block is not None:
            yield self._only_block
            return
        with self._opened() as file:
            block, has_more = self._read_block(file)
            if not len(block):
                raise RunError("has no samples", self.where, "record it again; the recorder may have been interrupted")
            if not has_more:
                self._only_block = block
            yield block
            while has_more:
                block, has_more = self._read_block(file)
                if len(block):
                    yield block

    def _read_block(self, file: SoundFile) -> tuple[Values, bool]:
        """Return a block, and whether more may follow. A damaged header may state any length, so reading tells."""
        frames = min(_FRAMES, self._block_frames)
        pieces = []
        for _ in range(self._block_frames // frames):
            pieces.append(file.read(frames, "float32", always_2d=True))
            if len(pieces[-1]) < frames:
                break
        return np.concatenate(pieces), len(pieces[-1]) == frames

    @contextmanager
    def _opened(self) -> Iterator[SoundFile]:
        soundfile = _soundfile()
        self._content.seek(0)
        try:
            with soundfile.SoundFile(self._content) as file:
                yield file
        except soundfile.LibsndfileError as error:
            raise RunError(f"cannot be read as audio: {error.error_string.rstrip('.')}", self.where, _EXPORT) from error


@dataclass(frozen=True)
class _Survey:
    """What must be known of a whole file before its first sample can be converted."""

    peak: float
    clipped: float  # This share of the samples is at full scale.
    covariance: NDArray[np.float64]  # [channels, channels]


def _survey(source: _Source) -> _Survey:
    """Read a file to its end. Raises RunError."""
    peak = 0.0
    count = 0
    clipped = 0
    sums = np.zeros(source.channels)
    products = np.zeros((source.channels, source.channels))
    for block in source.blocks():
        for span in spans(block):
            values = block[span]
            if not np.isfinite(values).all():
                raise RunError("has samples that are not numbers", source.where, _EXPORT)
            magnitudes = np.abs(values)
            peak = max(peak, float(magnitudes.max()))
            clipped += int(np.count_nonzero(magnitudes >= _FULL))
            by_channel = np.ascontiguousarray(values.T, np.float64)
            sums += by_channel.sum(axis=1)
            products += np.einsum("an,bn->ab", by_channel, by_channel)
        count += len(block)
    return _Survey(peak, clipped / count / source.channels, products / count - np.outer(sums, sums) / count**2)


def _describe(subtype: str) -> str:
    bits = re.fullmatch(r"PCM_[SU]?(\d+)", subtype)
    return f"{bits[1]}-bit" if bits else "floating-point" if subtype in ("FLOAT", "DOUBLE") else "compressed"


def _mixed(
    blocks: Iterator[Values], survey: _Survey, channels: int, where: str, changes: list[str]
) -> Iterator[Values]:
    """Return the mean of the channels, or the loudest where the others are empty or cancel it. Raises RunError."""
    count = len(survey.covariance)
    if channels != 1:
        raise RunError(f"has {count} channels; the fleet has {channels}", where, f"record {channels}")
    variances = survey.covariance.diagonal()
    # The mean of the covariances is the variance of the mix. An I2S microphone fills one channel of two, which halves
    # the deviation.
    if survey.covariance.mean() < 0.55**2 * variances.max():
        loudest = int(variances.argmax())
        changes.append(f"has {count} channels: only channel {loudest + 1}, the loudest, is used")
        return (block[:, loudest : loudest + 1].copy() for block in blocks)
    changes.append(f"has {count} channels: mixed to mono")
    return (block.mean(axis=1, keepdims=True) for block in blocks)
