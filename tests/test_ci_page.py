"""The job of docs/experiments/python.md works as printed, where gossamer is installed."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest
import yaml

from gossamer import native
from gossamer.cli import main

PAGE = Path(__file__).parents[1] / "docs" / "experiments" / "python.md"


@pytest.mark.long
@pytest.mark.skipif(not native.available(), reason="no C compiler")
def test_the_job_works(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    job, _ = re.findall(r"```yaml\n(.*?)```", PAGE.read_text("utf-8"), re.DOTALL)
    steps = yaml.safe_load(job)["jobs"]["digits"]["steps"]
    commands = [shlex.split(step["run"]) for step in steps if "run" in step]
    assert commands.pop(0)[:2] == ["pip", "install"]
    for program, *words in commands:
        assert program == "gossamer" and main(words) == 0, words
    (kept,) = (step["with"]["path"].split() for step in steps if "upload" in step.get("uses", ""))
    assert all(Path(path).exists() for path in kept)
