"""Wordings are read as a person would read them. The expected phonemes are those of CMUdict."""

import random
import string

import pytest

from gossamer.extras.typed import WordingError, pronounce
from gossamer.extras.typed.letters import english
from tests.messages import mentions

READINGS = {
    "lamp 2": "lamp two",
    "21": "twenty one",
    "2nd floor, 20th, 13th": "second floor twentieth thirteenth",
    "1,250 100 3000000": "one thousand two hundred fifty one hundred three million",
    "007 0": "zero zero seven zero",
    "-3.25°C": "minus three point two five degrees celsius",
    "7:30 7:05 7:00": "seven thirty seven oh five seven o'clock",
    "fan-2 lamp2on": "fan two lamp two on",
    "LIGHTS ON!": "lights on",
    "lights_on lights-off (now)": "lights on lights off now",
    "turnTVOn lightsOff": "turn tv on lights off",
    "rock & roll 50%": "rock and roll fifty percent",
    "Café\xa0“Straße”": "cafe strasse",
    "what’s 'up'": "what's up",
}
SOUNDS = {
    "lights off": "L AY T S, AO F",
    "volume up": "V AA L Y UW M, AH P",
    "close the blinds": "K L OW Z, DH AH, B L AY N D Z",
    "kitchen thermostat": "K IH CH AH N, TH ER M AH S T AE T",
    "TV LED led": "T IY V IY, EH L IY D IY, EH L IY D IY",
    "LEDs": "EH L IY D IY Z",
    "TURN IT UP": "T ER N, IH T, AH P",
    "WiFi Wi-Fi": "W AY F AY, W AY, F AY",
    "make a tea": "M EY K, AH, T IY",
    "MAKE A TEA": "M EY K, AH, T IY",
    "lamp A up": "L AE M P, EY, AH P",
    "plan a": "P L AE N, EY",
    "a/c": "EY, S IY",
}
REFUSALS = {
    "": ("no words", "teach"),
    " ?! ": ("no words", "teach"),
    "свет": ("с", "sounds", "teach"),
    "开灯": ("开", "sounds", "teach"),
    "lights 💡": ("💡", "in words"),
    "$5": ("$", "in words"),
    "1/2 open": ("1/2", "in words"),
    "lamp ٢": ("٢", "in words"),
    "lights\u200bon": ("U+200B", "leave it out"),
}
WRONG_CORRECTIONS = [
    ({"luna": "L OO N AH"}, ("luna", "OO", "UW")),
    ({"luna": "L 1 N"}, ("luna", '"1"')),
    ({"luna": " "}, ("luna", "no phonemes")),
    ({"hey luna": "HH EY"}, ("hey luna", "each word")),
]


def sounds(wording, corrections=None):
    return ", ".join(" ".join(word.phonemes) for word in pronounce(wording, corrections or {}))


@pytest.mark.parametrize(("wording", "expected"), READINGS.items())
def test_a_wording_is_read_aloud(wording, expected):
    assert " ".join(word.text for word in pronounce(wording, {})) == expected


@pytest.mark.parametrize(("wording", "expected"), SOUNDS.items())
def test_known_words_have_their_phonemes(wording, expected):
    assert sounds(wording) == expected
    assert not any(word.is_guessed for word in pronounce(wording, {}))


def test_unknown_words_are_guessed_and_say_so():
    assert sounds("blimp snorp XKB OBD") == "B L IH M P, S N AO R P, EH K S K EY B IY, OW B IY D IY"
    assert [word.is_guessed for word in pronounce("blimp snorp XKB OBD", {})] == [False, True, True, True]


def test_corrections_win():
    corrections = {"Lúna": "l uw1 n ah0", "led": "L EH D", "свет": "S V EH T", "max": "M AA K S"}
    assert (
        sounds("LUNA luna's LED Свет Max's", corrections) == "L UW N AH, L UW N AH Z, L EH D, S V EH T, M AA K S IH Z"
    )
    assert not pronounce("snorp", {"snorp": "S N AA P"})[0].is_guessed


@pytest.mark.parametrize(("wording", "parts"), REFUSALS.items())
def test_what_cannot_be_read_is_refused_with_a_fix(wording, parts):
    with pytest.raises(WordingError) as caught:
        pronounce(wording, {})
    assert mentions(f"{caught.value.what} {caught.value.fix}", *parts)


@pytest.mark.parametrize(("corrections", "parts"), WRONG_CORRECTIONS)
def test_a_wrong_correction_is_refused(corrections, parts):
    with pytest.raises(WordingError) as caught:
        pronounce("stop", corrections)
    assert mentions(str(caught.value), *parts)


def test_few_unknown_words_pass_for_known():
    """A Bloom filter with 8 bits per word and 6 hashes passes 2.2 %."""
    draw = random.Random(1)
    words = ["".join(draw.choices(string.ascii_lowercase, k=7)) for _ in range(3000)]
    assert sum(map(english().knows, words)) < 0.03 * len(words)
