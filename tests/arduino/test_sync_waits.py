"""A sync is not done while the answers are about to change."""

import pytest

from tests.arduino.building import build, needs_core
from tests.arduino.fleets import QUIZ, ROWS, WAKE, write_project_library

pytestmark = [pytest.mark.long, needs_core]


@pytest.mark.parametrize("after_s", [0, 5, 9, 11])
def test_a_pupil_waits_for_what_the_board_on_mains_is_learning(room, calls, after_s):
    mains, pupil = room.plug(calls), room.plug(calls)
    mains.do("begin", *ROWS)
    room.run(after_s)
    pupil.do(*WAKE, "sync", "sleep")
    pupil.do(*WAKE, *QUIZ)


def test_the_only_teacher_waits_until_its_forgotten_lessons_are_gone(room, calls):
    mains, teacher = room.plug(calls), room.plug(calls)
    mains.do("begin")
    teacher.do(*WAKE, *ROWS, "sync", *QUIZ, "sleep")
    teacher.do(*WAKE, "forget", "sync")
    assert teacher.ask("predict") == mains.ask("predict") == -1
    teacher.do("sleep")
    teacher.chip.radio_us = 0
    teacher.do(*WAKE, "sync")
    assert teacher.chip.radio_us < 3e6


def test_a_pupil_also_waits_for_the_region_of_a_far_lesson(room, tmp_path):
    program = build(write_project_library(tmp_path / "flowers"))
    mains, pupil = room.plug(program), room.plug(program)
    mains.do("begin", "row 19,19,19,19,virginica", "wait 120000")
    pupil.do(*WAKE)
    assert pupil.ask("knows 19,19,19,19,virginica") == 0
    pupil.do("sync", "sleep")
    pupil.do(*WAKE, "knows 19,19,19,19,virginica")
