"""News crosses any connected house, and a large fleet leaves room on the channel (SPEC.md 15.24)."""

from __future__ import annotations

import random
import struct
from collections.abc import Iterator
from pathlib import Path

import pytest

from gossamer.spec.constants import HEADER_BYTES, TAG_BYTES, MessageType
from tests.builds import both_builds
from tests.fleet.bursts.test_bursts import assert_all_know, teach
from tests.fleet.runtime.test_outputs import LAMP, ON, Home
from tests.fleet.sharing import House, random_reach

pytestmark = both_builds

UPSTAIRS = {0, 1, 2, 5, 6, 11}
STAIRS = {1, 10}  # Neither of these two is next to the other on its ring.
FLOORS = [{b for b in range(12) if (a in UPSTAIRS) == (b in UPSTAIRS) or {a, b} == STAIRS} for a in range(12)]


@pytest.fixture
def home(request: pytest.FixtureRequest, sanitize: bool, tmp_path: Path) -> Iterator[Home]:
    made = Home(tmp_path, getattr(request, "param", "examples"), sanitize=sanitize)
    made.say("tick", 100)
    made.say("air", 10, 0, 0, 1)
    yield made
    made.close()


def greetings(house: House) -> list[bytes]:
    """Return the payloads of the greetings that were tapped."""
    return [bytes.fromhex(line.split()[1])[HEADER_BYTES:-TAG_BYTES] for line in house.logs[0xFFFF]]


@pytest.mark.parametrize("home", ["examples", "means", "bursts"], indirect=True)
def test_lessons_cross_the_only_link_between_two_floors(home: Home) -> None:
    home.confine(FLOORS)
    home.start(*range(12), for_ms=100_000)
    teach(home, 0)
    home.run(45_000)
    assert_all_know(home, range(12))


def test_a_command_crosses_the_only_link_between_two_floors(home: Home) -> None:
    home.wire(LAMP)
    home.confine(FLOORS)
    home.start(*range(12), for_ms=100_000)
    home.hear(0, ON, 4000)
    assert [home.levels(board) for board in range(12)] == ["01"] * 12


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 11))])
@pytest.mark.parametrize("home", ["examples", "bursts"], indirect=True)
def test_two_teachers_anywhere_in_a_random_house_teach_all_boards(home: Home, seed: int) -> None:
    home.confine(random_reach(random.Random(seed), 12))
    home.start(*range(12))
    teach(home, 0, [0, 1], 5)
    teach(home, 1, [2, 3], 5)
    home.run(120_000)
    assert_all_know(home, range(12))


def test_greetings_have_the_digest_and_come_quickly_only_after_a_change(home: Home) -> None:
    home.start(0, 1, for_ms=200_000)
    home.say("tap", int(MessageType.HELLO))
    home.run(60_000)
    before = greetings(home)
    assert len(before) == 2
    home.logs.clear()
    teach(home, 0, [0, 1], 1)
    home.run(4000)
    after = greetings(home)
    assert len(after) >= 6
    (release, old, outputs), (_, new, _) = (struct.unpack("<30x3I", one) for one in (before[0], after[-1]))
    assert (release, outputs) == (0xFFFFFFFF, 0) and old != new and old & new & 1


def test_with_shared_outputs_an_idle_board_greets_twice_a_minute(home: Home) -> None:
    home.wire(LAMP)
    home.start(0, 1, for_ms=200_000)
    assert home.traffic(600_000)[1] == 2 * 20


def test_boards_that_start_together_stay_within_their_budget_and_a_command_goes_first(home: Home) -> None:
    """A frame of these takes 5.7 ms of ESP-NOW's airtime. Boards that all met at once would send 1,500 in a second."""
    boards = range(32)
    home.wire(LAMP)
    home.say("tick", 50)
    home.start(*boards, for_ms=0)
    assert sum(home.traffic(5000)) * 5.7e-3 < 5
    assert sum(home.traffic(5000)) * 5.7e-3 < 3
    home.hear(0, ON, 1500)
    assert [home.levels(board) for board in boards] == ["01"] * len(boards)


def test_a_fleet_without_peers_shares_nothing(home: Home) -> None:
    home.build("fleet.peers=0")
    home.start(0, 1)
    teach(home, 0)
    assert home.run(20_000) == 0
