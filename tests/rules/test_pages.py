"""The pages of docs/ about rules say what is so: their classes load, and their tables name all that there is."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from gossamer.rules import load
from gossamer.rules.reading.library import NUMPY
from gossamer.rules.table import ARRAYS, ENTRIES, FACTS, FUNCTIONS, VERBS
from tests.pages import read_until
from tests.rules.small_runs import rule, simulate

RULES = read_until("experiments/rules.md", "Built-in rules")
OF_DRAFTS = RULES.partition("\n## Drafts")[2].partition("\n## ")[0]
BLOCKS = [
    (page, block)
    for page in ("rules.md",)
    for block in re.findall(r"```python\n(.*?)```", RULES, re.DOTALL)
    if "import" in block and block not in OF_DRAFTS
]


@pytest.mark.parametrize(("page", "block"), BLOCKS, ids=[re.findall(r"class (\w+)", block)[0] for _, block in BLOCKS])
def test_a_class_loads(page: str, block: str, tmp_path: Path) -> None:
    assert len(block.splitlines()) < 30
    (tmp_path / "mine.py").write_text(block, "utf-8")
    role = "schedule" if "see_loss" in block else "policy"
    name = re.findall(r"class (\w+)", block)[0]
    assert load(f"mine.py:{name}", tmp_path, role).entries


@pytest.mark.long
def test_the_draft_runs(tmp_path: Path) -> None:
    (block,) = re.findall(r"```python\n(.*?)```", OF_DRAFTS, re.DOTALL)
    assert simulate(rule(tmp_path, block, "HalfPrecision"), tmp_path / "run").metrics["messages_merged"].sum() == 32


def test_the_tables_name_everything() -> None:
    reference = (Path(__file__).parents[2] / "docs/reference/python-api.md").read_text("utf-8")
    members = reference.partition("### `gossamer.rules.Rules`")[2].partition("###")[0]
    for name in (*FACTS, *ARRAYS):
        assert f"| `{name}` |" in members, name
    for name in VERBS:
        assert re.search(rf"\| (`|<code>){name}\(", members), name
    operators = {"subtract", "multiply", "divide", "matmul", "logical_and", "logical_not"}  # The page has examples.
    for name in {*FUNCTIONS, *NUMPY} - operators:
        assert re.search(rf"`{name.removesuffix('_like')}[(`]|`.{name}`", RULES), name
    for name in ENTRIES:
        assert f"| `{name}(self" in RULES, name


def test_the_message_of_the_page(tmp_path: Path) -> None:
    said = re.search(r"```text\n(.*?)\n```", RULES, re.DOTALL)
    assert said
    lines = [
        "from gossamer.rules import *",
        "class Mine(Rules):",
        "    def merge(self):",
        "        distances = [abs(self.message(m) - self.w).max() for m in range(self.messages)]",
        "        doubled = 2 * distances",
        "",
    ]
    (tmp_path / "mine.py").write_text("\n".join(lines), "utf-8")
    with pytest.raises(Exception, match=re.escape(said[1])):
        load("mine.py:Mine", tmp_path)
