"""The options `variants`, `margin` and `wake_word`, from the fleet file to boards that hear real voices."""

import json
import re
import zlib
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.extras.typed import built_in
from gossamer.extras.typed.commands import Commands
from gossamer.extras.typed.vocabulary import MARGINS, vocabulary_of
from gossamer.fleet.image.image import fleet_words
from tests.fleet.image.test_built_in_speech import write_trace
from tests.fleet.image.test_typed import image_of, messages, try_fleet, write
from tests.fleet.sensing import RATE_HZ
from tests.fleet.traces.test_media_traces import write_wav
from tests.fleet.trial.test_first_lessons import clips, with_noise
from tests.messages import mentions

LAMP = 'classes = ["lights on", "lights off"]\ntyped = true\n'


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def listened_for(*classes):
    """Return the wordings of each class, and then the rivals."""
    found = vocabulary_of(Commands(classes, typed=True, variants=True), built_in("english_2"))
    by_class = [{one.text for one in found.wordings if one.label == label} for label in range(len(classes))]
    return *by_class, {rival.text for rival in found.rivals}


@pytest.mark.parametrize("typed", ["fan on", "turn on the fan", "switch the fan on", "turn fan on"])
def test_any_usual_wording_brings_the_others(typed):
    wordings, rivals = listened_for(typed)
    assert wordings == {typed, "fan on", "turn on the fan", "turn the fan on", "switch on the fan", "switch the fan on"}
    assert rivals >= {"fan off", "fan up", "turn off the fan", "turn the fan down"}


@pytest.mark.parametrize("typed", ["wake up", "turn it off", "turn on", "hey luna", "stop", "on air"])
def test_other_commands_keep_their_one_wording(typed):
    assert listened_for(typed)[0] == {typed}


def test_an_opposite_is_a_rival_unless_it_is_a_class():
    assert listened_for("open the blinds")[-1] == {"close the blinds", "close blinds"}
    assert listened_for("open the blinds", "close blinds")[-1] == set()


@pytest.mark.long
def test_two_classes_with_one_meaning_get_a_warning_and_no_variants():
    classes = ["lights on", "turn on the light"]
    assert listened_for(*classes)[:2] == ({"lights on"}, {"turn on the light"})
    [line] = messages(f"classes = {json.dumps(classes)}\ntyped = true\nvariants = true")
    assert mentions(line, "warning:", "'lights on' and 'turn on the light'", "`say`")


@pytest.mark.slow
def test_many_commands_all_get_the_most_common_wordings():
    classes = [f"lamp {number} {action}" for number in range(10) for action in ("on", "off")]
    *wordings, rivals = listened_for(*classes)
    assert ({len(texts) for texts in wordings}, len(rivals)) == ({3}, 60)
    assert mentions(messages(f"classes = {json.dumps(classes)}\ntyped = true\nvariants = true")[-1], "40", "left out")


@pytest.mark.long
def test_the_speech_model_brings_the_defaults_and_an_earlier_file_keeps_its_image(monkeypatch):
    earlier = image_of(LAMP)
    assert zlib.crc32(earlier) == 0xEB0DB604  # Release 0.9.0 built this image.
    careful = image_of(LAMP + "margin = 0.05\nvariants = true")
    monkeypatch.setitem(MARGINS, "english_2", 0.05)
    assert image_of(LAMP) == careful != earlier
    assert messages(LAMP) == []
    assert image_of(LAMP + "margin = 0\nvariants = false") == earlier
    assert fleet_words(image_of(LAMP + 'wake_word = "jarvis"')) == fleet_words(earlier)  # So lessons stay and travel.


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        (LAMP + 'wake_word = "Lights, on!"', ["'lights on'", "another wake word"]),
        (LAMP + 'wake_word = ["jarvis", "turn off the lights"]', ["'lights off'"]),
        ('classes = ["a", "b"]\nsay = { b = "robot 2" }\nwake_word = "robot too"', ["'b'"]),
        ('classes = ["jarvis", "licht"]\nwake_word = "Jarvis"', ["'jarvis'", "no class"]),
        (LAMP + 'wake_word = ""', ["no words"]),
        (LAMP + 'wake_word = "свет"', ["English"]),
        ('classes = ["a", "b"]\nwake_word = "jarvis"\nnearest = true', ["nearest"]),
    ],
)
def test_a_wake_word_that_cannot_work_is_refused(options, expected):
    with pytest.raises(ExperimentError) as caught:
        image_of(options)
    assert mentions(str(caught.value), "fleet.wake_word", *expected)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ('typed = true\nwake_word = "hey"', "short"),
        ('typed = true\nwake_word = "smart mirrors"', "confuse"),
        ("typed = false\nmargin = 0.04", "no effect"),
    ],
)
def test_an_option_that_will_work_badly_gets_a_warning(options, expected):
    assert mentions(messages(f'classes = ["smart mirror"]\n{options}'), "warning:", expected)


@pytest.mark.long
def test_real_voices_are_obeyed_only_after_the_wake_word(capfd):
    write('classes = ["computer", "snowboy"]\ntyped = true\nwake_word = "jarvis"')
    Path("traces").mkdir()
    said = [(clips(word)[turn], word) for turn in range(2) for word in ("jarvis", "computer", "snowboy")]
    write_trace(Path("traces/0"), said, 2, [".txt"])
    track = Path("traces/0.txt")
    track.write_text(re.sub(".*jarvis\n", "", track.read_text()))
    printed = try_fleet(capfd)
    assert re.findall(r"heard word (\d)", printed.err) == ["1", "1"]
    [board] = json.loads(printed.out)["boards"]
    assert (board["events"], board["found"], board["mistaken"], board["alarms"]) == (4, 2, 0, 0)
    assert mentions(board["notes"], "2 commands", "wake word")
    assert main(["fleet", "replay", "run"]) == 0


@pytest.mark.long
def test_synthetic_voices_say_the_wake_word(capfd):
    write('classes = ["lights on"]\ntyped = true\nvariants = true\nwake_word = "hey jarvis"')
    untaught = json.loads(try_fleet(capfd).out)["boards"][-1]
    assert untaught["told"] == 0 and untaught["found"] == untaught["events"] > 0


@pytest.mark.long
def test_recordings_are_found_by_the_variants_of_their_class(capsys):
    write(LAMP + "variants = true")
    for name in "turn_on_the_lights", "switch-the-lights-off", "lights_up":
        Path("clips", name).mkdir(parents=True)
        write_wav(Path("clips", name, "1.wav"), with_noise(np.pad(clips("computer")[0], len(name) * 500)), RATE_HZ)
    assert main(["fleet", "traces", "clips", "--labels=0", "--boards=1"]) == 0
    assert set(re.findall(r"lights \w+", Path("traces/0.txt").read_text())) == {"lights on", "lights off"}
