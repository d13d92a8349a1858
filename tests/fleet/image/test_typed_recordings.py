"""How many real recordings the starter `words` finds with typed commands. benchmarks/words.py measures it in full.

The bounds lie a little below the results, so that only a clear loss fails.
"""

from __future__ import annotations

import gzip
import io
import json
from collections.abc import Sequence
from pathlib import Path

import pytest
import soundfile

from gossamer.cli import main
from gossamer.starters import begin
from tests.fleet.image.test_built_in_speech import COMMANDS, commands, write_trace
from tests.fleet.sensing import RATE_HZ
from tests.fleet.trial.test_first_lessons import clips
from tests.outside import outside

pytestmark = pytest.mark.long
WAKE_WORDS = ("alexa", "computer", "jarvis", "smart_mirror", "snowboy", "view_glass")


def try_typed(home: Path, options: Sequence[str], capfd: pytest.CaptureFixture[str]) -> list[dict[str, int]]:
    """Play the traces in a folder to the starter, and return each board's score."""
    begin(home.parent / "mine", "words")
    settings = [word for option in options for word in ("--set", option)]
    arguments = [str(home.parent / "mine/words.toml"), "--trace", str(home), "-o", str(home.parent / "run")]
    assert main(["fleet", "try", *arguments, *settings, "--json"]) == 0
    return json.loads(capfd.readouterr().out)["boards"]


@pytest.fixture
def home(tmp_path: Path) -> Path:
    (tmp_path / "home").mkdir()
    return tmp_path / "home"


def test_wake_words_are_found_without_a_lesson_and_talk_is_not(home: Path, capfd: pytest.CaptureFixture[str]) -> None:
    talk = soundfile.read(io.BytesIO(gzip.decompress(outside("senses/data/talk/talk.wav.gz").read_bytes())))[0]
    write_trace(home / "0", [(clip, word) for word in WAKE_WORDS for clip in clips(word)], 2, [".txt"])
    soundfile.write(home / "1.wav", (2500 * talk / talk.std()).clip(-32768, 32767).astype("int16"), RATE_HZ)
    (home / "1.txt").write_text("")
    words, talking = try_typed(home, [f"fleet.classes={json.dumps(WAKE_WORDS)}"], capfd)
    assert (words["told"], words["events"]) == (0, 66)
    assert words["found"] >= 61
    assert talking["alarms"] == 0


def test_one_teacher_is_enough_for_other_accents(home: Path, capfd: pytest.CaptureFixture[str]) -> None:
    jackson, nicolas, george = (commands(speaker, 10) for speaker in ("jackson", "nicolas", "george"))
    write_trace(home / "0", jackson[:9], 2, [".txt", ".told.txt"])
    write_trace(home / "1", jackson[9:], 32, [".txt"])
    write_trace(home / "2", nicolas + george, 32, [".txt"])
    wordings = ", ".join(f'{name} = ["{first} {second}"]' for name, (first, second) in COMMANDS.items())
    options = [f"fleet.classes={json.dumps(list(COMMANDS))}", f"fleet.say={{ {wordings} }}"]
    _, teacher, others = try_typed(home, options, capfd)
    assert (teacher["events"], others["events"]) == (21, 60)
    assert teacher["found"] >= 20
    assert others["found"] >= 43
