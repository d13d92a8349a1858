"""Do what docs/experiments/rules.md says: write the class, name it, run it; as Python and as C it learns the same."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from gossamer import native
from gossamer.cli import main
from tests.pages import read_section

ROOT = Path(__file__).parents[2]


@pytest.mark.long
@pytest.mark.skipif(not native.available(), reason="no C compiler")
def test_the_example_of_the_page_works(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    page = read_section("experiments/rules.md", "Adding a policy")
    (rules,) = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    (policy,) = re.findall(r"```toml\n(.*?)```", page, re.DOTALL)
    (tmp_path / "fed_prox.py").write_text(rules, "utf-8")
    plain = (ROOT / "examples" / "digits_gist.toml").read_text("utf-8")
    mine = re.sub(r"\[policy\].*?(?=\[topology\])", policy, plain, flags=re.DOTALL)
    (tmp_path / "mine.toml").write_text(mine, "utf-8")

    small = ["--set", "experiment.nodes=6", "--set", "experiment.rounds=3"]
    runs = [str(tmp_path / engine) for engine in ("native", "numpy")]
    command = ["run", str(tmp_path / "mine.toml"), *small, "--engine"]
    assert main([*command, "native", "--out", runs[0]]) == 0
    assert main([*command, "numpy", "--out", runs[1], "--equal-to", runs[0]]) == 0, capsys.readouterr().err
