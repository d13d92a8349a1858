"""Whenever `gossamer_flush` reports success, a restart has every lesson, whichever writes of the flash have failed."""

from __future__ import annotations

import itertools
import struct
import zlib
from collections import Counter

import pytest

from gossamer.spec.constants import Trouble
from tests.fleet.sharing import SECTOR_BYTES, House

OK, BUSY, REFUSED = 0, 1, 6  # of gossamer_err_t
FOR_GOOD = 10**9  # failures
SECTORS = 4
REMOVAL, LESSON, TALLY, OUTLINE, EXPOSURE = 17, 20, 34, 37, 41  # kinds of records
HOUR_MS = 3_600_000


@pytest.fixture(params=["network", "bursts", "examples", "anomaly"])
def learner(request):
    return request.param


@pytest.fixture
def house(learner, tmp_path):
    made = House(tmp_path, learner, sanitize=False)
    made.build("fleet.keep=24")
    made.say("sectors", SECTORS)
    yield made
    made.close()


def fail(house, first, count):
    """Let `count` writes of board 0 fail halfway, from the `first` on. Return the failures that were left before."""
    return int(house.say("fail", 0, first, count)[0])


def heal(house):
    """End the failures, and return how many there were."""
    return FOR_GOOD - fail(house, 0, 0)


def flush(house):
    for _ in range(3000):
        if (result := int(house.say("flush", 0)[0])) != BUSY:
            return result
        house.run(10)
    return BUSY


def teach(house, label=0, board=0):
    label = 0 if house.learner == "anomaly" else label
    features = house.make(label)
    assert house.say("add", board, label, features.hex()) == ["0"]
    house.run(20)
    return label, features


def restart(house):
    """Return the samples after a restart."""
    house.say("break", 0, 0)  # The start has another nonce.
    house.on(0)
    return house.samples(0)[0]


def steps(house, taught):
    """Teach three lessons and undo two, keeping the list `taught` up to date, and yield after each."""
    for label in (1, 2, None, 3, None):
        if label is not None:
            taught.append(teach(house, label))
        elif house.learner != "anomaly":
            assert house.say("undo", 0) == ["0"]
            taught.pop()
        yield flush(house)


def holds(house, samples, taught, has_failed=False):
    """A full store of the anomaly learner always takes the newest sample. One that fails may still cost another."""
    if house.learner == "anomaly":
        has_enough = len(samples) >= min(len(taught), 24) - has_failed
        return has_enough and taught[-1] in samples and set(samples) <= set(taught)
    return samples == sorted(taught)


def back_up_before_a_turn(house):
    """Make a backup after which `steps` move the oldest records and erase their sector. Return its lessons."""
    house.on(0)
    taught = [teach(house, label % 4) for label in range(6)]
    assert flush(house) == OK
    while True:
        house.say("backup", 0)
        restart(house)
        later = list(taught)
        assert set(steps(house, later)) == {OK}
        if all(record.offset >= SECTOR_BYTES for record in house.records(0)):
            return taught
        if house.learner == "anomaly":
            taught = later
            continue
        house.say("restore", 0)
        house.on(0)
        teach(house)
        house.say("undo", 0)
        assert flush(house) == OK


def restore(house):
    house.say("restore", 0)
    house.on(0)


@pytest.mark.long(after=2)
@pytest.mark.parametrize("failures", [1, 5])
def test_a_few_failures_in_any_write_cost_nothing(house, failures):
    stored = back_up_before_a_turn(house)
    for first in itertools.count(1):
        restore(house)
        taught = list(stored)
        fail(house, first, failures)
        assert set(steps(house, taught)) == {OK}, first
        if fail(house, 0, 0) == failures:
            break
        assert holds(house, restart(house), taught), first
        assert not house.damage_reports(0)
    assert first > 15


@pytest.mark.long(after=2)
@pytest.mark.parametrize("stays_on", [True, False])
def test_a_flash_that_fails_from_any_write_on_is_refused_until_it_has_all(house, stays_on):
    stored = back_up_before_a_turn(house)
    for first in itertools.count(1):
        restore(house)
        taught = list(stored)
        fail(house, first, FOR_GOOD)
        results, states = [], [list(taught)]
        for result in steps(house, taught):
            results.append(result)
            states.append(list(taught))
        if heal(house) == 0:
            break
        flushed = results.count(OK)
        assert results == [OK] * flushed + [REFUSED] * (len(results) - flushed)
        if stays_on:
            house.run(3000)
            assert flush(house) == OK and not house.state(0).trouble & Trouble.SAMPLES
            house.say("check", 0)
            reports = house.damage_reports(0)
            assert holds(house, restart(house), taught), first
            assert house.damage_reports(0) == reports
        else:  # The step that failed may have taken effect.
            samples = restart(house)
            assert any(holds(house, samples, state, has_failed=True) for state in states[flushed : flushed + 2]), first
    assert first > 15


def test_a_repair_that_fails_at_any_write_is_repeated(house):
    stored = back_up_before_a_turn(house)
    for first in itertools.count(1, 3):
        restore(house)
        taught = list(stored)
        fail(house, 1, FOR_GOOD)
        assert set(steps(house, taught)) == {REFUSED}
        fail(house, first, FOR_GOOD)
        house.run(2500)
        result = flush(house)
        if heal(house) == 0:
            break
        assert result == REFUSED
        house.run(1000)
        taught.append(teach(house))  # A lesson does not wait for the end of the pause.
        assert flush(house) == OK
        house.say("check", 0)
        assert holds(house, restart(house), taught), first
    assert first > 15 and result == OK


def test_a_dead_flash_is_tried_ever_more_rarely(house):
    house.on(0)
    fail(house, 1, FOR_GOOD)
    taught = [teach(house, label % 4) for label in range(8)]
    house.say("tick", 1000)
    house.run(3 * HOUR_MS)
    erases = house.say("fail", 0, 1, FOR_GOOD)[1]
    house.run(3 * HOUR_MS)
    left, later_erases = house.say("fail", 0, 0, 0)
    assert 0 < FOR_GOOD - int(left) < 100 and later_erases == erases
    assert flush(house) == REFUSED
    assert sum("cannot be saved" in line for line in house.logs[0]) == 1
    house.run(HOUR_MS * 5 // 4)
    assert flush(house) == OK and restart(house) == sorted(taught)


def test_a_single_failure_at_the_first_start_costs_nothing(house):
    house.on(0)
    for first in itertools.count(1):
        house.say("erase", 0)
        fail(house, first, 1)
        house.on(0)
        if fail(house, 0, 0) == 1:
            break
        taught = [teach(house, label) for label in (2, 1)]
        assert flush(house) == OK and restart(house) == sorted(taught)
    assert first > 4


def test_a_store_that_could_not_be_opened_is_refused(house):
    fail(house, 4, FOR_GOOD)
    house.on(0)
    heal(house)
    assert flush(house) == REFUSED
    teach(house)
    house.run(5000)
    assert flush(house) == REFUSED


@pytest.mark.parametrize("learner", ["anomaly"])
@pytest.mark.parametrize("failures", [0, FOR_GOOD])
def test_flush_waits_until_what_is_normal_is_forgotten(house, failures):
    house.on(0)
    teach(house)
    fail(house, 1, failures)
    house.say("forget", 0, 0)
    assert flush(house) == (REFUSED if failures else OK)
    if failures:
        heal(house)
        house.run(2000)
    assert flush(house) == OK and restart(house) == []


@pytest.mark.parametrize("learner", ["bursts"])
def test_a_repair_stores_each_record_of_bursts_once(house):
    house.say("sectors", 8)
    house.on(0, 1)
    for label in [0] * 8:
        teach(house, label, board=1)
    house.run(60_000)
    fail(house, 1, FOR_GOOD)
    for label in [1] * 8:
        teach(house, label, board=1)
    teach(house, 2)
    house.run(60_000)
    heal(house)
    house.run(70_000)
    assert flush(house) == OK
    records = house.records(0)
    kinds = Counter(record.kind for record in records)
    assert (kinds[TALLY], kinds[OUTLINE], kinds[EXPOSURE]) == (3, 2, 1)
    assert len({record[1:] for record in records}) == len(records)


@pytest.mark.parametrize("learner", ["examples"])
def test_a_repair_stores_each_record_of_the_ledger_once(house):
    house.on(0, 1, 2)
    for board in 0, 1, 2:  # Each source gets a gap at its end.
        for label in 0, 1:
            teach(house, label, board)
        house.run(2000)
        house.say("undo", board)
    house.run(5000)
    fail(house, 1, FOR_GOOD)
    later = [teach(house, label) for label in (2, 3)]
    heal(house)
    house.run(5000)
    assert flush(house) == OK
    house.say("check", 0)
    records = house.records(0)
    assert len({record[1:] for record in records}) == len(records)
    assert sum(record.kind == REMOVAL for record in records) == 3
    listed = sorted(record.data for record in records if record.kind == LESSON)
    assert listed[1:] == [struct.pack("<3I", 3 + at, 1, zlib.crc32(features)) for at, (_, features) in enumerate(later)]
