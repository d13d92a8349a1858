"""Where a class that runs as ordinary Python works, where it is refused, and what its runs keep."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from dataclasses import dataclass

import numpy as np
import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.rules import Rules
from tests.messages import mentions
from tests.rules.small_runs import ENGINES, draft, simulate, tables, weights_of

STATE = """
import itertools
CALLS = itertools.count()
"""
NOISY = """
def __init__(self):
    self.steps = (0.01 * k for k in itertools.count())

def merge(self):
    self.w += next(self.steps) * np.random.randn(self.parameters)
    self.w[0] = next(CALLS)
"""
EXPERIMENT = """
[experiment]
nodes = 4
rounds = 3
[data]
set = "digits"
[model]
layers = [64, 10]
[train]
lr = 0.1
batch = 8
local_steps = 2
[topology]
kind = "ring"
[policy]
name = "mine.py:Mine"
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    """A folder with an experiment whose class imports a module beside it."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    (tmp_path / "shrinking.py").write_text("def shrink(w, by={'all': 0.5}): return w * by['all']\n")
    draft(tmp_path, "def merge(self): self.w = shrinking.shrink(self.w)", "import shrinking")
    (tmp_path / "e.toml").write_text(EXPERIMENT)
    return tmp_path


@pytest.mark.long
def test_global_state_starts_anew_and_nodes_take_their_turns(tmp_path):
    source = draft(tmp_path, NOISY, STATE)
    places = [("native", 1), ("native", 3), ("numpy", 1)]
    first, *others = (weights_of(simulate(source, tmp_path / str(n), *how)) for n, how in enumerate(places))
    assert first[:, 0].tolist() == [12, 13, 14, 15]
    assert all(np.array_equal(first, other) for other in others)


@pytest.mark.long
def test_the_experiments_seed_seeds_global_generators_and_leaves_the_callers(tmp_path):
    source = draft(tmp_path, "def merge(self): self.w[:2] = np.random.rand(), random.random()", "import random")
    np.random.seed(3)
    runs = (simulate(source, tmp_path / str(n), experiment={"seed": seed}) for n, seed in enumerate((1, 1, 2)))
    first, again, other = (run.weights(0)[:2] for run in runs)
    assert (first == again).all() and (first != other).all()
    assert np.random.rand() == np.random.RandomState(3).rand()


@pytest.mark.long
def test_a_log_that_stays_open_is_written(tmp_path):
    body = "def merge(self): print(self.round, file=LOG)"
    source = draft(tmp_path, body, f"LOG = open({str(tmp_path / 'log')!r}, 'a')")
    subprocess.run([sys.executable, "-c", f"from tests.rules.small_runs import *; simulate({source!r}, 'run')"],
                   cwd=tmp_path, env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}, check=True)  # fmt: skip
    assert (tmp_path / "log").read_text().split() == sorted("0123" * 4)


def test_a_class_from_a_program_shares_its_variables(tmp_path):
    @dataclass
    class Settings:
        level: float = 7.0

    class Logging:
        def merge(self):
            rounds.append(self.round)
            self.w[0] = self.limit(settings.level, 5)

    class Mine(Logging, Rules):
        limit = staticmethod(max)

    rounds, settings = [], Settings()
    Mine.limit = staticmethod(min)
    run = simulate(Mine, tmp_path / "run")
    assert rounds == sorted([0, 1, 2, 3] * 4) and run.weights(0)[0] == 5
    assert simulate(f"{run.folder / 'Mine.py'}:Mine", tmp_path / "copy").weights(0)[0] == 5


def test_free_running_nodes_learn_together(tmp_path):
    merge = "def merge(self):\n    self.w = np.mean([self.w] + [self.message(m) for m in range(self.messages)], axis=0)"
    experiment, seen = tables(draft(tmp_path, merge), experiment={"pace": "free", "rounds": 40}), []
    run = gs.run(experiment, out=tmp_path / "run", callback=seen.append, show=False)
    assert len(seen) == 10
    assert run.untranslated and run.columns["messages_merged"].sum() > 200
    assert np.ptp(weights_of(run), axis=0).max() < 0.1 and run.accuracy[-1].mean() > 0.6  # Chance is a third.


@pytest.mark.long(after=1)
@pytest.mark.parametrize(("engine", "threads", "pace"), [("native", 1, "free"), ("native", 2, "lockstep"),
                                                         ("numpy", 1, "lockstep")])  # fmt: skip
def test_an_error_shows_the_authors_traceback(engine, threads, pace, tmp_path):
    above = "def look_up(table, key):\n    return table[key]"
    source = draft(tmp_path, "def merge(self): look_up({0: 1, 1: 1}, self.round if self.node == 2 else 0)", above)
    with pytest.raises(gs.GossamerError) as raised:
        simulate(source, tmp_path / "run", engine, threads, experiment={"pace": pace})
    said = str(raised.value)
    assert mentions(said, "node 2, round 2", "mine.py", "in merge", "in look_up", "return table[key]", "KeyError: 2")
    assert "rules/drafts" not in said and isinstance(raised.value.__cause__, KeyError)


def interrupted(source, folder, engine):
    def callback(evaluation):
        if evaluation.round == 1:
            os.kill(os.getpid(), signal.SIGINT)

    experiment = tables(source, experiment={"eval_every": 1})
    with pytest.raises(KeyboardInterrupt):
        gs.run(experiment, out=folder, engine=engine, callback=callback, show=False)
    assert 0 < gs.load(folder).rounds < 4
    return experiment


@pytest.mark.long
@pytest.mark.parametrize("engine", ENGINES)
def test_any_state_survives_resuming(engine, tmp_path):
    source = draft(tmp_path, NOISY, STATE)
    experiment = interrupted(source, tmp_path / "run", engine)
    resumed = gs.run(experiment, out=tmp_path / "run", resume=True, show=False)
    assert np.array_equal(weights_of(resumed), weights_of(simulate(source, tmp_path / "whole", engine)))


@pytest.mark.long
def test_a_class_that_does_not_repeat_is_not_resumed(tmp_path):
    source = draft(tmp_path, "def merge(self): self.w += np.random.default_rng().random()")
    experiment = interrupted(source, tmp_path / "run", "native")
    before = gs.load(tmp_path / "run").columns["weights_crc"]
    with pytest.raises(gs.GossamerError, match="cannot be resumed, since node 0 ends round 0"):
        gs.run(experiment, out=tmp_path / "run", resume=True, show=False)
    assert np.array_equal(gs.load(tmp_path / "run").columns["weights_crc"], before)


@pytest.mark.long(after=1)
@pytest.mark.parametrize(
    "command",
    [
        "run e.toml --on host --out out",
        "run e.toml --on emu --out out",
        "run e.toml --on hil --virtual 4 --out out",
        "codegen e.toml --out out",
        "experiment check e.toml",
        "experiment size e.toml",
    ],
)
def test_everything_but_the_simulator_lists_what_must_change(command, project, capsys):
    assert main(command.split()) != 0
    assert mentions(capsys.readouterr().err, "only the simulator can run Mine", "mine.py:11", "mine.py:12")
    assert not (project / "out").exists()


@pytest.mark.long
def test_a_copy_runs_only_if_it_is_trusted(project, capsys, monkeypatch):
    assert main("run e.toml --out first".split()) == 0
    assert mentions(capsys.readouterr().err, "Mine runs as ordinary Python", "mine.py:11")
    for name in ("mine.py", "shrinking.py"):
        (project / name).unlink()
    assert main("report first".split()) == main("compare first first".split()) == 0
    again = "run first/experiment.toml --out again --equal-to first".split()
    assert main(again) != 0
    assert mentions(capsys.readouterr().err, "ordinary Python", f"GOSSAMER_TRUST={project / 'first'}")
    monkeypatch.setenv("GOSSAMER_TRUST", "first")
    assert main(again) == 0


def test_an_edited_module_beside_the_class_is_another_class(project, capsys):
    assert main("run e.toml --out run".split()) == 0
    (project / "shrinking.py").write_text("def shrink(w): return w\n")
    assert main("run e.toml --out run --resume --set experiment.rounds=5".split()) != 0
    assert mentions(capsys.readouterr().err, "policy")


@pytest.mark.long
def test_a_study_sweeps_the_options_of_a_python_class(tmp_path):
    source = draft(tmp_path, "ruin = option(bool, False)\ndef merge(self): self.w *= {True: 0, False: 1}[self.ruin]")
    study = {
        "study": {"experiment": tables(source, experiment={"rounds": 30}, train={"lr": 0.3}), "seeds": [1]},
        "grid": {"policy.ruin": [False, True]},
    }
    kept, ruined = gs.study(study, out=tmp_path / "study", jobs=2, show=False).table["accuracy"]
    assert kept > 0.6 and ruined < 0.5  # Chance is a third.


NOTEBOOK = """
from IPython.core.interactiveshell import InteractiveShell
shell = InteractiveShell.instance()
for cell in open("cells.txt").read().split("# %%"):
    shell.run_cell(cell).raise_error()
"""
CELLS = """
import functools, numpy as np
from collections import deque
from dataclasses import dataclass
from gossamer.rules import Rules
from tests.rules.small_runs import simulate
MIXES = {"double": lambda x: FACTOR * x, "same": abs}
FACTOR, rng, unused = 2, np.random.default_rng(7), open("cells.txt")
# %%
@dataclass
class Entry:
    value: float = 3

@functools.cache
def fib(n):
    return n if n < 2 else fib(n - 1) + fib(n - 2)
# %%
class Mine(Rules):
    BIAS = 1
    def __init__(self):
        self.recent = deque(maxlen=2)
    def merge(self):
        self.recent.append(Entry())
        self.w[:5] = MIXES["double"](fib(7)), len(self.recent), Entry().value, self.BIAS, rng.integers(1000)
# %%
Mine.BIAS = 5
simulate(Mine, "run")
print(simulate("run/Mine.py:Mine", "copy").weights(0)[:5].tolist())
"""


@pytest.mark.long
def test_a_notebooks_class_takes_along_what_it_names(tmp_path):
    pytest.importorskip("IPython")
    (tmp_path / "cells.txt").write_text(CELLS)
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "IPYTHONDIR": str(tmp_path)}
    said = subprocess.check_output([sys.executable, "-c", NOTEBOOK], cwd=tmp_path, env=environment, text=True)
    random = np.random.default_rng(7)
    draws = [random.integers(1000) for _ in range(13)]
    assert str([26.0, 2.0, 3.0, 5.0, float(draws[-1])]) in said


ALIASES = """
from pathlib import Path
from gossamer.rules import Array, Rules, f32
from tests.rules.small_runs import simulate

type Vector = Array[f32]
type Tree[T] = T | list[Tree[T]]

class Mine(Rules):
    def total(self, tree: Tree[Vector]) -> float:
        return sum(map(self.total, tree)) if isinstance(tree, list) else float(tree.size)

    def merge(self):
        self.w[0] = self.total([self.w[:2], [self.w[:3]]])

print(simulate(Mine, Path("run"), "numpy").weights(0)[0])
"""


@pytest.mark.long
def test_a_scripts_class_takes_along_its_type_aliases(tmp_path):
    (tmp_path / "script.py").write_text(ALIASES)
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    said = subprocess.check_output([sys.executable, "script.py"], cwd=tmp_path, env=environment, text=True)
    stored = (tmp_path / "run/given/Mine.py").read_text()
    assert said.split()[-1] == "5.0" and "type Tree[T] = T | list[Tree[T]]" in stored and "pickle" not in stored
