"""A sync is not done while the answers are about to change, but it does not wait in vain."""

import pytest

from tests.arduino.building import build, needs_core
from tests.arduino.fleets import QUIZ, ROWS, WAKE, write_project_library
from tests.arduino.test_sync import FAILED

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


def brown_out(board):
    """Start a board and let it sync, until its power fails as it begins to train. Return the result, if it has one."""
    board.cut_power()
    board.room.skim(60)
    board.do(*WAKE)
    board.answers.clear()
    board.chip.steps = board.chip.radio_us = 0
    board.type(["sync-within 300000"])
    board.room.run(300, lambda: board.chip.steps or board.answers)
    assert board.chip.radio_us < 15e6
    return int(board.answers[0]) if board.answers else None


@pytest.mark.parametrize("way_out", ["sleep", "wait", "restarts"])
def test_a_board_that_browns_out_only_fetches_and_shares_later(room, calls, way_out):
    mains, board = room.plug(calls), room.plug(calls)
    mains.do("begin")
    board.do(*WAKE, *ROWS[0::3], *ROWS[1::3])
    ends = [brown_out(board) for _ in range(16 if way_out == "sleep" else 3)]
    assert ends[:3] == [None] * 3 and {*ends} <= {None, FAILED} and ends.count(None) <= 8
    if way_out == "sleep":
        mains.do(*ROWS[1::3], *ROWS[2::3], "wait 60000")
        while brown_out(board) != FAILED:
            pass
        assert "only fetched" in board.said and board.chip.channel == 0
        board.do(QUIZ[2], *ROWS[0::3], "sleep")
        board.do(*WAKE, "sync")
    elif way_out == "wait":
        board.cut_power()
        board.do(*WAKE, "wait 15000", "sync")
    else:  # A timer switches its power, so it neither sleeps nor stays on.
        for _ in range(12):
            board.cut_power()
            if board.send([*WAKE, "sync"]) == ["1"] * 3:
                break
    mains.do(*QUIZ[:2])
