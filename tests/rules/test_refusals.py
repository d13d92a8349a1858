"""Every mistake gets one clear message: refusals.txt has small bad classes, each with what is said of it."""

from __future__ import annotations

from pathlib import Path

import pytest

from gossamer.rules import RulesError, load

HEAD = """from gossamer.rules import *
import math

def outside(x):
    return x

class Bad(Rules):
    count, total, flag, few = option(u32, 3), kept(f32), kept(bool), scratch(u32, 4)
"""
CASES = [case.split("----\n") for case in Path(__file__).with_name("refusals.txt").read_text("utf-8").split("====\n")]


@pytest.mark.parametrize(("body", "said"), CASES, ids=[said.split(": ")[1][:40] for _, said in CASES])
def test_is_refused(body: str, said: str, tmp_path: Path) -> None:
    assert refused(HEAD + body, tmp_path) == said.rstrip("\n")


def refused(text: str, folder: Path, role: str = "policy") -> str:
    (folder / "bad.py").write_text(text, "utf-8")
    with pytest.raises(RulesError) as error:
        load("bad.py:Bad", folder, role)
    return str(error.value)


@pytest.mark.parametrize("name", ["u32", "f32", "sqrt"])
def test_a_forgotten_import_is_named(name: str, tmp_path: Path) -> None:
    text = f"from gossamer.rules import Rules\nclass Bad(Rules):\n    def share(self):\n        x = {name}(self.rate)\n"
    assert f"from gossamer.rules import {name}" in refused(text, tmp_path)
