"""No test of a project passes for nothing: levels at boot, what must not happen, and what happens after its end."""

import re
from pathlib import Path
from xml.etree import ElementTree

import pytest

import gossamer as gs
from gossamer.fleet.image import recordings
from gossamer.starters import begin
from gossamer.testing.levels import Level, Levels
from tests.messages import mentions
from tests.testing.projects import failure, run_pytest

# ruff: noqa: F811
pytestmark = pytest.mark.long
APP = Path(__file__).parents[1] / "fleet/console_app.c"
LAST_STEPS = """
import pytest
import gossamer as gs

@pytest.fixture
def board(gossamer_fleet):
    return gossamer_fleet({file!r}, app={app!r}).boards[0]

@pytest.mark.parametrize("line", ["on", "crash", "hang", "poll"])
def test_line(board, line):
    board.type(line)
    board.expect_log("got", within_s=1)

def test_expected_crash(board):
    board.type("crash")
    with pytest.raises(gs.GossamerError):
        board.expect_no_log("never", for_s=3)

def test_boot(board):
    board.expect_pin(4, high=True, within_s=1)
"""


def test_a_crash_or_a_hang_after_the_last_step_fails_the_test(project, tmp_path):
    (tmp_path / "test_a.py").write_text(LAST_STEPS.format(file=str(project / "fleet.toml"), app=str(APP)))
    done = run_pytest(tmp_path, "--junitxml=junit.xml")
    assert "3 failed, 3 passed" in done.stdout and "error" not in done.stdout.splitlines()[-1], done.stdout
    suite = ElementTree.parse(tmp_path / "junit.xml")
    for line, cause in {"crash": "aborted", "hang": "does not return", "poll": "never waits"}.items():
        assert mentions(suite.find(f".//*[@name='test_line[{line}]']/failure").get("message"), "last step", cause)
    assert len(list(tmp_path.glob("runs/failed/*"))) == 3
    doubts = [doubt.get("value") for doubt in suite.findall(".//property[@name='not evidence']")]
    assert sum("expect_pin_stays" in doubt for doubt in doubts) == 1
    assert mentions(done.stdout, "= not evidence =", "expect_pin_stays", "test_a.py::test_boot")


def test_the_level_at_boot_does_not_pass_for_a_response(start):
    board = start(app=APP, boards=1).boards[0]
    assert "has been high" in failure(board.expect_pin, 4, high=False, within_s=1), "it was low while it was set up"
    board.power_off()
    board.power_on()
    board.type("on")
    assert "has been low" in failure(board.expect_pin, 4, high=True, within_s=3)
    board.type("off")
    assert board.expect_pin(4, high=True, within_s=3) == pytest.approx(5, abs=0.15)


def test_an_inverted_action_fails(start):
    board = start(set={"fleet.actions": [{"pin": 6, "on": "shaken", "active_low": True}]}).boards[1]
    assert "pin 6 has been low" in failure(board.expect_pin, 6, high=True, within_s=50)
    assert board.action_pins == {6: False} and set(board.pins) == {4, 6}


def test_a_pin_stays_only_without_a_pulse(start):
    fleet = start(app=APP, boards=1)
    board = fleet.boards[0]
    board.expect_pin_stays(4, high=True, for_s=2)
    assert fleet.time_s == 2
    assert "pin 4 high" in failure(board.expect_pin_stays, 4, high=False, for_s=1)
    assert "pin 6 is not driven" in failure(board.expect_pin_stays, 6, high=False, for_s=0.75)
    board.type("pulse")
    assert "pin 4 low at 4" in failure(board.expect_pin_stays, 4, high=True, for_s=60) and fleet.time_s < 5
    board.type("on")
    board.expect_pin(4, high=False, within_s=2)
    board.expect_pin_stays(4, high=False, for_s=1)


def test_a_line_can_be_ruled_out(start):
    board, other = start(app=APP, boards=2).boards
    board.type("süß")
    other.expect_no_log("got", for_s=2)
    assert "got <süß>" in failure(board.expect_no_log, re.compile("got <.+>"), for_s=1)
    board.expect_log("got", within_s=0)
    board.power_off()
    board.type("lost")
    assert "power is off" in failure(board.expect_no_log, "got", for_s=1)
    board.power_on()
    board.expect_no_log("got", for_s=2)
    with pytest.raises(gs.GossamerError, match="for_s"):
        board.expect_no_log("got", for_s=0)
    with pytest.raises(gs.GossamerError, match="255 bytes"):
        board.type("ü" * 128)


def test_a_class_can_be_ruled_out_while_the_board_senses(start):
    fleet = start()
    board = fleet.boards[1]
    board.expect_no_class(for_s=2)
    fleet.run_until(42)
    board.expect_no_class(for_s=3)
    assert sum("has learned none" in doubt for doubt in fleet._clock.doubts) == 1
    assert "reported 'shaken'" in failure(board.expect_no_class, for_s=3)
    assert "reported 'shaken'" in failure(board.expect_no_class, "shaken", for_s=0.1)
    fleet.run_until(75)  # The trace has ended.
    assert "play a recording" in failure(board.expect_no_class, "shaken", for_s=3)


def test_idle_boards_need_no_voices_and_a_starter_obeys_typed_lines(gossamer_fleet, tmp_path, monkeypatch):
    monkeypatch.setattr(recordings, "synthetic_traces", lambda fleet: pytest.fail("voices are synthesized"))
    begin(tmp_path / "w", "words")
    board = gossamer_fleet(tmp_path / "w/words.toml", "here", boards=1).boards[0]
    board.expect_light_stays(lit=False, for_s=1)
    board.type("lights off")
    assert "LED lit" in failure(board.expect_light_stays, lit=False, for_s=1)
    board.expect_log("say word 2 now", within_s=0)
    board.type("undo")
    board.expect_log("no lesson to undo", within_s=5)
    assert "I board_light: #ffffff" in board.log
    assert "undo" in board.log, "the echo is one line"


def test_a_pulse_within_the_first_millisecond_is_seen():
    levels = Levels()
    for level in Level(0, False, is_from_boot=True), Level(7, True), Level(7, False):
        levels.drive(level)
    assert levels.other_than(False, 7) == Level(7, True) and levels.other_than(False, 8) is None
