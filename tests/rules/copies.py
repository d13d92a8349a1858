"""Helpers for the tests of the copies that run folders keep of rule files."""

from __future__ import annotations

from pathlib import Path

from gossamer.experiment import load_experiment
from gossamer.rules import load

EXPERIMENT = """
[experiment]
name = "t"
seed = 1
nodes = 3
rounds = 4
[data]
set = "blobs"
[model]
layers = [32, 10]
[train]
batch = 4
local_steps = 2
lr = 0.1
[policy]
name = "mine.py:Mine"
[topology]
kind = "full"
"""


def project(folder: Path, text: str, more: str = "") -> Path:
    """Write mine.py and an experiment that names its class `Mine`."""
    (folder / "mine.py").write_text(text, "utf-8")
    (folder / "own.toml").write_text(EXPERIMENT + more)
    return folder / "own.toml"


def copied(folder: Path, text: str) -> Path:
    """Return the copy that a run would keep of a rule file."""
    (folder / "kept").mkdir(exist_ok=True)
    load_experiment(project(folder, text)).kept_in(folder / "kept")
    return folder / "kept" / "mine.py"


def only_read(file: Path, name: str = "Mine"):
    return load(f"{file}:{name}", run=False)
