"""Single events of a fleet's life that must cost nothing; test_life.py draws them in combination."""

from __future__ import annotations

import zlib
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from gossamer.spec.constants import SOURCES_MAX, Trouble
from tests.builds import both_builds
from tests.fleet.sharing import ASIDE, LEARNERS, House, Sample

pytestmark = both_builds

MISSPELT = 'fleet.classes=["a", "b", "cc", "d"]'


@pytest.fixture
def open_house(sanitize: bool, tmp_path: Path) -> Iterator[Callable[[str], House]]:
    with ExitStack() as stack:

        def open_(learner: str) -> House:
            house = House(tmp_path, learner, sanitize=sanitize)
            stack.callback(house.close)
            return house

        yield open_


@pytest.fixture
def house(open_house: Callable[[str], House]) -> House:
    return open_house("examples")


def lessons(house: House, board: int, count: int) -> list[Sample]:
    return [house.teach(board, number % 4) for number in range(count)]


def restart(house: House, *boards: int) -> None:
    for board in boards:
        house.say("nonce", board)
    house.on(*boards)


# --- a wrong image ---


@pytest.mark.parametrize("wrong", [[2], [0, 1, 2]], ids=["one board", "all boards"])
def test_a_misspelt_class_returns_with_the_right_image(house: House, wrong: list[int]) -> None:
    house.on(0, 1, 2)
    taught = lessons(house, 0, 12)
    house.agree([0, 1, 2], taught)
    house.build(MISSPELT)
    restart(house, *wrong, 3)  # a new board learns the ledger from those with the wrong image
    house.agree([*wrong, 3], [sample for sample in taught if sample[0] != 2])
    taught.append(house.teach(2, 0))
    house.build()
    restart(house, 3)
    house.run(5000)
    restart(house, *wrong)
    house.agree([0, 1, 2, 3], taught)
    assert not house.state(0).trouble & ~Trouble.STRANGER


@pytest.mark.parametrize("learner", ["examples", "network"])
def test_samples_that_are_set_aside_outlast_the_log_and_keep_their_share(
    open_house: Callable[[str], House], learner: str
) -> None:
    house = open_house(learner)
    house.say("sectors", 4)
    house.build("fleet.keep=20")
    house.on(0)
    taught = lessons(house, 0, 16)
    house.run(1000)
    house.build("fleet.keep=20", MISSPELT)
    restart(house, 0)
    taught.append(house.teach(0, 0))
    for turn in range(601):  # corrections fill every sector twice
        assert house.say("label", 0, turn % 2, 10**6) == ["0"]
        house.run(100)
    restart(house, 0)
    house.build("fleet.keep=20")
    restart(house, 0)
    assert house.samples(0)[0] == sorted(taught)
    house.build("fleet.keep=20", MISSPELT)
    restart(house, 0)
    for _ in range(12):
        house.teach(0, 1)
        house.run(100)
    labels = [label for label, _ in house.samples(0)[0]]
    assert len(labels) == 20 and labels.count(ASIDE) == 4


# --- an old copy of a flash ---


def restore(house: House, board: int) -> None:
    house.say("restore", board)
    house.on(board)


def test_a_restored_board_that_is_taught_before_it_has_a_connection_costs_no_sample(house: House) -> None:
    house.on(0, 1)
    taught = lessons(house, 0, 3)
    house.say("backup", 0)
    taught += lessons(house, 0, 4)
    house.agree([0, 1], taught)
    house.say("group", 0, 1)
    restore(house, 0)
    offline = [*lessons(house, 0, 4), house.teach(0, 1, at_first=2)]
    house.agree([0], taught[:3] + offline)
    house.say("backup", 0)
    house.say("group", 0, 0)
    house.agree([0, 1], taught + offline)
    restore(house, 0)  # with samples that it has shared since
    house.agree([0, 1], [*taught, *offline, house.teach(0, 3)])


@pytest.mark.parametrize("is_crowded", [False, True])
def test_nor_does_one_whose_only_neighbour_has_missed_the_same_samples(house: House, is_crowded: bool) -> None:
    """Where sources are plentiful, that holds even if the backup knows nothing of the board that has them."""
    house.on(0, 1, *[2] * is_crowded)
    taught = lessons(house, 0, 3)
    for _ in range(24 * is_crowded):
        restart(house, 1)
        house.run(2000)
        taught.append(house.teach(1, 0))
    house.agree([0, 1], taught)
    house.say("backup", 0)
    restart(house, 0, 2)
    house.run(2000)
    house.say("off", 1)
    missed = lessons(house, 0, 4)
    house.agree([0, 2], taught + missed)
    house.say("off", 2)
    restart(house, 1)
    restore(house, 0)
    house.run(3000)
    taught += lessons(house, 0, 5)
    house.agree([0, 1], taught)
    restart(house, 2)
    house.agree([0, 1, 2], taught + missed)


@pytest.mark.long
@pytest.mark.parametrize("neighbour", ["present", "absent", "away at every second start"])
def test_restarts_do_not_use_up_the_sources(house: House, neighbour: str) -> None:
    house.say("tick", 100)
    house.on(0, 1, 2)
    taught = []
    for turn in range(2 * SOURCES_MAX + 4):
        house.say("group", 1, int(neighbour == "absent"))
        house.say("group", 2, int(neighbour == "absent" or (neighbour != "present" and turn % 2)))
        restart(house, 0)
        taught.append(house.teach(0, turn % 4))
        house.run(12_000 if neighbour != "absent" else 200)
    for board in 1, 2:
        house.say("group", board, 0)
    house.agree([0, 1, 2], taught)


def test_a_full_store_drops_a_board_s_oldest_samples_across_its_restarts(house: House) -> None:
    house.build("fleet.keep=8")
    house.on(0, 1)
    rare, many = [house.teach(0, 0) for _ in range(3)], []
    for _ in range(6):
        restart(house, 0)
        house.run(2000)
        many += [house.teach(0, 1), house.teach(0, 1)]
    house.agree([0, 1], rare + many[-5:])


@pytest.mark.parametrize("how", ["erase", "restore"])
def test_the_first_message_of_a_network_board_with_an_old_flash_is_accepted(
    open_house: Callable[[str], House], how: str
) -> None:
    house = open_house("network")
    house.say("tick", 100)
    house.on(0, 1)
    for turn in range(3):
        for label in range(4):
            house.say("add", 0, label, house.make(label).hex())
        house.say("add", 1, 0, house.make(0).hex())
        house.run(60_000)
        if turn == 0:
            house.say("backup", 0)
        restart(house, 0)
        house.run(60_000)
        house.say(how, 0)
        house.on(0)
        house.run(1000)
        house.heard(1)
        for label in range(4):
            house.say("add", 0, label, house.make(label).hex())
        house.run(45_000 if how == "erase" else 12_000)  # a newcomer only listens for up to three rounds
        assert house.heard(1) == {0}


# --- large fleets ---


@pytest.mark.long
@pytest.mark.parametrize("count", [66, pytest.param(200, marks=pytest.mark.slow)])
@pytest.mark.parametrize("learner", LEARNERS)
def test_traffic_at_rest_is_linear_in_the_number_of_boards(
    open_house: Callable[[str], House], learner: str, count: int
) -> None:
    house = open_house(learner)
    house.say("tick", 500)
    house.build("fleet.keep=8")
    house.on(*range(count))
    taught = [house.teach(0, label) for label in range(2 * (learner == "examples"))]
    if taught:
        house.run(60_000)
        house.agree(range(count), taught)
    if learner != "anomaly":
        house.run(70_000)  # Greetings slow down for about a minute after a change of examples or of a network's links.
    house.run(10_000)
    data_frames, heres = house.traffic(60_000)
    assert heres == count and data_frames <= 2 * 4 * count  # a summary and its answer for each of four neighbours
    ring = sorted(range(count), key=lambda board: zlib.crc32(board.to_bytes(2, "little")))
    for place, board in enumerate(ring):
        assert house.present(board) == {ring[(place + step) % count] for step in range(-32, 33) if step}
    house.say("erase", 5)
    house.on(5)
    assert house.traffic(5000)[1] <= 20  # only its neighbours greet it


# --- labels of a state ---


def test_a_long_label_of_a_state_takes_eight_windows_at_even_distances_and_can_be_corrected(house: House) -> None:
    house.build("fleet.labels=state")
    house.on(0)
    windows = [house.make(0) for _ in range(40)]
    for window in windows:
        house.show(0, window)
        house.run(100)
    for label in 1, 2:
        assert house.say("label", 0, label, 2400 + 100 * (label - 1)) == ["0"]
        house.run(100)
        assert house.samples(0)[0] == sorted((label, window) for window in windows[17::3])


def test_a_label_over_more_samples_than_the_queue_holds_corrects_them_all(house: House) -> None:
    house.build("fleet.labels=state")
    house.on(0)
    taught = [house.teach(0, 1) for _ in range(24)]
    assert house.say("label", 0, 2, 1000) == ["0"]
    house.run(1000)
    assert house.samples(0)[0] == sorted((2, features) for _, features in taught)
