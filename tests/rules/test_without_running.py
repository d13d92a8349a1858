"""Rule files in a run's or fleet's folder are read from their text; whoever opens the folder runs none of them."""

from __future__ import annotations

import pickle
from pathlib import Path

import pytest

import gossamer as gs
from gossamer.cli import main
from gossamer.experiment import load_experiment
from gossamer.rules import RulesError, c_source, load

RULES = Path(__file__).parents[2] / "examples" / "rules"
# base_graph.py computes a table, which only its copy in a run folder stores (test_examples.py).
EXAMPLES = sorted(set(RULES.glob("*.py")) - {RULES / "base_graph.py"})
FACTS = {"nodes": 5, "peers": 4, "parameters": 100, "rounds": 10}
MARKS = "import pathlib\npathlib.Path(__file__).with_name('ran').touch()\n"
ORDINARY = '''"""A file with the things that people write around their rules."""
from __future__ import annotations
import math
import numpy as np
import gossamer.rules as gr
from gossamer.rules import *
from gossamer.rules.policies import ToAll

def half(n):
    return n // 2

COPIES, DECAY = half(6), math.exp(-1) * np.sqrt(4)
COPIES += 1

class Base(ToAll):
    segments: int = option(u32, 3, low=1)
    seen = gr.kept(f32, DECAY, f"{COPIES} * peers")

class Mine(Base):
    parts = "segments"
    everybody = COPIES > 3

    def longest(self):
        return max(len(range(i, self.parameters, self.segments)) for i in range(self.segments))

    def largest_part(self):
        return self.longest()

    def most_messages(self):
        total = 0
        for _ in range(COPIES):
            if self.peers > 2 and not self.nodes < 0:
                total += math.ceil(self.peers / 3)
        return total

    def field(self) -> f32:
        return DECAY * f32(COPIES)

if __name__ == "__main__":
    COPIES = 100
'''
EXPERIMENT = """
[experiment]
name = "t"
seed = 1
nodes = 3
rounds = 2
[data]
set = "blobs"
[model]
layers = [32, 10]
[train]
batch = 4
local_steps = 1
lr = 0.1
[policy]
name = "mine.py:Mine"
[topology]
kind = "full"
"""
PLAIN = """from gossamer.rules import Rules
class Mine(Rules):
    def share(self):
        self.pack(1.0)
        self.send(0)
"""


def test_the_text_gives_what_python_gives(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(ORDINARY + MARKS)
    read = pickle.loads(pickle.dumps(load("mine.py:Mine", tmp_path, run=False)))
    plan = read.plan(read.values({}, 10), **FACTS)
    assert (plan.kept, plan.parts, plan.largest_part, plan.messages, read.everybody) == (64, 3, 34, 8, True)
    assert not (tmp_path / "ran").exists()
    assert c_source(read, None) == c_source(load("mine.py:Mine", tmp_path), None)
    assert (tmp_path / "ran").exists()


@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.name)
def test_the_examples_need_no_running(path: Path) -> None:
    source = f"{path}:{path.stem.title().replace('_', '')}"
    read, run = load(source, run=False), load(source)
    assert (read.hash, read.options, read.everybody) == (run.hash, run.options, run.everybody)
    assert read.plan(read.values({}, 10), **FACTS) == run.plan(run.values({}, 10), **FACTS)


@pytest.mark.parametrize(
    ("old", "new", "line"),
    [
        ("COPIES += 1", "COPIES = len(np.zeros(4))", 13),
        ("COPIES += 1", "for _ in 'a': COPIES += 1", 13),
        ("class Mine", "@(lambda cls: cls)\nclass Mine", 20),
        ("COPIES = 100", "pass\nMine.parts = 3", 41),
        ("return self.longest()", "return int(np.prod([2, 17]))", 27),
    ],
)
def test_what_needs_python_needs_consent(
    old: str, new: str, line: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def largest_part() -> int:
        program = load("mine.py:Mine", tmp_path, run=False)
        return program.plan(program.values({}, 10), **FACTS).largest_part

    (tmp_path / "mine.py").write_text(ORDINARY.replace(old, new) + MARKS)
    monkeypatch.setenv("GOSSAMER_TRUST", str(tmp_path / "another"))
    with pytest.raises(RulesError, match=f"^mine.py:{line}: .*GOSSAMER_TRUST={tmp_path}"):
        largest_part()
    assert not (tmp_path / "ran").exists()
    monkeypatch.setenv("GOSSAMER_TRUST", str(tmp_path))
    assert largest_part() == 34


@pytest.mark.parametrize("value", ["sum(range(10**12))", "9**9**9", "[0] * 10**12"])
def test_a_constant_cannot_take_long(value: str, tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(f"N = {value}\n" + PLAIN.replace("send(0)", "send(N)"))
    with pytest.raises(RulesError, match=r"^mine\.py:1: this needs the file to run"):
        load("mine.py:Mine", tmp_path, run=False)


@pytest.fixture
def run(tmp_path: Path) -> Path:
    """Return a run's folder whose rule file leaves a mark beside itself when it runs."""
    (tmp_path / "mine.py").write_text(MARKS + PLAIN)
    (tmp_path / "own.toml").write_text(EXPERIMENT)
    return gs.run(tmp_path / "own.toml", engine="numpy", out=tmp_path / "run", show=False).folder


@pytest.mark.long
def test_no_reader_of_a_run_runs_its_file(run: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(run)
    (run / "weights.npy").unlink()  # so that codegen has to simulate the rules
    assert main(["codegen", ".", "--node", "0", "-o", "../model"]) == 0
    assert main(["run", "experiment.toml", "--out", ".", "--engine", "numpy", "--resume"]) == 0
    assert main(["experiment", "check", "experiment.toml"]) == 0
    assert main(["report", "."]) == 0
    assert pickle.loads(pickle.dumps(gs.load(run).experiment)).own_plan("policy").largest_part == 330
    assert not (run / "ran").exists()


@pytest.mark.long
def test_a_folder_cannot_have_a_file_elsewhere_run(run: Path) -> None:
    (run.parent / "other.py").write_text(MARKS + PLAIN)
    (run.parent / "ran").unlink()
    file = run / "experiment.toml"
    file.write_text(file.read_text().replace("mine.py", "../other.py"))
    load_experiment(file)
    assert not (run.parent / "ran").exists()
    load_experiment(file, ["policy.name=../other.py:Mine"])  # the user names it
    assert (run.parent / "ran").exists()


@pytest.mark.long
def test_resuming_from_python_does_not_run_the_folders_copy(tmp_path: Path) -> None:
    (tmp_path / "mine.py").write_text(PLAIN)
    (tmp_path / "own.toml").write_text(EXPERIMENT)
    sections = load_experiment(tmp_path / "own.toml").values()
    sections["policy"]["name"] = load("mine.py:Mine", tmp_path).read.cls
    run = gs.run(sections, engine="numpy", out=tmp_path / "run", show=False).folder
    (run / "given" / "Mine.py").write_text(MARKS + PLAIN)
    assert gs.run(sections, engine="numpy", out=run, resume=True, show=False).rounds == 2
    assert not list(run.rglob("ran"))
