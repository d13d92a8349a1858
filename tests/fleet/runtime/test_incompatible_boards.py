"""A board ignores a neighbour whose greeting has another format, and logs that once (SPEC.md 15.5)."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from gossamer.spec.constants import MessageType
from tests.builds import both_builds
from tests.fleet.bursts.test_bursts import teach
from tests.fleet.sharing import House
from tests.messages import mentions

pytestmark = both_builds

MINUTE_MS = 60_000
# The offset of a u32 in HERE, the bits to invert in it, and the length to which HERE is cut (0 for none).
UNCHANGED = 0, 0, 0
OTHER_FORMAT = 0, 2 ^ 3, 0
ONLY_ANOTHER_FORMAT = 0, 2 ^ 3, 4
WITHOUT_DIGESTS = 0, 0, 30
WITHOUT_ROUTES = 0, 0, 42 + 12 + 8  # The call and the roster follow the digests.
FIRST_PAIR_WITH_TAG_1 = 42 + 12 + 8, (2 ^ 1) << 22, 0
FIRST_PAIR_OF_A_TEACHER = 42 + 12 + 8, 65534 ^ 7, 0


@pytest.fixture
def house(request: pytest.FixtureRequest, sanitize: bool, tmp_path: Path) -> Iterator[House]:
    made = House(tmp_path, getattr(request, "param", "examples"), sanitize=sanitize)
    made.say("tick", 100)
    yield made
    made.close()


def warnings(house: House, board: int) -> list[str]:
    return [line for line in house.logs[board] if "is ignored" in line]


@pytest.mark.parametrize(
    ("house", "alteration"),
    [
        *((learner, OTHER_FORMAT) for learner in ("bursts", "network", "examples", "anomaly")),
        ("network", ONLY_ANOTHER_FORMAT),
        ("examples", WITHOUT_DIGESTS),
        *(("bursts", old) for old in (WITHOUT_DIGESTS, WITHOUT_ROUTES, FIRST_PAIR_WITH_TAG_1, FIRST_PAIR_OF_A_TEACHER)),
    ],
    indirect=["house"],
    ids=str,
)
def test_each_such_board_is_logged_once_and_ignored_until_it_is_updated(
    house: House, alteration: tuple[int, int, int]
) -> None:
    """Boards 2 and 3 still take board 0 for one of their own, so they send it data frames."""
    shares = house.learner != "anomaly"
    for board in 2, 3:
        house.say("alter", board, *alteration)
    house.on(*range(4))
    house.run(5000)
    if shares:
        teach(house, 2)
    house.run(7 * MINUTE_MS)
    assert house.present(0) == {1} and house.heard(0) <= {1}
    assert house.state(0).samples == 0 and house.show(0, house.make(1)).round == 0
    assert len(warnings(house, 0)) == 2
    assert mentions(warnings(house, 0), "board 2") and mentions(warnings(house, 0), "board 3")

    house.say("alter", 2, *UNCHANGED)
    house.on(2)
    house.run(5000)
    if shares:
        teach(house, 2)
    house.run(3 * MINUTE_MS)
    assert house.present(0) == {1, 2} and len(warnings(house, 0)) == 2
    assert not shares or (2 in house.heard(0) and house.show(0, house.make(1)).round > 0)


@pytest.mark.parametrize("house", ["network"], indirect=True)
def test_a_linked_board_stays_a_neighbour_but_its_weights_are_dropped(house: House) -> None:
    house.build("fleet.links=[[0, 1]]")
    house.say("alter", 1, *OTHER_FORMAT)
    house.on(0, 1)
    house.run(5000)
    house.say("tap", int(MessageType.SEGMENT))
    teach(house, 1)
    house.run(3 * MINUTE_MS)
    assert any(line.startswith("frame ") for line in house.logs[0])
    assert house.heard(0) == set() and len(warnings(house, 0)) == 1


def test_a_present_board_leaves_when_it_gets_another_format(house: House) -> None:
    house.on(0, 1)
    house.run(10 * MINUTE_MS + 10_000)
    assert house.present(0) == {1} and warnings(house, 0) == []
    house.say("alter", 1, *OTHER_FORMAT)
    house.say("tap", int(MessageType.HELLO))
    house.on(1)
    house.run(5000)
    assert house.present(0) == set() and mentions(warnings(house, 0), "board 1")
    greetings = [bytes.fromhex(line.split()[1]) for line in house.logs[65535] if line.startswith("frame ")]
    assert 0 in {greeting[4] for greeting in greetings}  # Board 1 need not wait a minute to find out.


@pytest.mark.parametrize("house", ["bursts"], indirect=True)
def test_a_board_that_learns_alone_is_ignored_by_bursts_but_accepts_all(house: House) -> None:
    house.on(0)
    house.build("policy.name=local")
    house.on(1, 2)
    house.run(2 * MINUTE_MS)
    assert (house.present(0), len(warnings(house, 0))) == (set(), 2)
    assert (house.present(1), warnings(house, 1)) == ({0, 2}, [])


@pytest.mark.parametrize("house", ["bursts"], indirect=True)
def test_weights_of_such_a_board_are_ignored_when_another_passes_them_on(house: House) -> None:
    """Board 0 hears the greetings of board 2 only at first, and board 1 never hears a changed one."""
    house.confine([{1}, {0, 2}, {0}])
    house.say("alter", 2, *OTHER_FORMAT)
    house.on(0, 1, 2)
    house.run(5000)
    house.confine([{1}, {0, 2}, {1}])
    house.say("alter", 2, *UNCHANGED)
    house.run(2 * MINUTE_MS)
    house.say("tap", int(MessageType.RELAYED))
    teach(house, 0, [0, 1])
    teach(house, 2, [2, 3])
    house.run(2 * MINUTE_MS)
    assert any(line.startswith("frame ") for line in house.logs[0])
    house.confine([{1}, {0, 2}, {0}])
    house.say("alter", 2, *OTHER_FORMAT)
    house.run(2 * MINUTE_MS)
    assert len(warnings(house, 0)) == 1  # A frame that was accepted would have made board 2 compatible again.


@pytest.mark.parametrize("house", ["anomaly"], indirect=True)
def test_in_a_full_table_such_boards_displace_only_those_that_have_left(house: House) -> None:
    house.on(*range(63))
    house.run(2 * MINUTE_MS)
    for board in range(63, 67):
        house.say("alter", board, *OTHER_FORMAT)
        house.on(board)
    house.run(3 * MINUTE_MS)
    assert house.present(0) == set(range(1, 63)) and len(warnings(house, 0)) == 2
    house.say("off", 40)
    house.run(10 * MINUTE_MS)
    assert house.present(0) == set(range(1, 63)) - {40} and len(warnings(house, 0)) == 3
