"""Which commands the firmware obeys: the margin, rivals and the wake word (SPEC.md 15.22)."""

import gzip
import struct
from pathlib import Path

import numpy as np
import pytest

from gossamer.spec.given import CommandRules, GivenRows
from gossamer.spec.spotting import UNKNOWN
from gossamer.spec.verdicts import Listener, Verdict, heard_awake
from tests.fleet.image.test_given_examples import start
from tests.fleet.sharing import House

DARK, CLASS, UNSURE, AWAKE = 0, 5, 9, 10  # These are signals of the LED.


def sound(**weights):
    """Return the features that mix orthogonal sounds with these weights."""
    names = "lights", "on", "off", "up", "wake", "voice"
    return bytes(128 + round(20 * weights.get(name, 0)) for name in names for _ in range(2))


ON = sound(lights=4, on=2)
OFF = sound(lights=4, off=2)
UP = sound(lights=4, up=2)
WAKE = sound(wake=4)
MUMBLE = sound(lights=4, on=1.1, off=0.9)  # Its cosines with ON and OFF are 0.959 and 0.938.
QUIET = sound(voice=1)
WORDINGS = [(0, ON), (1, OFF)]


@pytest.fixture
def board(tmp_path, monkeypatch):
    """Yield a function that starts board 0 with a block COMMANDS."""
    house = House(tmp_path)

    def start_with(rules, *overrides, lessons=(), wordings=WORDINGS):
        monkeypatch.setattr("gossamer.fleet.image.blocks.command_rules", lambda fleet: rules)
        start(house, GivenRows(lessons, wordings), *overrides, boards=[0])
        return house

    yield start_with
    house.close()


def hear(house, window, after_ms=1500):
    """Return the event of a window, and the signal after it."""
    house.run(after_ms)
    house.show(0, window)
    _, event, signal = map(int, house.say("verdict", 0))
    return event, signal


def test_the_block_is_laid_out_as_specified():
    assert CommandRules(0.5, [b"ab", b"cd"], [b"ef"]).pack() == struct.pack("<f2I", 0.5, 2, 1) + b"abcdef\0\0"
    assert CommandRules().pack() == b""


@pytest.mark.long
@pytest.mark.parametrize(("margin", "expected"), [(0, (0, CLASS)), (0.02, (0, CLASS)), (0.022, (UNKNOWN, UNSURE))])
def test_a_board_that_cannot_decide_does_nothing_and_shows_it(board, margin, expected):
    house = board(CommandRules(margin))
    assert hear(house, MUMBLE) == expected
    assert house.show(0, MUMBLE).label == expected[0]
    assert hear(house, OFF) == (1, CLASS)
    assert hear(house, QUIET) == (UNKNOWN, DARK)


@pytest.mark.long
def test_an_opposite_is_rejected_even_in_the_voice_of_the_teacher(board):
    taught = sound(lights=4, on=2, voice=4)
    house = board(CommandRules(rivals=[UP]), lessons=[(0, taught)] * 3)
    said = UP, sound(lights=4, up=2, voice=4), taught, ON
    assert [hear(house, window) for window in said] == [(UNKNOWN, UNSURE)] * 2 + [(0, CLASS)] * 2


@pytest.mark.long
def test_lessons_win_back_a_command_that_an_accent_makes_sound_like_its_opposite(board):
    accent = sound(lights=4, off=0.8, up=1.2)
    house = board(CommandRules(0.04, [UP]))
    assert hear(house, accent) == (UNKNOWN, UNSURE)
    house.say("off", 0)
    assert hear(board(CommandRules(0.04, [UP]), lessons=[(1, accent)] * 3), accent) == (1, CLASS)


@pytest.mark.long
def test_a_worse_window_is_not_reported_in_place_of_a_rejected_one(board):
    house = board(CommandRules(rivals=[UP]), "fleet.front.mean_of=3", "fleet.front.rate_hz=10")
    partial = sound(lights=4, on=2, voice=2)

    def events(*windows):
        heard = [hear(house, window, 100)[0] for window in (*[QUIET] * 6, *windows, *[sound(wake=6)] * 6)]
        return [event for event in heard[2:] if event != UNKNOWN]  # The first two readings give no window.

    assert events(partial) == [0]
    assert events(partial, UP, UP, UP) == []


@pytest.mark.long
def test_the_wake_word_admits_one_command_while_the_led_is_lit(board):
    house = board(CommandRules(0.04, wake_words=[WAKE]))
    assert house.show(0, ON).label == UNKNOWN
    script = [
        (1000, ON, UNKNOWN, DARK),
        (1000, MUMBLE, UNKNOWN, DARK),
        (1000, WAKE, UNKNOWN, AWAKE),
        (4900, OFF, 1, CLASS),
        (1500, ON, UNKNOWN, DARK),
        (1000, WAKE, UNKNOWN, AWAKE),
        (5100, ON, UNKNOWN, DARK),
        (1000, WAKE, UNKNOWN, AWAKE),
        (4000, MUMBLE, UNKNOWN, UNSURE),
        (4000, ON, 0, CLASS),
        (100, WAKE, UNKNOWN, AWAKE),
    ]
    assert [(ms, window, *hear(house, window, ms)) for ms, window, _, _ in script] == script
    verdicts = [{WAKE: Verdict.WAKE, MUMBLE: Verdict.UNSURE}.get(window, Verdict.CLEAR) for _, window, _, _ in script]
    is_meant = heard_awake(np.cumsum([ms for ms, *_ in script]), np.array(verdicts), 10)
    assert is_meant.tolist() == [signal != DARK for *_, signal in script]


@pytest.mark.long
def test_the_wake_word_also_guards_commands_that_are_only_taught(board):
    house = board(CommandRules(wake_words=[WAKE]), lessons=WORDINGS, wordings=())
    assert [hear(house, window)[0] for window in (OFF, WAKE, OFF)] == [UNKNOWN, UNKNOWN, 1]


@pytest.mark.long
def test_verdicts_have_the_bits_of_the_specification(board):
    rules = CommandRules(0.1, [UP], [WAKE, sound(wake=2, lights=3)])
    lessons = [(0, sound(lights=4, on=2, voice=2)), *[(1, sound(voice=-4))] * 2]
    house = board(rules, lessons=lessons)
    listener = Listener(WORDINGS, lessons, rules)
    seen = set()
    for window in map(bytes, np.random.default_rng(0).integers(60, 230, (80, 12), np.uint8)):
        guess, verdict = listener.guess([window], None)
        assert (house.show(0, window)[1:4], int(house.say("verdict", 0)[0])) == (guess, verdict)
        seen.add(verdict)
    assert seen == set(Verdict)


@pytest.mark.long
def test_a_stored_image_keeps_its_rules(board, tmp_path):
    house = board(CommandRules())
    stored = Path(__file__).parents[2] / "stored" / "commands-1.bin.gz"
    (tmp_path / "stored").write_bytes(gzip.decompress(stored.read_bytes()))
    house.say("off", 0)
    house.say("on", 0, tmp_path / "stored")
    signals = [hear(house, window)[1] for window in (ON, WAKE, MUMBLE, sound(lights=4, on=1, up=2), ON)]
    assert signals == [DARK, AWAKE, UNSURE, UNSURE, CLASS]
