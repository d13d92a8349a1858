"""A board whose memory fits no single block of the heap takes it in parts."""

import re

import pytest

from tests.arduino.boards import CLASSIC_RAM
from tests.arduino.building import build, needs_core
from tests.arduino.fleets import QUIZ, ROWS, WAKE, write_library

pytestmark = [pytest.mark.long, needs_core]

# Release 0.14.0 fitted this into the largest block of a classic ESP32, with 109,296 bytes.
CLASSIC = 'name = "k"\n[fleet]\nclasses = ["a", "b", "c", "d"]\nfeatures = 64\nranges = [[0, 1]]\nkeep = 400\n'
NEEDS = r"(\d+) bytes are needed in pieces of up to (\d+)"
INBOX_BYTES = 18_000
SPARE_BYTES = 8192


def row(number):
    values = [0.9 if place // 16 == number % 4 else 0.1 for place in range(63)]
    return ",".join(map(str, [*values, number / 400, "abcd"[number % 4]]))


def heap_of(*blocks):
    return {"STUB_RAM": ",".join(map(str, (INBOX_BYTES, *blocks)))}


def needs_of(board, program):
    """Return the bytes of a board's memory and of its largest part."""
    board.upload(program, heap_of(5000))
    assert board.ask("begin") == 0
    return map(int, re.findall(NEEDS, board.said)[0])


def test_a_fleet_that_outgrew_a_classic_chips_block_starts_with_all_its_lessons(room, tmp_path, capsys):
    program = build(write_library(tmp_path, CLASSIC))
    assert "classic" not in capsys.readouterr().out
    board = room.plug(program)
    board.do(*WAKE, *(f"row {row(number)}" for number in range(400)))
    board.upload(program, CLASSIC_RAM)
    board.do("begin")
    assert board.ask("samples") == 400
    room.until(lambda: board.send([f"knows {row(number)}" for number in range(4)]) == ["1"] * 4)
    assert 20_480 < board.ask("heap") < 135_000 - 110_580 and "heap" not in board.said and "RAM" not in board.said


def test_each_learner_works_in_parts(room, either):
    board = room.plug(wifi_bytes=0)
    needed, largest = needs_of(board, either)
    board.upload(either, heap_of(largest, *[needed - 16] * 2))
    board.do("begin", *ROWS)
    room.until(lambda: board.send(QUIZ) == ["1"] * len(QUIZ))
    assert "are needed" not in board.said


def test_parts_leave_heap_for_wifi_or_are_given_back(room, calls):
    board = room.plug(wifi_bytes=0)
    needed, largest = needs_of(board, calls)
    beside_inbox = board.ask("heap") - 5000
    enough = needed - largest + SPARE_BYTES - beside_inbox

    board.upload(calls, heap_of(largest, enough))
    board.do("begin")
    assert f"only {SPARE_BYTES} bytes of heap" in board.said
    # These heaps are a byte too small, lack a block for the largest part, and lack one for a later part.
    for blocks in (largest, enough - 1), (largest - 1,) * 4, (largest, *[enough // 5 + 1] * 5):
        board.upload(calls, heap_of(*blocks))
        assert board.ask("begin") == 0 and "not enough free RAM" in board.said
        assert board.ask("heap") == beside_inbox + sum(blocks)

    board.upload(calls, heap_of(largest, enough))
    assert board.send(WAKE) == ["1", "0"] and "Wi-Fi has yet to start" in board.said
