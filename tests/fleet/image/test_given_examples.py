"""Boards that start with examples and typed commands in their image (SPEC.md 15.21, 15.22)."""

import struct

import numpy as np
import pytest

from gossamer.spec import wordings as wordings_module
from gossamer.spec.given import GivenRows
from tests.fleet.sharing import House

pytestmark = pytest.mark.long
LIMIT = "fleet.unknown_below=0.7"
UNKNOWN = 255


@pytest.fixture
def house(tmp_path):
    house = House(tmp_path)
    yield house
    house.close()


def start(house, rows, *overrides, boards=(0, 1)):
    house.build(LIMIT, *overrides, rows=rows)
    house.on(*boards)
    house.run(3000)


def teach_as(house, board, label, sounds_like):
    features = house.make(sounds_like)
    house.run(100)  # The label must not reach an earlier window.
    house.show(board, features)
    assert house.say("label", board, label, 5) == ["0"]
    house.run(3000)
    return label, features


def test_the_block_is_laid_out_as_specified():
    rows = GivenRows([(1, b"\x09\x09"), (1, b"\x02\x07")], [(0, b"\x05\x06")])
    assert rows.pack() == struct.pack("<2I", 2, 1) + bytes([1, 2, 7, 1, 9, 9, 0, 5, 6, 0, 0, 0])
    assert GivenRows.parse(rows.pack(), 2) == (sorted(rows.examples), rows.wordings)


@pytest.mark.parametrize("options", [(), ("fleet.nearest=true",)])
def test_given_examples_act_like_lessons_but_do_not_travel(house, options):
    given = [(label, house.make(label)) for label in (2, 0, 1, 0, 2)]
    start(house, GivenRows(given), *options, boards=[0])
    assert house.state(0)[1::2] == (0, house.expected(given))
    assert [house.show(0, house.make(label)).likeliest for label in range(3)] == [0, 1, 2]

    start(house, None, *options, boards=[1])
    taught = [house.teach(1, label) for label in (0, 3, 1, 0)]
    house.run(70_000)
    assert house.state(0)[1::2] == (4, house.expected(given + taught))
    assert house.state(1)[1::2] == (4, house.expected(taught))


def test_a_full_store_drops_no_given_example(house):
    given = [(3, house.make(3))]
    start(house, GivenRows(given), "fleet.keep=4", boards=[0])
    for label in (0, 1, 2) * 4:
        house.teach(0, label)
    house.run(3000)
    assert house.state(0)[1::2] == (4, house.expected(given + house.samples(0)[0]))
    assert house.show(0, house.make(3)).label == 3


def test_typed_commands_are_known_at_the_first_start(house):
    start(house, GivenRows(wordings=[(1, house.make(0)), (0, house.make(1)), (1, house.make(2))]))
    assert [house.show(1, house.make(sound)).label for sound in range(4)] == [1, 0, 1, UNKNOWN]
    assert house.state(1).samples == 0


def test_lessons_unlike_the_text_add_a_wording_once_they_agree(house):
    start(house, GivenRows(wordings=[(0, house.make(0)), (1, house.make(1))]))
    probe = house.make(0)
    before = house.show(1, probe)

    def heard():
        return [house.show(1, house.make(sound)).label for sound in (0, 1, 3)]

    teach_as(house, 0, 0, sounds_like=3)
    teach_as(house, 0, 0, sounds_like=2)
    assert heard() == [0, 1, UNKNOWN]
    teach_as(house, 0, 0, sounds_like=3)
    assert heard() == [0, 1, 0] and house.show(1, house.make(2)).label == UNKNOWN
    house.say("undo", 0)
    house.run(3000)
    assert heard() == [0, 1, UNKNOWN]

    for sound in 3, 2:
        teach_as(house, 0, 0, sounds_like=sound)
    assert heard() == [0, 1, 0] and house.show(1, house.make(2)).label == 0
    assert sum("nothing like its text" in line for lines in house.logs.values() for line in lines) == 2
    house.say("forget", 1, 0)
    house.run(3000)
    assert house.show(1, probe)[:4] == before[:4]


def test_lessons_under_the_wrong_button_do_not_take_a_typed_command_away(house):
    said = blend(0, 3, 1, 0)
    start(house, GivenRows([(0, said)] * 3, [(0, blend(3, 0, 0, 0)), (1, blend(0, 3, 0, 0))]), boards=[0])
    assert [house.show(0, window).label for window in (blend(3, 0, 0, 0), said)] == [0, 1]


def test_a_new_wording_is_heard_beside_the_lessons_of_the_old_one(house):
    start(house, GivenRows(wordings=[(0, house.make(0))]))
    taught = [teach_as(house, 0, label, sounds_like=label) for label in (0, 0, 1)]
    house.say("off", 1)
    start(house, GivenRows(wordings=[(0, house.make(3))]), boards=[1])
    taught.append(teach_as(house, 0, 2, sounds_like=2))
    house.agree([0, 1], taught)
    assert any("the 1st class has lessons that sound unlike its text" in line for line in house.logs[1])
    assert [house.show(1, house.make(sound)).label for sound in (3, 0)] == [0, 0]


def test_guesses_have_the_bits_of_the_specification(house):
    wordings = [(0, house.make(0)), (0, house.make(4)), (1, house.make(1)), (3, house.make(5))]
    start(house, None, boards=[0])  # Without wordings, this board shows the discriminant's guess.
    start(house, GivenRows(wordings=wordings), boards=[1])
    samples = []
    for label, sound in (None, None), (0, 0), (0, 4), (0, 7), (2, 2), (3, 3), (1, 1), (0, 0), (3, 3), (0, 7):
        if label is not None:
            samples.append(teach_as(house, 0, label, sound))
        assert house.samples(1)[0] == sorted(samples)
        prototypes = wordings_module.refine(wordings, samples)
        further = wordings_module.further_wordings(wordings, samples)
        for window in map(house.make, range(8)):
            plain, guess = house.show(0, window), house.show(1, window)
            taught = wordings_module.Guess(plain.likeliest, *np.float32(plain[2:4])) if samples else None
            assert guess[1:4] == wordings_module.decide(prototypes, [window], taught, further)
    assert [wording.label for wording in further] == [0, 3]


def blend(*weights):
    """Return the features that mix orthogonal sounds, of three features each, with these weights."""
    return bytes(128 + 30 * weight for weight in weights for _ in range(3))


def test_teaching_one_of_two_close_commands_does_not_attract_the_other(house):
    # The sounds are "lights", "on", "off" and a voice. The teacher's "lights off" has a cosine of 0.745 with its text,
    # and of 0.79 with the taught prototype of "lights on".
    wordings = [(0, blend(2, 1, 0, 0)), (1, blend(2, 0, 1, 0))]
    lessons = [(0, blend(2, 1, 0, 2))] * 3
    start(house, GivenRows(lessons, wordings), boards=[0])
    said = [blend(2, 1, 0, 2), blend(2, 0, 1, 2), blend(2, 1, 0, 0), blend(2, 0, 1, 0)]
    guesses = [house.show(0, window) for window in said]
    assert [guess.label for guess in guesses] == [0, 1, 0, 1]
    prototypes = wordings_module.refine(wordings, lessons)
    assert [guess[1:4] for guess in guesses] == [wordings_module.decide(prototypes, [window], None) for window in said]


def test_a_typed_command_must_fit_a_quarter_of_a_span_of_windows(house):
    # Each reading ends a window of 12, so three earlier windows count. The first has 3 wrong signs: a cosine of 0.5.
    high = bytes([188] * 12)
    low = bytes([68] * 12)
    wordings = [(0, high), (1, bytes([68, 68, 188, 188, 188, 188, 188, 188, 188, 188, 188, 68]))]
    start(house, GivenRows(wordings=wordings), "fleet.front.channels=1", "fleet.front.window=12", boards=[0])
    house.show(0, low)
    guess = house.show(0, high)
    assert (guess.label, guess.likeliest, guess.distance) == (UNKNOWN, 0, pytest.approx(0.5 * 60 * 12**0.5 / 256))
    windows = [low[:wrong] + high[wrong:] for wrong in (3, 2, 1, 0)]
    assert guess[1:4] == wordings_module.decide(wordings_module.refine(wordings, []), windows, None)
    assert house.show(0, high).label == 0
