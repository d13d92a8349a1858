"""A network's lessons are undone one by one, whatever happens to the power (SPEC.md 15.4)."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from gossamer.spec.constants import AEAD_TAG_BYTES, HEADER_BYTES, TAG_BYTES, MessageType
from tests.builds import both_builds
from tests.fleet.sharing import ENVELOPE_BYTES, House, Sample

pytestmark = both_builds

STATES = "fleet.labels=state"


@pytest.fixture(params=["false", "true"], ids=["periodic", "bursts"])
def house(request: pytest.FixtureRequest, sanitize: bool, tmp_path: Path) -> Iterator[House]:
    house = House(tmp_path, "network", sanitize=sanitize)
    house.build(STATES, f"model.bursts={request.param}")
    house.say("sectors", 4)  # so that the log soon moves its records
    house.say("tick", 50)
    house.on(0)
    yield house
    house.close()


def give_lesson(house: House, label: int, windows: int) -> list[Sample]:
    samples = [(label, house.make(label)) for _ in range(windows)]
    for _, features in samples:
        house.show(0, features)
    assert house.say("label", 0, label, 5) == ["0"]
    house.run(2000)
    return samples


def undo(house: House) -> None:
    assert house.say("undo", 0) == ["0"]
    house.run(2000)


def restart(house: House) -> None:
    house.say("nonce", 0)
    house.on(0)


def holds(house: House, lessons: list[list[Sample]]) -> bool:
    return house.samples(0)[0] == sorted(sample for lesson in lessons for sample in lesson)


@pytest.mark.parametrize("restarts", [False, True])
def test_each_undo_removes_one_whole_lesson(house: House, restarts: bool) -> None:
    lessons = [give_lesson(house, label, windows) for label, windows in [(0, 3), (1, 1), (1, 8), (1, 2), (2, 1)]]
    while lessons:
        if restarts:
            restart(house)
        assert holds(house, lessons)
        undo(house)
        lessons.pop()
    undo(house)
    restart(house)
    assert holds(house, []) and not house.state(0).trouble


def test_lessons_undos_and_restarts_in_any_order(house: House) -> None:
    lessons: list[list[Sample]] = []
    for _ in range(600):
        if house.draw.integers(16) >= len(lessons):
            lessons.append(give_lesson(house, int(house.draw.integers(3)), int(house.draw.integers(1, 5))))
        else:
            undo(house)
            lessons.pop()
        if house.draw.random() < 0.3:
            restart(house)
        assert holds(house, lessons)
    assert not house.state(0).trouble


def test_a_second_undo_completes_one_that_a_power_cut_interrupted(house: House) -> None:
    earlier = [give_lesson(house, 0, 2), give_lesson(house, 1, 3)]
    left = set()
    for trial in range(120):
        give_lesson(house, 1, 4)
        house.say("cut", 0, 1 + trial % 12)
        undo(house)
        house.say("cut", 0, 0)
        restart(house)
        left.add(house.state(0).samples - 5)
        if not holds(house, earlier):
            undo(house)
        assert holds(house, earlier)
    assert left == {0, 1, 2, 3, 4}


def test_an_undo_follows_a_correction_of_an_older_window(house: House) -> None:
    house.show(0, house.make(0))
    house.say("label", 0, 0, 5)
    added = 1, house.make(1)
    house.say("add", 0, 1, added[1].hex())
    house.say("label", 0, 2, 5)
    undo(house)
    assert holds(house, [[added]])
    restart(house)
    assert holds(house, [[added]])


@pytest.mark.parametrize("house", ["false"], indirect=True, ids=["periodic"])
def test_the_lessons_and_the_taught_classes_that_version_0_10_stored(house: House) -> None:
    """The stored board had lessons of two and of three windows, and a neighbour that taught the third class."""
    lessons = [
        [(0, bytes([value] * 12)) for value in (10, 11)],
        [(1, bytes([value] * 12)) for value in (200, 201, 202)],
    ]
    house.say("erase", 0)
    house.say("load", 0, (Path(__file__).parents[2] / "stored/periodic-1.bin").read_bytes().hex())
    house.say("tap", int(MessageType.TEACHERS))
    house.on(0, 1)
    house.run(3000)
    told = [bytes.fromhex(line.split()[1]) for line in house.logs[1] if line.startswith("frame ")]
    assert list(told[0][HEADER_BYTES + ENVELOPE_BYTES + 2 : -AEAD_TAG_BYTES - TAG_BYTES]) == [0, 0, 32, 255], (
        "the distances of SPEC.md 15.6"
    )
    while lessons:
        assert holds(house, lessons)
        undo(house)
        lessons.pop()
    assert holds(house, []) and not house.damage_reports(0)
