"""docs/experiments/python.md: its examples run, one after the other, and print what stands behind them."""

from __future__ import annotations

import linecache
import re
import shutil
from pathlib import Path

import pytest

import gossamer as gs

ROOT = Path(__file__).parents[2]
PAGE = (ROOT / "docs/experiments/python.md").read_text("utf-8")
PROGRAMS = re.findall(r"^```python\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL)


@pytest.mark.long
def test_the_examples_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.chdir(tmp_path)
    shutil.copytree(ROOT / "examples", "examples")
    names: dict[str, object] = {"__name__": "page"}
    for number, program in enumerate(PROGRAMS):
        cell = f"<cell {number} of docs/experiments/python.md>"  # as notebooks keep what their cells say
        linecache.cache[cell] = (len(program), None, program.splitlines(True), cell)
        exec(compile(program, cell, "exec"), names)
    said = capsys.readouterr().out
    for line in re.findall(r"print\(.*\) +# (.*)", "".join(PROGRAMS)):
        if not line.startswith(("what", "the", "of")):
            assert line in said


def test_a_task_of_research_takes_less_than_30_lines() -> None:
    tasks = [program for program in PROGRAMS if "(Rules):" in program]
    assert len(tasks) == 3
    for task in tasks:
        own = [line for line in task.splitlines() if line.strip() and not line.lstrip().startswith(('"""', "run ="))]
        assert len(own) < 30


def test_the_table_has_all_functions() -> None:
    functions = {name for name in gs.__all__ if name.islower()}
    assert functions == set(re.findall(r"^\| `gs\.(\w+)\(", PAGE, re.MULTILINE))
