"""The learner `examples` in the firmware: all boards end with the bits that numpy solves from the right samples."""

from __future__ import annotations

import math
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest

from gossamer.spec.constants import SOURCES_MAX, Trouble
from gossamer.spec.learners.examples import distance
from tests.builds import both_builds
from tests.fleet.sharing import House, Sample
from tests.messages import mentions

pytestmark = both_builds

UNKNOWN = 255
WIDE = ("fleet.front.channels=64", "fleet.front.window=8", "fleet.front.step=8")  # 512 features
LINE = "fleet.links=[[0, 1], [1, 2], [2, 3], [3, 4]]"


@pytest.fixture
def house(sanitize: bool, tmp_path: Path) -> Iterator[House]:
    made = House(tmp_path, sanitize=sanitize)
    yield made
    made.close()


def lessons(house: House, board: int, count: int) -> list[Sample]:
    return [house.teach(board, number % 4) for number in range(count)]


def test_a_fleet_has_the_bits_of_one_board_that_was_taught_everything_in_another_order(house: House) -> None:
    house.say("group", 9, 1)
    house.on(0, 1, 2, 9)
    taught = [sample for board in (0, 1) for sample in lessons(house, board, 9)]
    for label, features in reversed(taught):
        house.show(9, features)
        house.say("label", 9, label, 5)
        house.run(20)
    house.agree([0, 1, 2, 9], taught)
    assert [house.show(2, house.make(label)).label for label in range(4)] == [0, 1, 2, 3]
    before = house.run(0)
    assert house.run(60_000) - before == 0  # At rest, the greetings show that the ledgers are equal.


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 6))])
def test_loss_duplicates_reordering_power_cuts_corrections_and_forgetting_change_no_bit(
    house: House, seed: int
) -> None:
    house.build(*[LINE] * (seed % 2))
    house.say("air", 30, 20, 400, seed)
    boards, draw = range(5), np.random.default_rng(seed)
    house.on(*boards)
    taught: dict[int, list[Sample]] = {board: [] for board in boards}
    for step in range(60):
        board, other, label = (int(draw.integers(count)) for count in (5, 5, 4))
        house.say("cut", board, 0)
        if not house.state(board).is_on or step % 7 == 0:
            house.on(board)
        taught[board].append(house.teach(board, label, (label + 1) % 4 if step % 3 == 0 else None))
        house.say("cut", other, draw.integers(1, 6))  # in the middle of a write
        house.run(int(draw.integers(50)) * 10)
    for board in boards:
        house.say("cut", board, 0)
    house.on(*boards)
    house.agree(boards, [sample for samples in taught.values() for sample in samples], 400)
    house.say("off", 4)
    house.say("forget", 0, 4)
    house.say("forget", 3, 1)
    house.agree(range(4), taught[0] + taught[2] + taught[3], 400)
    house.on(4)  # it returns with samples that were forgotten
    house.agree(boards, taught[0] + taught[2] + taught[3], 400)
    house.agree(boards, taught[0] + taught[2] + taught[3] + lessons(house, 4, 2) + lessons(house, 1, 2), 400)


def test_a_label_and_its_late_correction_reach_a_neighbour_within_two_seconds_in_small_frames(house: House) -> None:
    house.build(*WIDE, "link.mtu_bytes=250", "fleet.keep=30")
    house.on(0, 1)
    taught = lessons(house, 0, 12)
    house.agree([0, 1], taught)
    features = house.make(2)
    house.show(0, features)
    for label, last_ms in (1, 5), (2, 2005):
        assert house.say("label", 0, label, last_ms) == ["0"]
        house.run(2000)
        assert house.state(1).weights == house.expected([*taught, (label, features)])


def test_forgetting_takes_samples_that_the_forgetting_board_never_saw(house: House) -> None:
    house.on(0, 1, 2)
    kept, seen = lessons(house, 0, 4), lessons(house, 2, 2)
    house.agree([0, 1, 2], kept + seen)
    house.say("group", 0, 1)
    house.agree([1, 2], kept + seen + lessons(house, 2, 3))
    house.say("off", 2)
    house.say("forget", 0, 2)
    house.run(100)
    house.on(0)  # the flash remembers it
    house.say("group", 0, 0)
    house.agree([0, 1], kept)
    assert "board 2 is forgotten; samples withdrawn: 2" in house.logs[0]


def test_an_erased_board_gets_its_samples_back_and_may_teach_before_it_hears_anybody(house: House) -> None:
    house.on(0, 1)
    kept = lessons(house, 0, 4)

    def erase_and_teach() -> list[Sample]:
        house.say("group", 1, 1)
        house.say("erase", 1)
        house.on(1)
        new = [house.teach(1, 2), house.teach(1, 3, at_first=0)]
        house.say("group", 1, 0)
        return new

    old = lessons(house, 1, 5)
    house.agree([0, 1], kept + old)
    house.agree([0, 1], kept + old + erase_and_teach())
    house.say("forget", 0, 1)  # both of its lives
    house.agree([0, 1], kept)
    house.agree([0, 1], kept + erase_and_teach())
    for board in 0, 1:
        house.say("forget", 1, board)
    house.on(2)
    house.agree([0, 1, 2], [])


def test_a_board_can_be_forgotten_more_often_than_there_are_sources(house: House) -> None:
    house.on(0, 1)
    kept = lessons(house, 0, 2)
    for _ in range(SOURCES_MAX + 2):
        house.teach(1, 3)
        house.run(500)
        house.say("forget", 0, 1)
        house.run(1000)
    house.agree([0, 1], [*kept, house.teach(1, 2)])


@pytest.mark.long
def test_a_power_cut_in_any_write_costs_at_most_the_label_under_way(house: House) -> None:
    """The log wraps, so cuts also fall while records move and sectors are erased."""
    house.build(*WIDE, "fleet.keep=6")
    house.on(0)
    old = [house.teach(0, label) for label in range(3)]  # these stay, so they move ahead of every erasure
    newest, cuts = [house.teach(0, 3) for _ in range(3)], 0
    for turn in range(700):
        is_wrapping = turn > 300  # before, the log has nothing to move
        house.say("cut", 0, 1 + turn % 23 if is_wrapping or turn < 23 else 0)
        with_it = [*newest[1:], house.teach(0, 3)]
        house.say("cut", 0, 0)
        if house.state(0).is_on:
            newest = with_it
            continue
        cuts += 1
        house.on(0)
        house.run(50)
        newest = with_it if house.state(0).weights == house.expected(old + with_it) else newest
        assert house.state(0).weights == house.expected(old + newest)
    assert cuts > 100
    house.on(0)
    house.agree([0], old + newest)


def test_a_full_store_drops_the_oldest_of_the_largest_group_on_all_boards_and_says_so(house: House) -> None:
    house.build("fleet.keep=8")
    house.say("air", 20, 10, 200, 3)
    house.on(0, 1, 2)
    rare = [house.teach(1, 0), house.teach(1, 1), house.teach(0, 1)]
    many = [house.teach(0, 2) for _ in range(9)]
    house.agree([0, 1, 2], rare + many[-5:])
    assert mentions(house.logs[0], "full", "class 2", "board 0", "dropped")
    assert house.state(0).trouble == Trouble.FULL and "raise fleet.keep" in house.logs[0][-1]
    assert house.show(2, house.make(0)).label == 0
    house.say("off", 2)
    house.say("forget", 1, 0)
    fresh = [house.teach(1, 3) for _ in range(6)]
    house.agree([0, 1], rare[:2] + fresh)
    house.on(2)  # full of forgotten samples, which must not push out any others
    house.agree([0, 1, 2], rare[:2] + fresh)


def test_a_full_store_is_reported_once_until_it_has_had_room_for_a_minute(house: House) -> None:
    house.build("fleet.keep=8")
    house.on(0)
    for _ in range(3):
        lessons(house, 0, 9)
        house.say("forget", 0, 0)
        house.run(10_000)
    assert house.state(0).samples == 0 and Trouble.FULL in house.state(0).trouble
    house.run(51_000)
    assert Trouble.FULL not in house.state(0).trouble
    for words in "the store is full", "raise fleet.keep", "the store has room again":
        assert sum(words in line for line in house.logs[0]) == 1, words


@pytest.mark.long
def test_boards_beyond_the_sources_lose_their_samples_but_answer(house: House) -> None:
    boards = range(SOURCES_MAX + 2)
    house.build(f"fleet.links={[[board // 4, board + 1] for board in boards[:-1]]}")
    house.on(*boards)
    taught = [house.teach(board, board % 4) for board in boards]
    house.agree(boards, taught[:SOURCES_MAX])
    last = boards[-1]
    house.teach(last, 0)
    assert Trouble.CROWDED in house.state(last).trouble and "more than 64 boards teach" in "".join(house.logs[last])
    assert house.show(last, house.make(3)).label == 3
    house.say("forget", 0, 5)
    del taught[5]
    house.agree(boards, taught[: SOURCES_MAX - 1])
    house.agree(boards, [*taught[: SOURCES_MAX - 1], house.teach(last, 1)])


def test_more_boards_than_places_still_agree(house: House) -> None:
    house.build("fleet.keep=4")
    house.on(*range(6))
    taught = [house.teach(board, board % 4) for board in range(6)]
    house.agree(range(6), taught[:4])
    assert any(Trouble.FULL in house.state(board).trouble for board in range(6))


def test_one_class_gives_no_probability_unless_there_is_a_limit(house: House) -> None:
    house.on(0)
    taught = [house.teach(0, 2) for _ in range(3)]
    guess = house.show(0, house.make(2))
    assert (guess.probability, guess.round) == (0, 0)
    assert house.state(0).trouble == Trouble.ONE_CLASS and "teach another, or set unknown_below" in house.logs[0][0]
    house.build("fleet.unknown_below=0.7")
    house.on(0, 1)
    assert house.show(1, house.make(2)).label == UNKNOWN
    house.agree([0, 1], taught)
    assert [house.show(1, house.make(label)).label for label in range(4)] == [UNKNOWN, UNKNOWN, 2, UNKNOWN]
    assert not house.state(1).trouble


def test_the_distance_is_to_the_mean_of_the_likeliest_class_and_the_limit_applies_to_it(house: House) -> None:
    house.build("fleet.unknown_below=0.8")
    house.on(0)
    taught = [house.teach(0, number % 3) for number in range(9)]
    answers = set()
    for window in (*map(house.make, range(8)), bytes([128] * 12), bytes(12), bytes([255] * 12)):
        guess = house.show(0, window)
        own = np.array([list(features) for label, features in taught if label == guess.likeliest], np.uint8)
        assert guess.distance == distance(own, np.frombuffer(window, np.uint8))
        assert guess.label == (guess.likeliest if 1 - guess.distance >= 0.8 else UNKNOWN)
        answers.add(guess.label)
    assert answers == {0, 1, 2, UNKNOWN}


def test_answers_are_those_of_the_previous_solution_until_the_next_is_whole(house: House) -> None:
    house.build(*WIDE)
    house.on(0)
    taught, window = lessons(house, 0, 100), house.make(0)
    house.agree([0], taught)
    before = house.show(0, window)
    assert house.say("label", 0, 0, 5) == ["0"]
    meanwhile = 0
    while (guess := house.show(0, window)).round == before.round and meanwhile < 100:
        assert guess == before
        meanwhile += 1
        house.run(10)
    assert meanwhile > 1 and guess.distance != before.distance


@pytest.mark.parametrize("mtu_bytes", [1024, 64])
def test_nonsense_is_reported_and_the_boards_agree_after_it(house: House, mtu_bytes: int) -> None:
    house.build(f"link.mtu_bytes={mtu_bytes}", "fleet.keep=20")
    house.on(0, 1, 2)
    house.run(1000)
    for turn in range(30):
        house.teach(turn % 3, turn % 4, at_first=0)
        house.say("forget", 1, turn % 9)
        house.run(300)
        house.say("attack", turn % 2, 400)
        house.show(0, house.make(1))
    assert mentions(house.logs[0], "invalid", "same image")
    for board in range(3):
        lessons(house, board, 2)
    house.run(370_000)  # The invented boards leave after five minutes, and those that they displaced return in one.
    before = house.run(0)
    assert house.run(60_000) - before <= 2 * 6 * math.ceil(925 / (mtu_bytes - 38))  # only summaries
    states = [house.state(board) for board in range(3)]
    assert len({state.weights for state in states}) == 1 and states[0].samples >= 4
    assert Trouble.NONSENSE not in states[0].trouble
    house.on(0)
    house.run(100)
    assert house.state(0).weights == states[0].weights


@pytest.mark.parametrize("other", ['fleet.classes=["a", "b", "c", "e"]', "fleet.front.channels=13"])
def test_a_board_with_other_classes_or_features_is_ignored_by_name(house: House, other: str) -> None:
    house.build(other)
    house.on(1)
    lessons(house, 1, 3)
    house.build()
    house.on(0)
    house.agree([0], lessons(house, 0, 4))
    house.run(60_000)
    for board, samples in (0, 4), (1, 3):
        assert house.state(board)[1:3] == (samples, Trouble.STRANGER)
        assert mentions("".join(house.logs[board]), "another fleet", "ignored")


def test_a_failing_flash_is_reported_and_loses_nothing_that_a_neighbour_heard(house: House) -> None:
    house.on(0, 1)
    taught = lessons(house, 0, 4)
    house.say("break", 0, 1)
    taught += lessons(house, 0, 3)
    house.agree([0, 1], taught)
    assert house.state(0).trouble == Trouble.SAMPLES
    house.say("break", 0, 0)
    house.say("group", 0, 1)
    house.on(0)
    taught += lessons(house, 0, 3)
    house.say("group", 0, 0)
    house.agree([0, 1], taught)


def test_samples_follow_their_classes_into_a_new_image(house: House) -> None:
    house.on(0)
    taught = lessons(house, 0, 8)
    house.build('fleet.classes=["new", "d", "a", "b"]')
    house.on(0)
    moved = [({0: 2, 1: 3, 3: 1}[label], features) for label, features in taught if label != 2]
    house.agree([0], moved)
    assert "set aside" in house.logs[0][-2] and "kept" in house.logs[0][-1]
    house.build()
    house.on(0)
    house.agree([0], taught)
    house.build(gain=2)
    house.on(0)
    assert mentions(house.logs[0][-1], "samples are dropped", "front end")
    house.build()
    house.on(0)
    assert house.state(0).samples == 0


def test_samples_beyond_a_lower_keep_are_dropped_for_good(house: House) -> None:
    house.on(0)
    taught = lessons(house, 0, 12)
    for keep in 4, 4, 200:
        house.build(f"fleet.keep={keep}")
        house.on(0)
        house.agree([0], taught[-4:])
    assert house.logs[0].count("new image: the samples beyond fleet.keep are dropped") == 1
    house.agree([0], taught[-4:] + lessons(house, 0, 2))


def test_few_unlabelled_windows_are_shared_and_none_without_a_background(house: House) -> None:
    for boards, overrides, shared in ((0, 1), (), 0), ((2, 3), ('fleet.background="a"',), 16):
        house.build(*overrides)
        for board in boards:
            house.say("group", board, shared)
        house.on(*boards)
        for _ in range(900):
            house.show(boards[0], house.make(0))
            house.run(10)
        house.run(2000)
        assert house.state(boards[1])[1:3] == (shared, 0)
