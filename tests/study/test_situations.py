"""Situations have names, which every result shows, and which become the columns of the LaTeX table."""

import contextlib
import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.errors import ExperimentError
from gossamer.runs import studying
from gossamer.trials import load_study, references_table
from gossamer.trials.latex import latex_table
from tests.messages import mentions
from tests.study.small_study import Here, write

EXPERIMENT = {
    "experiment": {"name": "e", "seed": 1, "nodes": 5, "rounds": 6},
    "data": {"set": "digits", "partition": "labels", "labels_per_node": 2},
    "model": {"layers": [64, 10]},
    "train": {"batch": 8, "local_steps": 3, "lr": 0.5},
    "policy": {"name": "dpsgd"},
    "topology": {"kind": "full"},
}
HEAD = {"experiment": EXPERIMENT, "seeds": 1, "references": False}
CASES = [{"name": "alone", "set": {"policy.name": "local"}}, {"name": "gossip"}]
AWKWARD = "[β] 50% & <b>_{x}$"
SITUATIONS = [{"name": "plain"}, {"name": AWKWARD, "set": {"link.loss": 0.5, "train.batch": 4}}]


@pytest.fixture(autouse=True)
def in_this_process(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(studying, "_workers", lambda *_: contextlib.nullcontext(Here()))


def study(**tables):
    return gs.study({"study": HEAD, "case": CASES, "situation": SITUATIONS} | tables, out="out", show=False)


def rows_of(latex):
    """Split the rows into cells, and compile the table if LaTeX is installed."""
    if shutil.which("pdflatex"):
        Path("paper.tex").write_text(rf"\documentclass{{article}}\begin{{document}}{latex}\end{{document}}", "utf-8")
        subprocess.run(["pdflatex", "-halt-on-error", "paper"], check=True, stdin=subprocess.DEVNULL)
    rows = [line.removesuffix(r" \\").split(" & ") for line in latex.splitlines() if line.endswith(r" \\")]
    assert f"{{@{{}}l{'r' * (len(rows[0]) - 1)}@{{}}}}" in latex
    return rows


def test_every_result_names_the_situations(capsys):
    done = study()
    assert list(done.ranking) == ["plain", AWKWARD]
    assert list(done.table["situation"]) == ["plain", "plain", AWKWARD, AWKWARD]
    alone = gs.run(EXPERIMENT, set=SITUATIONS[1]["set"], show=False)
    assert done.table["accuracy"][3] == pytest.approx(alone.final_accuracy.mean())
    assert done.table["accuracy"][3] != done.table["accuracy"][1]
    assert "\n## plain\n" in str(done) and r"## [β] 50% & \<b>\_{x}$" in str(done)
    for name in "report.html", "summary.svg":
        assert ">[β] 50% &amp; &lt;b&gt;_{x}$<" in Path("out", name).read_text("utf-8")
    assert Path("out/curves.csv").read_text("utf-8").startswith("case,situation,seed,round,")
    assert main(["study", "out/given/study.toml", "--out", "out", "--json"]) == 0
    assert [one["situation"] for one in json.loads(capsys.readouterr().out)["situations"]] == ["plain", AWKWARD]


def test_cases_are_rows_and_situations_are_columns():
    done = study()
    first, second, third, fourth = (f"{100 * accuracy:.1f}" for accuracy in done.table["accuracy"])
    assert rows_of(done.latex()) == [
        [r"Accuracy (\%)", "plain", r"{[}$\beta$] 50\% \& $<$b$>$\_\{x\}\$"],
        ["alone", first, third],
        ["gossip", rf"\textbf{{{second}}}", rf"\textbf{{{fourth}}}"],
    ]


def test_a_grid_gives_blocks_with_their_own_baselines_and_failed_trials_leave_gaps():
    ending = study(grid={"train.lr": [0.5, 0.1]}).ending
    assert [trial.where for trial, _ in ending.found[::2]] == [
        f"{name}, train.lr={rate}" for rate in (0.5, 0.1) for name in ("plain", AWKWARD)
    ]
    references = [(ending.found[6][0], {"pooled": 0.75})]
    assert references_table(references).startswith("case,situation,train.lr,seed,")
    rows = rows_of(latex_table(ending.study, ending.found[2:-1], references))
    assert [[re.sub(r"\d+\.\d\}?$", "N", cell) for cell in row] for row in rows[1:-1]] == [
        [r"\multicolumn{3}{@{}l}{\emph{train.lr=0.5}}"],
        ["alone", "--", "N"],
        ["gossip", "--", r"\textbf{N"],
        [r"\multicolumn{3}{@{}l}{\emph{train.lr=0.1}}"],
        ["alone", "N", r"\textbf{N"],
        ["gossip", r"\textbf{N", "--"],
    ]
    assert rows[-1] == ["(pooled samples)", "--", "75.0"]


def test_without_cases_the_grid_gives_the_rows():
    rows = rows_of(study(case=[], grid={"train.lr": [0.5, 0.1]}).latex())
    assert [(row[0], len(row)) for row in rows[1:]] == [("train.lr=0.5", 3), ("train.lr=0.1", 3)]


def test_a_case_is_tuned_in_each_situation():
    done = study(case=[{"name": "tuned", "grid": {"train.lr": [1e-6, 0.5]}}])
    assert done.settings == {name: {"tuned": {"train.lr": 0.5}} for name in ("plain", AWKWARD)}
    assert "\n% plain: tuned validated best with train.lr=0.5.\n" in done.latex()


@pytest.mark.long
def test_each_situation_states_its_own_guarantee():
    pytest.importorskip("dp_accounting")
    head = HEAD | {"experiment": EXPERIMENT | {"data": {"set": "digits"}}}
    situations = [{"name": "open"}, {"name": "private", "set": {"train.dp_noise": 2.0}}]
    done = study(study=head, case=CASES[1:], situation=situations)
    epsilon = f"{done.table['epsilon'][1]:.3g} ($10^{{-5}}$)"
    assert rows_of(done.latex())[2:] == [[r"\quad $\varepsilon$ ($\delta$)", "not private", epsilon]]


def test_naming_the_situations_of_a_study_keeps_its_trials(monkeypatch):
    before = study(situation=[], grid={"link.loss": [0.0, 0.5]})
    assert rows_of(before.latex())[0] == ["Case", r"Accuracy (\%)", "$p$", "MB/node"]
    monkeypatch.setattr(studying, "run_trial", None)
    after = study(situation=[{"name": "a"}, {"name": "b", "set": {"link.loss": 0.5}}])
    assert list(after.table["digest"]) == list(before.table["digest"])


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ('[[situation]]\nname = "a"', ("situation.1.name", "another situation")),
        ('[[situation]]\nnmae = "b"', ("nmae", "name")),
        ('[[situation]]\nname = "b"\nset = { loss = 0.1 }', ("situation.1.set.loss", "not an option")),
        ('[[situation]]\nname = "b"\nset = { "link.loss" = 2 }', ("b, seed 1", "link.loss")),
        ('[grid]\n"link.loss" = [0.2]', ("situation.0.set.link.loss", "the grid")),
        ('[[case]]\nname = "c"\nset = { "link.loss" = 0.2 }', ("case.0.set.link.loss", "[[situation]] 'a'")),
        ('[[case]]\nname = "c"\ngrid = { "link.loss" = [0.2] }', ("case.0.grid.link.loss", "[[situation]] 'a'")),
        ('[[case]]\nname = "c"\nset = { "train.lr" = 1 }\ngrid = { "train.lr" = [2] }', ("case.0.grid", "the case")),
    ],
)
def test_mistakes_are_refused(tmp_path, line, words):
    with pytest.raises(ExperimentError) as caught:
        load_study(write(tmp_path, '[[situation]]\nname = "a"\nset = { "link.loss" = 0.1 }', line))
    assert mentions(str(caught.value), *words)


def test_situations_count_towards_the_limit_of_runs(tmp_path):
    lines = [f'[[situation]]\nname = "{number}"' for number in range(101)]
    with pytest.raises(ExperimentError, match="1,010,000 runs"):
        load_study(write(tmp_path, *lines, seeds="10000"))


def test_situations_in_python_must_be_a_list():
    with pytest.raises(ExperimentError, match="situation.*not a list"):
        study(situation={"name": "a"})
