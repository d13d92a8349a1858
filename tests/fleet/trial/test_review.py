"""The page of `fleet try` answers an owner's questions, and its clips are what the boards sensed at that time."""

from __future__ import annotations

import base64
import gzip
import io
import json
import re
import shutil
import struct
import subprocess
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import soundfile
from PIL import Image

from gossamer.cli import main
from gossamer.cli.fleet_try import print_scores
from gossamer.errors import RunError
from gossamer.fleet.broker.status import Status, Statuses
from gossamer.fleet.config.fleet import Fleet, load_fleet
from gossamer.fleet.scoring.machines.anomalies import Faults
from gossamer.fleet.scoring.machines.notices import Notices, Run
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.scoring.scoring import Answers, judge_boards
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.trial import clip_choice as _clip_choice
from gossamer.fleet.trial.cutting import _picture, cut_clip
from gossamer.fleet.trial.review_file import write_review
from gossamer.fleet.twin.boards import Event
from gossamer.live import LiveRun, LiveServer
from gossamer.record import RunReader, read_run
from gossamer.report import Clip, Review, body, read_boards
from gossamer.report.clips import clips_section
from gossamer.report.review import answers_section, read_review, unscored_section
from gossamer.spec.constants import Lesson
from tests.fleet.sensors import write_files
from tests.messages import mentions
from tests.ui.browser import needs_browser, open_tab

STORED = Path(__file__).parents[2] / "stored"
FLEET = """
name = "f"
[model]
kind = "examples"
[fleet]
scaling = "traces"
classes = ["<knock>", "bell", "tap"]
front = { kind = "raw", channels = 1, rate_hz = 10, window = 10, step = 10 }
"""
LIMIT = "fleet.unknown_below=0.7"
# One character per second. After the lessons, a knock is found and one is taken for a bell, two bells are missed for
# their low confidence, and a tap is found. At 80 s, a tap is a false alarm.
TRUTH = " 0 1 2 0".ljust(50) + "0   0   1   1   2".ljust(50)
GUESS = " " * 50 + "0   1   b   b   2".ljust(30) + "2".ljust(20)
LESSONS = [(2, 0), (4, 1), (6, 2), (8, 0)]  # second and class


def fleet_of(folder: Path, *options: str, text: str = FLEET) -> Fleet:
    return load_fleet(write_files(folder, {}, text), options)


def trace_of(truth: str, offset: int = 0) -> Trace:
    """Each reading is its own time in tenths of a second, so that a plot shows where it was cut."""
    ms = np.arange(100, 1000 * len(truth) + 1, 100, dtype=np.uint32)
    classes = np.repeat([NOBODY if c == " " else int(c) for c in truth], 10).astype(np.uint8)
    pins = np.zeros(len(ms), np.uint64)
    return Trace("hall", ms, (offset + ms[:, None] // 100).astype(np.int16), pins == 0, pins, classes, classes)


def answers_of(guesses: str, lessons: Sequence[tuple[int, int]] = ()) -> Answers:
    """A digit is a guess with a confidence of 0.9, "b" a bell with 0.6, and a space a knock with 0.1."""
    answers = Answers()
    answers.append(Event(0, "R", 0, (1, -1.0)))
    for second, label in lessons:
        answers.append(Event(0, "L", 1000 * second, (label, 0, 0)))
    for second, guess in enumerate(guesses, 1):
        label, distance = {" ": (0, 0.9), "b": (1, 0.4)}.get(guess) or (int(guess), 0.1)
        answers.append(Event(0, "W", 1000 * second, (label, 1.0, 1), (distance, label, NOBODY)))
    return answers


def reviewed(fleet: Fleet, *boards: tuple[Trace, Answers]) -> Review:
    traces, answers = zip(*boards, strict=True)
    scores = judge_boards(fleet, traces, answers, max(int(trace.ms[-1]) for trace in traces), 0.5)
    write_review(fleet.path.parent, fleet, list(zip(traces, answers, scores, strict=True)), 0.5)
    review = read_review(fleet.path.parent)
    assert review is not None
    return review


def clips_of(review: Review, kind: str) -> dict[str, list[Clip]]:
    return {group.name: group.clips for group in review.groups if group.kind == kind}


def data_of(clip: Clip) -> io.BytesIO:
    return io.BytesIO(base64.b64decode(clip.media.partition(",")[2]))


def pitch_hz(clip: Clip) -> float:
    samples, rate_hz = soundfile.read(data_of(clip))
    return np.abs(np.fft.rfft(samples)).argmax() * rate_hz / len(samples)


def test_the_figures_and_the_advice_are_those_counted_by_hand(tmp_path: Path) -> None:
    review = reviewed(fleet_of(tmp_path, LIMIT), (trace_of(TRUTH), answers_of(GUESS, LESSONS)))
    # 88 windows end from 13 s on, and 5 of them have an event.
    assert [value for _, value, _ in review.headlines] == ["40.0%", f"{3600 / 83:.1f}", "0.7"]
    assert review.classes.rows[1:] == [
        ["<knock>", "2", "1 of 2", "0"],
        ["bell", "1", "0 of 2", "0"],
        ["tap", "1", "1 of 1", "1"],
    ]
    assert review.boards.rows[1][:5] == ["0", "hall", "4", "2 of 5", "1"]
    assert review.limits.rows[review.limits.marked][:4] == ["0.70 in the file", "40.0%", "1", "1"]
    assert review.teach_next == "bell" and mentions(review.reason, "1 lesson", "2 of its 2")
    page = answers_section(review) + clips_section(review.groups)
    assert "&lt;knock&gt;" in page and "<knock>" not in page and "left out" not in page


@pytest.mark.long
def test_the_page_begins_with_the_boards_that_were_never_taught(tmp_path: Path) -> None:
    taught = trace_of(TRUTH), answers_of(GUESS, LESSONS)
    untaught = trace_of(TRUTH), answers_of(" " * 50 + "0   0   1   b   2".ljust(50))
    fleet = fleet_of(tmp_path, LIMIT)
    page = answers_section(reviewed(fleet, untaught, taught))
    assert mentions(page, "Board 0 was never taught", "4 of 5", "--from:0;--to:1", "Board 1", "4 times", "2 of 5")
    assert page.index("never taught") < page.index("events found")
    crowd = answers_section(reviewed(fleet, *[taught] * 7, untaught, untaught))
    assert mentions(crowd, "2 boards were never taught", "8 of 10", "6 of 9 boards")
    assert re.findall(r"<b>Board (\d)", crowd) == list("012378")
    assert "<figure" not in answers_section(reviewed(fleet, taught))


def test_a_caveat_takes_the_place_of_the_headlines_and_the_advice(tmp_path: Path) -> None:
    fleet = fleet_of(tmp_path, LIMIT)
    trace = trace_of(TRUTH)
    answers = answers_of(GUESS, LESSONS)
    (score,) = judge_boards(fleet, [trace], [answers], 100_000, 0.5)
    caveat = "the <voices> are synthetic; run `fleet traces`"
    score.notes += (caveat,)
    write_review(tmp_path, fleet, [(trace, answers, score)], 0.5, caveat)
    page = answers_section(read_review(tmp_path))
    assert mentions(page, "&lt;voices&gt;", "<code>fleet traces</code>", "Score of each board")
    assert page.count("synthetic") == 1 and not re.search("tile|Teach next|Nothing to teach|`", page)


def test_each_mistake_and_lesson_is_cut_where_it_was(tmp_path: Path) -> None:
    review = reviewed(fleet_of(tmp_path, LIMIT), (trace_of(TRUTH), answers_of(GUESS, LESSONS)))

    def middles_s(kind: str) -> dict[str, list[int]]:
        return {
            name: [(clip.plot[0].low[0][0] + clip.plot[0].high[0][-1]) // 20 for clip in clips]
            for name, clips in clips_of(review, kind).items()
        }

    assert middles_s("miss") == {"<knock>": [54], "bell": [58, 62]}
    assert middles_s("false alarm") == {"tap": [80]}
    assert middles_s("lesson") == {"<knock>": [1, 7], "bell": [3], "tap": [5]}
    knock, bell = (clips[0].remark for clips in clips_of(review, "miss").values())
    assert mentions(knock, "bell") and mentions(bell, "0.60")


def test_wrong_windows_of_a_state_are_one_clip_per_stretch_the_longest_first(tmp_path: Path) -> None:
    truth, guess = "0" * 20 + "1" * 40, "0" * 22 + "1" * 18 + "2" * 9 + "1" * 11
    review = reviewed(fleet_of(tmp_path, "fleet.labels=state"), (trace_of(truth), answers_of(guess, LESSONS)))
    long, short = clips_of(review, "miss")["bell"]
    assert (long.at_ms, short.at_ms) == (40_000, 20_000)
    assert mentions(long.remark, "tap", "9 s") and mentions(short.remark, "<knock>", "2 s")
    assert review.teach_next == "bell" and mentions(review.reason, "11 of its 40", "9", "tap")


def test_a_class_without_lessons_is_taught_first_and_none_if_nothing_is_missed(tmp_path: Path) -> None:
    fleet, truth = fleet_of(tmp_path, LIMIT), " " * 50 + "0   1".ljust(50)
    assert reviewed(fleet, (trace_of(truth), answers_of(" " * 100, LESSONS[:2]))).teach_next == "tap"
    review = reviewed(fleet, (trace_of(truth), answers_of(truth, LESSONS)))
    assert review.teach_next == "" and mentions(review.reason, "not test", "tap")


def test_a_machine_has_a_clip_of_each_missed_fault_and_false_alarm(tmp_path: Path) -> None:
    text = 'name = "f"\n[fleet]\nscaling = "traces"\nlearn_normal_s = 20\n' + FLEET[FLEET.index("front") :]
    fleet, truth = fleet_of(tmp_path, text=text), "0" * 60 + "1" * 10 + "0" * 10 + "1" * 10 + "0" * 10
    faults = Faults(None, 2, 1, 20, 5, 60, 1, 60_000, (40_000,), (60_100, 80_100), (3000, None))
    write_review(tmp_path, fleet, [(trace_of(truth), Answers(), Score(faults=faults))], 0.5)
    review = read_review(tmp_path)
    assert [value for _, value, _ in review.headlines[:2]] == ["1 of 2", "60.0"] and review.teach_next == "normal"
    found = {group.kind: [clip.at_ms for clip in group.clips] for group in review.groups}
    assert found == {"miss": [80_100], "false alarm": [24_000], "lesson": [0]}  # The alarm at 40 s was held for 15 s.


def test_a_meter_has_a_clip_of_each_wrong_notice_and_its_advice_follows_them(tmp_path: Path) -> None:
    runs = (Run(10_000, 30_000, "early", (20_000, 32_000)), Run(40_000, 50_000, "missed", ()))
    runs += (Run(60_000, 70_000, "right", (72_000,)),)
    score = Score(notices=Notices(runs, (90_000,), 3, 1))
    write_review(tmp_path, fleet_of(tmp_path, "fleet.labels=state"), [(trace_of(TRUTH), Answers(), score)], 0.5)
    review = read_review(tmp_path)
    assert [value for _, value, _ in review.headlines[:2]] == ["1 of 3", "1"] and review.teach_next == "bell"
    found = {group.kind: [clip.at_ms for clip in group.clips] for group in review.groups}
    assert found == {"miss": [40_000], "false alarm": [19_000, 89_000]} and len(review.runs.rows) == 5


def test_refused_and_undone_lessons_are_shown_but_not_counted(tmp_path: Path) -> None:
    answers = answers_of(GUESS, LESSONS)
    answers.lessons.amend(Lesson.SILENT, 1)  # after it was accepted
    answers.append(Event(0, "L", 9000, (0, 6, 0)))
    for outcome, label in (Lesson.SILENT, 0), (Lesson.UNDONE, 0), (Lesson.CLIPPED, 2), (Lesson.TAUGHT, 0):
        answers.lessons.amend(outcome, label)
    review = reviewed(fleet_of(tmp_path, LIMIT), (trace_of(TRUTH), answers))
    assert [row[1] for row in review.classes.rows[1:]] == ["1", "0", "1"]
    unused = clips_of(review, "unused lesson")
    assert [(clip.at_ms, clip.remark.split()[-1]) for clip in unused["<knock>"]] == [(7000, "undone"), (8000, "silent")]
    assert len(unused["bell"]) == 1 and clips_of(review, "lesson")["tap"][0].remark == "clipped"


@pytest.mark.parametrize(("cap", "value"), [("CLIPS_MAX", 12), ("CLIPS_BYTES", 6000)])
def test_a_full_page_keeps_the_lessons_and_says_what_it_left_out(
    cap: str, value: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_clip_choice, cap, value)
    review = reviewed(
        fleet_of(tmp_path, LIMIT),
        (trace_of(" " * 100), answers_of(" " * 20 + "2 " * 40)),
        (trace_of(TRUTH[:9]), answers_of(" " * 9, LESSONS)),
    )
    shown = len(clips_of(review, "false alarm")["tap"])
    assert sum(map(len, clips_of(review, "lesson").values())) == 4 and 6 <= shown <= 14
    assert mentions(clips_section(review.groups), f"{40 - shown} of 40", "left out")


def test_boards_share_a_clip_only_if_they_sensed_the_same(tmp_path: Path) -> None:
    boards = [(trace_of(TRUTH, offset), answers_of(GUESS, LESSONS)) for offset in (0, 1, 0)]
    review = reviewed(fleet_of(tmp_path, LIMIT), *boards)
    assert [clip.boards for clip in clips_of(review, "false alarm")["tap"]] == [[0, 2], [1]]
    assert not any(group.left_out for group in review.groups)


def test_a_short_taught_trace_does_not_change_what_is_said_of_the_others(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    fleet, traces = fleet_of(tmp_path, LIMIT), [trace_of(TRUTH[:10]), trace_of(TRUTH)]
    scores = judge_boards(fleet, traces, [answers_of(" " * 10, LESSONS), answers_of(GUESS)], 100_000, 0.5)
    print_scores(fleet, ["a", "b"], scores)
    said = capsys.readouterr().out
    assert mentions(said, "after the last label", "13 s", "board 0", "10 s", "not scored") and "half" not in said
    assert [score.events for score in scores] == [0, 5], "its own lessons are no test"


@pytest.mark.parametrize(("end_s", "truth", "says"), [(45, TRUTH, True), (60, TRUTH, False), (45, TRUTH[:10], False)])
def test_a_run_that_ends_before_the_first_test_says_so(end_s: int, truth: str, says: bool, tmp_path: Path) -> None:
    trace, answers = trace_of(truth.ljust(100)), answers_of(GUESS[:end_s], LESSONS)
    (score,) = judge_boards(fleet_of(tmp_path, LIMIT), [trace], [answers], 1000 * end_s, 0.5)
    assert mentions(score.notes, "no event", f"13 to {end_s} s", "run longer") == says


def test_a_picture_is_the_newest_one_and_a_plot_keeps_gaps_and_units(tmp_path: Path) -> None:
    trace = trace_of("0" * 4)
    trace.is_read[15:25] = False
    pixels = np.repeat(5 * trace.readings, 16, axis=1)
    clip = _picture(replace(trace, readings=pixels), 2000, (4, 4, 1))
    assert clip.at_ms == 1500 and abs(np.asarray(Image.open(data_of(clip))).mean() - 75) <= 1
    fleet = fleet_of(tmp_path, "fleet.traces.counts_per_unit=10")
    before, after = cut_clip(fleet, trace, 1000, 3000).plot
    assert (before.high[0][-1], after.low[0][0]) == (1.5, 2.6)
    assert cut_clip(fleet, trace, 9000, 9500) == Clip(9000)


def test_watch_counts_the_lessons_that_it_sees_and_names_the_least_taught_class(tmp_path: Path) -> None:
    statuses = Statuses(fleet_of(tmp_path, LIMIT), 1, tmp_path, {})
    for outcome, label, count in [
        (Lesson.TAUGHT, 1, 7),  # before watching began
        *[(Lesson.TAUGHT, 0, 8)] * 2,
        (Lesson.CLOSE, 0, 9),
        (Lesson.CLOSE, 2, 11),  # its TAUGHT was not sent
        (Lesson.SILENT, 1, 12),
        (Lesson.CLIPPED, 1, 13),
        (Lesson.UNDONE, 1, 14),
        (Lesson.TAUGHT, 0, 1),  # after a restart
    ]:
        statuses.take(0, Status.parse(struct.pack("<36x4I", outcome, label, 0, count)), "")
    statuses.write()
    page = unscored_section(read_boards(tmp_path))
    assert re.findall("<td>(.*?)</td><td class=n>(.*?)<", page) == [("&lt;knock&gt;", "2"), ("bell", "0"), ("tap", "1")]
    assert mentions(page, "threshold in use", "0.7", "Teach next: bell")


@pytest.mark.parametrize(
    ("text", "words"), [("{", "is damaged"), ('{"format": 1}', "is damaged"), ('{"format": 9}', "newer")]
)
def test_a_damaged_or_newer_file_is_refused(text: str, words: str, tmp_path: Path) -> None:
    (tmp_path / "review.json").write_text(text)
    with pytest.raises(RunError, match=words):
        read_review(tmp_path)


def test_a_stored_file_of_format_1_is_shown(tmp_path: Path) -> None:
    (tmp_path / "review.json").write_bytes(gzip.decompress((STORED / "review-1.json.gz").read_bytes()))
    review = read_review(tmp_path)
    assert review is not None and mentions(answers_section(review), "Teach next: bell")
    assert clips_section(review.groups).count("<figure>") == 8


def test_a_folder_of_version_0_3_opens_without_clips_or_a_false_trouble(tmp_path: Path) -> None:
    subprocess.run(["tar", "--no-same-owner", "-xf", STORED / "fleet-try.tar.gz"], cwd=tmp_path, check=True)
    page = body([read_run(tmp_path / "tried")])
    assert mentions(page, "gossamer fleet try", "again", "Confusion matrix", "its trace has ended")
    assert "<figure" not in page and 'class="alarm"' not in page


# --- with the firmware ------------------------------------------------------------------------------------------------

BEEPS = """
name = "beeps"
[model]
kind = "examples"
[fleet]
classes = ["low", "high"]
front = { kind = "mel", step = 1280 }
scaling = "traces"
unknown_below = 0.6
"""


def write_beeps(path: Path, seconds: int, beeps: Sequence[tuple[int, int, str]], ending: str) -> None:
    """Write beeps of half a second (second, pitch, label) over a faint hiss; one without a pitch is only a label."""
    samples = np.random.default_rng(0).normal(0, 10, 8000 * seconds)
    for second, hz, _ in beeps:
        samples[8000 * second :][:4000] += 4000 * np.hanning(4000) * np.sin(2 * np.pi * hz * np.arange(4000) / 8000)
    soundfile.write(path.with_suffix(".wav"), samples.astype(np.int16), 8000)
    path.with_suffix(ending).write_text("".join(f"{at}\t{at + 0.5}\t{name}\n" for at, _, name in beeps if name))


def write_beep_fleet(folder: Path) -> list[str]:
    """Board 0 is taught, once in silence. Board 1 hears both beeps, a "high" that is low, and a "high" unasked."""
    file = write_files(folder, {}, BEEPS)
    (folder / "traces").mkdir()
    write_beeps(folder / "traces/0", 14, [(2, 500, "low"), (5, 2000, "high"), (11, 0, "low")], ".told.txt")
    write_beeps(
        folder / "traces/1", 80, [(20, 500, "low"), (24, 2000, "high"), (28, 520, "high"), (32, 2020, "")], ".txt"
    )
    return [
        "fleet",
        "try",
        str(file),
        "--app",
        str(Path(__file__).parents[1] / "bare_app.c"),
        "-o",
        str(folder / "tried"),
    ]


@pytest.fixture(scope="module")
def tried(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The traces are deleted after the run."""
    folder = tmp_path_factory.mktemp("beeps")
    assert main(write_beep_fleet(folder)) == 0
    shutil.rmtree(folder / "traces")
    for path in folder.glob("tried/*/trace.bin"):
        path.unlink()
    return folder / "tried"


@pytest.mark.long
def test_each_sound_has_the_pitch_that_the_board_heard(tried: Path) -> None:
    review = read_review(tried)
    heard = {(group.kind, group.name): group.clips for group in review.groups}
    (silent,) = heard.pop(("unused lesson", "low"))
    assert mentions(silent.remark, "silent") and [row[1] for row in review.classes.rows[1:]] == ["1", "1"]
    assert {key: [round(pitch_hz(clip), -1) for clip in clips] for key, clips in heard.items()} == {
        ("lesson", "low"): [500],
        ("lesson", "high"): [2000],
        ("miss", "high"): [520],
        ("false alarm", "high"): [2020],
    }
    assert json.loads((tried / "boards.json").read_text())["lessons"] == [["low", 1], ["high", 1]]


@pytest.mark.long
def test_the_end_of_a_trace_is_no_trouble(tried: Path, tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> None:
    page = body([read_run(tried)])
    assert "its trace has ended" in page and 'class="alarm"' not in page and "silent sensor" not in page
    words = write_beep_fleet(tmp_path)
    for path in tmp_path.glob("traces/1.*"):
        path.unlink()
    assert main([*words, "--seconds", "80"]) == 0  # no other board has anything to tell
    said = capfd.readouterr().out
    assert "its trace has ended" in said and "wiring" not in said
    assert "silent sensor" not in body([read_run(tmp_path / "tried")])


@pytest.mark.long
@needs_browser
def test_a_browser_plays_one_sound_at_a_time_on_a_phone(tried: Path) -> None:
    with LiveServer(LiveRun(RunReader(tried))) as server, open_tab() as tab:
        tab.set_viewport_size({"width": 375, "height": 700})
        tab.goto(server.address)
        assert tab.evaluate("document.documentElement.scrollWidth") <= 375
        tab.evaluate("for (const audio of document.querySelectorAll('audio')) audio.loop = true")
        for number in 0, 1:
            tab.locator("button.sound").nth(number).click()
            tab.wait_for_function(f"document.querySelectorAll('audio')[{number}].currentTime > 0")
        assert tab.evaluate("[...document.querySelectorAll('audio')].map(a => a.paused)")[:3] == [True, False, True]
        assert tab.locator("button.playing").count() == 1


def test_a_state_is_scored_as_held_and_unknown_answers_get_a_warning(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    fleet = fleet_of(tmp_path, 'fleet.labels="state"', "fleet.hold_s=5")
    answers = answers_of("", LESSONS)
    for second in range(51, 101):  # Every window looks like class 1, but the application gets it only from 56 s on.
        answers.append(Event(0, "W", 1000 * second, (1 if second > 55 else NOBODY, 1.0, 1), (0.1, 1, NOBODY)))
    (score,) = judge_boards(fleet, [trace_of("1" * 100)], [answers], 100_000, 0.5)
    assert (score.right, score.unknown, score.windows) == (45, 5, 50)
    print_scores(fleet, ["a"], [score])
    assert mentions(capsys.readouterr().out, "45 right, 5 unknown, 0 wrong", "warning", "10.0%", "fleet.hold_s")
