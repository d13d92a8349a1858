"""Audio files, label tracks and pictures as people have them, and damaged ones."""

from __future__ import annotations

import gzip
import io
import shutil
import struct
import subprocess
import sys
import tracemalloc
from pathlib import Path

import numpy as np
import pytest
from numpy.typing import NDArray
from PIL import Image

from gossamer.errors import RunError
from gossamer.fleet.traces import audio as audio_module
from gossamer.fleet.traces import entries
from gossamer.fleet.traces.audio import Audio, read_audio
from gossamer.fleet.traces.entries import Entry
from gossamer.fleet.traces.importing.memos import Memo
from gossamer.fleet.traces.pictures import read_picture
from gossamer.fleet.traces.tracks import read_track

F64 = NDArray[np.float64]
PCM, FLOAT = 1, 3
GUID_TAIL = bytes.fromhex("000000001000800000aa00389b71")


def tone(hz: float, rate_hz: int = 8000, level: float = 0.5) -> F64:
    return level * np.sin(2 * np.pi * hz * np.arange(rate_hz // 2) / rate_hz)


def wav(values: F64, rate_hz: int = 8000, bits: int = 16, tag: int = PCM, is_extensible: bool = False) -> bytes:
    """Write a WAV file by the format's definition, without the library under test."""
    channels, size = values.size // max(1, len(values)) or 1, bits // 8
    if tag == FLOAT:
        data = values.astype(f"<f{size}").tobytes()
    else:
        whole = np.rint(values * 2.0 ** (bits - 1)).clip(-(2 ** (bits - 1)), 2 ** (bits - 1) - 1) + 128 * (bits == 8)
        data = whole.astype("<i8").reshape(-1, 1).view(np.uint8)[:, :size].tobytes()
    form = struct.pack("<HIIHH", channels, rate_hz, rate_hz * channels * size, channels * size, bits)
    more = struct.pack("<HHIH", 22, bits, 0, tag) + GUID_TAIL if is_extensible else b""
    form = struct.pack("<H", 0xFFFE if is_extensible else tag) + form + more
    body = b"WAVEfmt " + struct.pack("<I", len(form)) + form + b"data" + struct.pack("<I", len(data)) + data
    return b"RIFF" + struct.pack("<I", len(body)) + body


def entry(folder: Path, content: bytes | str) -> Entry:
    (folder / "file").write_bytes(content.encode() if isinstance(content, str) else content)
    return Entry(folder / "file")


def heard(folder: Path, content: bytes) -> Audio:
    return read_audio(entry(folder, content), 8000, 1)


@pytest.mark.parametrize("is_extensible", [False, True])
@pytest.mark.parametrize(
    ("bits", "tag", "word"),
    [(8, PCM, "8-bit"), (16, PCM, ""), (24, PCM, "24-bit"), (32, PCM, "32-bit"), (32, FLOAT, "floating-point")],
)
def test_every_depth_gives_the_same_counts(tmp_path: Path, bits: int, tag: int, word: str, is_extensible: bool) -> None:
    audio = heard(tmp_path, wav(tone(440), 8000, bits, tag, is_extensible))
    assert np.abs(audio.samples[:, 0] - 32768 * tone(440)).max() <= (128.5 if bits == 8 else 0.51)
    assert (audio.changes, audio.faults) == ([f"has {word} samples: converted to 16 bits"] * bool(word), [])


@pytest.mark.parametrize("rate_hz", [16000, 44100])
def test_another_rate_is_resampled_without_aliases(tmp_path: Path, rate_hz: int) -> None:
    audio = heard(tmp_path, gzip.compress(wav(tone(3000, rate_hz) + tone(4700, rate_hz, 0.4), rate_hz)))
    assert np.abs(audio.samples[:, 0] - 32768 * tone(3000))[50:-50].max() < 16
    assert audio.changes == [f"is sampled at {rate_hz:,} Hz: resampled to 8,000 Hz"]


@pytest.mark.parametrize(
    ("right", "level", "word"),
    [(0.3, 0.4, "mixed to mono"), (0, 0.5, "only channel 1"), (-0.45, 0.5, "only channel 1")],
)
def test_stereo_is_mixed_unless_that_loses_the_sound(tmp_path: Path, right: float, level: float, word: str) -> None:
    audio = heard(tmp_path, wav(np.stack([tone(440), tone(440, level=right)], axis=1)))
    assert np.abs(audio.samples[:, 0] - 32768 * tone(440, level=level)).max() <= 1 and word in audio.changes[0]


@pytest.mark.parametrize(
    ("content", "fault"),
    [
        (wav(tone(440))[:4045], "is truncated: it has 50% of the audio"),
        (wav(tone(440, level=2)), "is clipped"),
        (wav(tone(440, level=0) + 0.1), "is silent"),
        (wav(tone(440, level=3000), bits=32, tag=FLOAT), "times full scale: scaled down"),
        (wav(tone(440, 4000), 4000), "has no sound above 2,000 Hz"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_faulty_audio_gets_a_warning(tmp_path: Path, content: bytes, fault: str) -> None:
    (found,) = heard(tmp_path, content).faults
    assert fault in found


@pytest.mark.parametrize(("rate_hz", "block"), [(8000, 700), (48_000, 4096), (44_100, 1000), (4000, 999), (11_025, 64)])
def test_audio_in_many_blocks_has_no_seams(
    tmp_path: Path, rate_hz: int, block: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The first block alone is too quiet to show that the file must be scaled, or which channel is the loudest."""
    swelling = tone(440, rate_hz, level=4) * np.linspace(0, 1, rate_hz // 2) ** 4
    content = wav(np.stack([tone(100, rate_hz, level=0.01), swelling], axis=1), rate_hz, 32, FLOAT)
    whole = heard(tmp_path, content)
    monkeypatch.setattr(audio_module, "_BLOCK_SAMPLES", block)
    in_blocks = heard(tmp_path, content)
    assert (in_blocks.changes, in_blocks.faults) == (whole.changes, whole.faults) and "channel 2" in whole.changes[1]
    assert in_blocks.samples.shape == (4000, 1)
    assert np.abs(in_blocks.samples.astype(int) - whole.samples)[40:-40].max() <= 1


@pytest.mark.long
@pytest.mark.parametrize("name", ["a.flac", "a.wav", "a.wav.gz", "a.aiff", "a.m4a"])
def test_memory_does_not_grow_with_the_length_of_audio(
    tmp_path: Path, name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A minute of stereo at 48 kHz has 11.5 MB as it is, 23 MB as floats, and 1 MB when it is converted."""
    soundfile = pytest.importorskip("soundfile")
    values = np.tile(tone(440, 48_000), (2, 120)).T
    path = tmp_path / name
    if name == "a.m4a":
        if not shutil.which("ffmpeg"):
            pytest.skip("ffmpeg is missing: apt install ffmpeg")
        command = ["ffmpeg", "-v", "error", "-i", "-", "-c:a", "alac", path]
        subprocess.run(command, input=wav(values, 48_000), check=True)
    elif name == "a.wav.gz":
        path.write_bytes(gzip.compress(wav(values, 48_000), 1))
    else:
        soundfile.write(path, values, 48_000)
    heard(tmp_path, wav(tone(440, 48_000), 48_000))  # This imports the libraries.
    monkeypatch.setattr(audio_module, "_BLOCK_SAMPLES", 1 << 16)
    monkeypatch.setattr(entries, "_HELD_BYTES", 1 << 16)
    monkeypatch.setattr(entries, "_PIECE_BYTES", 1 << 16)
    tracemalloc.start()
    try:
        samples = read_audio(Entry(path), 8000, 1).samples
        peak_bytes = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak_bytes < 6 << 20
    assert np.abs(samples[:, 0] - 32768 * np.tile(tone(440), 120))[50:-50].max() < 16


def test_powers_and_the_deviation_count_every_batch(monkeypatch: pytest.MonkeyPatch) -> None:
    samples = np.array([[1], [-1], [2], [-2], [3], [-3], [4], [-4], [5], [-5], [0]], np.int16)
    monkeypatch.setattr(audio_module, "_BATCH_SAMPLES", 4)
    assert audio_module.frame_powers(samples, 2).tolist() == [1, 4, 9, 16, 25]
    assert audio_module.deviation(samples) == pytest.approx(10**0.5)


def test_a_memo_of_equal_examples_is_described_with_one_length() -> None:
    assert Memo([(0, 4000), (8000, 12_100)]).describe(8000).endswith("2 examples of 0.5 s")


def test_a_recording_from_a_pipe_has_no_length_and_is_whole(tmp_path: Path) -> None:
    content = wav(tone(440))
    audio = heard(tmp_path, b"RIFF\xff\xff\xff\xff" + content[8:40] + b"\xff\xff\xff\xff" + content[44:])
    assert (len(audio.samples), audio.faults) == (4000, [])


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"", "cannot be read as audio"),
        (wav(tone(440))[:30], "cannot be read as audio"),
        (wav(np.zeros(0)), "has no samples"),
        (gzip.compress(wav(tone(440)))[:200], "is damaged"),
        (wav(tone(440) * np.nan, bits=32, tag=FLOAT), "has samples that are not numbers"),
        (wav(tone(440), 2), "states a rate of 2 Hz"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_unusable_audio_is_refused(tmp_path: Path, content: bytes, message: str) -> None:
    with pytest.raises(RunError, match=f"file: {message}"):
        heard(tmp_path, content)


@pytest.mark.parametrize(
    ("text", "note"),
    [
        ("1.5\t2.5\tturn on\n", ""),
        ("1,500000\t2,500000\tturn on\r\n\r\n", ""),
        ("1.5\t2.5\tturn on\n\\\t200.5\t3000.0\n", ""),
        ('"1.5"\t"2.5"\t"turn on"', ""),
        ("1.5 2.5 turn on".encode("utf-16"), ""),
        ("\ufeff1.5\t2.5\tturn on \n0\t1\t\n", "labels without text are left out"),
        ("2\t2\tturn on", "each point label is taken as the 1 s around it"),
        ("1.5\t4\tturn on", "a label ends at 4 s, after the audio (2.5 s): shortened"),
    ],
)
def test_labels_are_read_as_audacity_writes_them(tmp_path: Path, text: str | bytes, note: str) -> None:
    notes: list[str] = []
    (span,) = read_track(entry(tmp_path, text), 2.5, notes)
    assert (span.begin_s, span.end_s, span.name) == (1.5, 2.5, "turn on")
    assert [found[: len(note)] for found in notes] == [note] * bool(note)


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ("1500\t2500\ton", "the label starts at 1500 s, but the audio ends at 2.5 s; check that the labels are in sec"),
        ("2\t1\ton", "the label lasts from 2 s to 1 s"),
        ("nan\t1\ton", "the label lasts from nan s"),
        ("turn on the light", "'turn on the light' is not a label"),
    ],
)
def test_a_wrong_label_is_refused_with_its_line(tmp_path: Path, line: str, message: str) -> None:
    with pytest.raises(RunError, match=f"file:2: {message}"):
        read_track(entry(tmp_path, f"0\t1\toff\n{line}\n"), 2.5, [])


def saved(picture: Image.Image, form: str = "PNG", **options: object) -> bytes:
    picture.save(content := io.BytesIO(), form, **options)
    return content.getvalue()


HALVES = np.repeat(np.array([[200], [40]], np.uint8), 8, axis=0).repeat(16, axis=1)  # bright above, dark below


def seen(folder: Path, content: bytes, expected: NDArray[np.uint8] = HALVES) -> str:
    changes: list[str] = []
    for colours in (1, 3):
        pixels = read_picture(entry(folder, content), (16, 16, colours), changes)
        assert pixels.shape == (16, 16, colours) and np.abs(pixels.astype(int) - expected[..., None]).max() <= 2
    return "\n".join(changes)


def test_a_phones_picture_is_turned_upright(tmp_path: Path) -> None:
    exif = Image.Exif()
    exif[0x0112] = 6  # the viewer turns it clockwise
    seen(tmp_path, saved(Image.fromarray(np.rot90(HALVES)), "JPEG", exif=exif, quality=100))


def test_deep_palette_and_cmyk_pictures_keep_their_brightness(tmp_path: Path) -> None:
    assert "more than 8 bits" in seen(tmp_path, saved(Image.fromarray(HALVES.astype(np.uint16) * 257)))
    assert "almost black" in seen(tmp_path, saved(Image.fromarray(HALVES.astype(np.uint16))), HALVES * 0)
    indexed = Image.fromarray((HALVES < 100).astype(np.uint8)).convert("P")
    indexed.putpalette([200] * 3 + [40] * 3)
    assert (
        seen(tmp_path, saved(indexed)) == seen(tmp_path, saved(Image.fromarray(HALVES).convert("CMYK"), "TIFF")) == ""
    )
    assert "become white" in seen(tmp_path, saved(indexed, transparency=1), np.where(HALVES < 100, 255, HALVES))


def test_transparent_parts_become_white(tmp_path: Path) -> None:
    picture = Image.fromarray(np.dstack([HALVES] * 3 + [np.where(HALVES < 100, 0, 255).astype(np.uint8)]))
    assert "become white" in seen(tmp_path, saved(picture), np.where(HALVES < 100, 255, HALVES))


def test_a_wide_picture_is_cropped_and_not_squeezed(tmp_path: Path) -> None:
    assert "its centre is scaled to 16 x 16" in seen(tmp_path, saved(Image.fromarray(np.pad(HALVES, ((0, 0), (8, 8))))))


@pytest.mark.parametrize("form", ["JPEG", "PNG", "BMP"])
def test_a_damaged_picture_is_refused(tmp_path: Path, form: str) -> None:
    content = saved(Image.fromarray(np.random.default_rng(0).integers(0, 255, (64, 64), np.uint8)), form)
    for part, message in ((content[: len(content) // 2], "is a damaged picture"), (b"<html>", "is not a picture")):
        with pytest.raises(RunError, match=f"file: {message}"):
            seen(tmp_path, part)


def test_a_soundfile_without_its_library_is_reported_with_the_remedy(tmp_path, monkeypatch):
    (tmp_path / "soundfile.py").write_text("raise OSError(\"cannot load library 'libsndfile.so'\")")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.delitem(sys.modules, "soundfile", raising=False)
    with pytest.raises(RunError, match="apt install libsndfile1"):
        audio_module.encode_audio(np.zeros(8, np.float32), 8000)
