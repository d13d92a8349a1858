"""What goes wrong when an owner first teaches the starter `words`, with real recordings."""

from __future__ import annotations

import gzip
import io
import json
import subprocess
from pathlib import Path

import numpy as np
import pytest
import soundfile
from scipy.signal import resample_poly

from gossamer.cli import main
from tests.fleet.traces.test_media_traces import write_wav
from tests.fleet.traces.test_memos import needs_ffmpeg
from tests.fleet.words_starter import only_teach
from tests.messages import mentions
from tests.outside import outside

pytestmark = pytest.mark.long

RATE_HZ = 8000
WORDS = {"lights": "computer", "blinds": "jarvis", "stop": "snowboy"}  # the classes, and what is said


@pytest.fixture(autouse=True)
def starter(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["new", "mine", "--from", "words"]) == 0
    only_teach(Path("mine/words.toml"), WORDS)
    Path("home").mkdir()
    capsys.readouterr()


def clips(word: str) -> list[np.ndarray]:
    """Return the recordings of a wake word, each with an RMS of 2,500 counts."""
    folder = outside("senses/data/wakewords")
    sound = soundfile.read(io.BytesIO(gzip.decompress((folder / "group0.wav.gz").read_bytes())))[0]
    rows = [line.split("\t") for line in (folder / "group0.txt").read_text().splitlines()]
    cut = [
        sound[round(RATE_HZ * float(begin)) : round(RATE_HZ * float(end))] for begin, end, own in rows if own == word
    ]
    return [2500 / clip.std() * clip for clip in cut]


def with_noise(sound: np.ndarray) -> np.ndarray:
    return (sound + np.random.default_rng(len(sound)).normal(0, 10, len(sound))).clip(-32768, 32767).astype(np.int16)


def try_lessons(lessons: list[tuple[np.ndarray, str]], capsys: pytest.CaptureFixture[str]) -> list[dict]:
    """Teach board 0 every 3 s, and let its neighbour listen to a silent room for a minute."""
    sound, track = np.zeros(65 * RATE_HZ), ""
    for turn, (clip, name) in enumerate(lessons, 1):
        sound[3 * turn * RATE_HZ :][: len(clip)] = clip
        track += f"{3 * turn}\t{3 * turn + len(clip) / RATE_HZ}\t{name}\n"
    write_wav(Path("home/0.wav"), with_noise(sound), RATE_HZ)
    write_wav(Path("home/1.wav"), with_noise(np.zeros(66 * RATE_HZ)), RATE_HZ)
    Path("home/0.told.txt").write_text(track)
    assert main(["fleet", "try", "mine/words.toml", "--trace", "home", "--json"]) == 0
    return json.loads(capsys.readouterr().out)["boards"]


def test_a_lesson_in_which_nobody_spoke_is_refused(capsys: pytest.CaptureFixture[str]) -> None:
    teacher, neighbour = try_lessons([(np.zeros(2 * RATE_HZ), "lights")], capsys)
    assert mentions(teacher["notes"], "'lights'", "refused") and neighbour["alarms"] == neighbour["rounds"] == 0


def test_a_clipped_lesson_and_a_word_under_a_second_name_are_named(capsys: pytest.CaptureFixture[str]) -> None:
    jarvis = clips("jarvis")
    lessons = [*((clip, "blinds") for clip in jarvis[:3]), (30 * clips("snowboy")[0], "stop"), (jarvis[1], "lights")]
    notes = try_lessons(lessons, capsys)[0]["notes"]
    assert mentions(notes, "'stop'", "clipped") and mentions(notes, "'lights'", "like 'blinds'")
    assert not mentions(notes, "refused")


@pytest.mark.parametrize("kind", ["mp3", pytest.param("m4a", marks=needs_ffmpeg)])
def test_one_memo_per_word_is_enough(kind: str, capsys: pytest.CaptureFixture[str]) -> None:
    for name, word in WORDS.items():
        said = with_noise(np.concatenate([np.pad(clip, RATE_HZ // 2) for clip in clips(word)[:8]]))
        stereo = np.tile(resample_poly(said / 65536, 441, 80)[:, None], 2)
        soundfile.write(f"home/{name}.mp3" if kind == "mp3" else "memo.wav", stereo, 44100)
        if kind == "m4a":
            subprocess.run(
                ["ffmpeg", "-v", "error", "-i", "memo.wav", "-aac_coder", "fast", f"home/{name}.m4a"], check=True
            )
    assert main(["fleet", "traces", "home", "-o", "mine/own", "--boards=1"]) == 0
    truth = Path("mine/own/0.txt").read_text().split()
    assert [truth.count(name) for name in WORDS] == [8, 8, 8] and mentions(capsys.readouterr().err, "8 examples")
