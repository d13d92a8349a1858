"""`gossamer study` with several files."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from gossamer.cli import main
from tests.study.small_study import write


@pytest.mark.long
def test_a_refused_study_does_not_stop_the_others(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    refused = write(tmp_path, "[grid]", '"policy.bits" = [7]').rename(tmp_path / "refused.toml")
    first = write(tmp_path, seeds="1").rename(tmp_path / "first.toml")
    second = write(tmp_path, seeds="[2]")
    options = ["--out", str(tmp_path / "out"), "--jobs", "1", "--json"]
    assert main(["study", str(first), str(refused), str(second), *options]) == 2
    printed = capsys.readouterr()
    folders = [Path(json.loads(line)["folder"]) for line in printed.out.splitlines()]
    assert folders == [tmp_path / "out" / "first", tmp_path / "out" / "study"]
    assert [(folder / "table.csv").read_text().splitlines()[1][:8] for folder in folders] == ["small,1,", "small,2,"]
    assert "refused.toml is skipped" in printed.err and "policy.bits: is 7" in printed.err.splitlines()[-1]
    assert main(["study", str(first), str(second), *options]) == 0
