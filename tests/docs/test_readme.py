"""The front page's examples are parts of tutorials that other tests run, and `run --help` is grouped."""

import re
from pathlib import Path

import pytest

from gossamer.cli import main

ROOT = Path(__file__).parents[2]


def code_lines(text):
    return [line for block in re.findall(r"```\w+\n(.*?)```", text, re.DOTALL) for line in block.splitlines()]


@pytest.mark.parametrize(
    ("start", "stop", "tutorial"),
    [
        ("## An algorithm", "## Boards that", "test-an-algorithm.md"),
        ("## Boards that", "Fleets also run", "arduino.md"),
    ],
)
def test_an_example_has_lines_of_its_tutorial_in_their_order(start, stop, tutorial):
    shown = code_lines((ROOT / "README.md").read_text("utf-8").partition(start)[2].partition(stop)[0])
    tested = iter(code_lines((ROOT / "docs/start" / tutorial).read_text("utf-8")))
    assert len(shown) >= 8 and [line for line in shown if line not in tested] == []


def test_the_options_of_run_stand_under_their_purposes(capsys):
    assert main(["run", "--help"]) == 0
    order = ["Options:", "--engine", "Results:", "--junit", "Thresholds:", "--max-joules", "Boards (", "--no-flash"]
    assert re.search(".*".join(map(re.escape, order)), capsys.readouterr().out, re.DOTALL)
