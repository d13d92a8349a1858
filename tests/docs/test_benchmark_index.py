"""The index of benchmarks/ names every Python file of that folder, and no other."""

import re
from pathlib import Path

BENCHMARKS = Path(__file__).parents[2] / "benchmarks"
INDEX = (BENCHMARKS / "README.md").read_text("utf-8")


def names_in(text):
    return set(re.findall(r"`(\w+\.py)`", text))


def test_the_index_names_exactly_the_files_that_exist():
    assert names_in(INDEX) == {file.name for file in BENCHMARKS.glob("*.py")}


def test_every_program_has_a_row_and_no_helper_has_one():
    first_cells = re.findall(r"^\|(.*?)\|", INDEX, re.MULTILINE)
    programs = {file.name for file in BENCHMARKS.glob("*.py") if '"__main__"' in file.read_text("utf-8")}
    assert names_in(" ".join(first_cells)) == programs
