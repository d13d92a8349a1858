"""The starter `words` with the built-in speech model, as its owner gets it."""

from __future__ import annotations

import gzip
import io
import json
import re
import wave
import zlib
from collections.abc import Sequence
from pathlib import Path

import numpy as np
import pytest
import soundfile
from numpy.typing import NDArray

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.starters import begin
from tests.fleet.front_ends.test_sensing import SOUND, assert_streams_agree
from tests.fleet.image.test_front_models import image_of
from tests.fleet.sensing import RATE_HZ, STEP
from tests.fleet.words_starter import only_teach, share_weights
from tests.messages import mentions
from tests.outside import outside

MODEL = Path(__file__).parents[3] / "models/speech/english_3.tflite"
COMMANDS = {"lights": ("zero", "four"), "blinds": ("seven", "two"), "stop": ("nine", "six")}
Said = list[tuple[NDArray[np.float64], str]]


@pytest.fixture
def file(tmp_path: Path) -> Path:
    begin(tmp_path / "mine", "words")
    only_teach(tmp_path / "mine/words.toml", COMMANDS)
    return tmp_path / "mine/words.toml"


def test_the_starter_has_the_model_and_its_limit_and_no_traces(file: Path) -> None:
    own = load_fleet(file).own
    assert own.front.file.path.read_bytes() == MODEL.read_bytes()
    assert f'"unknown_below": {own.unknown_below}'.encode() in MODEL.read_bytes() and 0.2 < own.unknown_below < 0.9
    assert not [*file.parent.glob("*traces*")]


def test_the_first_model_can_be_named_and_an_own_file_hides_a_built_in_name(file: Path) -> None:
    first = MODEL.with_name("english_1.tflite").read_bytes()
    assert zlib.crc32(first) == 0xFB9BDBC0, "stored examples depend on it"
    (file.parent / "english_3").write_bytes(first)
    assert load_fleet(file).own.front.file.path.read_bytes() == first
    fleet = load_fleet(file, ["fleet.front.file=english_1"])
    assert fleet.own.front.file.path.read_bytes() == first
    assert [mentions(line, "hint:", 'file = "english_3"') for line in cautions(fleet, image_of(fleet), 2)] == [True]
    with pytest.raises(ExperimentError, match=r"english_4 does not exist.*english_3"):
        load_fleet(file, ["fleet.front.file=english_4"])


@pytest.mark.long
def test_editing_the_classes_is_enough(file: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    file.write_text(file.read_text().replace('"lights", "blinds", "stop"', '"Licht an", "Küche"'), "utf-8")
    assert main(["fleet", "build", str(file), "-o", str(tmp_path / "out")]) == 0
    said = "".join(capfd.readouterr())
    assert not any(word in said for word in ("warning", "hint", "synthetic"))
    stored = FleetFolder.read(tmp_path / "out").fleet.own
    assert stored.front.file.path == tmp_path / "out/backbone.tflite"
    assert stored.unknown_below == load_fleet(file).own.unknown_below

    assert main(["fleet", "try", str(file), "-o", str(tmp_path / "run"), "--json"]) == 0
    printed = capfd.readouterr()
    found = json.loads(printed.out)
    assert [board["told"] for board in found["boards"]] == [6, 6, 6, 0] and found["boards"][3]["found"] > 0
    assert found["unknown_below"] is None, "made-up words must not lead to a limit"
    assert json.loads((tmp_path / "run/review.json").read_text())["headlines"] == []
    assert mentions(printed.err, "synthetic", "fleet traces") and not re.search("silent|sounds like", printed.err)


@pytest.mark.long
def test_the_model_has_the_bits_of_tflite_micro_in_numpy_and_in_c(file: Path) -> None:
    assert_streams_agree(load_fleet(file), SOUND[: 32 * STEP], 512)


def commands(speaker: str, takes: int) -> Said:
    """Return commands of two digits each, with an RMS of 2,500 counts."""
    path = outside("senses/data/digits") / speaker
    sound = soundfile.read(io.BytesIO(gzip.decompress(path.with_suffix(".wav.gz").read_bytes())))[0]
    clips: dict[str, list[NDArray[np.float64]]] = {}
    for first_s, end_s, digit in map(str.split, path.with_suffix(".txt").read_text().splitlines()):
        clip = sound[round(RATE_HZ * float(first_s)) : round(RATE_HZ * float(end_s))]
        clips.setdefault(digit, []).append(2500 * clip / clip.std())
    return [
        (np.concatenate([clips[digit][take] for digit in digits]), name)
        for take in range(takes)
        for name, digits in COMMANDS.items()
    ]


def write_trace(path: Path, said: Said, wait_s: float, tracks: Sequence[str]) -> None:
    """Write clips 2.5 s apart, over a microphone's noise."""
    sound, lines = np.random.default_rng(0).normal(0, 10, round(RATE_HZ * (wait_s + 2.5 * len(said) + 2))), []
    for turn, (clip, name) in enumerate(said):
        first = round(RATE_HZ * (wait_s + 2.5 * turn))
        sound[first : first + len(clip)] += clip
        lines.append(f"{first / RATE_HZ}\t{(first + len(clip)) / RATE_HZ}\t{name}\n")
    with wave.open(f"{path}.wav", "wb") as file:
        file.setparams((1, 2, RATE_HZ, 0, "NONE", ""))
        file.writeframes(sound.clip(-32768, 32767).astype("<i2").tobytes())
    for ending in tracks:
        path.with_suffix(ending).write_text("".join(lines))


@pytest.mark.long
def test_an_untaught_board_hears_people_who_taught_nothing(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    """These three have different accents. Without typing, jackson's lessons find only 9 of the others' 30 commands."""
    begin(tmp_path / "mine", "words")
    wordings = ", ".join(f'{name} = ["{" ".join(digits)}"]' for name, digits in COMMANDS.items())
    options = ["--set", f"fleet.classes={json.dumps(list(COMMANDS))}", "--set", f"fleet.say={{ {wordings} }}"]
    (home := tmp_path / "home").mkdir()
    jackson, nicolas, george = (commands(speaker, 8) for speaker in ("jackson", "nicolas", "george"))
    write_trace(home / "0", jackson[:9], 2, [".txt", ".told.txt"])
    write_trace(home / "1", nicolas[9:] + george[9:], 35, [".txt"])
    options += ["--trace", str(home), "-o", str(tmp_path / "run"), "--json"]
    assert main(["fleet", "try", str(tmp_path / "mine/words.toml"), *options]) == 0
    teacher, board = json.loads(capfd.readouterr().out)["boards"]
    assert (teacher["told"], board["told"], board["events"], board["alarms"]) == (9, 0, 30, 0)
    assert board["found"] >= 23


@pytest.mark.long
def test_boards_that_share_weights_hear_taught_commands_and_ignore_talk(
    file: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    share_weights(file)
    (home := tmp_path / "home").mkdir()
    said = commands("jackson", 8)
    write_trace(home / "0", said[:9], 2, [".txt", ".told.txt"])
    write_trace(home / "1", said[9:], 45, [".txt"])
    (home / "2.wav").write_bytes(gzip.decompress(outside("senses/data/talk").joinpath("talk.wav.gz").read_bytes()))
    assert main(["fleet", "try", str(file), "--trace", str(home), "-o", str(tmp_path / "run"), "--json"]) == 0
    found = json.loads(capfd.readouterr().out)
    _, untaught, in_talk = found["boards"]
    assert untaught["found"] >= 13 and (untaught["events"], untaught["alarms"], in_talk["alarms"]) == (15, 0, 0)
    assert found["unknown_below"]["limits"][0]["alarms"] > 10, "without the model's limit, talk would be commands"
