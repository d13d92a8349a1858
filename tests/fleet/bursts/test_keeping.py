"""A fleet in bursts trains as long as its samples need, and keeps what absent teachers taught."""

import numpy as np
import pytest

from gossamer.fleet.image.burst_plan import burst_length
from gossamer.fleet.image.bursts import air_ms
from gossamer.spec.constants import Trouble
from tests.fleet.school import GivenSchool, School, table_of

LOW, HIGH = [0, 1, 2, 3, 4], [5, 6, 7, 8, 9]
long = pytest.mark.long


def teach_and_leave(school, board, rows):
    school.teach(board, rows)
    school.settle()
    school.stop(board)


@pytest.mark.parametrize(
    ("rows", "options", "rounds"),
    [(30, (), 20), (150, (), 60), (150, ("model.burst_rounds=16",), 20), (150, ("model.burst_rounds=5",), 9)],
)
def test_a_burst_has_twenty_rounds_for_each_64_samples_unless_the_file_states_them(rows, options, rounds, tmp_path):
    with School(tmp_path, table_of("digits"), 1, options=options) as school:
        school.teach(0, school.pick(rows))
        school.house.run(30_000)
        assert school.house.costs(0).rounds == rounds
        assert burst_length(school.house.fleet, air_ms(school.house.fleet), rows, 1).all_rounds == rounds


@pytest.mark.long(after=2)
@pytest.mark.parametrize(("first", "later", "rounds"), [(350, 140, 160), (500, 200, 160), (500, 3, 100), (70, 9, 40)])
def test_a_later_burst_is_as_long_as_its_new_rows_need_also_in_a_full_store(first, later, rounds, tmp_path):
    """The store has 500 places. A few new rows get the shortest period, which fits five rounds."""
    with School(tmp_path, table_of("digits"), 1) as school:
        for rows in first, later:
            before = school.house.costs(0).rounds
            school.teach(0, school.pick(rows))
            school.house.run(30_000)
        assert school.house.costs(0).rounds - before == rounds


@long
@pytest.mark.parametrize(("rows", "rounds"), [(3, 100), (150, 140)])
def test_the_predicted_length_of_a_burst_counts_given_weights(rows, rounds, tmp_path):
    with GivenSchool(tmp_path, 1) as school:
        fleet = school.house.fleet
        school.teach(0, school.pick(rows))
        school.house.run(30_000)
        assert school.house.costs(0).rounds == burst_length(fleet, air_ms(fleet), rows, 1).all_rounds == rounds


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    ("outlines", "stays", "classes", "rows", "named"),
    [
        ("false", False, [5], 10, ["1st", "2nd", "3rd"]),
        ("false", False, [1], 40, ["1st", "3rd"]),
        ("false", False, [1], 2, []),
        ("false", True, [5], 10, []),
        ("true", False, [5], 10, []),
    ],
)
def test_boards_name_the_classes_that_only_random_rows_keep(outlines, stays, classes, rows, named, tmp_path):
    with School(tmp_path, table_of("digits"), 3, options=[f"model.outlines={outlines}"]) as school:
        school.teach(0, school.pick(60, [0, 1, 2]))
        school.settle()
        if not stays:
            school.stop(0)
        school.teach(1, school.pick(rows, classes))
        school.house.run(150_000)
        for board in 1, 2:
            assert [line.split()[1] for line in school.house.logs[board] if "may be lost" in line] == named


@long
@pytest.mark.parametrize("teachers", [2, 5])
def test_the_predicted_length_of_a_burst_is_that_of_several_teachers_too(teachers, tmp_path):
    with School(tmp_path, table_of("digits"), teachers) as school:
        school.house.say("air", 0, 0, 0, 1)  # Each lost message could cost a round.
        for board in range(teachers):
            school.teach(board, school.pick(160))
        school.settle()
        predicted = burst_length(school.house.fleet, air_ms(school.house.fleet), 160 * teachers, teachers)
        assert 20 < predicted.all_rounds == int(school.house.say("plan", 0)[0])
        # A board may skip a few short rounds, and adopting a result counts as one.
        assert 0.98 * predicted.all_rounds <= school.house.costs(0).rounds <= predicted.all_rounds + 1


@long
def test_many_rows_are_learned_within_a_minute_and_one_more_as_soon_as_a_first_one(tmp_path):
    with School(tmp_path, table_of("digits"), 4) as school:
        for board in range(3):
            school.teach(board, school.pick(400))
        school.house.run(60_000)
        assert school.percent(3) >= school.forest_percent() - 2
        before = school.house.state(3).weights
        school.teach(0, school.pick(1))
        school.house.run(40_000)
        assert school.house.state(3).weights != before


@pytest.mark.long(after=1)
@pytest.mark.parametrize("options", [(), ("policy.name=dpsgd",)])
def test_corrections_are_learned_and_spoil_nothing(options, tmp_path):
    with School(tmp_path, table_of("digits"), 2, options=options) as school:
        teach_and_leave(school, 0, school.pick(200))
        before, rows = school.percent(1), school.mistakes(1, 3)
        school.teach(1, rows)
        school.settle()
        assert list(school.answers(1, school.table.rows[rows])) == list(school.table.labels[rows])
        assert before > 80 and school.percent(1) >= before - 3


@long
@pytest.mark.parametrize("numbers", [None, [100, 164]], ids=["derived", "equal modulo 64"])
def test_new_classes_keep_those_of_an_absent_teacher(numbers, tmp_path):
    with School(tmp_path, table_of("digits"), 2, numbers=numbers) as school:
        teach_and_leave(school, 0, school.pick(100, LOW))
        school.teach(1, school.pick(100, HIGH))
        school.house.run(120_000)
        assert min(school.percent(1, LOW), school.percent(1, HIGH)) >= 70


@long
def test_the_single_class_of_an_absent_teacher_is_learned_from_its_outline(tmp_path):
    """No weights were trained from it."""
    with School(tmp_path, table_of("wine"), 2) as school:
        teach_and_leave(school, 0, school.pick(30, [0]))
        school.teach(1, school.pick(60, [1, 2]))
        school.house.run(300_000)
        assert school.percent(1) >= school.forest_percent() - 5 and school.percent(1, [0]) >= 80
        assert not school.said("was taught, but")


@long
def test_a_result_with_fewer_classes_never_wins(tmp_path):
    with School(tmp_path, table_of("digits"), 3) as school:
        school.teach(0, school.pick(100, LOW))
        school.settle()
        school.house.say("group", 0, 1)
        teach_and_leave(school, 1, school.pick(60, HIGH))
        for _ in range(5):
            school.teach(0, school.pick(3, LOW))
            school.house.run(40_000)
        school.house.say("group", 0, 0)
        school.house.run(180_000)
        assert min(school.percent(board, HIGH) for board in (0, 2)) >= 60


@long
def test_a_class_that_the_weights_lack_is_named(tmp_path):
    """Its teacher goes between its tally and the burst, and has too few lessons for an outline."""
    with School(tmp_path, table_of("wine"), 2) as school:
        school.teach(0, school.pick(40, [0, 1]))
        school.settle()
        school.teach(1, school.pick(7, [2]))
        school.house.run(6000)
        school.stop(1)
        school.house.run(300_000)
        assert len(school.said("was taught, but")) == 1 and school.said("the 3rd class was taught, but")


@long
def test_added_classes_keep_the_others_wherever_they_stand(tmp_path):
    with School(tmp_path, table_of("digits"), 2, classes=LOW) as school:
        teach_and_leave(school, 0, school.pick(100))
        before = school.answers(1, school.table.test_rows)
        for classes in [9, *LOW], [9, 0, 1, 8, 2, 3, 4]:
            school.build(classes)
            school.start(1)
            assert np.array_equal(school.answers(1, school.table.test_rows), before)
        school.start(1)  # The weights and the absent teacher's tallies must be in the flash.
        school.teach(1, school.pick(40, [8, 9]))
        school.settle()
        assert school.percent(1, LOW) >= 75
        assert school.percent(1, [8, 9]) >= 60  # With the teacher there, it is 80 %.


@long
def test_an_image_that_cannot_keep_the_weights_names_the_classes_that_go(tmp_path):
    with School(tmp_path, table_of("wine"), 2) as school:
        school.teach(1, school.pick(20, [0]))
        teach_and_leave(school, 0, school.pick(40, [1, 2]))
        school.build([0, 2])
        school.start(1)
        assert len(school.said("class is lost until")) == 1 and school.said("the 2nd class is lost until")


@long
@pytest.mark.parametrize(("each", "is_outlined", "restarts"), [(20, True, False), (7, False, False), (7, False, True)])
def test_what_a_forgotten_board_taught_is_not_rehearsed(each, is_outlined, restarts, tmp_path):
    """It has taught the digit 7 as a 1, of which the absent teacher has samples too."""
    with School(tmp_path, table_of("digits"), 3) as school:
        teach_and_leave(school, 0, [row for label in LOW for row in school.pick(each, [label])])
        school.teach(2, school.pick(50, HIGH))
        school.teach(1, school.pick(100, [7]), as_class=1)
        school.house.run(120_000)
        assert school.percent(2, [7]) < 50
        school.stop(1)
        school.house.say("forget", 2, school.numbers[1])
        if restarts:
            school.house.run(1000)
            school.start(2)
        school.house.run(120_000)
        assert school.percent(2, [7]) >= 70 and school.percent(2, [0, 2, 3, 4]) >= 60
        assert bool(school.said("the 2nd class may be lost, because lessons of it were withdrawn")) != is_outlined
        assert not is_outlined or school.percent(2, [1]) >= 70


@long
@pytest.mark.parametrize("boards", [12, 32, pytest.param(70, marks=pytest.mark.slow)])
def test_untaught_boards_whose_numbers_equal_a_teachers_modulo_64_do_no_harm(boards, tmp_path):
    numbers = [1000 + board % 3 + 64 * board for board in range(boards)]
    with School(tmp_path, table_of("wine"), boards, numbers=numbers) as school:
        for label in range(3):
            school.teach(label, school.pick(100, [label]))
        school.house.run(180_000)
        assert not school.troubles() and school.house.costs(0).rounds <= 80  # One burst has 40.
        assert school.percent(boards - 1) >= school.forest_percent() - 5


@pytest.mark.slow(after=2)
@long
@pytest.mark.parametrize("seed", range(4))
def test_a_periodic_network_crosses_the_only_link_between_two_rooms(seed, tmp_path):
    with School(tmp_path, table_of("wine"), 12, seed, learner="network") as school:
        rooms = [set(range(6))] * 6 + [set(range(6, 12))] * 6
        school.house.confine([room | {5, 6} if board in (5, 6) else room for board, room in enumerate(rooms)])
        school.teach(0, school.pick(100))
        school.house.run(300_000)
        assert min(map(school.percent, range(12))) >= 85


@long
@pytest.mark.parametrize("boards", [3, 4])
def test_two_boards_with_one_number_are_reported_out_of_each_others_reach(boards, tmp_path):
    numbers = [700, *range(1, boards - 1), 700]
    with School(tmp_path, table_of("wine"), boards, numbers=numbers) as school:
        school.house.confine([{board - 1, board + 1} for board in range(boards)])
        school.teach(0, school.pick(40, [0, 1]))
        school.teach(boards - 1, school.pick(20, [2]))
        school.house.run(290_000)
        assert school.troubles() and set(school.troubles()) <= {0, boards - 1}
        assert all(trouble & Trouble.TWIN for trouble in school.troubles().values())
        assert bool(school.said("two boards have the number 700")) == (boards == 3)


def test_teaching_that_wears_out_the_flash_is_reported_once_and_a_table_is_not(tmp_path):
    with School(tmp_path, table_of("digits"), 1) as school:
        school.house.say("sectors", 16)  # A full store has 1,365 samples.
        school.house.say("erase", 0)
        school.start(0)
        for _ in range(3):
            assert not school.said("wear out")
            school.unused = list(range(1000))
            school.teach(0, school.pick(1000))
        assert len(school.said("wear out")) == 1
