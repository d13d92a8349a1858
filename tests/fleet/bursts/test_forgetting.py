"""`forget` removes all of a board's lessons, also those for which the tallies have no room (SPEC.md 16.9)."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fleet.bursts.test_bursts import MINUTE_MS, TALLY_RECORD, teach
from tests.fleet.sharing import House
from tests.messages import mentions

REQUESTS_RECORD = 40
LAST = 2  # With room for one teacher, board 0 crowds this one out.


@pytest.fixture
def house(tmp_path: Path) -> Iterator[House]:
    made = House(tmp_path, "means", sanitize=False)
    made.say("tick", 100)
    made.say("air", 10, 0, 0, 1)
    made.build("model.teachers=1")
    made.on(0, 1, LAST)
    yield made
    made.close()


def crowd_out(house: House, classes: list[int]) -> None:
    """Teach the last board three lessons of each class, and board 0 some of these classes."""
    teach(house, 0, classes)
    teach(house, LAST)
    house.run(MINUTE_MS)


def forget(house: House, asked: int, board: int) -> None:
    assert house.say("forget", asked, board) == ["0"]
    house.run(500)


def requests(house: House, board: int) -> dict[int, int]:
    """Return the step of each request in a board's flash."""
    newest = [record for record in house.records(board) if record.kind == REQUESTS_RECORD][-1]
    return {number: step for number, step in struct.iter_unpack("<2H", newest.data) if step}


def assert_later_lessons_stay(house: House) -> None:
    taught = teach(house, LAST, [1, 3])
    house.on(0, 1, LAST)
    house.run(3 * MINUTE_MS)
    assert house.samples(LAST)[0] == sorted(taught)


@pytest.mark.parametrize(("crowded", "counted"), [([0, 1, 2], 3), ([0, 1, 2, 3], 0)], ids=["some tallies", "none"])
def test_a_board_that_was_off_forgets_all_although_the_asked_one_has_left(house, crowded, counted):
    crowd_out(house, crowded)
    house.say("off", LAST)
    forget(house, 1, LAST)
    assert mentions(house.logs[1], "board 2 is told to forget", str(counted))
    assert not mentions(house.logs[1], "is forgotten")
    house.run(MINUTE_MS)
    house.say("off", 1)
    house.on(0, LAST)
    house.run(10_000)
    assert (house.state(LAST).samples, house.state(0).samples) == (0, 3 * len(crowded))
    assert len([line for line in house.logs[LAST] if mentions(line, "withdrawn by `forget`", "12")]) == 1
    assert_later_lessons_stay(house)  # Board 1 returns with its open request.
    assert [requests(house, board) for board in range(3)] == [{LAST: 2}] * 3
    forget(house, 0, LAST)
    house.run(10_000)
    assert house.state(LAST).samples == 0


@pytest.mark.parametrize("asked", [1, LAST])
def test_the_fleet_trains_again_without_lessons_that_had_no_tally(house, asked):
    crowd_out(house, [0, 1, 2, 3])
    before = house.state(1).weights
    forget(house, asked, LAST)
    house.run(2 * MINUTE_MS)
    assert house.state(0).weights == house.state(1).weights != before
    assert house.state(0).samples == 12 and not house.state(0).trouble
    assert mentions(house.logs[LAST], "board 2 is forgotten", "12") == (asked == LAST)
    assert house.traffic(5 * MINUTE_MS)[0] <= 8


@pytest.mark.parametrize("writes", [1, 2, 7, 14, 17])
def test_a_power_cut_does_not_stop_the_forgetting(house, writes):
    crowd_out(house, [0, 1, 2, 3])
    house.say("cut", LAST, writes)
    forget(house, 1, LAST)
    house.run(30_000)
    assert not house.state(LAST).is_on
    house.on(LAST)
    house.run(10_000)
    assert house.state(LAST).samples == 0
    assert_later_lessons_stay(house)


def test_one_forgotten_tally_removes_all_and_those_that_follow_it_nothing(house):
    """Older firmware passes on only the tallies, and each may come at another time."""
    crowd_out(house, [0, 1])
    house.say("group", LAST, 1)
    teach(house, LAST, [2, 3])  # The asked board does not know these versions.
    forget(house, 1, LAST)
    first, second = (one.data for one in house.records(1) if one.kind == TALLY_RECORD and one.data[9] == 2)
    house.say("inject", LAST, (b"\3\0" + first).hex())
    house.run(1000)
    assert house.state(LAST).samples == 0
    taught = teach(house, LAST)
    house.say("inject", LAST, (b"\3\0" + second).hex())
    house.say("group", LAST, 0)
    house.run(2 * MINUTE_MS)
    assert house.samples(LAST)[0] == sorted(taught)


@pytest.mark.parametrize("option", ["link.mtu_bytes=200", "fleet.links=[[0, 1], [1, 2]]"])
def test_lessons_that_never_reached_the_fleet_are_forgotten_too(house, option):
    house.build("model.teachers=1", option)
    house.on(0, 1, LAST)
    house.say("group", LAST, 1)
    teach(house, LAST)
    forget(house, 0, LAST)
    house.run(MINUTE_MS)
    house.say("group", LAST, 0)
    house.run(3 * MINUTE_MS)
    assert house.state(LAST).samples == 0


def test_a_replacement_keeps_its_first_lessons_once_the_request_is_closed(house):
    crowd_out(house, [0, 1, 2, 3])
    forget(house, 1, LAST)
    house.run(MINUTE_MS)
    house.say("erase", LAST)
    house.say("group", LAST, 1)
    house.on(LAST)
    taught = teach(house, LAST)
    house.say("group", LAST, 0)
    house.run(2 * MINUTE_MS)
    assert house.samples(LAST)[0] == sorted(taught)


def test_a_full_list_takes_a_request_only_in_the_place_of_a_closed_one(house):
    crowd_out(house, [0, 1, 2, 3])
    house.say("group", LAST, 1)
    for board in [LAST, *range(100, 164)]:
        forget(house, 1, board)
    assert mentions(house.logs[1][-1], "board 163 may keep its lessons", "64")
    assert mentions(house.logs[1][-2], "board 162 is told")
    house.say("group", LAST, 0)
    house.run(2 * MINUTE_MS)
    assert house.state(LAST).samples == 0
    forget(house, 1, 163)
    assert requests(house, 1) == dict.fromkeys(range(100, 164), 1)


@pytest.mark.long
def test_the_steps_of_a_request_wrap(house):
    house.say("off", 1)
    for _ in range(511):
        forget(house, LAST, LAST)
    for step in 1024, 2:
        crowd_out(house, [0, 1, 2, 3])
        forget(house, 0, LAST)
        house.run(10_000)
        assert house.state(LAST).samples == 0 and requests(house, 0) == {LAST: step}


@pytest.mark.long
@pytest.mark.parametrize("teachers", [24, pytest.param(64, marks=pytest.mark.slow)])
def test_a_crowd_with_many_classes_forgets_its_highest_board(house, teachers):
    """Without means, each of 22 classes has room for 19 teachers."""
    house.learner = "bursts"
    house.build(f"fleet.classes={[f'c{label}' for label in range(22)]}", "model.layers=[12, 8, 22]")
    house.on(*range(teachers))
    for board in range(teachers):
        teach(house, board, range(22), 1)
    house.run(2 * MINUTE_MS)
    before = house.state(0).weights
    forget(house, 3, teachers - 1)
    house.run(3 * MINUTE_MS)
    states = [house.state(board) for board in range(teachers)]
    assert [state.samples for state in states] == [22] * (teachers - 1) + [0]
    assert len({state.weights for state in states} - {before}) == 1 and not any(state.trouble for state in states)
