"""A program can teach a fleet that learns in bursts for years (SPEC.md 16.10)."""

from __future__ import annotations

import struct
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest

from gossamer.spec.constants import Trouble
from tests.fleet.bursts.test_bursts import BURSTS_RECORD, CLASSES, MINUTE_MS, ROUNDS, assert_all_know, known, teach
from tests.fleet.runtime.test_fuzz import overwrite
from tests.fleet.sharing import BURSTS, House

SPACING_RECORD = 39
JOURNAL_BYTES = 0x70000
both_modes = pytest.mark.parametrize("house", BURSTS, indirect=True)


@pytest.fixture
def house(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[House]:
    made = House(tmp_path, getattr(request, "param", "bursts"), sanitize=False)
    made.say("tick", 200)
    yield made
    made.close()


def teach_steadily(house: House, minutes: int) -> float:
    """Give board 0 a label of the first three classes every 30 s, and return its rounds, in bursts of ROUNDS."""
    rounds = house.costs(0).rounds
    for number in range(2 * minutes):
        house.say("add", 0, number % 3, house.make(number % 3).hex())
        house.run(30_000)
    return (house.costs(0).rounds - rounds) / ROUNDS


def pace_house(house: House, sectors: int) -> None:
    """Start two boards whose checkpoints take one of so many sectors each, and use up their 24 free bursts."""
    house.say("checkpoints", sectors)
    house.build("fleet.keep=40")
    house.on(0, 1)
    assert teach_steadily(house, 12) == 23 and not house.logs[0]  # The first label is of a single class.
    teach_steadily(house, 8)


@pytest.mark.long(after=1)
@both_modes
def test_steady_labels_keep_the_pace_of_the_flash_but_a_new_class_and_an_undo_act_at_once(house: House) -> None:
    pace_house(house, 6)  # With two checkpoints a burst, three bursts an hour erase each sector once.
    assert teach_steadily(house, 180) == 9
    assert sum("up to 20 minutes" in line for line in house.logs[0]) == 1
    teach(house, 0, [3], 8)
    house.run(MINUTE_MS)
    assert_all_know(house, [0, 1])
    assert teach_steadily(house, 5) == 0
    weights = house.state(1).weights
    assert house.say("undo", 0) == ["0"]
    rounds = house.costs(0).rounds
    house.run(30_000)
    assert house.costs(0).rounds == rounds + ROUNDS and house.state(1).weights != weights


def test_an_ample_flash_gets_a_burst_every_two_minutes_without_a_warning(house: House) -> None:
    pace_house(house, 64)
    assert teach_steadily(house, 40) == 20 and not house.logs[0]


@pytest.mark.parametrize("minutes", [2, 7])
def test_restarts_neither_defeat_the_pace_nor_stop_the_bursts(house: House, minutes: int) -> None:
    pace_house(house, 6)
    rounds = house.costs(0).rounds
    for _ in range(140 // minutes):
        house.on(0, 1)
        teach_steadily(house, minutes)
    assert 5 <= (house.costs(0).rounds - rounds) / ROUNDS <= 7  # A restart loses up to 30 s of the wait.
    assert not any("power supply" in line for line in house.logs[0])


def test_a_journal_is_filled_at_most_once_in_4400_seconds(house: House) -> None:
    size = 40_000
    house.say("journal", 0, size)
    pace_house(house, 64)
    teach_steadily(house, 120)
    [before] = house.say("journal", 0, size)
    assert teach_steadily(house, 240) < 120 / 2
    [after] = house.say("journal", 0, size)
    assert 0.8 < (int(after) - int(before)) / size / (4 * 3600 / 4400) < 1.05


@pytest.mark.long
@pytest.mark.parametrize(
    ("learner", "keep", "labels"),
    [("means", 200, (1, 1, 1)), ("means", 600, (1, 1, 20)), ("bursts", 20, (1, 1, 1))],
    ids=["means", "unequal stores", "network"],
)
def test_the_journal_lasts_ten_years_in_the_steady_state(
    house: House, learner: str, keep: int, labels: tuple[int, ...]
) -> None:
    """Each board gets a label every so many times 40 s. The free bursts are used up within the first hours."""

    def erases_in(hours: int) -> np.ndarray:
        before = [int(house.say("worn", board)[0]) for board in range(3)]
        for turn in range(90 * hours):
            for board, every in enumerate(labels):
                if turn % every == 0:
                    label = int(house.draw.integers(4))
                    assert house.say("add", board, label, house.make(label).hex()) == ["0"]
                house.run((13_200, 13_400, 13_400)[board])
        return np.array([int(house.say("worn", board)[0]) for board in range(3)]) - before

    house.learner = learner
    layers = ["model.layers=[100, 8, 4]"] if learner == "bursts" else []
    house.build("fleet.front.channels=100", f"fleet.keep={keep}", *layers)
    house.say("air", 10, 10, 0, 1)
    house.say("checkpoints", 64)
    for board in range(3):
        house.say("journal", board, JOURNAL_BYTES)
    house.on(0, 1, 2)
    erases_in(7)
    laps_per_hour = erases_in(7).max() / (JOURNAL_BYTES / 4096) / 7
    years = 100_000 / laps_per_hour / (365.25 * 24)
    assert 10 <= years < 15


def test_the_last_lessons_are_trained_on_and_a_rest_pays_the_debt(house: House) -> None:
    house.on(0)
    teach_steadily(house, 80)
    rounds = house.costs(0).rounds
    house.run(60 * MINUTE_MS)
    assert 2 * 64 < house.state(0).samples <= 3 * 64
    assert house.costs(0).rounds == rounds + 3 * ROUNDS  # That is one burst of so many samples.
    house.run(2 * 60 * MINUTE_MS)
    assert teach_steadily(house, 4) == 8 * 3


def test_a_paid_debt_does_not_return_when_the_clock_wraps_around(house: House) -> None:
    pace_house(house, 6)
    house.run(45 * MINUTE_MS)
    now_ms = int(house.say("run", 0)[2])
    for later_ms in 2**31 - MINUTE_MS, 2**32 - 2 * MINUTE_MS:
        house.say("clock", (now_ms + later_ms) % 2**32)
        house.run(MINUTE_MS)
    assert teach_steadily(house, 6) == 12


@pytest.mark.parametrize(("debt_ms", "cost_ms"), [(2**31, 120_000), (2**32 - 1, 2**27)])
def test_an_impossible_debt_in_the_flash_stops_no_burst(house: House, debt_ms: int, cost_ms: int) -> None:
    house.on(0)
    teach_steadily(house, 3)
    record = [record for record in house.records(0) if record.kind == SPACING_RECORD][-1]
    overwrite(house, 0, record, struct.pack("<II", debt_ms, cost_ms))
    house.on(0)
    assert teach_steadily(house, 3) == 6


@pytest.mark.parametrize("maturity", [2**30 - 5, 2**31 - 5, 2**32 - 1])
def test_a_fleet_goes_on_learning_at_any_maturity(house: House, maturity: int) -> None:
    house.on(0, 1)
    teach(house, 0, [0, 1])
    house.run(MINUTE_MS)
    record = [record for record in house.records(0) if record.kind == BURSTS_RECORD][-1]
    overwrite(house, 0, record, struct.pack("<I", maturity) + record.data[4:])
    house.on(0)
    for label in 2, 3:
        teach(house, 0, [label])
        house.run(MINUTE_MS)
    assert_all_know(house, [0, 1])
    assert house.state(1).trouble == Trouble(0)


def weight_norms(house: House, bursts: int) -> list[float]:
    norms = []
    for number in range(bursts):
        house.say("add", 0, number % 2, house.make(number % 2).hex())
        house.run(30_000)
        norms.append(float(np.linalg.norm(np.frombuffer(house.state(0).weights, np.float32))))
        house.run(15 * MINUTE_MS if number >= 20 else 0)  # That is the pace of this flash.
    return norms


def test_old_weights_shrink_by_a_fifth_in_each_burst(house: House) -> None:
    """The learning rate is too small to change them."""
    house.build("fleet.keep=4", "train.lr=1e-9", "schedule.policy=constant")
    house.on(0)
    teach(house, 0, [0, 1], 2)
    norms = np.array(weight_norms(house, 20))
    assert norms[1:12] / norms[:11] == pytest.approx(1, abs=0.01)
    assert norms[-3:] / norms[-4:-1] == pytest.approx(0.8, abs=0.01)


def test_the_classes_of_a_lost_teacher_do_not_fade(house: House) -> None:
    house.build("fleet.keep=8")
    house.on(0, 1)
    teach(house, 0, [0, 1], 4)
    teach(house, 1, [2, 3], 2)
    house.run(MINUTE_MS)
    house.say("off", 1)
    weight_norms(house, 60)
    assert known(house, 0) == set(CLASSES)


def test_steady_labels_that_contradict_each_other_are_reported_three_times_until_they_pause(house: House) -> None:
    house.say("checkpoints", 64)
    house.build("train.lr=1e-9", "schedule.policy=constant")  # No correction can be learned.
    house.on(0)
    teach(house, 0, CLASSES, 5)
    for reports in 3, 6:
        house.run(11 * MINUTE_MS)
        for number in range(24):
            house.say("add", 0, number % 4, house.make(number // 4).hex())
            house.run(MINUTE_MS)
        assert sum("a correction" in line for line in house.logs[0]) == reports
