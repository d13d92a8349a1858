"""A board on a battery trains only for its own news, and only in a burst that fits its sync (SPEC.md 16.17)."""

import re

import pytest

from tests.fleet.health import assert_only_warns_of
from tests.fleet.school import School, table_of

DONE, NO_PEER, TIMEOUT = range(3)
MAINS, SLEEPER, OTHER = range(3)
C3_PRODUCTS_PER_MS = 225


@pytest.fixture
def school(tmp_path):
    with School(tmp_path, table_of("digits"), 3, classes=range(6)) as made:
        made.house.say("air", 0, 0, 0, 1)
        for board in SLEEPER, OTHER:
            made.house.say("sleeper", board, 1)
            made.stop(board)
        yield made


def sync(school, lessons=(), limit_s=300, board=SLEEPER):
    """Wake a board, teach it, and sync. Return how that ends, its seconds, and whether the board has trained."""
    house = school.house
    school.start(board)
    school.teach(board, list(lessons))
    rounds = house.costs(board).rounds
    end, ms = map(int, house.say("sync", board, round(1000 * limit_s)))
    has_trained = house.costs(board).rounds - rounds > 1  # Taking a result counts as one round.
    assert end != DONE or house.state(board).weights == house.state(MAINS).weights
    school.stop(board)
    house.run(40_000)
    return end, ms / 1000, has_trained


def teach_mains(school, rows):
    school.teach(MAINS, rows)
    school.settle()


def advised_s(school, board=SLEEPER):
    [seconds] = re.findall(r"only fetched.*limit to (\d+) s", school.house.logs[board].pop())
    return int(seconds)


def test_only_a_new_class_a_withdrawal_or_twice_the_samples_elsewhere_make_it_train(school):
    teach_mains(school, school.pick(70, range(5)))
    assert sync(school, school.pick(70, range(5)))[::2] == (DONE, True)
    for _ in range(3):
        teach_mains(school, school.pick(1, range(5)))
        end, seconds, has_trained = sync(school)
        assert (end, has_trained) == (DONE, False) and seconds < 1.5
    teach_mains(school, school.pick(10, [5]))
    assert [sync(school)[2] for _ in range(2)] == [True, False]
    school.house.say("undo", MAINS)
    school.settle()
    assert [sync(school)[2] for _ in range(2)] == [True, False]
    teach_mains(school, school.pick(100))  # The fleet now has 252 samples.
    assert not sync(school)[2]
    teach_mains(school, school.pick(10))
    assert [sync(school)[2] for _ in range(2)] == [True, False]
    assert sync(school, school.pick(1))[::2] == (DONE, True)
    assert_only_warns_of(school.house.logs.values())


def test_it_trains_again_for_a_correction_that_the_fleet_has_lost(school):
    teach_mains(school, school.pick(70))
    sync(school, school.pick(70))
    [row] = school.pick(1, [0])
    school.start(SLEEPER)
    school.teach(SLEEPER, [row], as_class=1)
    sync(school)
    assert school.answers(MAINS, school.table.rows[[row]]) == [1]
    school.unused.append(row)
    teach_mains(school, [row])
    assert school.answers(MAINS, school.table.rows[[row]]) == [0]
    assert sync(school)[::2] == (DONE, True)


@pytest.mark.parametrize("taught_on_mains", [0, 100])
def test_a_burst_shrinks_to_the_limit(school, taught_on_mains):
    teach_mains(school, school.pick(taught_on_mains))
    for limit_s in 15, 18:
        end, seconds, has_trained = sync(school, school.pick(150), limit_s)
        assert (end, has_trained) == (DONE, True) and seconds < limit_s
        assert seconds > limit_s - 4 or not taught_on_mains
    assert_only_warns_of(school.house.logs.values())


@pytest.mark.parametrize(("speed", "least_s", "most_s"), [(0, 13, 18), (C3_PRODUCTS_PER_MS, 33, 38)], ids=["S3", "C3"])
def test_a_limit_that_no_burst_fits_only_fetches_and_names_one_that_does(school, speed, least_s, most_s):
    """A C3 needs 20 rounds of 1,216 products, in 20 batches of 12, which is 26 s."""
    sync(school, school.pick(60), board=OTHER)
    fetched = school.house.state(MAINS).weights
    school.house.say("speed", SLEEPER, speed)
    end, seconds, has_trained = sync(school, school.pick(100), 9)
    assert (end, has_trained) == (TIMEOUT, False) and seconds < 6
    assert school.house.state(MAINS).weights == fetched
    limit_s = advised_s(school)
    assert least_s <= limit_s <= most_s
    end, seconds, _ = sync(school, limit_s=9)
    assert end == TIMEOUT and seconds < 1.5
    school.start(SLEEPER)
    assert school.house.state(SLEEPER).weights == fetched
    assert sync(school, limit_s=min(limit_s, advised_s(school)))[::2] == (DONE, True)


def test_it_neither_joins_nor_awaits_a_burst_that_outlasts_its_limit(school):
    school.house.say("sleeper", OTHER, 0)
    school.start(OTHER)
    school.teach(OTHER, school.pick(70))
    teach_mains(school, school.pick(70))
    sync(school, school.pick(70))
    school.teach(MAINS, school.pick(1))
    school.house.run(8500)
    end, seconds, has_trained = sync(school, limit_s=12)
    assert (end, has_trained) == (TIMEOUT, False) and seconds < 3 and 22 <= advised_s(school) <= 29
    school.teach(MAINS, school.pick(1))
    school.house.run(8500)
    assert sync(school, limit_s=29)[::2] == (DONE, True)
    assert not school.house.logs[MAINS]


@pytest.mark.parametrize("is_overtaken", [False, True])
def test_a_result_that_no_host_has_taken_is_trained_again_only_if_the_fleet_has_gone_on(school, is_overtaken):
    house = school.house
    sync(school, school.pick(130), board=OTHER)
    school.start(SLEEPER)
    school.teach(SLEEPER, school.pick(20))
    rounds = house.costs(SLEEPER).rounds
    house.say("sync", SLEEPER, 3000)  # The host gets the tallies.
    house.say("unheard", SLEEPER, 1 << MAINS)
    assert int(house.say("sync", SLEEPER, 19_000)[0]) == TIMEOUT and house.costs(SLEEPER).rounds > rounds + 10
    house.say("unheard", SLEEPER, 0)
    school.stop(SLEEPER)
    for _ in range(2 * is_overtaken):
        sync(school, school.pick(10), board=OTHER)
    assert sync(school)[::2] == (DONE, is_overtaken)
    sync(school, school.pick(1), board=OTHER)
    assert sync(school)[::2] == (DONE, False)
