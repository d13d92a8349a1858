"""The confusion matrix and the timeline of `fleet try`, against counts by hand."""

from __future__ import annotations

import gzip
import json
import re
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import load_fleet
from gossamer.fleet.scoring.guess_file import write_guesses
from gossamer.fleet.scoring.scoring import Answers, judge_boards
from gossamer.fleet.traces.trace import NOBODY, Trace
from gossamer.fleet.twin.boards import Event
from gossamer.report.guesses import BLANK, FleetGuesses, confusion_card, read_guesses, timeline_card
from tests.messages import mentions

FLEET = """
name = "f"
[model]
layers = [10, 3]
[fleet]
scaling = "traces"
classes = ["calm", "<knock>", "bell"]
front = { kind = "raw", channels = 1, rate_hz = 10, window = 10, step = 10 }
"""
# One character per second of 100; the second half is scored. A knock is found, one is taken for a bell, a bell is
# missed, and a knock is a false alarm.
TRUTH = f"{'0' * 10}1{'0' * 39}00001000001000002{'0' * 33}"
GUESS = f"{'0' * 50}00001000002000000000001{'0' * 27}"


def tried(folder: Path, *options: str, truth: str = TRUTH) -> FleetGuesses:
    (folder / "f.toml").write_text(FLEET)
    fleet = load_fleet(folder / "f.toml", options)
    ms = np.arange(100, 100_001, 100, dtype=np.uint32)
    classes = np.repeat([NOBODY if c == " " else int(c) for c in truth], 10).astype(np.uint8)
    nothing = np.zeros(len(ms), np.uint64)
    trace = Trace("hall", ms, nothing[:, None].astype(np.int16), nothing == 0, nothing, classes, classes)
    answers = Answers()
    answers.append(Event(0, "L", 12_000, (1, 0, 3000)))
    answers.append(Event(0, "L", 13_000, (2, 1, 3000)))  # refused
    for second, guess in enumerate(map(int, GUESS), 1):
        answers.append(Event(0, "W", 1000 * second, (guess, float(second > 20), 1), (0.0, guess, NOBODY)))
    scores = judge_boards(fleet, [trace] * 2, [answers] * 2, 100_000, 0.5)
    write_guesses(folder, fleet, [(trace, answers, score) for score in scores], 100_000, 0.5)
    found = read_guesses(folder)
    assert found is not None
    return found


def rows(card: str) -> dict[str, list[str]]:
    found = re.findall("<th scope=row>(.*?)</th>(.*?)</tr>", card)
    return {name: re.findall(">([^<]+)</td>", cells) for name, cells in found}


@pytest.mark.parametrize("options", [[], ["fleet.unknown_below=0.6"]], ids=["by windows", "by reports"])
def test_events_are_counted_once(options: list[str], tmp_path: Path) -> None:
    card = confusion_card(tried(tmp_path, "fleet.background=calm", *options))
    assert re.findall("scope=col>(.*?)</th>", card) == ["&lt;knock&gt;", "bell", "missed"]
    assert rows(card) == {"&lt;knock&gt;": ["2", "2", "0"], "bell": ["0", "0", "2"], "no event": ["2", "0", "-"]}
    assert mentions(card, "2 of 6", "2 false alarms")


def test_windows_are_counted_without_a_background(tmp_path: Path) -> None:
    """51 windows end from 50 s on, on each of two boards."""
    card = confusion_card(tried(tmp_path))
    assert rows(card) == {"calm": ["94", "2", "0"], "&lt;knock&gt;": ["0", "2", "2"], "bell": ["2", "0", "0"]}


def test_the_timeline_has_labels_truth_and_guesses_where_they_were(tmp_path: Path) -> None:
    guesses = tried(tmp_path, "fleet.background=calm")
    own = guesses.timelines[0]
    assert [(slot, label) for slot, label in enumerate(own.labels) if label != BLANK] == [(120, 1)]
    assert "".join(map(str, own.truth[5::10])) == TRUTH
    assert own.guesses == [BLANK] * 200 + [int(guess) for guess in GUESS[20:] for _ in range(10)]
    card = timeline_card(guesses)
    assert 'd="M540 0h10v1h-10zM720 0h10v1h-10z"><title>&lt;knock&gt;' in card and '<line x1="500.0"' in card


def test_a_trace_without_a_truth_has_a_timeline_and_no_matrix(tmp_path: Path) -> None:
    guesses = tried(tmp_path, truth=" " * 100)
    assert confusion_card(guesses) == ""
    assert re.findall("<span>(\\w+)</span>", timeline_card(guesses)) == ["labels", "prediction"] * 2


def test_many_classes_get_a_list_of_mistakes(tmp_path: Path) -> None:
    confusion = [(n, (n + 1) % 40, n + 1) for n in range(40)]
    card = confusion_card(replace(tried(tmp_path), classes=[f"c{n}" for n in range(40)], confusion=confusion))
    assert re.findall(r"<tr><td>(\w+)</td><td>(\w+)", card)[:2] == [("c39", "c0"), ("c38", "c39")]


@pytest.mark.parametrize(
    ("text", "words"), [("{", "is damaged"), ('{"format": 1}', "is damaged"), (json.dumps({"format": 9}), "newer")]
)
def test_a_damaged_or_newer_file_is_refused(text: str, words: str, tmp_path: Path) -> None:
    (tmp_path / "guesses.json").write_text(text)
    with pytest.raises(RunError, match=words):
        read_guesses(tmp_path)


def test_a_stored_file_of_format_1_is_shown(tmp_path: Path) -> None:
    stored = (Path(__file__).parents[2] / "stored/guesses-1.json.gz").read_bytes()
    (tmp_path / "guesses.json").write_bytes(gzip.decompress(stored))
    found = read_guesses(tmp_path)
    assert found is not None and [own.labels[120] for own in found.timelines] == [1, 1]
    assert mentions(confusion_card(found), "102 scored", "96 were")
    assert "board 1: truth over time" in timeline_card(found)
