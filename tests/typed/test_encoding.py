"""The text encoder of english_2, and how encoders are found."""

import math
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from gossamer.extras.typed import EncoderError, TextEncoder, WordingError, beside, built_in, pronounce
from tests.messages import mentions

ROOT = Path(__file__).parents[2]
MODELS = ROOT / "models/speech"


def phonemes(wording):
    return [phoneme for word in pronounce(wording, {}) for phoneme in word.phonemes]


@pytest.mark.parametrize("wording", ["oh", "lights on", "please open all the blinds in the living room upstairs"])
def test_a_prototype_uses_the_range_of_int8(wording):
    prototype = built_in("english_2").prototype(phonemes(wording))
    assert len(prototype) == 96 and max(map(abs, prototype)) <= 127


def test_commands_take_about_as_long_as_people_need():
    encoder = built_in("english_2")
    assert 0.15 < encoder.seconds(phonemes("up")) < 0.45
    assert 0.55 < encoder.seconds(phonemes("lights on")) < 0.9
    assert encoder.seconds(phonemes("turn off the living room lights")) > 1.3


@pytest.mark.parametrize("wrong", [[], ["L", "OO"]])
def test_wrong_phonemes_are_refused(wrong):
    with pytest.raises(WordingError):
        built_in("english_2").prototype(wrong)


def test_english_1_and_paths_have_no_built_in_encoder():
    assert built_in("english_1") is None and built_in("../speech/english_2") is None


def test_an_encoder_is_found_beside_its_own_model_only(tmp_path):
    model = shutil.copy(MODELS / "english_2.tflite", tmp_path / "mine.tflite")
    assert beside(model) is None
    shutil.copy(MODELS / "english_2.text", tmp_path / "mine.text")
    assert beside(model).data == built_in("english_2").data
    shutil.copy(MODELS / "english_1.tflite", model)
    with pytest.raises(EncoderError) as caught:
        beside(model)
    assert mentions(str(caught.value), "mine.text", "mine.tflite", "models speech")


def test_a_damaged_file_is_refused():
    data = built_in("english_2").data
    for damaged in (b"", b"some notes", data[:4], data[:-1], data[:999] + bytes([data[999] ^ 1]) + data[1000:]):
        with pytest.raises(EncoderError):
            TextEncoder(damaged)


@pytest.mark.long
def test_the_package_loads_by_its_path_from_a_clone_without_links(tmp_path):
    shutil.copytree(ROOT / "gossamer/extras/typed", tmp_path / "gossamer/extras/typed")
    shutil.copytree(MODELS, tmp_path / "models/speech")
    (tmp_path / "gossamer/models").write_text("../models")
    program = (
        "import importlib.util as util, sys;"
        "spec = util.spec_from_file_location('other', sys.argv[1]);"
        "typed = sys.modules['other'] = util.module_from_spec(spec);"
        "spec.loader.exec_module(typed);"
        "print(typed.built_in('english_2').prototype(typed.pronounce('stop', {})[0].phonemes))"
    )
    command = [sys.executable, "-I", "-S", "-c", program, tmp_path / "gossamer/extras/typed/__init__.py"]
    assert subprocess.check_output(command, text=True).strip() == str(built_in("english_2").prototype(phonemes("stop")))


def test_a_longer_command_need_not_be_matched_as_exactly() -> None:
    wordings = ("go", "lights on", "open the blinds")
    short, middle, long = (math.hypot(*built_in("english_2").prototype(phonemes(wording))) for wording in wordings)
    assert 256 > short > middle + 10 > long + 20 > 150
