"""`gossamer fleet traces` on what a phone records: memos with several examples, M4A and HEIC."""

from __future__ import annotations

import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pytest
import soundfile
from PIL import Image

from gossamer.fleet.traces.importing.memos import split_memo
from tests.fleet.traces.test_importing import Import, run, write_clips  # noqa: F401 (`run` is a fixture)
from tests.fleet.traces.test_media_traces import write_wav
from tests.messages import mentions

# ruff: noqa: F811

RATE_HZ = 8000
needs_ffmpeg = pytest.mark.skipif(not shutil.which("ffmpeg"), reason="ffmpeg is missing: apt install ffmpeg")


def memo(sounds: Sequence[tuple[float, float, float]], seconds: float, noise: float = 10) -> np.ndarray:
    """Return noise with tones, each given by its start, its length and its height."""
    samples = np.random.default_rng(round(100 * seconds)).normal(0, noise, round(seconds * RATE_HZ))
    for start_s, length_s, height in sounds:
        first, count = round(start_s * RATE_HZ), round(length_s * RATE_HZ)
        samples[first : first + count] += height * np.sin(0.5 * np.arange(count))
    return samples.astype(np.int16)


def found_s(samples: np.ndarray) -> list[float]:
    """Return the starts and ends of the utterances."""
    return [at / RATE_HZ for span in split_memo(samples[:, None], RATE_HZ, 20480).spans for at in span]


def around(starts: Sequence[float], length_s: float) -> object:
    return pytest.approx([at for start in starts for at in (start, start + length_s)], abs=0.12)


STARTS = (1, 2.6, 4.5, 6.2)
WORDS = [(start, 0.5, 3000) for start in STARTS]


@pytest.mark.parametrize("noise", [0, 10, 700])
def test_words_are_found_between_loud_taps_whatever_the_noise(noise: float) -> None:
    taps = [(0.1, 0.05, 25000), (3.8, 0.02, 9000), (7.8, 0.05, 25000)]
    assert found_s(memo([*WORDS, *taps], 8, noise)) == around(STARTS, 0.5)


def test_the_two_words_of_a_command_stay_together_and_two_quick_commands_do_not() -> None:
    starts = (1, 3.2, 5.4, 7.6)
    pairs = [(start + after, 0.3, 3000) for start in starts for after in (0, 0.8)]
    assert found_s(memo(pairs, 10)) == around(starts, 1.1)
    starts = (1, 3, 3.95, 6, 8)
    assert found_s(memo([(start, 0.5, 3000) for start in starts], 10)) == around(starts, 0.5)


def test_knocks_are_examples_but_faint_sounds_and_hum_are_not() -> None:
    samples = memo([*((start, 0.04, 9000) for start in STARTS), (3.5, 0.3, 200)], 8)
    hum = 5000 * np.sin(2 * np.pi * 50 / RATE_HZ * np.arange(len(samples)))
    assert found_s((samples + hum).astype(np.int16)) == around(STARTS, 0.04)


def test_noise_and_continuous_sound_have_no_utterances() -> None:
    talk = [(0.5 + 0.4 * at, 0.25, 3000) for at in range(12)] + [(6.5, 0.5, 3000), (8, 0.5, 3000)]
    assert found_s(memo([], 8, 300)) == found_s(memo(talk, 9)) == found_s(memo([], 0.01)) == []


def labels(name: str) -> int:
    """Count a class's examples in the trace of the only board."""
    return Path("traces/0.txt").read_text().split().count(name)


def test_a_memo_is_split_in_a_class_folder_and_by_its_name(run: Import) -> None:
    write_wav(Path("in/on/New Recording.wav"), memo([*WORDS, (0.1, 0.05, 25000)], 8), RATE_HZ)
    write_wav(Path("in/off.wav"), memo(WORDS[:3], 6), RATE_HZ)
    code, said = run("in", "--boards=1", "--class=off=off")
    assert code == 0 and (labels("on"), labels("off")) == (4, 3) and "counts as one" not in said
    assert mentions(said, "Recording.wav", "4 examples", "1 click") and mentions(said, "off.wav", "3 examples")


def test_clips_of_a_data_set_stay_whole_but_long_memos_of_several_people_do_not(run: Import) -> None:
    for number in range(2):
        write_wav(Path(f"in/dog/{number}.wav"), memo(WORDS[:3], 5 + number / 10), RATE_HZ)
        write_wav(Path(f"in/stop/{number}.wav"), memo([*WORDS, (7.5, 0.1 + number, 3000)], 10 + number), RATE_HZ)
    code, said = run("in", "--boards=1")
    assert code == 0 and (labels("dog"), labels("stop")) == (2, 9)


def test_a_memo_of_uneven_sounds_gets_a_warning(run: Import) -> None:
    write_wav(Path("in/on/on.wav"), memo([*WORDS, (8, 2.2, 3000)], 12), RATE_HZ)
    write_wav(Path("in/off/off.wav"), memo(WORDS, 8), RATE_HZ)
    warnings = [line for line in run("in", "--boards=1")[1].splitlines() if "different lengths" in line]
    assert mentions(warnings, "on.wav", "Audacity") and len(warnings) == 1


@pytest.mark.parametrize(
    ("name", "brand", "fix"), [("1.m4a", b"M4A ", "install ffmpeg`"), ("1.HEIC", b"heic", "extra 'heic'")]
)
def test_without_a_decoder_the_last_line_has_the_command(
    run: Import, name: str, brand: bytes, fix: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", "")
    monkeypatch.setitem(sys.modules, "pillow_heif", None)
    Path("in/on").mkdir(parents=True)
    Path("in/on", name).write_bytes(b"\0\0\0\x18ftyp" + brand + bytes(99))
    code, said = run("in")
    assert code == 2 and mentions(said.splitlines()[-1], name, fix)


def test_an_original_beside_its_conversion_is_not_read_twice(run: Import) -> None:
    write_clips("in/on", (0, 1))
    write_clips("in/off", (2, 3))
    Path("in/on/0.m4a").write_bytes(b"?")
    assert mentions(run("in", "--boards=1")[1], "0.m4a", "same name") and labels("on") == 2


@needs_ffmpeg
@pytest.mark.long
def test_a_renamed_m4a_is_read_and_a_cut_one_or_a_playlist_is_left_out(run: Import) -> None:
    write_clips("in/off", (2, 3))
    soundfile.write("memo.wav", memo(WORDS, 8), RATE_HZ)
    subprocess.run(["ffmpeg", "-v", "error", "-i", "memo.wav", "memo.m4a"], check=True)
    content = Path("memo.m4a").read_bytes()
    Path("in/on").mkdir()
    Path("in/on/1.wav").write_bytes(content)
    Path("in/off/cut.m4a").write_bytes(content[: len(content) // 2])
    Path("in/off/list.m4a").write_text(
        f"#EXTM3U\n#EXT-X-TARGETDURATION:8\n#EXTINF:8,\n{Path.cwd()}/memo.m4a\n#EXT-X-ENDLIST\n"
    )
    code, said = run("in", "--boards=1")
    assert code == 0 and (labels("on"), labels("off")) == (4, 2)
    assert all(mentions(said.splitlines(), name, "left out") for name in ("cut.m4a", "list.m4a"))


@pytest.mark.long
def test_heic_photos_are_read_upright_and_a_cut_one_is_left_out(run: Import) -> None:
    pytest.importorskip("pillow_heif").register_heif_opener()
    exif = Image.Exif()
    exif[0x0112] = 6  # the stored left side is the top
    for number, name in enumerate(("a/0.HEIC", "a/1.heic", "b/0.heif", "b/1.heic")):
        pixels = np.full((96, 96, 3), 20 * number, np.uint8)
        pixels[:, :48] = 230
        Path("in", name).parent.mkdir(parents=True, exist_ok=True)
        Image.fromarray(pixels).save(Path("in", name), "HEIF", exif=exif.tobytes())
    Path("in/a/cut.heic").write_bytes(Path("in/a/1.heic").read_bytes()[:-40])
    code, said = run("in", "--boards=1")
    pictures = [np.asarray(Image.open(path)) for path in Path("traces/0").glob("*.png")]
    assert code == 0 and mentions(said.splitlines(), "cut.heic", "left out") and len(pictures) == 4
    assert all(picture[:40].min() > 200 and picture[56:].max() < 90 for picture in pictures)
