"""A network without bursts reaches every board, and keeps the classes whose teachers have gone (SPEC.md 15.6)."""

from __future__ import annotations

import hmac
import random
from collections.abc import Iterable, Iterator
from pathlib import Path

import pytest

from gossamer.fleet.image.image import data_key
from gossamer.spec.constants import HEADER_BYTES, TAG_BYTES, MessageType
from tests.builds import both_builds
from tests.fleet.runtime.test_gossip import FLOORS
from tests.fleet.sharing import ENVELOPE_BYTES, House, random_reach
from tests.messages import mentions

pytestmark = both_builds

MINUTE_MS = 60_000
CLASSES = range(4)
DEFAULT_PERIOD = "fleet.round_every_s=900"
NETWORKS = {
    "dense": (),
    "hidden": ("model.layers=[12, 16, 4]",),
    "convolution": (
        "model.input=[12, 1, 1]",
        'model.layers=[{kind="conv", filters=4, kernel=3, padding="same", activation="relu"}, {kind="dense", width=4}]',
    ),
    "gist": ("policy.name=gist",),
    "frugal": ("model.layers=[12, 16, 4]", "boards.frugal=true"),
}


@pytest.fixture
def house(sanitize: bool, tmp_path: Path) -> Iterator[House]:
    house = House(tmp_path, "network", sanitize=sanitize)
    house.build(DEFAULT_PERIOD)
    house.say("tick", 100)
    yield house
    house.close()


@pytest.fixture(params=NETWORKS)
def network(request: pytest.FixtureRequest, house: House) -> tuple[str, ...]:
    """Build each kind of network, and return its options."""
    house.build(DEFAULT_PERIOD, *NETWORKS[request.param])
    return NETWORKS[request.param]


def teach(house: House, board: int, classes: Iterable[int]) -> None:
    for label in classes:
        for _ in range(4):
            house.teach(board, label)
            house.run(2000)


def known(house: House, board: int) -> set[int]:
    """Return the classes of which a board recognizes at least 8 of 10 new windows."""
    guesses = {label: [house.show(board, house.make(label)) for _ in range(10)] for label in CLASSES}
    return {label for label in CLASSES if sum(g.round > 0 and g.label == label for g in guesses[label]) >= 8}


def all_know_everything(house: House, boards: Iterable[int]) -> None:
    found = {board: known(house, board) for board in boards}
    assert found == dict.fromkeys(found, set(CLASSES))


def test_an_untaught_board_takes_weights_in_its_first_seconds(house: House) -> None:
    house.on(0, 1)
    for label in (0, 1, 0, 1, 0):
        house.teach(0, label)
    house.run(3000)
    assert house.show(1, house.make(0)).round > 0


@pytest.mark.parametrize("loss_percent", [0, 10])
def test_one_teacher_reaches_eight_boards(house: House, network: tuple[str, ...], loss_percent: int) -> None:
    house.say("air", loss_percent, 0, 0, 1)
    house.on(*range(8))
    teach(house, 0, CLASSES)
    house.run(MINUTE_MS)
    all_know_everything(house, range(8))


@pytest.mark.parametrize("after_minutes", [0, 20])
def test_a_new_board_learns_after_the_teacher_has_gone(
    house: House, network: tuple[str, ...], after_minutes: int
) -> None:
    house.on(0, 1, 2)
    teach(house, 0, CLASSES)
    house.run(MINUTE_MS)
    house.say("off", 0)
    house.on(1, 2)  # They have only what their flash holds.
    house.run(after_minutes * MINUTE_MS)
    house.on(3)
    house.run(MINUTE_MS)
    all_know_everything(house, [3])


def test_boards_with_one_class_each_learn_all(house: House, network: tuple[str, ...]) -> None:
    house.on(*CLASSES)
    for label in CLASSES:
        teach(house, label, [label])
    house.run(MINUTE_MS)
    all_know_everything(house, CLASSES)


def test_early_lessons_do_not_keep_the_background_from_being_learned(house: House) -> None:
    house.build(DEFAULT_PERIOD, "fleet.background=a")
    house.on(1, 2, 3)
    for label in 1, 2, 3:
        teach(house, label, [label])
    for _ in range(300):
        house.show(1, house.make(0))
        house.run(300)
    all_know_everything(house, [1, 2, 3])


def test_an_heir_of_two_classes_does_not_make_the_fleet_forget_the_others(
    house: House, network: tuple[str, ...]
) -> None:
    house.build("fleet.round_every_s=10", *network)
    house.on(0, 1, 2)
    teach(house, 0, CLASSES)
    house.run(MINUTE_MS)
    house.say("off", 0)
    house.say("air", 10, 0, 0, 1)
    house.run(7 * MINUTE_MS)
    house.on(1, 2)
    before = house.state(1).weights
    teach(house, 1, [0, 1])
    house.run(30 * MINUTE_MS)
    all_know_everything(house, [1, 2])
    after = house.state(1).weights
    assert after[-16:-8] != before[-16:-8] and after[-8:] == before[-8:]  # The last four floats are the biases.


@pytest.mark.long(after=2)
@pytest.mark.parametrize(("schedule", "teacher"), [("constant", 2), ("plateau", 0)])
def test_a_late_class_is_learned_within_a_minute(
    house: House, network: tuple[str, ...], schedule: str, teacher: int
) -> None:
    house.build("fleet.round_every_s=60", f"schedule.policy={schedule}", *network)
    house.on(0, 1, 2, 3)
    teach(house, 0, CLASSES[:3])
    teach(house, 1, CLASSES[:3])
    house.say("tick", 1000)
    house.run(240 * MINUTE_MS)
    house.say("tick", 100)
    teach(house, teacher, [3])
    house.run(MINUTE_MS)
    all_know_everything(house, range(4))


def test_a_class_is_added_after_the_first_teacher_has_gone(house: House, network: tuple[str, ...]) -> None:
    house.on(0, 1, 2)
    teach(house, 0, CLASSES[:3])
    house.run(MINUTE_MS)
    house.say("off", 0)
    house.run(10 * MINUTE_MS)
    teach(house, 1, [3])
    house.run(MINUTE_MS)
    all_know_everything(house, [1, 2])


def test_an_undo_reaches_every_board_and_outlives_a_power_cut(house: House, network: tuple[str, ...]) -> None:
    house.on(*range(8))
    teach(house, 0, [0, 1])
    for _ in range(12):
        assert house.say("add", 0, 2, house.make(1).hex()) == ["0"]
        house.run(100)
    house.run(MINUTE_MS)
    assert not any(1 in known(house, board) for board in range(8))
    for _ in range(12):
        assert house.say("undo", 0) == ["0"]
        house.run(100)
    house.run(MINUTE_MS)
    house.on(*range(8))
    assert all(known(house, board) >= {0, 1} for board in range(8))


def test_an_idle_fleet_sends_one_round_per_period_and_no_weights_without_a_teacher(house: House) -> None:
    house.on(0, 1, 2)
    teach(house, 0, CLASSES)
    house.say("undo", 0)
    house.run(2 * MINUTE_MS)
    assert house.traffic(60 * MINUTE_MS)[0] == 4 * 2 + 12 * 6  # 4 rounds to 2 boards, and 12 TEACHERS on 6 links
    house.say("off", 0)
    house.run(7 * MINUTE_MS)
    assert house.traffic(60 * MINUTE_MS)[0] == 12 * 2


def test_a_board_that_keeps_losing_its_flash_gets_eight_extra_rounds_in_ten_minutes(house: House) -> None:
    house.on(0, 1)
    teach(house, 0, CLASSES)
    house.run(10 * MINUTE_MS)
    before = house.show(0, house.make(0)).round
    for _ in range(25):
        house.say("erase", 1)
        house.on(1)
        house.run(10_000)
    assert house.show(0, house.make(0)).round == before + 8


def start_house(house: House, reach: list[set[int]]) -> None:
    house.say("air", 10, 0, 0, 1)
    house.confine(reach)
    house.on(*range(len(reach)))
    house.run(10_000)


def test_weights_cross_the_only_link_between_two_floors(house: House) -> None:
    start_house(house, FLOORS)
    teach(house, 0, CLASSES)
    house.run(MINUTE_MS)
    all_know_everything(house, range(12))


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 11))])
def test_one_teacher_reaches_all_of_a_random_house(house: House, seed: int) -> None:
    start_house(house, random_reach(random.Random(seed), 12))
    teach(house, 0, CLASSES)
    house.run(2 * MINUTE_MS)
    all_know_everything(house, range(12))


@pytest.mark.parametrize("gone", [1, 5])
def test_another_link_takes_over_when_the_board_on_the_stairs_has_gone(house: House, gone: int) -> None:
    start_house(house, [others | {5: {9}, 9: {5}}.get(board, set()) for board, others in enumerate(FLOORS)])
    house.say("off", gone)
    house.run(6 * MINUTE_MS)
    teach(house, 0, CLASSES)
    house.run(MINUTE_MS)
    all_know_everything(house, set(range(12)) - {gone})


@pytest.mark.parametrize("peers", [4, 5])
def test_a_board_between_five_rooms_needs_five_peers_and_says_so(house: House, peers: int) -> None:
    house.build(DEFAULT_PERIOD, f"fleet.peers={peers}")
    start_house(house, [{1, 2, 3, 4, 5}, *[{0}] * 5])
    teach(house, 0, CLASSES)
    house.run(2 * MINUTE_MS)
    assert sum(known(house, board) == set(CLASSES) for board in range(1, 6)) == peers
    assert mentions(house.logs[0], "raise fleet.peers to 5") == (peers == 4)


@pytest.mark.parametrize("rooms", [{1, 2}, {3, 4}, {1, 5}])
def test_a_board_with_too_many_bridges_leaves_one_to_others(house: House, rooms: set[int]) -> None:
    """Board 0 hears five rooms, and board 6 hears two of them."""
    start_house(house, [{1, 2, 3, 4, 5}, *({0, 6} if board in rooms else {0} for board in range(1, 6)), rooms])
    teach(house, 0, CLASSES)
    house.run(MINUTE_MS)
    all_know_everything(house, range(7))


def test_distances_of_later_classes_arrive_and_those_beyond_the_last_are_refused(house: House, tmp_path: Path) -> None:
    """TEACHERS has 24 classes at most, so class 27 comes in a second message."""

    def second_message(sender: int) -> bytes:
        frames = (bytes.fromhex(line.split()[1]) for line in house.logs[1 - sender] if line.startswith("frame "))
        return [frame for frame in frames if frame[first_class_at] == 24][-1]

    def distances(sender: int) -> list[int]:
        return list(second_message(sender)[first_class_at + 1 :][:6])

    first_class_at = HEADER_BYTES + ENVELOPE_BYTES + 1
    house.build(DEFAULT_PERIOD, f"fleet.classes={[f'c{label}' for label in range(30)]}", "model.layers=[12, 30]")
    house.say("tap", int(MessageType.TEACHERS))
    house.on(0, 1)
    teach(house, 0, [27])
    house.run(MINUTE_MS)
    assert distances(0) == [255, 255, 255, 0, 255, 255] and distances(1) == [255, 255, 255, 1, 255, 255]
    shifted = bytearray(second_message(0)[:-TAG_BYTES])
    shifted[first_class_at] = 25
    key = data_key((tmp_path / "image").read_bytes(), b"\1".ljust(32, b"\0"))
    house.say("deliver", 1, (shifted + hmac.digest(key, shifted, "sha256")[:TAG_BYTES]).hex())
    house.run(10_000)
    assert distances(1) == [255, 255, 255, 1, 255, 255]
