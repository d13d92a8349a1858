"""`fleet try` says what lessons did to starting weights, and which options turn the tuning of bursts off."""

from __future__ import annotations

import json
import shutil
from collections import Counter
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.image.weights_file import Given, front_of
from gossamer.fleet.protocol.messages import Line
from gossamer.fleet.scoring.lesson_effect import (
    AlarmChange,
    Alarms,
    Judged,
    LessonEffect,
    Share,
    ShareChange,
    chance_of_split,
    compare_answers,
)
from gossamer.fleet.scoring.lesson_summary import summarize_lessons
from gossamer.fleet.scoring.scoring import Answers, judge_board
from gossamer.fleet.traces.board import trace_of
from gossamer.fleet.traces.rows import blank_rows
from gossamer.fleet.trial.request import SURE
from gossamer.fleet.trial.trial import TryRequest, try_boards
from gossamer.fleet.twin.boards import Event
from gossamer.fleet.weights.recorded_lessons import IDLE_APP
from gossamer.report.review import answers_section, read_review
from gossamer.spec.spotting import UNKNOWN
from tests.messages import mentions

HEAD = 'name = "f"\n[model]\nweights = "weights.npz"\nbursts = true\nlayers = [2, 4, 3]\n[fleet]\nscaling = "data"\n'
ROWS = 'classes = ["low", "high", "new"]\nfeatures = 2\n[fleet.traces]\ntest_file = "test.csv"\nuntaught = 1\n'
STATES = 'classes = ["low", "high", "new"]\nfront = { kind = "raw", channels = 1, rate_hz = 1, window = 2, step = 1 }\n'
EVENTS = """classes = ["low", "high", "new"]
front = { kind = "raw", channels = 1, rate_hz = 10, window = 2, step = 2 }
labels = "event"
background = "low"
unknown_below = 0.5
[fleet.traces]
scored_from_s = 0
"""


@pytest.fixture(autouse=True)
def _in_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("data").mkdir()


def fleet_with(options: str, *overrides: str) -> Fleet:
    """Write a fleet whose weights answer `high` if its two inputs add up to more than 0, and lack the class `new`."""
    Path("f.toml").write_text(HEAD + options)
    fleet = load_fleet("f.toml", overrides)
    hidden = [1, 1, -1, -1, 1, -1, -1, 1, 0, 0, 0, 0]
    last = [0, 1, 0, 0, 1, 0, 0, 0, 0, 0]
    scaling = np.array([[0, 0], [1, 1]], np.float32)
    given = Given(np.array(hidden + last, np.float32), scaling, {"layers": [2, 4, 2]}, ("low", "high"), front_of(fleet))
    Path("weights.npz").write_bytes(given.dumps())
    return fleet


def test_the_chance_of_a_split_is_that_of_fair_coins() -> None:
    chances = [chance_of_split(*split) for split in ((0, 0), (5, 0), (7, 1), (2, 3))]
    assert chances == pytest.approx([1, 1 / 32, 9 / 256, 26 / 32])
    assert chance_of_split(2001, 2000) == pytest.approx(0.5)


@pytest.mark.parametrize(
    ("after", "lost", "gained", "overlap", "is_worse"),
    [
        (Share(220, 250), 5, 0, 1, True),  # This is exactly two points, with a chance of 1 in 32.
        (Share(441, 500), 9, 0, 1, False),  # 1.8 points
        (Share(220, 250), 6, 1, 1, False),  # 1 in 16
        (Share(209, 250), 16, 0, 4, False),  # 1 in 16
        (Share(209, 250), 20, 0, 4, True),
        (Share(201, 250), 28, 4, 4, True),  # 9 in 256
        (Share(250, 250), 0, 25, 1, False),
    ],
)
def test_a_share_is_worse_from_two_points_and_beyond_chance(after, lost, gained, overlap, is_worse) -> None:
    assert ShareChange(Share(225, 250), after, lost, gained, overlap).is_worse == is_worse


@pytest.mark.parametrize(
    ("before", "after", "hours", "is_worse"),
    [
        (0, 5, 5, True),
        (0, 4, 0.1, False),
        (0, 5, 6, False),
        (200, 300, 1, True),
        (200, 299, 1, False),
        (9, 0, 1, False),
    ],
)
def test_false_alarms_are_worse_if_they_rise_by_much_and_beyond_chance(before, after, hours, is_worse) -> None:
    assert AlarmChange(Alarms(before, hours), Alarms(after, hours)).is_worse == is_worse


def judged(fleet: Fleet, truths: str, guesses: str) -> Judged:
    """Score one window on each reading, and a minute apart. A digit is a class."""
    rows = blank_rows(len(truths), 1)
    rows["ms"], rows["is_read"], rows["truth"] = 60_000 * np.arange(1, len(rows) + 1), True, list(map(int, truths))
    answers = Answers()
    for ms, guess in zip(rows["ms"].tolist(), map(int, guesses), strict=True):
        answers.append(Event(0, Line.WINDOW, ms, (guess, 0.9, 1), (0.0, guess, UNKNOWN)))
    return Judged(answers, judge_board(fleet, trace_of("", rows), answers, (0, 10**7), SURE))


def test_windows_are_paired_and_the_old_classes_count_apart() -> None:
    fleet = fleet_with(STATES)
    truths = "000011112222"
    before, after = judged(fleet, truths, "100011101111"), judged(fleet, truths, "022212202221")
    assert compare_answers(fleet, [3], [before], [after], [2]) == LessonEffect(
        (3,),
        total=ShareChange(Share(6, 12), Share(5, 12), lost=5, gained=4, overlap=2),
        old=ShareChange(Share(6, 8), Share(2, 8), lost=5, gained=1, overlap=2),
        added=ShareChange(Share(0, 4), Share(3, 4), lost=0, gained=3, overlap=2),
        alarms=None,
    )
    assert compare_answers(fleet, [3], [before], [after], []).old is None
    assert compare_answers(fleet, [3], [before], [judged(fleet, "0011", "0011")], [2]).added is None


def test_events_are_paired_and_false_alarms_add_up_over_boards() -> None:
    fleet = fleet_with(EVENTS)
    truths = "0101010000"
    before, after = judged(fleet, truths, "0001010100"), judged(fleet, truths, "0100020201")
    effect = compare_answers(fleet, [0, 1], [before, before], [after, before], [2])
    assert effect.total == ShareChange(Share(4, 6), Share(3, 6), lost=2, gained=1)
    assert (effect.old, effect.added) == (None, None)
    hours = pytest.approx(14 * 0.2 / 3600)  # Each board has seven windows without an event.
    assert effect.alarms == AlarmChange(Alarms(2, hours), Alarms(3, hours))


def test_the_warning_names_each_harm_and_only_the_remedies_that_are_left() -> None:
    fleet = fleet_with(EVENTS)
    total, old = ShareChange(Share(40, 60), Share(50, 60), 10, 20), ShareChange(Share(40, 40), Share(30, 40), 10, 0)
    added, alarms = ShareChange(Share(0, 20), Share(20, 20), 0, 20), AlarmChange(Alarms(1, 0.5), Alarms(12, 0.5))
    effect = LessonEffect((1, 2), total, old, added, alarms)
    summary = summarize_lessons(fleet, effect, Counter({2: 5}), has_samples=False)
    assert mentions(str(summary), "5 lessons", "boards 1", "2", "before", "after", "66.7%", "83.3%", "1 in 30 min")
    assert mentions(summary.warning, "old classes", "100.0%", "75.0%", "2.0", "24.0", "undo", "teach 'high';")
    assert mentions(summary.warning, "as 'low'", "unknown_below = 0.75", "--with-samples")
    assert summary.figures["worse"] and not summary.figures["total"]["worse"]
    assert summary.figures["added_classes"]["after"] == {"right": 20, "scored": 20}
    assert summary.figures["false_alarms"]["before"] == {"alarms": 1, "quiet_h": 0.5}

    strict = fleet_with(EVENTS, "fleet.unknown_below=0.75")
    warning = summarize_lessons(strict, replace(effect, old=total), Counter([1, 2]), has_samples=True).warning
    assert "false alarms" in warning
    assert not any(part in warning for part in ("fell", "also teach", "unknown_below", "--with-samples"))
    warning = summarize_lessons(fleet, replace(effect, alarms=None), Counter([2]), has_samples=False).warning
    assert "old classes" in warning and "unknown_below" not in warning
    for option in "model.outlines=false", "model.bursts=false":  # Such boards have no use for samples.
        assert "samples" not in summarize_lessons(fleet_with(EVENTS, option), effect, Counter([2]), False).warning


def write_rows(name: str, **centres: tuple[int, int]) -> None:
    lines = [f"{a + n},{b - n % 3},{label}\n" for n in range(10) for label, (a, b) in centres.items()]
    Path(f"data/{name}.csv").write_text("a,b,label\n" + "".join(lines))


def write_table_project(low: tuple[int, int], high: tuple[int, int]) -> None:
    fleet_with(ROWS)
    write_rows("test", low=(-50, -40), high=(40, 50), new=(70, -60))
    write_rows("mine", low=low, high=high, new=(71, -61))


def try_command(capsys: pytest.CaptureFixture[str], *options: str) -> tuple[dict, str]:
    assert main(["fleet", "try", "f.toml", "--out=run", "--json", *options]) == 0
    printed = capsys.readouterr()
    return json.loads(printed.out), printed.err


def test_wrong_lessons_bring_a_warning_and_right_ones_do_not(capsys) -> None:
    write_table_project(low=(-51, -41), high=(41, 51))
    found, said = try_command(capsys, "--verbose")
    assert found["lessons"]["total"] == {
        "before": {"right": 20, "scored": 30},
        "after": {"right": 30, "scored": 30},
        "worse": False,
    }
    assert (found["lessons"]["count"], found["lessons"]["boards"], found["lessons"]["worse"]) == (30, [1], False)
    assert mentions(said, "30 lessons", "66.7%", "100.0%", "old classes") and "worse" not in said
    assert "report: run/report.html" in said and "say nothing" not in said
    page = Path("run/report.html").read_text()
    assert mentions(page, "got 30 of 30 rows right, 10 more than the 20 of the starting weights", "60 scored rows")
    assert read_review(Path("run")).groups == [] and "<h2>Lessons</h2>" not in page
    assert "do not tune" not in said and "Warning" not in answers_section(read_review(Path("run")))

    write_table_project(low=(41, 51), high=(-51, -41))
    found, said = try_command(capsys, "--set=train.lr=0.1", "--verbose")
    assert found["lessons"]["worse"] and found["lessons"]["old_classes"]["before"] == {"right": 20, "scored": 20}
    assert mentions(said, "note: boards do not tune", "train.lr", "warning", "worse", "old classes", "--with-samples")
    page = answers_section(read_review(Path("run")))
    assert mentions(page, "Warning", "<code>gossamer new --with-samples</code>", "Before and after", "20 of 30")
    right = found["lessons"]["total"]["after"]["right"]
    assert f"{20 - right} fewer than the 20 of the starting weights" in page

    stored = json.loads(Path("run/review.json").read_text())
    del stored["lessons"], stored["harm"]
    Path("run/review.json").write_text(json.dumps(stored))
    assert "Before and after" not in answers_section(read_review(Path("run")))


@pytest.mark.long
def test_nothing_is_compared_unasked_with_an_application_or_without_lessons(capsys, monkeypatch) -> None:
    monkeypatch.setattr("gossamer.fleet.trial.before_lessons._play_alone", lambda *_: pytest.fail("a further run"))
    write_table_project(low=(-51, -41), high=(41, 51))
    request = TryRequest(Path("f.toml"), [], None, None, None, None, Path("run"), SURE)
    assert try_boards(request, lambda line: None, lambda event, fleet: None).lessons is None
    shutil.copytree(IDLE_APP, "app")
    assert try_command(capsys, "--app=app")[0]["lessons"] is None
    assert "including what the starting weights already knew" in read_review(Path("run")).spread.result
    Path("data/mine.csv").unlink()
    assert try_command(capsys)[0]["lessons"] is None


def test_an_added_class_without_tests_is_named_and_the_headline_counts_every_untaught_board(capsys) -> None:
    write_table_project(low=(-51, -41), high=(41, 51))
    write_rows("test", low=(-50, -40), high=(40, 50))
    gs.try_fleet("f.toml", set={"fleet.traces.untaught": 2}, out="run")
    assert mentions(capsys.readouterr().err, "note: the tests have no rows of the added class 'new'", "test.csv")
    page = Path("run/report.html").read_text()
    assert mentions(page, "2 boards were", "20 of 20 rows right on average, as many as with the", "of the added class")


def write_signal(name: str, *stretches: tuple[int, int, str, str]) -> None:
    """Write stretches of so many seconds with a level, a truth, and a label for their last reading."""
    cells = [
        f"{level},{truth},{label if n == 10 * seconds - 1 else ''}"
        for seconds, level, truth, label in stretches
        for n in range(10 * seconds)
    ]
    Path(f"data/{name}.csv").write_text("ms,x,truth,label\n" + "".join(f"{100 * n},{c}\n" for n, c in enumerate(cells)))


def test_the_held_out_recordings_of_a_project_wait_for_added_lessons(capsys, monkeypatch) -> None:
    for module in "scoring.results_wait", "trial.before_lessons":
        monkeypatch.setattr(f"gossamer.fleet.{module}.SETTLE_MS", 3000)  # The burst takes longer.
    fleet_with(EVENTS)
    rest, swaying = (4, -60, "", ""), (1, -10, "", "")
    write_signal("untaught", *[rest, (1, 60, "high", ""), rest, swaying] * 6, rest)
    write_signal("lessons", *[(4, -60, "", "low"), (4, -10, "", "high")] * 4)
    shutil.copy("data/untaught.csv", "data/again.csv")
    write_signal("other", rest, (1, 60, "high", ""), rest)
    result = gs.try_fleet("f.toml", out="run")
    said = capsys.readouterr().err
    assert [score.alarms for score in result.scores] == [
        30,
        0,
        0,
        30,
    ]  # Each of the five windows of a sway is an event.
    assert mentions(result.scores[1].notes, "only teaches")
    assert mentions(said, "8 lessons", "boards 2", "3", "7 of 7", "7 of 7", "(0 in", "(30 in", "false alarms rose")


@pytest.mark.parametrize(("options", "is_timed"), [((), True), (("--set=fleet.trial.timed=false",), False)])
def test_the_trial_of_a_sketch_of_windows_has_its_radio_and_is_timed(options, is_timed, capsys) -> None:
    fleet_with(EVENTS)
    write_signal("untaught", (2, -60, "", ""), (1, 60, "high", ""))
    found, _ = try_command(capsys, *options)
    assert (found["timed"], found["esp_now"]["applied"]) == (is_timed, True)


@pytest.mark.long
def test_a_board_that_waits_for_over_a_minute_does_not_blame_its_sensor(capsys) -> None:
    fleet_with(EVENTS)
    write_signal("lessons", (10, -60, "", "low"), (10, 60, "", "high"))
    write_signal("untaught", (4, -60, "", ""), (1, 60, "high", ""), (4, -60, "", ""))
    found, said = try_command(capsys)
    assert found["lessons"]["total"]["after"] == {"right": 1, "scored": 1} and "gossamer: the sensor" not in said


@pytest.mark.long(after=1)
@pytest.mark.parametrize(("from_s", "cause"), [(8, "until 8 s"), (9, "not learned")])
def test_a_score_that_begins_before_the_lessons_result_is_not_compared(from_s, cause, capsys) -> None:
    fleet_with(EVENTS)
    write_signal("both", (4, -60, "", "low"), (4, 60, "high", ""), *[(9, -60, "", ""), (1, 60, "high", "")] * 5)
    trace = Path("data/both.csv")
    trace.write_text(trace.read_text().replace("\n8000,-60,,", "\n8000,-60,,high"))
    found, said = try_command(capsys, f"--set=fleet.traces.scored_from_s={from_s}")
    assert found["lessons"] is None and mentions(said, "not compared", cause, "scored_from_s")


@pytest.mark.parametrize(
    ("overrides", "obstacles"),
    [
        ([], ()),
        (["policy.sends=3"], ()),
        (["policy.name=dpsgd", "model.burst_rounds=9"], ("policy.name", "model.burst_rounds")),
        (["train.batch=4", "schedule.stair_factor=2"], ("train.batch", "schedule.stair_factor")),
        (["train.batch=4", "model.bursts=false"], ()),
        (["train.batch=4", "model.layers=[2, 3]"], ()),
    ],
)
def test_only_options_that_keep_boards_from_tuning_are_named(overrides, obstacles) -> None:
    assert fleet_with(ROWS, *overrides).tuning_obstacles == obstacles


def test_groups_of_boards_keep_them_from_tuning() -> None:
    fleet = fleet_with(f'{ROWS}[[boards]]\nmodule = "n16r8"\n')
    assert fleet.tuning_obstacles == ("boards.groups",) and not fleet.adapts_training


@pytest.mark.parametrize(("right", "begins"), [(26, []), (22, ["note"]), (15, ["warning"])])
def test_a_loss_that_may_be_chance_gets_a_note(right, begins) -> None:
    effect = LessonEffect((1,), ShareChange(Share(26, 26), Share(right, 26), 26 - right, 0), None, None, None)
    lines = str(summarize_lessons(fleet_with(EVENTS), effect, Counter([1]), has_samples=False)).splitlines()
    assert [line.split(":")[0] for line in lines[3:]] == begins
