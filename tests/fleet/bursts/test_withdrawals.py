"""Undo and `forget` change a fleet's answers, also when no running board has a sample (SPEC.md 16.11)."""

import pytest

from tests.fleet.school import UNKNOWN, GivenSchool, School, table_of

long = pytest.mark.long


def withdraw(school, *command):
    assert school.house.say(*command) == ["0"]
    school.settle()


def rounds_of(school):
    return [school.house.costs(board).rounds for board in school.running()]


def lose_teacher(school, each):
    school.teach(0, [row for label, count in enumerate(each) for row in school.pick(count, [label])])
    school.settle()
    school.stop(0)


@long
@pytest.mark.parametrize("after_ms", [3000, 11_000, 60_000], ids=["before", "during", "after"])
@pytest.mark.parametrize("boards", [1, 3])
def test_the_given_weights_return_whenever_the_only_lesson_is_undone(boards, after_ms, tmp_path):
    with GivenSchool(tmp_path, boards, is_outlined=boards > 1) as school:
        given = school.house.state(0).weights
        for restarts in False, True:
            school.teach(0, school.pick(1, [2]), as_class=1)
            school.house.run(after_ms)
            school.house.say("undo", 0)
            school.house.run(1000)
            if restarts:
                school.start(0)
            school.settle()
            assert all(school.house.state(board).weights == given for board in range(boards))


def test_a_fleet_whose_lessons_are_all_forgotten_answers_nothing_and_learns_anew(tmp_path):
    with School(tmp_path, table_of("wine"), 2) as school:
        for label in range(3):
            school.teach(0, school.pick(9, [label]), as_class=(label + 1) % 3)
        school.settle()
        withdraw(school, "forget", 1, school.numbers[0])
        school.start(1)
        assert all(set(school.answers(board, school.table.test_rows)) == {UNKNOWN} for board in range(2))
        school.teach(1, school.pick(40))
        school.settle()
        assert school.percent(0) >= school.forest_percent() - 5


@pytest.mark.long(after=1)
@pytest.mark.parametrize("each", [(20, 12, 15), (20, 12, 6)], ids=["all outlined", "one without"])
@pytest.mark.parametrize("numbers", [None, [0, 1, 2], [100, 164, 228]])
def test_boards_train_on_outlines_once_when_only_absent_teachers_remain(each, numbers, tmp_path):
    with School(tmp_path, table_of("wine"), 3, numbers=numbers) as school:
        lose_teacher(school, each)
        before = school.percent(2)
        school.teach(1, school.pick(30, [1]), as_class=0)
        school.settle()
        assert school.percent(2) < before - 15
        withdraw(school, "forget", 2, school.numbers[1])
        assert min(school.percent(1), school.percent(2)) >= before - 4  # A test row is 1.7 points.
        rounds = rounds_of(school)
        school.house.run(300_000)
        assert rounds_of(school) == rounds and not school.troubles() and not school.said("answers stay")


def test_without_outlines_a_board_says_once_that_the_answers_stay(tmp_path):
    with School(tmp_path, table_of("wine"), 2, options=["model.outlines=false"]) as school:
        lose_teacher(school, (10, 12, 9))
        school.teach(1, school.pick(1, [0]), as_class=1)
        school.settle()
        rounds = rounds_of(school)
        withdraw(school, "undo", 1)
        assert len(school.said("answers stay")) == 1 and rounds_of(school) == rounds


def test_a_lesson_that_is_undone_before_its_burst_costs_no_training(tmp_path):
    with School(tmp_path, table_of("wine"), 3) as school:
        lose_teacher(school, (10, 12, 9))
        rounds = rounds_of(school)
        school.teach(1, school.pick(1, [0]), as_class=1)
        withdraw(school, "undo", 1)
        assert rounds_of(school) == rounds


@long
def test_an_undo_counts_although_a_lesson_of_the_same_class_follows_at_once(tmp_path):
    with GivenSchool(tmp_path, 1) as school:
        wrong = school.pick(1, [2])
        school.teach(0, wrong, as_class=1)
        school.settle()
        assert school.answers(0, school.table.rows[wrong]) == [1]
        school.house.say("undo", 0)
        school.teach(0, school.pick(1, [1]))
        school.settle()
        assert school.answers(0, school.table.rows[wrong]) == [2]


@long
def test_forget_does_not_wait_while_bursts_are_spaced_out(tmp_path):
    with School(tmp_path, table_of("wine"), 2) as school:
        school.teach(1, school.pick(1))
        school.teach(0, school.pick(20))
        for _ in range(60):
            school.teach(0, school.pick(1))
            school.house.run(35_000)
        before = school.house.costs(0).rounds
        withdraw(school, "forget", 0, school.numbers[1])
        assert school.said("spaced out") and school.house.costs(0).rounds > before


@pytest.mark.long(after=1)
@pytest.mark.parametrize("is_given", [False, True])
def test_a_board_that_forgot_its_lessons_elsewhere_does_not_reset_the_fleet(is_given, tmp_path):
    with GivenSchool(tmp_path, 4) if is_given else School(tmp_path, table_of("wine"), 4) as school:
        school.house.say("group", 3, 1)
        school.teach(3, school.pick(70))
        lose_teacher(school, (6, 12, 9))
        learned = school.house.state(1).weights
        withdraw(school, "forget", 3, school.numbers[3])
        school.house.say("group", 3, 0)
        school.house.run(300_000)
        assert [school.house.state(board).weights == learned for board in (1, 2, 3)] == [True] * 3
        assert school.house.traffic(300_000)[0] == 0


def test_a_board_that_missed_the_forgetting_does_not_bring_its_weights_back(tmp_path):
    with School(tmp_path, table_of("wine"), 2) as school:
        school.teach(0, school.pick(30))
        school.settle()
        school.stop(1)
        withdraw(school, "forget", 0, school.numbers[0])
        rounds = school.house.costs(0).rounds
        school.start(1)
        school.settle()
        assert set(school.answers(1, school.table.test_rows)) == {UNKNOWN} and school.house.costs(0).rounds == rounds
