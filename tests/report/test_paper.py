"""Studies that are written in Python choose each case's setting, and give figures and tables for a paper."""

from __future__ import annotations

import contextlib
import csv
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from scipy import stats

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import dump
from gossamer.report import paper
from gossamer.rules import Rules
from gossamer.runs import studying
from tests.messages import mentions
from tests.study.small_study import Here

TABLES: dict[str, Any] = {
    "experiment": {"name": "e", "seed": 1, "nodes": 3, "rounds": 5, "eval_every": 2},
    "data": {"set": "breast_cancer"},
    "model": {"layers": [30, 2]},
    "train": {"batch": 8, "local_steps": 3, "lr": 0.05},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "ring"},
}
HEAD = {"experiment": TABLES, "seeds": 3, "references": False}


@pytest.fixture(autouse=True)
def in_this_process(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(studying, "_workers", lambda *_: contextlib.nullcontext(Here()))


def test_a_case_is_tested_only_at_its_best_validated_setting() -> None:
    cases = [{"name": "tuned", "grid": {"train.lr": [1e-5, 0.5, 1e-4]}}, {"name": "fixed", "set": {"train.lr": 0.5}}]
    done = gs.study({"study": HEAD, "case": cases}, show=False)
    assert done.settings == {"": {"tuned": {"train.lr": 0.5}}} and "tuned validated best with train.lr=0.5" in str(done)
    assert list(done.table["case"]) == ["tuned"] * 3 + ["fixed"] * 3
    assert list(done.table["accuracy"][:3]) == list(done.table["accuracy"][3:])
    validated = list(csv.DictReader((done.folder / "validation.csv").read_text("utf-8").splitlines()))
    alone = gs.run(TABLES, set={"train.lr": 0.5, "data.score_on": "validation"}, show=False)
    assert len(validated) == 9 and float(validated[3]["accuracy"]) == pytest.approx(alone.final_accuracy.mean())
    assert validated[3]["digest"] not in list(done.table["digest"])


@pytest.mark.long
def test_a_study_takes_arrays_and_classes(capsys: pytest.CaptureFixture[str]) -> None:
    class OnePeer(Rules):
        def share(self):
            self.pack(1.0)
            self.send(0)

    x = np.random.default_rng(1).normal(size=(90, 30))
    head = HEAD | {"experiment": TABLES | {"data": {"x": x, "y": x[:, 0] > 0}}, "seeds": range(2)}
    tables = {"study": head, "grid": {"policy.name": ["dpsgd", OnePeer]}}
    done = gs.study(tables, out="out", show=False)
    assert list(done.table["case"]) == ['policy.name="dpsgd"'] * 2 + ['policy.name="OnePeer.py:OnePeer"'] * 2
    assert done.table["bytes_node"][0] == 2 * done.table["bytes_node"][2]
    assert main(["study", "out/given/study.toml", "--out", "out"]) == 0
    assert "4 of them cached" in capsys.readouterr().err


def test_the_latex_table_escapes_names() -> None:
    done = gs.study({"study": HEAD, "case": [{"name": "[a_b] 5% & <c>"}]}, show=False)
    mean, half = 100 * np.mean(done.table["accuracy"]), 100 * 4.303 * stats.sem(done.table["accuracy"])
    assert rf"{{[}}a\_b] 5\% \& $<$c$>$ & \textbf{{{mean:.1f} $\pm$ {half:.1f}}} & -- & " in done.latex()
    assert (done.folder / "ranking.tex").read_text("utf-8") == done.latex()


def test_figures_are_refused_before_any_run_without_matplotlib(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(paper, "find_spec", lambda _: None)
    Path("e.toml").write_text(dump(TABLES))
    assert main(["run", "e.toml", "--figures"]) != 0
    assert mentions(capsys.readouterr().err, "extra 'figures'", "matplotlib>=") and not Path("runs").exists()


def test_a_run_is_drawn_over_the_mean_bytes_of_a_node_with_a_band_from_worst_to_best() -> None:
    pytest.importorskip("matplotlib")
    run = gs.run(TABLES, set={"experiment.nodes": 4, "topology.kind": "star"}, show=False)
    message_bytes, *_, hub_bytes = sorted(run.columns["bytes_sent"][0])
    assert hub_bytes == 3 * message_bytes
    (plot,) = run.figure("bytes").axes
    (band,) = plot.collections
    kilobytes, percent = plot.lines[0].get_data()
    assert kilobytes == pytest.approx([rounds * 6 * message_bytes / 4 / 1000 for rounds in (2, 4, 5)])
    first = 100 * run.score[1]
    assert first.min() < first.max() and percent[0] == pytest.approx(first.mean())
    edges = {y for x, y in band.get_paths()[0].vertices if x == kilobytes[0]}
    assert sorted(edges) == pytest.approx([first.min(), first.max()])
    assert run.figure("rounds").axes[0].lines[0].get_xdata().tolist() == [2, 4, 5]


@pytest.mark.long
def test_a_figure_has_the_measured_rounds_and_the_interval_over_seeds() -> None:
    pytest.importorskip("matplotlib")
    done = gs.study({"study": HEAD}, show=False)
    (plot,) = done.figure().axes
    (line,), (band,) = plot.lines, plot.collections
    final = 100 * np.array(done.table["accuracy"])
    assert line.get_xdata().tolist() == [2, 4, 5] and line.get_ydata()[-1] == pytest.approx(final.mean())
    lowest = min(y for x, y in band.get_paths()[0].vertices if x == 5)
    assert lowest == pytest.approx(final.mean() - 4.3027 * stats.sem(final), abs=0.01)
    for axis, column, unit in (
        ("bytes", "bytes_node", 1e3),
        ("seconds", "modelled_seconds", 1),
        ("joules", "joules", 3),
    ):
        assert done.figure(axis).axes[0].lines[0].get_xdata()[-1] == pytest.approx(np.mean(done.table[column]) / unit)


@pytest.mark.long
def test_the_commands_write_figures_without_type_3_fonts() -> None:
    pytest.importorskip("matplotlib")
    Path("e.toml").write_text(dump(TABLES))
    Path("s.toml").write_text('[study]\nname = "s"\nexperiment = "e.toml"\nseeds = 1\n')
    assert main(["run", "e.toml", "--out", "run", "--figures"]) == main(["study", "s.toml", "--figures"]) == 0
    for folder in (Path("run/figures"), Path("runs/s-study/figures")):
        assert len(list(folder.glob("accuracy-*.svg"))) == 4
        assert b"/FontFile2" in (pdf := (folder / "accuracy-joules.pdf").read_bytes()) and b"/Type3" not in pdf
