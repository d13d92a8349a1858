"""Bursts are as short as their teachers and chips permit (SPEC.md 16.5, 16.15)."""

import pytest

from gossamer.fleet.image.burst_plan import air_ms_of_round, burst_length
from gossamer.fleet.image.bursts import air_ms
from tests.fleet.school import School, table_of
from tests.fleet.sharing import House

STEP_MS = 250


def seconds_to_result(house, board):
    rounds = []
    for _ in range(50_000 // STEP_MS):
        house.run(STEP_MS)
        rounds.append(house.costs(board).rounds)
    return (rounds.index(rounds[-1]) + 1) * STEP_MS / 1000


def burst_of(school, teachers, rows=200):
    """Teach each board a table. Return the seconds until board 0 has its result, the burst's rounds and its period."""
    house = school.house
    house.run(5000)
    for board in range(teachers):
        for row in school.pick(rows):
            while house.say("add", board, school.table.labels[row], school.table.rows[row].tobytes().hex()) != ["0"]:
                house.run(20)
            school.unused.remove(row)
    return seconds_to_result(house, 0), *map(int, house.say("plan", 0))


@pytest.mark.parametrize(
    ("options", "percent"),
    [
        ((), 61.5),  # Four draws hit 4 * (1 - 0.75^4) = 2.73 of four segments, and each takes nine tenths of its time.
        (("policy.sends=1",), 90),
        (("policy.sends=2", "policy.segments=3", "policy.head=0.3"), 37.5),  # 1 + 1.5 of 4 + 2
        (("policy.name=dpsgd",), 45),
        (("policy.name=epidemic", "policy.fanout=3"), 60),
    ],
)
def test_a_broadcast_is_given_the_time_of_its_different_messages(tmp_path, options, percent):
    house = House(tmp_path, "bursts", sanitize=False)
    fleet = house.build(*options)
    house.close()
    assert air_ms_of_round(fleet, 1000, 8) / 30 == pytest.approx(percent, abs=0.4)
    assert air_ms_of_round(fleet, 1000, 2) == 2000
    assert air_ms_of_round(fleet, 1000, 32) < air_ms_of_round(fleet, 1000, 33) == 3000


@pytest.mark.parametrize(
    ("teachers", "options"),
    [
        (3, ()),
        (6, ()),
        pytest.param(3, ("policy.sends=2", "policy.segments=3", "policy.head=0.3"), marks=pytest.mark.long),
        pytest.param(6, ("policy.name=epidemic", "policy.fanout=3"), marks=pytest.mark.long),
    ],
)
def test_a_burst_follows_a_table_soon_and_is_longer_only_for_the_turns_that_teachers_need(tmp_path, teachers, options):
    with School(tmp_path, table_of("digits"), teachers, options=options) as school:
        school.house.say("air", 0, 0, 0, 1)
        seconds, rounds, period_ms = burst_of(school, teachers, 900 // teachers)
        fleet = school.house.fleet
    planned = burst_length(fleet, air_ms(fleet), 900, teachers)
    assert (rounds, 20 * period_ms) == planned[1:] and 4 <= seconds - planned.duration_ms / 1000 < 7
    assert options or (seconds < 31 and rounds == 6 * 20 if teachers == 3 else rounds == 8 * 20)


@pytest.mark.long
def test_a_crowd_leaves_airtime_free(tmp_path):
    with School(tmp_path, table_of("digits"), 33) as school:
        school.house.say("air", 0, 0, 0, 1)
        period_ms = burst_of(school, 33, 27)[2]
        round_ms = 3 * air_ms(school.house.fleet)
    assert period_ms == 1850 // round_ms * round_ms


def test_single_lessons_share_one_burst_whose_result_comes_within_30_s(tmp_path):
    with School(tmp_path, table_of("wine"), 3) as school:
        school.house.say("air", 0, 0, 0, 1)
        burst_of(school, 3, 30)
        rounds = school.house.costs(0).rounds
        for _ in range(3):
            school.house.run(5000)
            school.teach(1, school.pick(1))
        assert school.house.costs(0).rounds == rounds
        assert 8 + 2 + 17 <= 0.5 + seconds_to_result(school.house, 0) < 30


@pytest.mark.parametrize("slow", [[0, 1, 2], [2]], ids=["all", "one"])
def test_a_slow_chip_gets_the_time_of_addressed_messages(tmp_path, slow):
    with School(tmp_path, table_of("digits"), 3) as school:
        school.house.say("air", 0, 0, 0, 1)
        for board in slow:
            school.house.say("speed", board, 225)
            school.start(board)
        period_ms = burst_of(school, 3, 300)[2]
        round_ms = 3 * air_ms(school.house.fleet)
    assert period_ms == 1850 // round_ms * round_ms


# A step has 8 * (13 * 32 + 32 * 3) = 4,096 products. An S3 does 34,000 in a piece of work, and a C3 450.
@pytest.mark.parametrize(("products_per_ms", "steps"), [(0, 8), (6200, 3), (225, 1)])
def test_the_learning_task_rests_after_as_many_steps_as_fit_two_milliseconds(tmp_path, products_per_ms, steps):
    with School(tmp_path, table_of("wine"), 1, options=("train.batch=8", "train.local_steps=20")) as school:
        school.house.say("speed", 0, products_per_ms)
        school.start(0)
        burst_of(school, 1, 30)
        assert school.house.say("steps", 0) == [str(steps)]
