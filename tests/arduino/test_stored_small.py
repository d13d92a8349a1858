"""Lessons that 0.19.0 stored in a partition below 768 KiB keep opening."""

import gzip

import pytest

from tests.arduino.building import HERE, needs_core
from tests.arduino.fleets import QUIZ, WAKE
from tests.arduino.test_small_boards import MINIMAL, MINIMAL_FILES

pytestmark = [pytest.mark.long, needs_core]


@pytest.mark.parametrize("start", [["begin"], WAKE], ids=["mains", "battery"])
def test_a_small_store_opens_with_its_lessons_and_weights(room, calls, start):
    """The board kept 200 of its 360 lessons, and took back the last one."""
    board = room.plug(calls, MINIMAL)
    board.put(MINIMAL_FILES.start, gzip.decompress((HERE.parent / "stored/arduino-lessons-small.bin.gz").read_bytes()))
    board.do(*start, *QUIZ)
    assert board.ask("samples") == 199 and board.chip.steps == 0
