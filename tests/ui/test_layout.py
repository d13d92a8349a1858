"""What a run's page shows, in which order, and what it leaves out."""

from __future__ import annotations

import json
import re
from pathlib import Path

import numpy as np
import pytest

from gossamer.experiment import load_experiment
from gossamer.live import LiveRun
from gossamer.record import RunReader, read_run
from gossamer.report import Series, body, chart, render, size
from gossamer.results.comparison import compare
from tests.fakes import record_run

EXAMPLE = Path(__file__).parents[2] / "examples" / "digits_gist.toml"
SMALL = ["experiment.nodes=6", "experiment.rounds=6"]


def rewrite_rows(folder: Path, change) -> list[str]:
    path = folder / "metrics.jsonl"
    rows = map(json.loads, path.read_text().splitlines())
    lines = [json.dumps(row | change(row)) + "\n" for row in rows]
    path.write_text("".join(lines))
    return lines


def test_the_graph_comes_first_and_no_card_is_empty(tmp_path: Path) -> None:
    record_run(tmp_path, load_experiment(EXAMPLE, SMALL))
    rewrite_rows(tmp_path, lambda row: {"present": True, "lr": 0.5, "test_count": 0, "test_correct": 0})
    page = body([read_run(tmp_path)])
    assert re.findall("<h3>(.*?)</h3>", page)[:3] == ["Network graph", "Training loss", "Bytes sent"]
    for absent in ("Learning rate", "need attention", "Events", "<strong>-<", "None"):
        assert absent not in page


def test_a_comparison_shows_the_graph_and_the_references_if_one_run_stands_for_all(tmp_path: Path) -> None:
    first, same = (record_run(tmp_path / name, load_experiment(EXAMPLE, SMALL)) for name in "ab")
    other = record_run(tmp_path / "c", load_experiment(EXAMPLE, [*SMALL, "topology.kind=ring"]))
    first.info["references"] = {"pooled": 0.975, "alone": 0.705}
    shown = "<h3>Network graph</h3>", "<span>nodes alone</span><strong>70.5", "<span>pooled samples</span><strong>97.5"
    assert all(part in body([first, same], compare([first, same])) for part in shown)
    assert not any(part in body([first, same, other], compare([first, same, other])) for part in shown)


def test_the_bands_of_a_chart_of_steps_have_steps_too() -> None:
    drawn = chart("", "", [Series.of("", 0, np.array([[8.0, 9.0], [4.0, 6.0], [1.0, 2.0]]), 3)], size, steps=True)
    shapes = re.findall(r'<poly(?:gon|line) class="(?:band|mean)[^>]* points="([\d,]+)"', drawn)
    corners = [np.array(shape.split(","), int).reshape(-1, 2) for shape in shapes]
    assert len(corners) == 3 and not any(np.diff(own, axis=0).all(axis=1).any() for own in corners)


def test_equal_curves_take_turns_and_share_one_band() -> None:
    values = np.arange(9.0)[:, None] + np.arange(4.0)
    series = [Series.of(str(n), n, own, 9) for n, own in enumerate([values, values + 50, values, values])]
    drawn = chart("", "", series, size)
    dashes = dict(re.findall(r'<polyline class="mean[a-z ]* c(\d)"(?: stroke-dasharray="([\d ]+)")?', drawn))
    assert dashes.pop("1") == ""
    inked = [np.repeat([0, 1, 0, 1][::-1], list(map(int, text.split()))) for text in dashes.values()]
    assert len(inked) == 3 and (sum(inked) == 1).all() and len({int(ink.sum()) for ink in inked}) == 1
    assert re.findall(r'class="band inner (\w+)', drawn) == ["shared", "c1"]


@pytest.mark.long
def test_runs_in_folders_of_one_name_are_told_apart(tmp_path: Path) -> None:
    old, new = (record_run(tmp_path / name / "run", load_experiment(EXAMPLE, SMALL)) for name in ("old", "new"))
    assert re.findall("<i></i><b>(.*?)</b>", render([old, new, old])) == ["old/run", "new/run", "old/run #2"]


@pytest.mark.long
def test_a_live_page_gains_a_column_that_begins_late(tmp_path: Path) -> None:
    record_run(tmp_path, load_experiment(EXAMPLE, SMALL))
    lines = rewrite_rows(
        tmp_path, lambda r: {"extra": {"<gap>": 10.0 * r["round"] + r["node"]}} if r["round"] in (2, 4) else {}
    )
    (tmp_path / "metrics.jsonl").write_text("")
    live = LiveRun(RunReader(tmp_path))
    for rounds in range(7):
        (tmp_path / "metrics.jsonl").write_text("".join(lines[: 6 * rounds]))
        assert ("<h3>&lt;gap&gt;</h3>" in live.body()) == (rounds > 2)
    page = live.body()
    assert page == body([read_run(tmp_path)]) and "<gap>" not in page
    assert r'"x":[2,4],"text":"22.5 (20 to 25)\t42.5 (40 to 45)"' in page
    assert "<td class=n>45</td></tr></tbody>" in page  # the last node's last value
