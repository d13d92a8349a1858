"""One lesson among hundreds is obeyed, stays so, and can be undone (SPEC.md 16.16)."""

import struct
from contextlib import closing
from pathlib import Path

import numpy as np
import pytest

from gossamer.fleet.folder.folder import FleetFolder
from gossamer.fleet.image.image import build_fleet_image
from gossamer.fleet.replay.replay import replay
from gossamer.fleet.replay.twin import Twin
from gossamer.fleet.twin.boards import Air, build_board
from gossamer.spec.constants import Note
from tests.fleet.school import GivenSchool, School, table_of
from tests.fleet.sensors import notes_of, parts_of, write_fleet
from tests.fleet.sharing import House

CORRECTIONS_RECORD = 38
TEACHER, OTHER_TEACHER, UNTAUGHT = range(3)
CLASSES = [0, 1, 2, 3]
NOT_LEARNED, NO_LONGER = "has not learned a correction", "no longer obeyed"


def taught_school(folder, *options):
    """Two boards have 100 digits each, and the third has none."""
    school = School(folder, table_of("digits"), 3, classes=CLASSES, options=options)
    for board in TEACHER, OTHER_TEACHER:
        school.teach(board, school.pick(100))
    school.settle()
    return school


def add(house, board, label, features):
    while house.say("add", board, label, bytes(features).hex()) != ["0"]:
        house.run(20)


def correct(school, board, row, label):
    add(school.house, board, label, school.table.rows[row])
    school.settle()


def answers(school, row):
    """Return the classes that the running boards give a row."""
    return {int(school.answers(board, school.table.rows[[row]])[0]) for board in school.running()}


def listed(house, board):
    """Return the sample's number, the failures and the freshness of each correction in a flash that has not wrapped."""
    records = [record.data for record in house.records(board) if record.kind == CORRECTIONS_RECORD]
    return [entry for data in records[-1:] for entry in struct.iter_unpack("<IHH", data) if entry[0]]


@pytest.mark.parametrize("board", [UNTAUGHT, pytest.param(TEACHER, marks=pytest.mark.long)])
def test_a_correction_is_obeyed_and_kept_until_it_is_undone(board, tmp_path):
    """A clear 1 is called a 2, which all other lessons speak against."""
    with taught_school(tmp_path) as school:
        (row,) = school.pick(1, [1])
        before = school.percent(OTHER_TEACHER)
        assert answers(school, row) == {1}
        correct(school, board, row, 2)
        assert answers(school, row) == {2} and school.percent(OTHER_TEACHER) >= before - 5
        school.start(board)
        school.teach(OTHER_TEACHER, school.pick(40, [1]))
        school.settle()
        assert answers(school, row) == {2}
        assert not school.said("correction")
        school.house.say("undo", board)
        school.settle()
        assert answers(school, row) == {1} and school.percent(OTHER_TEACHER) >= before - 2


def test_the_newest_label_of_equal_rows_counts_and_an_undo_restores_the_older_one(tmp_path):
    with School(tmp_path, table_of("digits"), 1, classes=CLASSES) as school:
        (row,) = school.pick(1, [1])
        for _ in range(40):
            add(school.house, 0, 3, school.table.rows[row])
        school.teach(0, school.pick(21)[1:])
        school.settle()
        assert answers(school, row) == {3}
        correct(school, 0, row, 1)
        assert school.house.show(0, school.table.rows[row].tobytes())[1:3] == (1, pytest.approx(1, abs=0.1))
        correct(school, 0, row, 0)
        assert answers(school, row) == {0} and not school.said("correction")
        for older in 1, 3:
            school.house.say("undo", 0)
            school.settle()
            assert answers(school, row) == {older}


@pytest.mark.long
def test_a_newer_correction_on_another_board_wins_for_good(tmp_path):
    with taught_school(tmp_path) as school:
        (row,) = school.pick(1, [1])
        correct(school, TEACHER, row, 2)
        correct(school, UNTAUGHT, row, 3)
        for failures in 1, 2:
            assert answers(school, row) == {3}
            assert listed(school.house, TEACHER) == [(101, failures, 0)]
            school.teach(OTHER_TEACHER, school.pick(1, [0]))
            school.settle()
        assert answers(school, row) == {3}
        assert (listed(school.house, TEACHER), listed(school.house, UNTAUGHT)) == ([], [(1, 0, 0)])
        (line,) = school.said("correction")
        assert line in school.house.logs[TEACHER] and NO_LONGER in line and "3rd class" in line


@pytest.mark.long
def test_a_correction_changes_given_weights(tmp_path):
    with GivenSchool(tmp_path, 2, is_outlined=True) as school:
        (row,) = school.pick(1, [1])
        correct(school, 0, row, 2)
        assert answers(school, row) == {2} and listed(school.house, 0) == [(1, 0, 0)]
        school.house.say("undo", 0)
        school.settle()
        assert answers(school, row) == {1}


@pytest.fixture
def house(tmp_path):
    """The image is for a network in bursts, and no board runs yet."""
    made = House(tmp_path, "bursts", sanitize=False)
    made.say("tick", 20)
    yield made
    made.close()


def teach_two_classes(house, *options):
    """Start one board, and give it the samples 1 to 20."""
    house.build(*options)
    house.on(0)
    for count in range(20):
        add(house, 0, count % 2, house.make(count % 2))
    house.run(30_000)


@pytest.mark.parametrize(("lessons", "expected"), [(8, range(21, 30)), (9, [21])])
def test_the_rows_of_a_table_are_no_corrections(lessons, expected, house):
    teach_two_classes(house)
    add(house, 0, 1, house.make(0))
    house.run(2000)
    for _ in range(lessons):
        add(house, 0, 0, house.make(1))
        house.run(1000)
    house.on(0)
    assert listed(house, 0) == [(number, 0, 1) for number in expected]


def test_a_table_stays_whole_if_its_rows_have_to_wait_for_the_board(house):
    teach_two_classes(house)
    house.say("uptime", 0, 100_000)
    for _ in range(2):
        add(house, 0, 0, house.make(1))
    house.run(200)
    add(house, 0, 0, house.make(1))
    house.say("uptime", 0, 102_200)  # The learning task has stood still, as it does while it erases flash.
    for _ in range(6):
        add(house, 0, 0, house.make(1))
    house.run(2000)
    assert listed(house, 0) == []


def test_neither_a_right_answer_nor_a_new_class_is_corrected(house):
    teach_two_classes(house)
    for label, looks in (1, 1), (2, 2), (1, 0):
        add(house, 0, label, house.make(looks))
    house.run(500)
    assert listed(house, 0) == [(23, 0, 1)]


@pytest.mark.parametrize(("learner", "expected"), [("means", []), ("bursts", [(2, 0, 1)])])
def test_another_label_for_a_row_is_no_correction_with_means(learner, expected, tmp_path):
    with closing(House(tmp_path, learner, sanitize=False)) as house:
        house.on(0)
        features = house.make(0)
        for label in 0, 1:
            add(house, 0, label, features)
            house.run(500)
        assert len(house.samples(0)[0]) == 2 and listed(house, 0) == expected


def test_a_board_says_that_a_burst_has_not_learned_its_correction(house):
    """The rate is too low to learn anything."""
    teach_two_classes(house, "train.lr=1e-4")
    features = house.make(0)
    label = 0 if house.show(0, features).likeliest else 1
    for _ in range(2):  # One line names the class of both.
        add(house, 0, label, features)
    house.run(5000)
    assert not any("correction" in line for line in house.logs[0])
    house.run(30_000)
    (line,) = (line for line in house.logs[0] if "correction" in line)
    assert NOT_LEARNED in line and ("1st class", "2nd class")[label] in line
    assert listed(house, 0) == [(21, 1, 1), (22, 1, 1)]


def test_a_correction_is_never_held_out(house):
    teach_two_classes(house, "fleet.held_out=0.95")
    features = house.make(0)
    label = 0 if house.show(0, features).likeliest else 1
    add(house, 0, label, features)
    house.run(30_000)
    assert house.show(0, features).likeliest == label


def test_the_oldest_of_seventeen_corrections_relabels_its_equal_rows(house):
    teach_two_classes(house)
    features = house.make(0)
    for label in 0, 0, 1:
        add(house, 0, label, features)
    for count in range(16):
        house.run(1600)
        assert [label for label, row in house.samples(0)[0] if row == features] == [0, 0, 1], count
        add(house, 0, 0, house.make(1))
    house.run(2000)
    house.on(0)
    assert [label for label, row in house.samples(0)[0] if row == features] == [1, 1, 1]
    assert [entry[0] for entry in listed(house, 0)] == list(range(24, 40))


def test_a_full_store_evicts_the_oldest_row_of_its_largest_class(house):
    house.build("fleet.keep=12")
    house.on(0)
    samples = [(label, house.make(label)) for label in [1] * 3 + [0] * 9 + [2] * 2 + [0] * 10]
    for label, features in samples:
        add(house, 0, label, features)
    house.run(500)
    assert house.samples(0)[0] == sorted(samples[:3] + samples[12:14] + samples[-7:])


def test_a_journal_with_corrections_replays(tmp_path):
    file = write_fleet(tmp_path / "fleet", 20, ())
    file.write_text(file.read_text().replace('background = "quiet"', ""))
    _, *parts = parts_of(file, tmp_path / "run", "model.bursts=true", "fleet.keep=200")
    with Air(build_board(Path(__file__).parents[1] / "keyed_app.c"), *parts) as air:
        list(air.run(2000))
        air.type_keys(air.boards[0], b"010101")
        list(air.run(25_000))
        air.type_keys(air.boards[1], b"w")
        list(air.run(70_000))
    rounds = notes_of(tmp_path / "run/1", Note.ROUND)
    evidence, count, pressed, place = struct.unpack_from("<16xf56x3H", rounds[0])
    assert (len(rounds[0]), evidence, count, pressed, place) == (112, pytest.approx(1 / 7 + 0.5), 1, 1, 0)
    assert len(rounds[-1]) == 76
    replayed = replay(FleetFolder.read(tmp_path / "run"))
    assert [board.difference for board in replayed] == [None] * 2
    assert np.array_equal(replayed[0].weights, replayed[1].weights)


@pytest.mark.parametrize(
    ("count", "pressed", "place", "is_sound"),
    [(16, 16, 1, True), (17, 0, 1, False), (1, 2, 1, False), (1, 1, 2, False)],
)
def test_a_replay_refuses_corrections_that_cannot_be(count, pressed, place, is_sound, house):
    image = build_fleet_image(house.fleet, scaling=np.ones((2, 12), np.float32))
    twin = Twin(image, house.fleet.rules.network, [])
    assert twin.follow(Note.CHAPTER, bytes(20))
    teaches, samples = 1, 2
    note = struct.pack("<4xII64x18H", samples, teaches, count, pressed, *[place] * 16)
    assert twin.follow(Note.ROUND, note) == is_sound
