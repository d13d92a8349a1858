"""`forget` removes the lessons that a board has shared, even without tallies, and no later ones (SPEC.md 16.9)."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fleet.bursts.test_bursts import MINUTE_MS, TALLY_RECORD, known, teach
from tests.fleet.runtime.test_fuzz import overwrite
from tests.fleet.sharing import ASIDE, House
from tests.messages import mentions

REQUESTS_RECORD = 40
EXPOSURE_RECORD = 41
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
    assert mentions(house.logs[1], "stays open until board 2")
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
    assert not mentions(house.logs[LAST], "stays open") and not mentions(house.logs[LAST], "keeps")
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
    taught = teach(house, LAST, [2, 3])  # The asked board does not know these versions.
    forget(house, 1, LAST)
    first, second = (one.data for one in house.records(1) if one.kind == TALLY_RECORD and one.data[9] == 2)
    house.say("inject", LAST, (b"\3\0" + first).hex())
    house.run(1000)
    assert house.samples(LAST)[0] == sorted(taught)
    taught += teach(house, LAST)
    house.say("inject", LAST, (b"\3\0" + second).hex())
    house.say("group", LAST, 0)
    house.run(2 * MINUTE_MS)
    assert house.samples(LAST)[0] == sorted(taught)


def leave(house: House, board: int = LAST) -> None:
    house.say("group", board, 1)


def come_back(house: House, board: int = LAST) -> None:
    house.say("group", board, 0)
    house.run(3 * MINUTE_MS)


@pytest.mark.parametrize("option", ["link.mtu_bytes=200", "fleet.links=[[0, 1], [1, 2]]"])
def test_a_board_without_earlier_lessons_keeps_all_until_forget_is_repeated(house, option):
    house.build("model.teachers=1", option)
    house.on(0, 1, LAST)
    house.say("off", LAST)
    forget(house, 0, LAST)
    house.run(10 * MINUTE_MS)
    leave(house)
    house.on(LAST)
    taught = teach(house, LAST)
    house.run(MINUTE_MS)
    come_back(house)
    assert house.samples(LAST)[0] == sorted(taught) and known(house, 0) == {0, 1, 2, 3}
    assert mentions(house.logs[LAST], "keeps 12 samples", "repeat `forget`")
    assert not mentions(house.logs[LAST], "removing")
    forget(house, 0, LAST)
    house.run(MINUTE_MS)
    assert house.state(LAST).samples == 0


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("crowded", [[], [0, 1], [0, 1, 2, 3]], ids=["all tallies", "some", "none"])
def test_only_the_lessons_from_before_the_request_go(house, crowded, restarts):
    crowd_out(house, crowded)
    leave(house)
    forget(house, 1, LAST)
    later = teach(house, LAST, [1, 2], 2)
    if restarts:
        house.on(0, 1, LAST)
        later += teach(house, LAST, [3], 1)
        house.on(LAST)
    come_back(house)
    assert house.samples(LAST)[0] == sorted(later)
    assert mentions(house.logs[LAST], "removing its 12 samples")
    assert known(house, 1) == {*crowded, *(label for label, _ in later)}
    assert requests(house, 0) == {LAST: 2} and house.traffic(5 * MINUTE_MS)[0] <= 8


@pytest.mark.parametrize("writes", range(1, 5))
def test_a_power_cut_during_the_first_later_lesson_does_not_expose_the_others(house, writes):
    leave(house)
    forget(house, 1, LAST)
    house.say("cut", LAST, writes)
    house.say("add", LAST, 0, house.make(0).hex())
    house.run(500)
    assert not house.state(LAST).is_on
    house.on(LAST)
    teach(house, LAST, [1, 2])
    later = house.samples(LAST)[0]
    come_back(house)
    assert house.samples(LAST)[0] == later


@pytest.mark.long(after=1)
@pytest.mark.parametrize("writes", [9, *range(1, 9), *range(10, 44, 2)])
def test_a_power_cut_while_it_obeys_keeps_the_later_lessons_and_no_earlier_one(house, writes):
    crowd_out(house, [0, 1])
    leave(house)
    forget(house, 1, LAST)
    later = teach(house, LAST, [1, 2], 2)
    house.run(MINUTE_MS)
    house.say("cut", LAST, writes)
    come_back(house)
    assert not house.state(LAST).is_on
    house.on(LAST)
    house.run(MINUTE_MS)
    assert house.samples(LAST)[0] == sorted(later)


@pytest.mark.long(after=2)
@pytest.mark.parametrize("seed", range(12))
def test_lost_greetings_and_many_requests_do_not_expose_later_lessons(house, seed):
    """Most greetings have no room for the request."""
    house.say("off", LAST)
    for board in [LAST, *range(100, 130)]:
        forget(house, 0, board)
    house.run(10 * MINUTE_MS)
    leave(house)
    house.on(LAST)
    later = teach(house, LAST, [0])
    house.say("air", 50, 0, 0, seed)
    come_back(house)
    assert requests(house, 0)[LAST] == 2 and house.samples(LAST)[0] == sorted(later)


def test_lessons_count_as_shared_although_every_greeting_is_full_of_requests(house):
    for board in range(100, 110):
        forget(house, 0, board)
    house.run(MINUTE_MS)
    crowd_out(house, [0, 1, 2, 3])
    forget(house, 1, LAST)
    house.run(10_000)
    assert house.state(LAST).samples == 0


def test_later_lessons_stay_after_laps_of_the_log_and_a_restart(house):
    house.say("sectors", 5)
    house.say("off", LAST)
    house.say("erase", LAST)
    house.build("model.teachers=1", "fleet.keep=20")
    house.on(0, 1)
    forget(house, 1, LAST)
    leave(house)
    house.on(LAST)
    for number in range(1000):  # Their records take over 28 kB.
        house.say("add", LAST, number % 4, house.make(number % 4).hex())
        house.run(200)
    house.on(LAST)
    come_back(house)
    assert house.state(LAST).samples == 20 and requests(house, 0) == {LAST: 2}


def test_lessons_go_although_their_board_left_before_any_burst(house):
    house.run(MINUTE_MS)
    teach(house, LAST)
    house.run(2000)
    house.say("off", LAST)
    forget(house, 1, LAST)
    house.on(LAST)
    house.run(10_000)
    assert house.state(LAST).samples == 0


def test_a_board_that_forgets_itself_removes_unshared_lessons_too(house):
    leave(house)
    teach(house, LAST)
    forget(house, LAST, LAST)
    assert house.state(LAST).samples == 0


def test_all_lessons_in_the_flash_of_older_firmware_count_as_shared(house):
    leave(house)
    teach(house, LAST)
    [record] = [record for record in house.records(LAST) if record.kind == EXPOSURE_RECORD]
    house.damage(LAST, record.offset, 12, 0)  # The log passes over zeros.
    forget(house, 1, LAST)
    house.on(LAST)
    later = teach(house, LAST, [3])
    come_back(house)
    assert house.samples(LAST)[0] == sorted(later) and not house.damage_reports(LAST)


def test_a_later_lesson_stays_if_it_reuses_the_number_of_a_shared_one(house):
    """After a restart, numbers continue from the greatest one that is still in the flash."""
    crowd_out(house, [])
    leave(house)
    record = [record for record in house.records(LAST) if record.kind == EXPOSURE_RECORD][-1]
    assert record.data == struct.pack("<I", 13)
    overwrite(house, LAST, record, struct.pack("<I", 500))
    forget(house, 1, LAST)
    house.on(LAST)
    later = teach(house, LAST, [3])
    come_back(house)
    assert house.samples(LAST)[0] == sorted(later)


def test_samples_that_are_set_aside_go_only_if_they_were_shared(house):
    crowd_out(house, [])
    leave(house)
    later = teach(house, LAST, [1], 2)
    house.build('fleet.classes=["a", "misspelt", "c", "d"]')
    house.on(0, 1, LAST)
    forget(house, 1, LAST)
    come_back(house)
    assert house.samples(LAST)[0] == sorted((ASIDE, features) for _, features in later)


def test_a_replacement_keeps_what_it_was_taught_before_it_met_the_fleet(house):
    teach(house, LAST, count=8)
    house.run(MINUTE_MS)
    house.say("off", LAST)
    house.say("erase", LAST)
    forget(house, 1, LAST)
    leave(house)
    house.on(LAST)
    later = teach(house, LAST, [0, 1])
    come_back(house)
    assert house.samples(LAST)[0] == sorted(later) and known(house, 0) == {0, 1}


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
    assert mentions(house.logs[1][-3], "board 162 is told")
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
