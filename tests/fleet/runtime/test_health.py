"""A healthy fleet logs no warning, and no warning comes in a flood."""

from __future__ import annotations

import pytest

from gossamer.cli import main
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.twin.boards import Event
from gossamer.record import read_run
from tests.fleet.health import assert_only_warns_of, warnings_of
from tests.fleet.school import School, table_of

LOST = "the 2nd class may be lost; teach it again"


def test_warnings_are_told_from_confirmations_and_from_the_lines_of_an_application():
    lines = [
        f"I gossamer: {LOST}",
        "I gossamer: an earlier correction to the 1st class is no longer obeyed; teach it again",
        "I gossamer: the sensor works again",
        "I gossamer: the last lesson, of the 1st class, is undone",
        "I gossamer: board 7 is forgotten; samples withdrawn: 3",
        "E app: no sensor",
    ]
    found = warnings_of(Event(board, Line.TEXT, 0, (line,)) for board, line in enumerate(lines))
    assert [board for board, _ in found] == [0, 1] and found[0][1] == LOST
    assert_only_warns_of([[LOST] * 3, [LOST]], "may be lost")
    with pytest.raises(AssertionError, match="4 times"):
        assert_only_warns_of([[LOST] * 4], "may be lost")
    with pytest.raises(AssertionError, match="healthy"):
        assert_only_warns_of([[LOST]])


def test_a_board_is_unheard_only_once_several_of_its_own_greetings_were_missed(tmp_path):
    with School(tmp_path, table_of("wine"), 2) as school:
        house = school.house
        house.say("tick", 100)
        house.confine([set(), {0}])
        for _ in range(8):  # Board 1 hears nothing, but none of its starts is long enough to show that.
            school.start(1)
            house.run(3000)
        house.run(20_000)
        assert_only_warns_of(house.runs)
        house.run(400_000)
        assert len(school.said("no board hears it")) == 1


def test_an_absent_teachers_class_is_named_once_and_only_if_it_has_several_samples(tmp_path):
    with School(tmp_path, table_of("digits"), 2) as school:
        school.house.say("tick", 100)
        school.teach(0, school.pick(4, [0]) + school.pick(3, [1]))
        school.settle()
        for classes, count in ([5, 6], 1), ([7, 8], 2):
            school.stop(0)
            for label in classes:
                school.teach(1, school.pick(10, [label]))
                school.settle()
            assert [line.split()[1] for line in school.said("may be lost")] == ["1st"] * count
            school.start(0)
            school.settle()


def test_a_returning_board_does_not_take_teachers_with_similar_numbers_for_absent(tmp_path):
    with School(tmp_path, table_of("digits"), 3, numbers=[100, 164, 7]) as school:
        for first in 0, 4:
            for board in 0, 1:
                school.teach(board, school.pick(5, [first + 2 * board]) + school.pick(5, [first + 2 * board + 1]))
            school.settle()
            school.stop(2)
        school.start(2)
        school.settle()
        assert school.house.state(2).weights == school.house.state(0).weights
        assert_only_warns_of(school.house.runs)


@pytest.mark.parametrize("leaves_ms", [3000, 18_000])
def test_bursts_for_different_lessons_do_not_count_as_three_failures(leaves_ms, tmp_path):
    """Each lesson comes during the burst for the one before, and a teacher leaves during the last."""
    with School(tmp_path, table_of("wine"), 4) as school:
        school.house.say("tick", 100)
        for board in range(4):
            school.teach(board, school.pick(3))
        for _ in range(6):
            school.house.run(20_000)
            school.teach(1, school.pick(1))
        school.house.run(leaves_ms)
        school.stop(2)
        school.house.run(100_000)
        assert not school.said("could not merge")


@pytest.mark.long
@pytest.mark.parametrize("teachers", [3, 8, pytest.param(16, marks=pytest.mark.slow)])
def test_teachers_that_come_and_go_cause_no_warning(teachers, tmp_path):
    with School(tmp_path, table_of("digits"), teachers + 1, seed=teachers) as school:
        school.house.say("tick", 50)
        for board in range(teachers):
            school.teach(board, school.pick(480 // teachers, school.draw.sample(school.classes, 3)))
        school.settle()
        for _ in range(3):
            away = school.draw.choice(school.running())
            school.stop(away)
            for _ in range(4):
                school.teach(school.draw.choice(school.running()), school.pick(1, school.taught_classes()))
                school.house.run(20_000)
            school.start(away)
        school.settle()
        assert_only_warns_of(school.house.runs)


@pytest.mark.long
def test_the_record_of_a_lone_teacher_has_no_warning(tmp_path):
    (tmp_path / "traces").mkdir()
    for name in "0", "test":
        rows = "".join(f"-1.{n},low\n1.{n},high\n" for n in range(10))
        (tmp_path / f"traces/{name}.csv").write_text("a,label\n" + rows)
    (tmp_path / "fleet.toml").write_text(
        'name = "lone"\n[model]\nbursts = true\n[fleet]\nclasses = ["low", "high"]\nfeatures = 1\nranges = [[-3, 3]]\n'
        'traces = { test_file = "test.csv", untaught = 2 }'
    )
    assert main(["fleet", "try", str(tmp_path / "fleet.toml"), "-o", str(tmp_path / "run")]) == 0
    run = read_run(tmp_path / "run")
    assert run.rounds >= 16 and run.columns["present"].any(axis=0).all() and run.warnings == []
