"""A learner states its properties, so that a new one needs no change outside its own two files."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from gossamer.spec.constants import Learner
from gossamer.spec.learners import learner_class

ROOT = Path(__file__).parents[3]
MEMBER = rf"Learner\.({'|'.join(kind.name for kind in Learner)})\b"
NAME = rf'"({"|".join(kind.name.lower() for kind in Learner)})"'
COMPARISON = r"(\bis|\bis not|\bcase|\bin|[=!]=) [(\[{]?"


def lines_with(pattern: str, files: list[Path]) -> list[str]:
    assert files
    lines = [(file, line) for file in files for line in file.read_text("utf-8").splitlines()]
    return [f"{file.relative_to(ROOT)}: {line.strip()}" for file, line in lines if re.search(pattern, line)]


@pytest.mark.long
def test_no_module_asks_which_learner_a_fleet_has() -> None:
    files = list((ROOT / "gossamer").rglob("*.py"))
    assert not lines_with(rf"{COMPARISON}{MEMBER}|{MEMBER} (is|[=!]=)|(kind|learner).*[=!]= {NAME}", files)


@pytest.mark.long
def test_no_c_file_asks_which_learner_a_board_has() -> None:
    files = [file for file in (ROOT / "firmware").rglob("*") if file.suffix in (".c", ".h", ".cpp")]
    assert not lines_with(r"([=!]=|case) GS_LEARNER_|GS_LEARNER_\w+ [=!]=", files)


@pytest.mark.parametrize("kind", Learner)
def test_a_learner_has_the_same_properties_in_python_and_in_c(kind: Learner) -> None:
    name, learner = kind.name.lower(), learner_class(kind)
    source = (ROOT / f"firmware/fleet/learners/{name}/gs_learner_{name}.c").read_text("utf-8")
    members = set(re.findall(r"\.(\w+) =", source.partition(f"gs_learner_t gs_learner_{name} =")[2]))
    assert learner.trains == ("trains" in members)
    assert learner.learns_normal == ("normal" in members)
    assert set(learner.requests) == members & {"normal", "undo", "forget"}
