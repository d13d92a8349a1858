"""With the learner `examples`, `forget` removes the lessons that a board has shared, and spares its later ones."""

from __future__ import annotations

import itertools

import pytest

from gossamer.spec.constants import MessageType
from tests.builds import both_builds
from tests.fleet.sharing import ASIDE, House
from tests.messages import mentions

pytestmark = both_builds

EXPOSURE = 31  # the kind of a record


@pytest.fixture
def house(sanitize, tmp_path):
    made = House(tmp_path, "examples", sanitize=sanitize)
    yield made
    made.close()


def lessons(house, board, count):
    return [house.teach(board, number % 4) for number in range(count)]


def restart(house, board):
    house.say("nonce", board)
    house.on(board)


def forget_while_away(house):
    """Board 0 forgets the shared lessons of board 1, which is out of reach. Return board 0's own."""
    house.on(0, 1)
    kept = lessons(house, 0, 2)
    house.agree([0, 1], kept + lessons(house, 1, 3))
    house.say("group", 1, 1)
    house.say("forget", 0, 1)
    house.run(100)
    return kept


def teach_away(house, plan):
    """Restart board 1 for each 0 in the plan, and otherwise teach it so many lessons."""
    taught = []
    for count in plan:
        if count == 0:
            restart(house, 1)
        taught += lessons(house, 1, count)
    return taught


@pytest.mark.parametrize("plan", [(0, 12), (12,), (12, 0), (5, 0, 7), (5, 0, 4, 0, 3, 0)], ids=str)
def test_later_lessons_stay_in_their_order_until_forget_is_repeated(house, plan):
    kept = forget_while_away(house)
    later = teach_away(house, plan)
    house.say("group", 1, 0)
    house.agree([0, 1], kept + later)
    house.say("check", 1)
    assert mentions(" ".join(house.logs[1]), "keeps 12 samples", "repeat `forget`")
    house.say("undo", 1)
    house.agree([0, 1], kept + later[:-1])
    house.say("forget", 0, 1)
    house.agree([0, 1], kept)
    assert sum("keeps" in line for line in house.logs[1]) == 1


@pytest.mark.parametrize("keep", [10, 200])
def test_a_power_cut_in_any_write_neither_loses_nor_doubles_a_later_lesson(house, keep):
    house.build(f"fleet.keep={keep}")  # Board 1 holds ten samples.
    kept = forget_while_away(house)
    later = teach_away(house, (3, 0, 2))
    for board in 0, 1:
        house.say("backup", board)
    house.say("group", 1, 0)
    for writes in itertools.count(1):
        for board in 0, 1:
            house.say("restore", board)
            house.on(board)
        house.say("cut", 1, writes)
        house.run(15_000)
        was_cut = not house.state(1).is_on
        house.say("cut", 1, 0)
        house.say("break", 1, 0)  # The counter's record may be the one that was cut.
        house.on(1)
        house.agree([0, 1], kept + later)
        assert house.samples(1)[0] == sorted(kept + later) and not house.damage_reports(1)
        if not was_cut:
            break
    assert writes > 30


def test_lessons_that_another_board_has_got_are_removed_and_those_after_them_stay(house):
    kept = forget_while_away(house)
    house.say("group", 2, 1)
    house.on(2)
    for _ in range(2):  # The second source is unknown to board 0.
        lessons(house, 1, 2)
        house.run(15_000)
        restart(house, 1)
    house.run(15_000)
    lessons(house, 1, 1)
    house.run(15_000)
    assert house.state(2).samples == 10
    house.say("off", 2)
    later = lessons(house, 1, 4)
    house.say("group", 1, 0)
    house.agree([0, 1], kept + later)
    house.say("group", 2, 0)
    house.on(2)
    house.agree([0, 1, 2], kept + later)


def test_a_greeting_is_proof_enough_that_a_lesson_was_shared(house):
    house.on(0, 1)
    kept = lessons(house, 0, 2)
    house.agree([0, 1], kept + lessons(house, 1, 1))
    house.teach(1, 2)
    house.say("drop", int(MessageType.LEDGER))
    house.run(70_000)
    house.say("drop", 0)
    house.say("forget", 0, 1)
    house.agree([0, 1], kept)


def test_a_flash_without_the_record_of_exposure_has_shared_all_its_entries(house):
    """Earlier releases wrote no such record."""
    kept = forget_while_away(house)
    lessons(house, 1, 2)
    for record in house.records(1):
        if record.kind == EXPOSURE:
            house.damage(1, record.offset, 8 + len(record.data), 0)
    later = teach_away(house, (0, 3))
    assert house.state(1).samples == 10 and not house.damage_reports(1)
    house.say("group", 1, 0)
    house.agree([0, 1], kept + later)


def test_the_record_of_exposure_outlasts_laps_of_the_log_and_a_failing_flash(house):
    house.say("sectors", 4)
    kept = forget_while_away(house)
    later = lessons(house, 1, 2)
    house.say("fail", 1, 1, 1000)
    later += lessons(house, 1, 2)
    house.say("fail", 1, 0, 0)
    house.run(3000)  # The repair is one lap.
    restart(house, 1)
    house.say("group", 1, 0)
    house.agree([0, 1], kept + later)


def test_a_later_lesson_that_is_set_aside_stays(house):
    kept = forget_while_away(house)
    later = [house.teach(1, 3)]
    house.build('fleet.classes=["a", "b", "c", "other"]')
    house.on(0, 1)
    house.say("group", 1, 0)
    house.run(20_000)
    assert house.samples(0)[0] == sorted([*kept, (ASIDE, later[0][1])])
    house.build()
    house.on(0, 1)
    house.agree([0, 1], kept + later)


def test_a_board_that_forgets_itself_spares_nothing(house):
    kept = forget_while_away(house)
    teach_away(house, (2, 0, 2))
    house.say("forget", 1, 1)
    house.say("group", 1, 0)
    house.agree([0, 1], kept)


@pytest.mark.parametrize("plan", [(1,), (0, 1)], ids=["entries", "drafts"])
def test_unlabelled_windows_are_not_spared(house, plan):
    house.build('fleet.background="a"')
    kept = forget_while_away(house)
    later = teach_away(house, plan)
    before = house.state(1).samples
    for _ in range(300):
        house.show(1, house.make(0))
        house.run(20)
    assert house.state(1).samples > before
    house.say("group", 1, 0)
    house.agree([0, 1], kept + later)
