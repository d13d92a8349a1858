"""The pytest fixtures, as a project's tests use them, and `gs.try_fleet`."""

import json
import re
import shutil
import subprocess
import sys
import tomllib
import wave

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.traces.synthetic.voices import synthetic_traces
from tests.messages import mentions
from tests.testing.projects import ROOT, failure, run_pytest


def test_the_plug_in_imports_nothing_else():
    entry = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["entry-points"]["pytest11"]["gossamer"]
    program = f"import sys, pytest; before = set(sys.modules); import {entry}; print(*set(sys.modules) - before)"
    imported = set(subprocess.check_output([sys.executable, "-c", program], text=True).split())
    assert imported == {"gossamer", entry}


@pytest.mark.long
def test_an_untaught_board_answers_and_switches_its_pin(start):
    fleet = start()
    board = fleet.boards[1]
    assert board.truth("shaken")[7] == (45, 45.98)
    fleet.run_until(45)
    assert board.pins == {4: False}
    assert 45 < board.expect_class("shaken", within_s=3) < 47.5
    lit_s = board.expect_pin(4, high=True, within_s=1)
    assert board.expect_pin(4, high=True, within_s=0) == lit_s
    assert 1 <= board.expect_pin(4, high=False, within_s=3) - lit_s < 2
    fleet.run_until(49)
    assert mentions(failure(board.expect_class, "shaken", within_s=1), "board 1", "report 'shaken'", "last reported")


@pytest.mark.long
def test_a_wrong_pin_is_named(start):
    board = start(boards=1).boards[0]
    assert mentions(failure(board.expect_pin, 6, high=False, within_s=1), "pin 6 is not driven", "pin 4 has been low")
    assert "pin 5 is not an output" in failure(board.expect_pin, 5, high=True, within_s=1)
    board.power_off()
    assert "power is off" in failure(board.expect_pin, 4, high=False, within_s=1)


@pytest.mark.long
@pytest.mark.parametrize("restarts", [False, True])
def test_the_level_before_a_command_does_not_pass_for_its_result(start, restarts):
    fleet = start()
    board = fleet.boards[0]
    fleet.run_until(43)
    if restarts:
        board.power_off()
        board.power_on()
    board.expect_class("shaken", within_s=5)
    # The pin was low until the shake, as an inverted one would be high.
    assert "pin 4 has been high" in failure(board.expect_pin, 4, high=False, within_s=0.2)


@pytest.mark.long
def test_an_earlier_level_counts_only_if_it_lasts(start):
    fleet = start()
    board = fleet.boards[0]
    fleet.run_until(43)
    assert board.expect_pin(4, high=False, within_s=1) == 43 and fleet.time_s == 44
    assert board.expect_pin(4, high=False, within_s=5) > 46  # This is the end of the next pulse.


@pytest.mark.long
def test_a_running_fleet_has_no_scores_to_judge(start):
    with pytest.raises(gs.GossamerError, match=r"gs\.try_fleet"):
        gs.judge(start(boards=1), min_found=0.9)


@pytest.mark.long
def test_a_line_matches_once_and_only_if_it_is_new(start):
    fleet = start(boards=2)
    for board in fleet.boards:
        assert board.expect_log("lamp: starts", within_s=1) == 0
    assert mentions(failure(board.expect_log, "starts", within_s=2), "between 0.25 and 2.25 s", "last did at 0 s")
    board.press(2)
    board.press(hold_s=1.5)
    times = [board.expect_log(re.compile(r"for \d+ ms"), within_s=5) for _ in range(3)]
    assert times == pytest.approx([2.35, 2.65, 4.35], abs=0.011)
    assert [line.split()[-2] for line in board.log if "pressed" in line] == ["100", "100", "1500"]
    board.press()
    fleet.run(1)
    failure(board.expect_log, "pressed", within_s=1)
    assert not any("pressed" in line for line in fleet.boards[0].log)


@pytest.mark.long
def test_a_lesson_crosses_the_radio_only_while_it_is_on_and_outlasts_a_power_cut(start, project):
    fleet = start(boards=2)
    teacher, pupil = fleet.boards
    shake = project / "shake-at-6s.csv"
    pupil.radio_off()
    for _ in range(4):
        teacher.play(shake)
        fleet.run(7.5)
        teacher.press()
        fleet.run(4.5)
    pupil.play(shake)
    assert "not reported any class" in failure(pupil.expect_class, "shaken", within_s=12)
    pupil.radio_on()
    fleet.run(120)
    teacher.power_off()
    pupil.power_off()
    fleet.run(5)
    pupil.power_on()
    pupil.play(shake)
    begun_s = fleet.time_s
    assert pupil.expect_log("starts", within_s=1) == begun_s
    assert 6 < pupil.expect_class("shaken", within_s=12) - begun_s < 8.5


@pytest.mark.long
def test_a_played_recording_replaces_the_trace_and_its_labels(start, project):
    fleet = start()
    fleet.run(1)
    fleet.boards[0].play(project / "shake-at-6s.csv")
    fleet.run_until(45)
    failure(fleet.boards[1].expect_class, "shaken", within_s=5)
    fleet.boards[0].play(project / "traces/0.csv")
    assert fleet.boards[0].truth("shaken")[0] == (53, 53.98)
    fleet.run(40)
    fleet.boards[0].expect_class("shaken", within_s=8)


@pytest.mark.long
def test_mistakes_of_a_test_are_refused(start, project):
    fleet = start(boards=1)
    board = fleet.boards[0]
    mistakes = {
        "Choose one of: 'quiet', 'shaken'": lambda: board.expect_class("shake", within_s=1),
        "never 'shaken'": lambda: board.truth("shaken"),
        "nothing.csv: does not exist": lambda: board.play("nothing.csv"),
        "within_s: is inf": lambda: board.expect_log("a", within_s=float("inf")),
        "seconds: is -1": lambda: fleet.run(-1),
        "pin: is 99": lambda: board.press(pin=99),
        "no `traces`": lambda: start(boards=1, traces=project / "traces"),
        "cannot run on 'sim'": lambda: gs.try_fleet(project / "fleet.toml", "sim"),
    }
    for message, mistake in mistakes.items():
        with pytest.raises(gs.GossamerError, match=re.escape(message)):
            mistake()


@pytest.mark.long
def test_a_failure_shows_the_last_lines_and_keeps_the_folder_until_the_test_passes(project, tmp_path):
    shutil.copytree(project, tmp_path, dirs_exist_ok=True)
    (tmp_path / "tests").mkdir()
    test = "def test_lamp(gossamer_fleet):\n    gossamer_fleet('fleet.toml').boards[1].expect_pin({}, within_s=1)\n"
    (tmp_path / "tests/test_lamp.py").write_text(test.format("4, high=True"))
    failed = run_pytest(tmp_path, "--junitxml=junit.xml")
    (kept,) = (tmp_path / "runs/failed").iterdir()
    for text in failed.stdout, (tmp_path / "junit.xml").read_text():
        assert mentions(text, "board 1 did not set pin 4 high", "last lines of board 0", "I lamp: starts", kept.name)
    assert "gossamer/testing" not in failed.stdout
    assert "lamp: starts" in (kept / "fleet-1/nodes/node-00001.log").read_text()
    (tmp_path / "tests/test_lamp.py").write_text(test.format("4, high=False"))
    assert run_pytest(tmp_path).returncode == 0 and not kept.exists()
    (kept / "fleet-1").mkdir(parents=True)
    for name in "notes.txt", "fleet-1/notes.txt", "fleet-1/metrics.jsonl":
        (kept / name).write_text("x")
    assert run_pytest(tmp_path).returncode == 0
    assert [path.name for path in kept.rglob("*.*")] == ["notes.txt"] * 2


@pytest.mark.long
def test_try_fleet_gives_the_figures_of_the_command(project, tmp_path, capsys):
    result = gs.try_fleet(project / "fleet.toml", out=tmp_path / "a", set={"fleet.keep": 50}, show=False)
    assert capsys.readouterr() == ("", "")
    assert main(["fleet", "try", f"{project}/fleet.toml", f"--out={tmp_path}/b", "--set=fleet.keep=50", "--json"]) == 0
    printed = json.loads(capsys.readouterr().out)
    assert (result.found, result.false_alarms_per_hour) == (printed["found"], printed["false_alarms_per_hour"])
    assert result.found == 1 and result.folder == tmp_path / "a" and result.fleet.own.keep == 50
    assert gs.judge(result, min_found=1) and "board" in str(result)


@pytest.mark.long
def test_pytest_does_not_rewrite_the_package(tmp_path):
    info = tmp_path / "installed-1.dist-info"  # This is how a wheel's plug-in looks to pytest.
    info.mkdir()
    (info / "METADATA").write_text("Name: installed\nVersion: 1\n")
    (info / "entry_points.txt").write_text("[pytest11]\ngossamer = gossamer.pytest_plugin\n")
    (info / "RECORD").write_text("gossamer/__init__.py,,\n")
    (tmp_path / "test_a.py").write_text(
        "from gossamer import errors\ndef test_a(): assert 'pytest' not in repr(type(errors.__loader__))"
    )
    done = subprocess.run([sys.executable, "-m", "pytest", "-q"], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout


@pytest.mark.slow
def test_a_word_that_is_shorter_than_a_window_switches_an_action(gossamer_fleet, tmp_path):
    assert main(["new", str(tmp_path / "w"), "--from", "words"]) == 0
    file = tmp_path / "w/words.toml"
    with synthetic_traces(load_fleet(file, ())) as traces:
        track = sorted(path for path in traces.glob("*.txt") if ".told" not in path.name)[-1]
        spans = (line.split("\t") for line in track.read_text().splitlines())
        begin_s, end_s = next((float(a), float(b)) for a, b, name in spans if name == "lights on")
        with wave.open(str(track.with_suffix(".wav"))) as source, wave.open(str(tmp_path / "on.wav"), "wb") as clip:
            clip.setparams(source.getparams())
            source.setpos(round(source.getframerate() * begin_s))
            clip.writeframes(source.readframes(round(source.getframerate() * (end_s - begin_s))))
    fleet = gossamer_fleet(file, "here", boards=2, set={"fleet.actions": [{"pin": 4, "on": "lights on"}]})
    board, other = fleet.boards
    board.power_off()
    board.power_on()
    board.play(tmp_path / "on.wav")
    board.expect_class("lights on", within_s=5)
    board.expect_pin(4, high=True, within_s=1)
    assert other.pins == {4: False}


@pytest.mark.slow
def test_pictures_are_taught_with_the_button(gossamer_fleet, tmp_path):
    assert main(["new", str(tmp_path / "c"), "--from", "camera"]) == 0
    fleet = gossamer_fleet(tmp_path / "c/camera.toml", "here", boards=2)
    teacher, pupil = fleet.boards
    folder = sorted(path.parent for path in tmp_path.glob("c/traces/*/pictures.csv"))[0]
    rows = [line.split(",") for line in (folder / "pictures.csv").read_text().splitlines()]
    pictures = {truth: folder / name for _, name, _, truth in rows}
    for presses, name in enumerate(fleet.classes, 1):
        teacher.play(pictures[name])
        teacher.press(presses)
        teacher.expect_log("controls: done", within_s=8)
    fleet.run(10)
    for name in "ball", "cup":
        pupil.play(pictures[name])
        pupil.expect_class(name, within_s=3)
