"""A damaged flash costs only the samples that it alone had and that were hit, and an old copy of a flash costs none."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from gossamer.spec.constants import Trouble
from tests.builds import both_builds
from tests.fleet.sharing import ERASED, RANDOM, SECTOR_BYTES, House, Record, Sample

pytestmark = both_builds

WIDE = "fleet.front.window=8", "fleet.front.step=8"  # 96 features, as in the starter `words`
ENTRY_BYTES = 8 + 28 + 96
STAMPS, CLASS, REMOVAL, GAPS = (3, 18), 4, 17, 21  # kinds of records


@pytest.fixture
def house(request: pytest.FixtureRequest, sanitize: bool, tmp_path: Path) -> Iterator[House]:
    opened = House(tmp_path, getattr(request, "param", "examples"), sanitize=sanitize)
    if opened.learner == "examples":
        opened.build(*WIDE)
    opened.say("tick", 100)
    yield opened
    opened.close()


def start(house: House, *boards: int) -> None:
    for board in boards:
        house.say("nonce", board)
    house.on(*boards)
    house.run(2000)


def teach(house: House, board: int, count: int, labels: Sequence[int] = range(4)) -> list[Sample]:
    taught = []
    for turn in range(count):
        taught.append(house.teach(board, labels[turn % len(labels)]))
        house.run(100)
    return taught


def check_all_have(house: House, boards: list[int], samples: list[Sample]) -> None:
    house.run(80_000)  # Boards that started apart find each other within a minute.
    for board in boards:
        held = house.samples(board)[0]
        assert [held.count(sample) for sample in samples] == list(map(samples.count, samples)), f"board {board}"
        assert len(held) == len(samples), f"board {board}"


def record_of(house: House, board: int, sample: Sample) -> Record:
    return [record for record in house.records(board) if record.data.endswith(sample[1])][-1]


def destroy(house: House, board: int, sample: Sample) -> None:
    house.damage(board, record_of(house, board, sample).offset + 20, 1)


# --- examples ---

DAMAGE = {
    "a byte of a record": (SECTOR_BYTES + 200, 1, RANDOM),
    "the head of the oldest sector": (4, 1, RANDOM),
    "the head of the newest sector": (2 * SECTOR_BYTES + 4, 1, RANDOM),
    "an erased sector": (SECTOR_BYTES, SECTOR_BYTES, ERASED),
    "another program": (0, 2 * SECTOR_BYTES, RANDOM),
    "noise over the newest sector": (2 * SECTOR_BYTES, SECTOR_BYTES, RANDOM),
    "whole records of zeros": (SECTOR_BYTES + 12, 3 * ENTRY_BYTES, 0),
    "an erased end of a sector": (SECTOR_BYTES + 12 + 5 * ENTRY_BYTES, SECTOR_BYTES - 12 - 5 * ENTRY_BYTES, ERASED),
}


@pytest.mark.parametrize("damaged", [2, 0], ids=["never taught", "the teacher"])
@pytest.mark.parametrize("how", DAMAGE)
def test_a_damaged_board_says_so_once_and_gets_its_samples_back(house: House, how: str, damaged: int) -> None:
    start(house, 0, 1, 2)
    taught = teach(house, 0, 72)
    house.run(2000)
    house.damage(damaged, *DAMAGE[how])
    start(house, damaged)
    assert house.state(damaged).trouble == Trouble.DAMAGED
    check_all_have(house, [0, 1, 2], taught)
    house.run(90_000)
    assert not house.state(damaged).trouble
    start(house, 0, 1, 2)
    assert [house.damage_reports(board) for board in range(3)] == [board == damaged for board in range(3)]
    house.agree([0, 1, 2], taught)


def test_a_sector_without_a_head_outlasts_a_power_cut_while_its_records_move(house: House) -> None:
    house.say("sectors", 4)
    start(house, 0)
    taught = teach(house, 0, 4)
    house.damage(0, 0, 1)
    house.say("backup", 0)
    for cut in range(1, 30):
        house.say("restore", 0)
        house.say("cut", 0, cut)
        start(house, 0)
        house.say("cut", 0, 0)
        start(house, 0)
        assert house.samples(0)[0] == sorted(taught)


@pytest.mark.parametrize("sector", [0, 1, 2])
def test_a_damaged_head_costs_a_board_on_its_own_nothing(house: House, sector: int) -> None:
    start(house, 0)
    taught = teach(house, 0, 72)
    house.damage(0, sector * SECTOR_BYTES, 12, 0)
    start(house, 0)
    start(house, 0)
    house.agree([0], taught)


def test_a_board_keeps_what_only_it_has_and_shares_it_later(house: House) -> None:
    start(house, 0, 1)
    of_lost_board = teach(house, 1, 8)
    house.run(2000)
    house.say("off", 1)
    unshared = teach(house, 0, 8)
    destroy(house, 0, of_lost_board.pop(2))
    destroy(house, 0, unshared.pop(2))
    for _ in range(2):
        start(house, 0)
        house.agree([0], of_lost_board + unshared)
    start(house, 2)
    check_all_have(house, [0, 2], of_lost_board + unshared)
    house.say("forget", 2, 1)  # The samples are still those of their teacher.
    check_all_have(house, [0, 2], unshared)


def test_a_board_that_was_off_loses_nothing_and_doubles_nothing(house: House) -> None:
    start(house, 0, 1)
    taught = teach(house, 0, 8)
    house.run(2000)
    house.say("off", 0)
    destroy(house, 1, taught[2])
    start(house, 1, 2)
    check_all_have(house, [1, 2], taught[:2] + taught[3:])
    start(house, 0)
    check_all_have(house, [0, 1, 2], taught)
    assert house.say("undo", 0, 0) == ["0"]
    check_all_have(house, [0, 1, 2], taught[:-1])


def test_boards_that_are_all_damaged_complete_each_other(house: House) -> None:
    house.build(*WIDE, "fleet.keep=24")
    start(house, 0, 1, 2)
    taught = teach(house, 0, 12) + teach(house, 1, 12)
    house.run(2000)
    for board in range(3):
        destroy(house, board, taught[board])
        destroy(house, board, taught[14 + board])
    start(house, 0, 1, 2)
    check_all_have(house, [0, 1, 2], taught)


def test_equal_lessons_are_not_taken_for_copies(house: House) -> None:
    start(house, 0)
    taught = teach(house, 0, 2)
    for _ in range(3):
        house.say("add", 0, taught[1][0], taught[1][1].hex())
        house.run(100)
    destroy(house, 0, taught[0])
    start(house, 0, 1)
    check_all_have(house, [0, 1], [taught[1]] * 4)


@pytest.mark.parametrize("when", ["before the damage", "while it was lent"])
def test_what_was_withdrawn_stays_so(house: House, when: str) -> None:
    start(house, 0, 1, 2)
    kept = teach(house, 0, 6)
    teach(house, 1, 4)
    teach(house, 0, 1)
    house.run(2000)
    if when == "while it was lent":
        house.say("off", 2)
    house.say("undo", 0, 0)
    house.say("forget", 0, 1)
    house.run(2000)
    kept += teach(house, 0, 2)
    for record in house.records(2):
        if record.kind == REMOVAL:
            house.damage(2, record.offset, 1)
    destroy(house, 2, kept[1])
    start(house, 2)
    check_all_have(house, [0, 1, 2], kept)


def test_a_board_can_be_forgotten_by_one_that_has_rescued_its_samples(house: House) -> None:
    start(house, 0, 1)
    kept = teach(house, 0, 2)
    wrong = teach(house, 1, 4)
    house.run(2000)
    house.say("group", 0, 1)
    destroy(house, 0, wrong[1])
    start(house, 0)
    house.say("forget", 0, 1)
    house.agree([0], kept)
    house.say("group", 0, 0)
    check_all_have(house, [0, 1], kept)


def test_samples_that_return_from_the_dead_push_no_others_out_of_a_full_store(house: House) -> None:
    house.build(*WIDE, "fleet.keep=12")
    start(house, 0, 1)
    taught = teach(house, 0, 20)
    house.run(2000)
    house.damage(1, record_of(house, 1, taught[13]).offset, 3 * ENTRY_BYTES)
    before = house.samples(0)[0]
    start(house, 1)
    check_all_have(house, [0, 1], before)


def test_the_power_may_go_at_any_moment_of_the_recovery(house: House) -> None:
    house.say("sectors", 4)
    start(house, 0, 1)
    shared = teach(house, 1, 4)
    house.run(2000)
    house.say("off", 1)
    unshared = teach(house, 0, 4)
    destroy(house, 0, shared[1])
    destroy(house, 0, unshared.pop(1))
    house.say("backup", 0)
    house.say("backup", 1)
    for cut in range(1, 1000):
        for board in 0, 1:
            house.say("restore", board)
        house.say("cut", 0, cut)
        start(house, 0, 1)
        house.run(12_000)
        if house.state(0).is_on:
            break
        start(house, 0)
        check_all_have(house, [0, 1], shared + unshared)
    assert 50 < cut < 999


@pytest.mark.parametrize("house", ["examples", "network"], indirect=True)
def test_losing_the_stamp_of_a_new_front_end_costs_no_sample_and_revives_none(house: House) -> None:
    house.build(gain=2)
    start(house, 0)
    teach(house, 0, 6)
    old_records = {record.data for record in house.records(0)}
    house.build()
    start(house, 0)
    taught = teach(house, 0, 4)
    for record in house.records(0):
        if record.kind in STAMPS and record.data not in old_records:
            house.damage(0, record.offset, 1)
    start(house, 0)
    assert house.damage_reports(0) == 1
    check_all_have(house, [0], taught)


def test_the_longer_records_of_another_image_are_no_damage(house: House) -> None:
    start(house, 0)
    teach(house, 0, 40)
    house.build()
    start(house, 0)
    taught = teach(house, 0, 4)
    start(house, 0)
    assert house.damage_reports(0) == 0
    house.agree([0], taught)


@pytest.mark.parametrize("is_damaged", [False, True])
def test_a_flash_without_checksums_is_trusted_unless_it_is_damaged(house: House, is_damaged: bool) -> None:
    start(house, 0, 1)
    taught = teach(house, 0, 6)
    house.run(2000)
    house.say("group", 0, 1)
    house.say("undo", 0, 0)
    house.run(200)
    for record in house.records(0):
        if record.kind == GAPS:  # Firmware before 0.6.0 wrote none.
            house.damage(0, record.offset, 8 + len(record.data), 0)
    if is_damaged:
        destroy(house, 0, taught[1])
    start(house, 0)
    start(house, 0)
    house.say("group", 0, 0)
    assert house.damage_reports(0) == is_damaged
    check_all_have(
        house, [0, 1], taught if is_damaged else taught[:-1]
    )  # Damage also costs an undo that nobody heard of.


def test_a_rare_class_that_only_the_damaged_board_has_outlasts_a_full_store(house: House) -> None:
    house.build(*WIDE, "fleet.keep=24")
    start(house, 0, 1)
    house.say("group", 0, 1)
    rare = teach(house, 0, 5, labels=[3])
    teach(house, 1, 24, labels=[0, 1])
    destroy(house, 0, rare.pop(1))
    house.say("group", 0, 0)
    start(house, 0)
    house.run(30_000)
    assert set(rare) <= set(house.samples(1)[0])


def test_a_lost_entry_is_noticed_although_a_lost_removal_leaves_as_many_gaps(house: House) -> None:
    start(house, 0, 1)
    taught = teach(house, 0, 6)
    house.run(2000)
    house.say("undo", 0, 0)
    house.run(2000)
    (removal,) = (record for record in house.records(1) if record.kind == REMOVAL)
    house.damage(1, removal.offset, 1)
    destroy(house, 1, taught[1])
    start(house, 1)
    check_all_have(house, [0, 1], taught[:-1])


def test_undo_keeps_its_order_after_a_neighbour_has_copied_some_lessons(house: House) -> None:
    start(house, 0, 1)
    taught = teach(house, 0, 5)
    house.run(2000)
    house.say("off", 0)
    destroy(house, 1, taught[3])
    start(house, 1, 2)
    house.run(80_000)
    start(house, 0)
    for left in 5, 4, 3, 2:
        check_all_have(house, [0, 1, 2], taught[:left])
        house.say("undo", 0, 0)


def test_a_rescued_lesson_can_be_undone(house: House) -> None:
    start(house, 0)
    taught = teach(house, 0, 6)
    destroy(house, 0, taught.pop(1))
    start(house, 0)
    house.say("undo", 0, 0)
    check_all_have(house, [0], taught[:-1])


@pytest.mark.long
def test_intact_records_are_found_behind_a_destroyed_sector(house: House) -> None:
    start(house, 0)
    taught = teach(house, 0, 40)
    intact = [sample for sample in taught if record_of(house, 0, sample).offset > SECTOR_BYTES]
    house.damage(0, 0, SECTOR_BYTES + 12)
    start(house, 0)
    assert intact
    check_all_have(house, [0], intact)


@pytest.mark.parametrize("house", ["examples", "network"], indirect=True)
@pytest.mark.parametrize("what", ["everything", "the last records"])
def test_a_loss_at_the_end_of_the_log_is_reported(house: House, what: str) -> None:
    start(house, 0)
    taught = teach(house, 0, 8)
    last = house.records(0)[-1]
    begin = 0 if what == "everything" else record_of(house, 0, taught[-2]).offset
    house.damage(0, begin, last.offset + 8 + len(last.data) - begin)
    start(house, 0)
    assert house.damage_reports(0) == 1


def test_repeated_power_cuts_during_the_recovery_leave_the_flash_usable(house: House) -> None:
    house.say("sectors", 6)
    start(house, 0, 1)
    taught = teach(house, 1, 60)
    house.run(2000)
    house.say("off", 1)
    house.damage(0, 4, 1)
    house.say("backup", 0)
    for first_cut in 20, 50, 80:
        house.say("restore", 0)
        for cut in first_cut, *[6] * 8, 0:
            house.say("cut", 0, cut)
            start(house, 0)
        newest = teach(house, 0, 1)
        start(house, 0)
        assert house.samples(0)[0] == sorted(taught + newest)


def test_a_half_erased_sector_of_duplicates_leaves_the_flash_usable(house: House) -> None:
    """The full first sector is moving to the last one, and the power goes while that one is erased again."""
    last_sector = 3 * SECTOR_BYTES

    def teach_and_undo() -> None:
        teach(house, 0, 1)
        if house.state(0).is_on:
            house.say("undo", 0, 0)
            house.run(100)

    house.say("sectors", 4)
    start(house, 0)
    kept = teach(house, 0, 29)
    while house.records(0)[-1].offset < last_sector:
        house.say("backup", 0)
        teach_and_undo()
    house.say("restore", 0)
    house.say("cut", 0, 30)
    start(house, 0)
    while house.state(0).is_on:
        teach_and_undo()
    assert sum(record.offset > last_sector for record in house.records(0)) > 5
    house.damage(0, last_sector, 100, ERASED)
    start(house, 0)
    newest = teach(house, 0, 1)
    start(house, 0)
    assert set(kept + newest) <= set(house.samples(0)[0])


# --- a board's own samples ---


@pytest.mark.parametrize("house", ["network", "anomaly"], indirect=True)
def test_other_learners_report_damage_once_and_keep_the_intact_samples(house: House) -> None:
    start(house, 0)
    taught = [(turn % 4 if house.learner == "network" else 0, house.make(turn % 4)) for turn in range(12)]
    for label, features in taught:
        house.say("add", 0, label, features.hex())
        house.run(500)
    house.damage(0, 0, record_of(house, 0, taught[2]).offset)  # This takes the stamp and the classes too.
    for _ in range(2):
        start(house, 0)
        assert house.samples(0)[0] == sorted(taught[2:])
    assert house.damage_reports(0) == 1


@pytest.mark.parametrize("house", ["network"], indirect=True)
@pytest.mark.parametrize("when", ["before", "after"])
def test_samples_keep_their_class_if_its_record_is_lost_and_the_classes_have_moved(house: House, when: str) -> None:
    reversed_classes = 'fleet.classes=["d", "c", "b", "a"]'
    start(house, 0)
    if when == "before":
        house.build(reversed_classes)
        start(house, 0)
    taught = teach(house, 0, 8)
    house.damage(0, 0, record_of(house, 0, taught[0]).offset)
    if when == "after":
        house.build(reversed_classes)
        taught = [(3 - label, features) for label, features in taught]
    start(house, 0)
    assert house.samples(0)[0] == sorted(taught)


@pytest.mark.parametrize("house", ["network"], indirect=True)
def test_samples_keep_their_class_if_its_whole_record_has_become_zeros(house: House) -> None:
    """The log takes such bytes for a torn record that was struck out, and finds no damage."""
    start(house, 0)
    taught = teach(house, 0, 8)
    _, first, _, last = (record for record in house.records(0) if record.kind == CLASS)
    house.damage(0, first.offset, last.offset - first.offset, 0)
    for _ in range(2):
        start(house, 0)
        assert house.samples(0)[0] == sorted(taught)


# --- an old copy of a flash ---


def teach_in_periods(house: House, board: int, periods: int) -> list[Sample]:
    taught = []
    for _ in range(periods):
        start(house, board)
        taught += teach(house, board, 1)
    house.run(3000)
    return taught


@pytest.mark.parametrize("teacher", [0, 1])
@pytest.mark.parametrize("periods", [22, 23, 24, 40, 70])
def test_a_restored_board_whose_newer_samples_are_on_a_board_that_it_never_knew(
    house: House, periods: int, teacher: int
) -> None:
    start(house, 0, 1)
    taught = teach(house, 0, 3) + teach_in_periods(house, teacher, periods)
    house.say("backup", 0)
    house.say("off", 1)
    start(house, 2)
    house.run(20_000)
    taught += teach(house, 0, 4)
    taught += teach_in_periods(house, 0, 2)
    house.run(20_000)
    house.say("off", 2)
    house.say("restore", 0)
    start(house, 0, 1)
    taught += teach(house, 0, 5)
    house.run(20_000)
    start(house, 2)
    check_all_have(house, [0, 1, 2], taught)


def test_a_neighbour_never_lacks_a_sample_while_sources_are_merged(house: House) -> None:
    start(house, 0, 1)
    taught = teach(house, 0, 40) + teach_in_periods(house, 0, 23)
    start(house, 0)
    newest = house.teach(0, 0)
    for _ in range(50):
        house.run(100)
        assert set(house.samples(1)[0]) - {newest} == set(taught)
    sources = {record.data[8:12] for record in house.records(1) if record.data.endswith(taught[0][1])}
    assert len(sources) == 2, "nothing was merged"
    house.say("undo", 0, 0)
    check_all_have(house, [0, 1], taught)


def test_the_power_may_go_while_sources_are_merged(house: House) -> None:
    start(house, 0, 1)
    taught = teach_in_periods(house, 0, 24)
    for board in 0, 1:
        house.say("backup", board)
    for cut in *range(8, 20), 50, 100:
        for board in 0, 1:
            house.say("restore", board)
        start(house, 0, 1)
        house.say("cut", 0, cut)
        newest = teach(house, 0, 1)
        assert not house.state(0).is_on
        start(house, 0)
        check_all_have(house, [0, 1], taught + newest)


def test_copies_push_nothing_out_of_a_full_store_that_has_missed_a_withdrawal(house: House) -> None:
    house.build("fleet.keep=48")
    start(house, 0, 1, 2, 3)
    teach(house, 2, 10)
    kept = teach(house, 0, 17) + teach_in_periods(house, 0, 21)
    house.say("off", 1)
    house.say("off", 2)
    house.say("forget", 0, 2)
    kept += teach(house, 0, 7)
    for _ in range(3):
        kept += teach_in_periods(house, 0, 1)
        house.run(15_000)
    start(house, 1)
    check_all_have(house, [0, 1, 3], kept)


@pytest.mark.long(after=1)
@pytest.mark.parametrize("lost", [slice(5, 6), slice(None)], ids=["one copy", "the whole source"])
def test_lost_copies_do_not_take_the_originals_from_a_board_that_has_missed_the_merge(
    house: House, lost: slice
) -> None:
    start(house, 0, 1)
    taught = teach(house, 0, 8) + teach_in_periods(house, 0, 23)
    start(house, 0)
    house.say("off", 1)
    taught += teach(house, 0, 1)
    house.run(5000)
    for sample in taught[lost]:
        destroy(house, 0, sample)
    start(house, 0, 1)
    check_all_have(house, [0, 1], taught if lost.stop else taught[:-1])


@pytest.mark.parametrize("how", ["undo", "forget"])
def test_a_withdrawal_is_remembered_through_more_restarts_than_there_are_slots(house: House, how: str) -> None:
    house.build()
    start(house, 0, 1, 2)
    kept = teach(house, 0, 4)
    teach(house, 0, 1)
    house.run(3000)
    house.say("off", 2)
    house.say(how, 0, 0)
    house.run(2000)
    kept = [*(kept if how == "undo" else []), *teach_in_periods(house, 0, 1)]
    house.run(15_000)
    kept += teach_in_periods(house, 0, 66)
    start(house, 2)
    check_all_have(house, [0, 1, 2], kept)


def test_a_forgotten_board_drops_what_it_has_merged_and_learned_before_it_heard_of_that(house: House) -> None:
    start(house, 0, 1, 2)
    teach_in_periods(house, 0, 24)
    house.say("group", 1, 1)
    house.say("forget", 1, 0)
    for _ in range(2):
        teach_in_periods(house, 0, 1)
        house.run(15_000)
    house.say("group", 1, 0)
    check_all_have(house, [0, 1, 2], [])


def test_an_old_request_to_forget_spares_the_new_lessons_of_an_erased_board(house: House) -> None:
    start(house, 0, 1, 2)
    teach(house, 0, 4)
    house.run(2000)
    house.say("off", 2)
    house.say("forget", 1, 0)
    house.run(2000)
    house.say("off", 1)
    house.say("erase", 0)
    start(house, 0, 2)
    start(house, 0)
    taught = teach(house, 0, 5)
    start(house, 1)
    check_all_have(house, [0, 1, 2], taught)


def test_damage_elsewhere_does_not_revive_the_originals_of_a_forgotten_board(house: House) -> None:
    start(house, 0, 1, 2)
    kept = teach(house, 1, 4)
    teach_in_periods(house, 0, 23)
    house.say("off", 2)
    teach_in_periods(house, 0, 1)
    house.run(15_000)
    house.say("forget", 1, 0)
    house.run(3000)
    house.say("off", 1)
    destroy(house, 0, kept[1])
    start(house, 0, 2)
    check_all_have(house, [0, 2], kept)


def test_a_power_cut_while_a_draft_is_published_pushes_nothing_out_of_a_full_store(house: House) -> None:
    house.build("fleet.keep=24")
    start(house, 0)
    teach(house, 0, 24)
    teach_in_periods(house, 0, 1)
    held = house.samples(0)[0]
    house.say("backup", 0)
    house.on(1)
    for cut in range(1, 16):
        house.say("erase", 1)
        house.say("restore", 0)
        house.say("cut", 0, cut)
        start(house, 0, 1)
        house.say("cut", 0, 0)
        start(house, 0)
        assert house.samples(0)[0] == held
