"""A sketch may sleep at any time: it loses nothing, its fleet comes to rest, and it starts quickly for years."""

import pytest

from tests.arduino.building import build, needs_core
from tests.arduino.fleets import QUIZ, ROWS, WAKE, write_light_library

pytestmark = [pytest.mark.long, needs_core]


@pytest.mark.parametrize(("call", "left"), [("teach dry", 19), ("undo", 17), ("forget", 0), ("forget-board 7", 0)])
@pytest.mark.parametrize("after_s", [0, 8, 60])
@pytest.mark.parametrize("start", [["begin"], WAKE], ids=["mains", "battery"])
def test_a_call_that_returns_true_has_stored_its_effect(room, either, start, call, left, after_s):
    board = room.plug(either)
    board.do("number 7", *start, *ROWS)
    room.run(after_s)
    board.do(call, "sleep")
    board.do("number 7", "begin")
    assert board.ask("samples") == left


def test_a_lesson_of_a_signal_is_stored_when_it_is_confirmed(room, tmp_path):
    program = build(write_light_library(tmp_path))
    hasty, patient = room.plug(program, level=100), room.plug(program, level=100)
    hasty.do("sense", "wait 2000", "teach-last dark", "sleep")
    patient.do("channel 6", "sense", "wait 2000", "teach-last dark", "wait 10000")
    hasty.do("sense")
    assert hasty.ask("samples") == patient.ask("samples") > 0


@pytest.mark.parametrize("sleeps", [True, False], ids=["sleep", "power cuts"])
def test_waking_is_no_restart_loop_but_power_cuts_are(room, calls, sleeps):
    board = room.plug(calls)
    for _ in range(6):
        board.chip.steps = 0
        board.do("begin", *ROWS)
        room.run(30, lambda: board.chip.steps)
        if sleeps:
            board.do("sleep")
        else:
            board.cut_power()
    assert ("power supply" in board.said) != sleeps


def test_teachers_that_are_never_awake_together_come_to_rest(room, calls):
    mains, *teachers = (room.plug(calls) for _ in range(3))
    mains.do("begin")
    steps = []
    for wake in range(8):
        board = teachers[wake % 2]
        board.chip.steps = 0
        board.do("begin", *(ROWS[wake::2] if wake < 2 else ()), "wait 60000", "sleep")
        steps.append(board.chip.steps)
        room.run(300)
    assert all(steps[:2]) and steps[4:] == [0] * 4
    mains.do(*QUIZ)


def begin_s(board):
    board.do("wait 0")
    began_s = board.room.now_s
    board.do("begin")
    return board.room.now_s - began_s


@pytest.mark.parametrize("start", [["begin", "wait 1500"], [*WAKE, "sync"]], ids=["listening", "syncing"])
def test_wakes_without_news_leave_the_flash_as_it_is(room, either, start):
    """So the 10,000th start reads what the first has read. benchmarks/life_batteries.py goes through them all."""
    mains, board = room.plug(either), room.plug(either)
    mains.do("begin", *ROWS)
    board.do("begin", "wait 60000", "sleep")
    board.chip.writes = board.chip.erases = 0
    for _ in range(100):
        board.do(*start, *QUIZ, "sleep")
    assert board.chip.writes == board.chip.erases == 0
    assert begin_s(board) <= 0.3


def test_begin_is_quick_and_erases_nothing_when_the_log_has_lapped(room, either):
    board = room.plug(either, wifi_start_us=0)
    board.do("begin")
    for _ in range(12):
        board.do(*(f"row {row % 100},{row % 37},{('dry', 'fine', 'wet')[row % 100 // 34]}" for row in range(1000)))
    board.do("wait 120000", "sleep")
    assert board.chip.erases > 64  # The log has so many sectors.
    board.chip.erases = board.chip.writes = 0
    assert begin_s(board) <= 0.3
    assert board.chip.erases == board.chip.writes == 0
