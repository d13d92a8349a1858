"""A library compiles a rule file with temporary arrays and a table, and its boards learn by it."""

import subprocess

import pytest

from tests.arduino.building import build, needs_core
from tests.arduino.fleets import PLANTS, QUIZ, ROWS, write_library
from tests.rules.test_array_memory import ARRAYS

pytestmark = [pytest.mark.long, needs_core]


def test_an_untaught_board_learns_by_a_rule_on_arrays(room, tmp_path):
    program = build(write_library(tmp_path, f'{PLANTS}[policy]\nname = "{ARRAYS}:Robust"\n'))
    symbols = subprocess.check_output(["nm", program], text=True, timeout=60).splitlines()
    assert [line.split()[1] for line in symbols if "TRUST" in line] == ["r"]  # Read-only data stays in flash.
    teacher, pupil = room.plug(program), room.plug(program)
    pupil.do("begin")
    teacher.do("begin", *ROWS)
    room.until(lambda: pupil.send(QUIZ) == ["1"] * 3)
    assert "rules" not in teacher.said + pupil.said
