"""The thresholds of `fleet try`, for each kind of fleet. The scores are made by hand."""

from __future__ import annotations

import json
import subprocess
import sys
from collections import Counter
from pathlib import Path
from shutil import copytree
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.scoring.machines.anomalies import Faults
from gossamer.fleet.scoring.machines.notices import Notices, Run
from gossamer.fleet.scoring.score import Confusion, Score
from tests.messages import mentions

EXAMPLES = Path(__file__).parents[3] / "examples"
DOOR, MACHINE, METER = "door/door.toml", "start/machine/machine.toml", "start/meter/meter.toml"
WORDS = "start/words/words.toml"


def tried(file: str, *scores: Score) -> SimpleNamespace:
    return SimpleNamespace(fleet=load_fleet(EXAMPLES / file), scores=scores)


def measured(result: SimpleNamespace) -> list[float | None]:
    return [check.measured for check in gs.judge(result, min_accuracy=0, min_found=0, max_false_alarms=0).checks[1:4]]


def test_the_events_of_all_boards_count_together() -> None:
    good = Score(rounds=1, windows=1000, right=990, events=30, found=30, alarms=0, quiet_h=1.5)
    poor = Score(rounds=1, windows=1000, right=980, events=10, found=2, alarms=3, quiet_h=0.5)
    result = tried(DOOR, good, poor)
    assert measured(result) == [0.8, 0.8, 1.5], "the windows, mostly background, would give an accuracy of 0.985"
    assert gs.judge(result, min_found=0.8, max_false_alarms=1.5)
    found, alarms = gs.judge(result, min_found=0.81, max_false_alarms=1.4).unmet
    assert mentions(found, "32 of 40", "--min-found 0.81", "board 1", "0.2")
    assert mentions(alarms, "1.5", "--max-false-alarms 1.4", "board 1", "6")
    assert mentions(gs.judge(tried(DOOR, good, Score()), min_found=0.5).unmet, "board 1 neither learned nor answered")


def test_a_threshold_with_nothing_to_measure_fails() -> None:
    result = tried(DOOR, Score(rounds=1, notes=("the trace has no truth",)))
    verdict = gs.judge(result, min_accuracy=0, min_found=0, max_false_alarms=1e9)
    assert verdict.exit_code == 4 and len(verdict.unmet) == 3
    assert all(mentions(text, "nothing to measure", "no truth") for text in verdict.unmet)
    assert gs.judge(result)


def events(found: int, of: int, quiet_h: float = 10, **more) -> Score:
    return Score(rounds=1, events=of, found=found, quiet_h=quiet_h, **more)


@pytest.mark.parametrize("threshold", ["min_found", "min_accuracy", "max_false_alarms"])
def test_a_board_or_a_class_that_finds_nothing_fails(threshold: str) -> None:
    deaf = tried(WORDS, events(98, 98, named=98), events(0, 2, named=2))
    assert mentions(gs.judge(deaf, **{threshold: 0.9}).unmet, "board 1", "0 of 2 events")
    confusion = Confusion(events=Counter({(0, 0): 97, (1, 0): 1, (1, 255): 2, (255, 0): 1}))
    one_class = tried(WORDS, events(97, 100, named=100, confusion=confusion))
    assert mentions(gs.judge(one_class, **{threshold: 0.9}).unmet, "'lights off'", "0 of 3 events")
    confusion.events[1, 1] = 1
    assert gs.judge(one_class, **{threshold: 0.9})


def test_the_same_holds_for_states_and_faults() -> None:
    states = Score(rounds=1, windows=100, right=96, confusion=Confusion(windows=Counter({(0, 0): 96, (1, 0): 4})))
    assert mentions(gs.judge(tried(METER, states), min_accuracy=0.9).unmet, "'finished'", "0 of 4 windows")
    machine = Score(rounds=1, faults=Faults(0.5, 2, 0, 0, 0, 0, 0, normal_ms=1_800_000))
    assert mentions(gs.judge(tried(MACHINE, machine), max_false_alarms=1).unmet, "board 0", "0 of 2 faults")


def test_events_that_are_not_reported_do_not_pass_for_accuracy() -> None:
    assert measured(tried(WORDS, events(0, 10, named=10)))[0] == 0
    assert mentions(gs.judge(tried(WORDS, events(2, 10, named=10)), min_accuracy=0.9).unmet, "2 of 10")


# The upper 95 % limits of a Poisson mean are 3.00 after no event, and 6.30 after two.
@pytest.mark.parametrize(
    ("alarms", "hours", "limit", "is_evidence"),
    [(0, 2.9, 1, False), (0, 3.1, 1, True), (2, 3.1, 2, False), (2, 3.2, 2, True), (0, 1000, 0, False)],
)
def test_a_rate_from_too_short_a_time_is_not_evidence(alarms, hours, limit, is_evidence) -> None:
    board = events(5, 5, hours, alarms=alarms)
    verdict = gs.judge(tried(WORDS, board, board), max_false_alarms=limit)
    assert verdict and verdict.checks[1].is_evidence == is_evidence
    assert ("not evidence" in str(verdict)) != is_evidence


@pytest.mark.slow
def test_synthetic_voices_are_not_evidence(tmp_path, monkeypatch, capsys) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(["new", "w", "--from", "words"]) == 0
    capsys.readouterr()
    assert main(["fleet", "try", "w/words.toml", "--min-found", "0.9", "--json", "--junit", "junit.xml"]) == 0
    printed = capsys.readouterr()
    found = json.loads(printed.out)
    assert mentions(found["not_evidence"], "--min-found", "synthetic")
    assert [check["name"] for check in found["checks"] if not check["is_evidence"]] == ["--min-found"]
    assert "not evidence: the share found" in printed.err and "passed:" not in printed.err
    suite = ElementTree.parse("junit.xml").getroot()
    assert suite.get("skipped") == "1" and "synthetic" in suite.find("*[@name='--min-found']/skipped").get("message")


def test_a_machine_is_judged_by_its_faults() -> None:
    faults = Faults(0.9, 4, 3, 0, 0, 0, 0, normal_ms=1_800_000, false_alarms_ms=(5,))
    assert measured(tried(MACHINE, Score(rounds=1, faults=faults))) == [None, 0.75, 2]


def test_a_meter_is_judged_by_its_notices() -> None:
    runs = (Run(0, 10, "right", (12,)), Run(20, 30, "early", (25, 32)), Run(40, 50, "repeated", (52, 54)))
    result = tried(METER, Score(rounds=1, notices=Notices(runs, (70,), 3, 1)))
    front = result.fleet.own.front
    result.scores[0].windows = 6 * 3600 * front.rate_hz // front.step
    assert measured(result)[1:] == [pytest.approx(1 / 3), pytest.approx(3 / 6)]


@pytest.mark.long
def test_fleet_try_fails_a_job(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(copytree(EXAMPLES / "door", tmp_path / "door"))
    subprocess.run([sys.executable, "make_traces.py"], check=True, capture_output=True)
    limits = ["--min-found", "1", "--max-false-alarms", "1e6", "--json", "--junit", "junit.xml"]
    assert main(["fleet", "try", "door.toml", "--seconds", "60", *limits]) == 4
    found = json.loads(capsys.readouterr().out)
    events, hits = (sum(board[key] for board in found["boards"]) for key in ("events", "found"))
    assert found["found"] == hits / events < 1 and found["exit_code"] == 4
    failure, alarms = ElementTree.parse("junit.xml").getroot().findall("*/failure")
    assert mentions(failure.attrib["message"], f"{hits} of {events}", "--min-found 1")
    assert mentions(alarms.attrib["message"], "--max-false-alarms", "is not met", "0 of")
