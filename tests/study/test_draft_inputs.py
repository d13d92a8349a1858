"""Runs and trials of a draft start with fresh modules, and a study counts the modules and files that it reads."""

from __future__ import annotations

import importlib
import os
import sys
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.rules import Rules
from gossamer.runs import studying
from tests.rules.small_runs import ENGINES, draft, simulate, tables
from tests.study.small_study import Here

COUNTING = "import itertools\nCALLS = itertools.count()\nLOG = []\n"
READING = "import pathlib\nK = float(pathlib.Path(__file__).with_name('k.txt').read_text())\n"


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    monkeypatch.setattr(studying, "_workers", lambda *_: Here())
    Path("measure.py").write_text("def measure(view): return {'first': view.weights[0][0]}")
    yield
    sys.modules.pop("own_helper", None)


def study_of(source, seeds=2):
    experiment = tables("dpsgd", metrics={"callback": "measure.py:measure"})
    head = {"experiment": experiment, "seeds": seeds, "references": False, "set": {"policy.name": source}}
    return gs.study({"study": head}, out="out", show=False)


def firsts(source, seeds=2):
    """Run a study, and return node 0's first weight in each trial."""
    return list(study_of(source, seeds).table["first"])


def after_first_trial(monkeypatch, action):
    run_trial = studying.run_trial

    def run_and_act(*arguments):
        outcome = run_trial(*arguments)
        monkeypatch.setattr(studying, "run_trial", run_trial)
        action()
        return outcome

    monkeypatch.setattr(studying, "run_trial", run_and_act)


@pytest.mark.long
@pytest.mark.parametrize(
    ("above", "value"),
    [(READING, "K"), ("import own_helper", "own_helper.K"), ("", "np.loadtxt('k.txt')")],
    ids=["file", "module", "method"],
)
def test_a_file_that_a_draft_reads_counts_and_must_not_change(above, value, tmp_path, monkeypatch):
    Path("own_helper.py").write_text(READING)
    source = draft(tmp_path, f"def merge(self): self.w[:] = {value}", above)
    for k in (4, 5):
        Path("k.txt").write_text(str(k))
        assert firsts(source) == [k, k]
    stored = {path: path.stat().st_ino for path in Path("out/trials").iterdir()}
    after_first_trial(monkeypatch, lambda: Path("k.txt").write_text("6"))
    study = study_of(source, seeds=4)
    assert "k.txt: has changed since the study began, and mine.py reads it" in study.failed[-1]
    assert set(study.table["first"]) == {5}
    assert stored == {path: path.stat().st_ino for path in stored}  # Those trials were not repeated.
    assert firsts(source, seeds=4) == [6] * 4


@pytest.mark.long
@pytest.mark.parametrize("is_pickled", [False, True])
def test_a_module_of_a_notebooks_class_counts(is_pickled, tmp_path):
    module = "K = {}\nclass Table:\n    def k(self): return K\n"
    Path("own_helper.py").write_text(module.format(4))
    sys.path.insert(0, str(tmp_path))
    helper = importlib.import_module("own_helper")
    held = helper.Table() if is_pickled else helper
    held.folder = tmp_path  # The pickle then also needs a module that is not the user's.

    class Mine(Rules):
        def merge(self):
            self.w[:] = {0: held.k() if is_pickled else held.K}[0]

    assert firsts(Mine) == [4, 4]
    Path("own_helper.py").write_text(module.format(5))
    assert firsts(Mine) == [5, 5]


@pytest.mark.long
@pytest.mark.parametrize("engine", ENGINES)
def test_every_run_and_trial_starts_with_fresh_modules(engine, tmp_path, monkeypatch):
    monkeypatch.setattr("gossamer.native.available", lambda: engine == "native")
    Path("own_helper.py").write_text(COUNTING)
    body = "def merge(self):\n    from own_helper import CALLS\n    self.w[:] = next(CALLS)"
    source = draft(tmp_path, body, "import own_helper\nnext(own_helper.CALLS)")
    # The file draws 0, and four nodes draw 1 to 12 in the first three rounds.
    assert [simulate(source, name, engine).weights(0)[0] for name in "ab"] == [13, 13]
    assert firsts(source) == [13, 13]


def test_a_callbacks_modules_start_anew_in_each_trial():
    Path("own_helper.py").write_text(COUNTING)
    sys.path.insert(0, os.getcwd())
    Path("measure.py").write_text("from own_helper import CALLS\ndef measure(view): return {'first': next(CALLS)}")
    assert firsts("dpsgd") == [0, 0]


def test_a_callbacks_file_runs_once_in_a_trial_without_a_draft():
    Path("own_helper.py").write_text(COUNTING)
    sys.path.insert(0, os.getcwd())
    Path("measure.py").write_text("from own_helper import CALLS\nN = next(CALLS)\nmeasure = lambda view: {'first': N}")
    assert firsts("dpsgd") == [0, 0]


@pytest.mark.long
def test_a_callbacks_file_shares_the_modules_of_the_draft(tmp_path):
    Path("own_helper.py").write_text(COUNTING)
    Path("measure.py").write_text("from own_helper import LOG\ndef measure(view): return {'first': len(LOG)}")
    source = draft(tmp_path, "def merge(self): own_helper.LOG.append(1)", "import own_helper")
    assert firsts(source) == [16, 16]
    assert simulate(source, "run", metrics={"callback": "measure.py:measure"}).extra["first"][-1, 0] == 16


@pytest.mark.long
@pytest.mark.parametrize(
    "above", ["import own_helper", "import importlib\nown_helper = importlib.import_module('own_helper')"]
)
def test_a_second_run_has_the_edited_module(above, tmp_path):
    source = draft(tmp_path, "def merge(self): self.w[:] = own_helper.K", above)
    for k in (4, 5):
        Path("own_helper.py").write_text(f"K = {k}")
        assert simulate(source, str(k)).weights(0)[0] == k
        assert Path(str(k), "own_helper.py").read_text() == f"K = {k}"
        assert firsts(source) == [k, k]


def test_an_edited_module_has_no_effect_on_a_running_study(tmp_path, monkeypatch):
    Path("own_helper.py").write_text("K = 4")
    source = draft(tmp_path, "def merge(self):\n    import own_helper\n    self.w[:] = own_helper.K")
    after_first_trial(monkeypatch, lambda: Path("own_helper.py").write_text("K = 50"))
    assert firsts(source) == [4, 4]


@pytest.mark.long(after=1)
@pytest.mark.parametrize("value", ["own_helper.K", "np.loadtxt(__file__.replace('mine.py', 'k.txt'))"])
def test_cases_keep_their_own_modules_and_files_of_the_same_name(value, tmp_path):
    cases = []
    for k in "45":
        Path(k).mkdir()
        Path(k, "k.txt").write_text(k)
        Path(k, "own_helper.py").write_text(f"K = {k}")
        above = "import own_helper" if "own_helper" in value else ""
        source = draft(tmp_path / k, f"def merge(self): self.w[:] = {value}", above)
        cases.append({"name": k, "set": {"policy.name": source}})
    head = {"experiment": tables("dpsgd", metrics={"callback": "measure.py:measure"}), "seeds": 1, "references": False}
    assert list(gs.study({"study": head, "case": cases}, out="out", show=False).table["first"]) == [4, 5]
