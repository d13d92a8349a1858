"""Typed commands in a fleet file, from its checks to boards that hear real voices."""

import json
import shutil
import zlib
from pathlib import Path

import numpy as np
import pytest

from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.extras.typed.encoding import HEADER
from gossamer.extras.typed.pronouncing import PHONEMES
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.config.speech_entry import with_speech_entry
from gossamer.fleet.firmware.cautions import cautions
from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.front import front_sources
from gossamer.fleet.image.given_examples import describe_commands
from gossamer.fleet.image.image import build_fleet_image, fleet_words, given_rows_of
from gossamer.fleet.image.memory import board_sizes
from gossamer.starters import begin
from tests.fleet.image.test_built_in_speech import write_trace
from tests.fleet.releasing import Site, build, needs_mbedtls
from tests.fleet.sensing import RATE_HZ
from tests.fleet.traces.test_media_traces import write_wav
from tests.fleet.trial.test_first_lessons import clips, with_noise
from tests.messages import mentions

MODEL = Path(__file__).parents[3] / "models/speech/english_2.tflite"
FLEET = """name = "home"
[model]
kind = "examples"
[fleet]
front = { kind = "words", file = "english_2" }
"""
WAKE_WORDS = 'classes = ["computer", "jarvis", "snowboy"]\ntyped = true'


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def write(options):
    Path("home.toml").write_text(FLEET + options + "\n", "utf-8")
    return Path("home.toml")


def image_of(options, *overrides):
    return build_fleet_image(load_fleet(write(options), overrides))


def messages(options):
    """Return what a build says, apart from the hint about a newer model, which test_speech_switch.py covers."""
    fleet = load_fleet(write(options))
    return [line for line in cautions(fleet, build_fleet_image(fleet), 2) if "newest speech model" not in line]


def try_fleet(capfd):
    begin(Path("starter"), "words")
    capfd.readouterr()
    assert main(["fleet", "try", "home.toml", "--app", "starter/main", "-o", "run", "--json"]) == 0
    return capfd.readouterr()


def test_a_class_is_said_as_it_is_named_unless_it_has_wordings():
    [(_, lights), (_, blinds)] = given_rows_of(image_of('classes = ["lights on", "blinds up"]\ntyped = true')).wordings
    options = 'classes = ["свет", "lamp", "quiet", "Blinds_up!"]\ntyped = true\nbackground = "quiet"\n'
    options += 'say = { "свет" = [], lamp = ["blinds down", "LIGHTS ON", "lights-on"] }'
    rows = given_rows_of(image_of(options)).wordings
    assert [label for label, _ in rows] == [1, 1, 3] and rows[1:] == [(1, lights), (3, blinds)]
    only_one = image_of('classes = ["lamp", "blinds up"]\nsay = { lamp = "lights on" }')
    assert given_rows_of(only_one).wordings == [(0, lights)]


def test_an_earlier_file_keeps_its_image_and_gets_a_hint():
    earlier = 'classes = ["lights", "blinds", "stop"]'
    assert zlib.crc32(image_of(earlier)) == 0xE7D02A8C  # Release 0.6.0 built this image.
    assert [mentions(line, "hint:", "typed = true") for line in messages(earlier)] == [True]
    assert messages(earlier + "\ntyped = false") == []
    assert fleet_words(image_of(earlier + "\ntyped = true")) == fleet_words(image_of(earlier))


@pytest.mark.parametrize("option", ["fleet.nearest=true", "fleet.front.mean_of=2"])
def test_the_hint_is_left_out_where_following_it_would_be_refused(option):
    fleet = load_fleet(write('classes = ["lights", "blinds"]'), [option])
    assert list(describe_commands(fleet)) == []


@pytest.mark.parametrize("name", ["lights on", '"lights on"'])
def test_one_wording_or_pronunciation_can_be_overridden(name):
    overrides = [f'fleet.say.{name}=["hey luna"]', "fleet.pronounce.luna=L UW N AA"]
    fleet = load_fleet(write('classes = ["lights on", "blinds up"]'), overrides)
    assert fleet.own.say == {"lights on": ("hey luna",)}
    assert fleet.own.pronounce == {"luna": "L UW N AA"}


def test_typed_commands_without_a_limit_get_a_warning():
    assert mentions(messages(WAKE_WORDS + "\nunknown_below = 0"), "warning:", "unknown_below = 0")


def test_a_phoneme_that_the_encoder_lacks_is_reported_with_its_wording():
    data = bytearray(MODEL.with_suffix(".text").read_bytes())
    model = with_speech_entry(MODEL.read_bytes(), pooled=1, unknown_below=0.5)
    magic, _, added_ms, *durations_ms = HEADER.unpack_from(data)
    durations_ms[PHONEMES.index("OY")] = 0
    HEADER.pack_into(data, 0, magic, zlib.crc32(model), added_ms, *durations_ms)
    Path("own.tflite").write_bytes(model)
    Path("own.text").write_bytes(data[:-4] + zlib.crc32(data[:-4]).to_bytes(4, "little"))
    with pytest.raises(ExperimentError, match=r"fleet\.classes: 'snowboy'.*phoneme OY"):
        load_fleet(write(WAKE_WORDS), ["fleet.front.file=own.tflite"])


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ('classes = ["a", "b"]\nsay = { a = "" }', ["fleet.say.a", "no words"]),
        ('classes = ["?!", "lights on"]\ntyped = true', ["fleet.classes", '"?!"', "[]"]),
        ('classes = ["свет", "lights on"]\ntyped = true', ["fleet.classes", "свет", "[]"]),
        ('classes = ["lamp 2", "lamp too"]\ntyped = true', ["'lamp too' sounds the same as 'lamp 2'"]),
        ('classes = ["lamp", "b"]\nsay = { lamb = "lights on" }', ["fleet.say.lamb", "'lamp'"]),
        ('classes = ["a", "b"]\nsay = { a = 3 }', ["fleet.say.a", "text"]),
        ('classes = ["hey luna"]\ntyped = true\npronounce = { lona = "L UW N AH" }', ["no wording", "'luna'"]),
        ('classes = ["hey luna"]\ntyped = true\npronounce = { luna = "loona" }', ["fleet.pronounce.luna", "UW"]),
        ('classes = ["a", "lamp on"]\ntyped = true\nsay = { a = "lamp on" }', ["fleet.say.a", "'a' and 'lamp on'"]),
        (WAKE_WORDS + '\nsay = ["lamp on"]', ["fleet.say", "allowed a table"]),
        (WAKE_WORDS + '\nlabels = "state"', ["fleet.typed", "state"]),
        (WAKE_WORDS + "\nnearest = true", ["fleet.typed", "nearest"]),
    ],
)
def test_a_command_that_could_never_fire_is_refused(options, expected):
    with pytest.raises(ExperimentError) as caught:
        load_fleet(write(options))
    assert mentions(str(caught.value), *expected)


def test_a_model_needs_its_own_encoder():
    with pytest.raises(ExperimentError, match=r"english_1 has no text encoder.*english_3"):
        image_of(WAKE_WORDS, "fleet.front.file=english_1")
    Path("own.tflite").write_bytes(with_speech_entry(MODEL.read_bytes(), pooled=1, unknown_below=0.5))
    with pytest.raises(ExperimentError, match=r"own\.text.*models speech"):
        image_of(WAKE_WORDS, "fleet.front.file=own.tflite")
    shutil.copyfile(MODEL.with_suffix(".text"), "own.text")
    with pytest.raises(ExperimentError, match="another model"):
        image_of(WAKE_WORDS, "fleet.front.file=own.tflite")
    shutil.copyfile(MODEL, "copy.tflite")
    assert image_of(WAKE_WORDS, "fleet.front.file=copy.tflite") == image_of(WAKE_WORDS)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("classes", "expected"),
    [
        (["go", "lights on"], ["'go'", "short"]),
        (["please turn on all the lights in the living room", "blinds up"], ["window", "shorten"]),
        (["unknown", "lights on"], ["'unknown'", "[]", "say"]),
        (["thank you", "lights on"], ["'thank you'", "talk"]),
        (["open the blinds", "open the blind"], ["'open the blinds' and 'open the blind'", "confuse"]),
    ],
)
def test_a_command_that_will_work_badly_gets_a_warning(classes, expected):
    lines = messages(f"classes = {json.dumps(classes)}\ntyped = true")
    assert [mentions(line, "warning:", *expected) for line in lines] == [True]


@pytest.mark.long
def test_on_and_off_get_a_note_whose_suggestion_is_accepted():
    options = 'classes = ["lights on", "lights off"]\ntyped = true\n'
    expected = "note:", "confuse 'lights on' and 'lights off'", "'stop lights'"
    assert [mentions(line, *expected) for line in messages(options)] == [True]
    assert messages(options + 'say = { "lights off" = "stop lights" }') == []


@pytest.mark.long
def test_a_guessed_pronunciation_is_shown_and_can_be_corrected():
    options = 'classes = ["hey zorbly"]\ntyped = true\n'
    assert [mentions(line, "'zorbly'", "pronounce", "Z AO R B L") for line in messages(options)] == [True]
    corrected = options + 'pronounce = { Zorbly = "Z ER B L AY" }'
    assert messages(corrected) == [] and image_of(corrected) != image_of(options)


@pytest.mark.long
def test_ten_commands_take_under_2_kb_of_ram():
    classes = [f"channel {number}" for number in range(10)]
    taught, typed = (image_of(f"classes = {json.dumps(classes)}\ntyped = {flag}") for flag in ("false", "true"))
    assert 0 < board_sizes(typed)[0] - board_sizes(taught)[0] <= 2000


@pytest.mark.long
def test_real_voices_are_understood_without_a_lesson(capfd):
    write(WAKE_WORDS)
    for word in "computer", "jarvis", "snowboy":
        Path("clips", word).mkdir(parents=True)
        for number, clip in enumerate(clips(word)[:4]):
            write_wav(Path("clips", word, f"{number}.wav"), with_noise(np.pad(clip, RATE_HZ)), RATE_HZ)
    assert main(["fleet", "traces", "clips", "--labels=0", "--boards=1"]) == 0
    [board] = json.loads(try_fleet(capfd).out)["boards"]
    assert (board["told"], board["events"], board["mistaken"], board["notes"]) == (0, 12, 0, [])
    assert board["found"] >= 10
    assert main(["fleet", "replay", "run"]) == 0


@pytest.mark.long
def test_recordings_are_found_by_the_wordings_of_their_class(capsys):
    write('classes = ["lights on", "blinds"]\ntyped = true\nsay = { blinds = "Open the blinds!" }')
    Path("clips/open-the-blinds").mkdir(parents=True)
    for name, clip in zip(["Lights_on_1", "lights_off_1", "open-the-blinds/1"], clips("computer"), strict=False):
        write_wav(Path(f"clips/{name}.wav"), with_noise(np.pad(clip, RATE_HZ)), RATE_HZ)
    assert main(["fleet", "traces", "clips", "--labels=0", "--boards=1"]) == 0
    said = capsys.readouterr()
    assert mentions(said.out, "2 examples", "1 without a class") and said.err == ""


@pytest.mark.long
def test_a_lesson_takes_the_window_of_its_command_even_if_another_is_louder(capfd):
    write(WAKE_WORDS)
    Path("traces").mkdir()
    cough = np.random.default_rng(1).normal(0, 7000, RATE_HZ // 3)
    lesson = np.concatenate([cough, np.zeros(RATE_HZ // 2), clips("computer")[0]])
    write_trace(Path("traces/0"), [(lesson, "computer")], 3, [".told.txt"])
    write_trace(Path("traces/1"), [(clip, "computer") for clip in clips("computer")[4:7]], 20, [".txt"])
    printed = try_fleet(capfd)
    teacher, other = json.loads(printed.out)["boards"]
    assert "nothing like" not in printed.out + printed.err
    assert (teacher["told"], other["found"]) == (1, 3)


@pytest.mark.long
def test_synthetic_voices_say_the_typed_commands(capfd):
    write('classes = ["lights on", "lights off", "blinds", "licht"]\ntyped = true\nsay = { licht = [] }')
    printed = try_fleet(capfd)
    untaught = json.loads(printed.out)["boards"][-1]
    assert untaught["told"] == 0 and untaught["found"] >= 0.9 * untaught["events"] > 0
    assert "nothing like" not in printed.err


@pytest.mark.long
@needs_mbedtls
def test_a_new_wording_and_a_new_command_reach_running_boards_which_keep_their_lessons(tmp_path):
    options = 'classes = ["lamp", "blinds"]\nsay = { lamp = "lights on" }'
    file = write(options).resolve()
    Path("traces").mkdir()
    write_trace(Path("traces/0"), [(clip, "blinds") for clip in clips("alexa")[:3]], 2, [".txt", ".told.txt"])
    later = [(clips(word)[turn], "lamp") for turn in (3, 4) for word in ("computer", "jarvis", "alexa")]
    write_trace(Path("traces/1"), later, 100, [])
    build(file, tmp_path / "out")
    with Site(file, tmp_path / "out", front_sources(load_fleet(file).own.front)).switched_on(15_000) as site:
        write('classes = ["lamp", "blinds", "jarvis"]\nsay = { lamp = "computer", jarvis = "jarvis" }')
        assert mentions(build(file, tmp_path / "out"), "fleet.say", "keep their samples", "'lamp'", "rename")
        site.update()
        assert site.running() == [2, 2] and site.air.ms < 100_000
        events = [event for event in site.air.run(118_000) if event.board == 1 and event.kind == "W"]
    assert [event.more[2] for event in events if event.more[2] != 255] == [0, 2, 1] * 2
    assert FleetFolder.read(tmp_path / "out").fleet.own.say["lamp"] == ("computer",)
