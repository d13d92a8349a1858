"""Every column that a study shows or writes has a definition."""

from __future__ import annotations

import csv
import re
from html import unescape
from pathlib import Path

import pytest

from gossamer.cli import main
from gossamer.fleet.trial.study_file import FleetOutcome, FleetStudy, FleetTrial
from gossamer.fleet.trial.study_report import FleetEnding
from gossamer.runs import studying
from gossamer.trials.columns import EXPERIMENT_COLUMNS, FLEET_COLUMNS, meaning_of
from tests.study.small_study import Here

EXPERIMENT = """
experiment = { name = "tiny", nodes = 2, rounds = 2 }
data = { set = "blobs" }
model = { layers = [32, 10] }
train = { batch = 4, local_steps = 2, lr = 0.1 }
policy = { name = "dpsgd" }
topology = { kind = "ring" }
"""
STUDIES = {
    "plain": """
study = { name = "s", experiment = "e.toml", seeds = 1, references = false }
case = [{ name = "a" }]
""",
    "everything": """
case = [{ name = "a", grid = { "train.lr" = [0.1] } }, { name = "b", set = { "train.dp_noise" = 2.0 } }]
situation = [{ name = "calm" }]
grid = { "link.loss" = [0.0] }
[study]
name = "s"
experiment = "e.toml"
seeds = 1
target = 0.05
references = false
set = { "metrics.built_in" = ["consensus_distance", "mean_model", "macro_f1", "local_test"] }
""",
    "own": """
study = { name = "s", experiment = "e.toml", seeds = 1, references = false, set = { "metrics.callback" = "m.py:f" } }
case = [{ name = "a" }]
""",
}


def run_study(name: str, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(folder)
    monkeypatch.setattr(studying, "_workers", lambda *_: Here())
    Path("e.toml").write_text(EXPERIMENT)
    Path("m.py").write_text('def f(view):\n    return {"delta": 1.0}\n')
    Path("s.toml").write_text(STUDIES[name])
    assert main(["study", "s.toml", "--out", "out"]) == 0


def summary_headings(text: str) -> set[str]:
    return {name for row in re.findall(r"^\| (.*) \|\n\|---", text, re.MULTILINE) for name in row.split(" | ")}


def summary_legend(text: str) -> dict[str, str]:
    return dict(re.findall(r"^- (.*?): (.*)", text.partition("## Columns")[2], re.MULTILINE))


def page_headings(text: str) -> set[str]:
    return set(map(unescape, re.findall(r"<th(?: [^>]*)?>(.*?)</th>", text)))


def page_legend(text: str) -> dict[str, str]:
    return {unescape(name): unescape(meaning) for name, meaning in re.findall(r"<dt>(.*?)</dt><dd>(.*?)</dd>", text)}


@pytest.mark.parametrize("name", ["plain", "everything"])
def test_every_column_of_a_study_is_defined(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    if name == "everything":
        pytest.importorskip("dp_accounting")
    run_study(name, tmp_path, monkeypatch)
    summary, page = (Path("out", file).read_text("utf-8") for file in ("summary.md", "report.html"))
    assert summary_headings(summary) == summary_legend(summary).keys()
    assert page_headings(page) == page_legend(page).keys()
    assert "Jain" in page_legend(page)["fairness"]

    printed = capsys.readouterr().out
    (heading,) = (line for line in printed.splitlines() if "gap to the best" in line)
    in_terminal = re.split(r" {2,}", heading)[1:]
    fields = next(csv.reader(Path("out/table.csv").read_text("utf-8").splitlines()))
    assert [one for one in (*in_terminal, *fields) if not meaning_of(one, EXPERIMENT_COLUMNS)] == []
    assert "the report defines the columns" in printed
    if name == "everything":
        assert {"epsilon", "setting", "situation", "link.loss", "local_accuracy_worst", "macro_f1"} < set(fields)
        assert "own test samples" in page_legend(page)["local accuracy, %"]
        assert "common test samples" in page_legend(page)["accuracy, %"]


def test_a_column_of_the_user_gets_no_definition_of_ours(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    run_study("own", tmp_path, monkeypatch)
    summary, page = (Path("out", file).read_text("utf-8") for file in ("summary.md", "report.html"))
    assert summary_headings(summary) - summary_legend(summary).keys() == {"delta"}
    assert page_headings(page) - page_legend(page).keys() == {"delta"}


def test_every_column_of_a_study_of_a_fleet_is_defined() -> None:
    trial = FleetTrial("a", {"model.burst_rounds": 3}, "", "a", 1, Path(), (), "0", {}, "")
    figures = {"accuracy": 0.5, "found": 0.5, "false_alarms_per_hour": 1.0, "rmse": 2.0, "bytes_node": 9.0}
    outcome = FleetOutcome(**figures, scored="", warnings=(), rounds=3, adapted=True)
    ending = FleetEnding(FleetStudy("s", "rmse", (trial,)), [(trial, outcome)], (), Path())
    assert len(headings := set(ending.cells("")[0])) == 9
    assert summary_legend(ending.summary()).keys() == page_legend(ending.page()).keys() == headings
    assert [one for one in ending.rows()[0] if not meaning_of(one, FLEET_COLUMNS)] == []


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("rmse_worst", "worst"),
        ("F1, %", "common test samples"),
        ("mean_model_f1", "averaged weights"),
        ("same bits as twin", "all weights equal"),
        ("modelled seconds to 90 %", "until the target"),
        ("joules", "whole run"),
    ],
)
def test_a_name_finds_its_own_definition(name: str, words: str) -> None:
    assert words in str(meaning_of(name, EXPERIMENT_COLUMNS))


@pytest.mark.parametrize("name", ["accuracy_median", "joules_node_max", "lr", ""])
def test_a_new_column_has_no_definition(name: str) -> None:
    assert meaning_of(name, EXPERIMENT_COLUMNS) is None
