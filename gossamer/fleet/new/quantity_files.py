"""Fit the files of a new project to a fleet that answers with a number."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

from gossamer.experiment import as_toml
from gossamer.fleet.image.row_tables import range_of
from gossamer.fleet.new.tables.writing import replace_in
from gossamer.runs.workflow import write_ci
from gossamer.spec.fronts import F32

_MARGIN: Final = 1.2  # The project's checks fail at so many times the simulated error.
_TEST: Final = '''\
"""Run with `pytest`. Gossamer's docs/start/ci.md has more about testing fleets."""

from pathlib import Path

import gossamer

FLEET = Path(__file__).parents[1] / "fleet.toml"
MAX_RMSE = {limit}  # {remark}


def test_an_untaught_board_estimates_the_test_rows(tmp_path):
    untaught = gossamer.try_fleet(FLEET, out=tmp_path / "run").scores[-1]
    assert untaught.told == 0 and untaught.windows > 0
    assert untaught.rmse <= MAX_RMSE
'''
_IN_README: Final = {
    "each row that ends in a class": "each row that ends in its true value",
    "an outline of each class, with its mean and spread": "outlines of the rows, with their mean and spread",
    "an outline of each class": "outlines of the rows",
}


def write_error_checks(fleet_file: Path, error: float, source: str) -> None:
    """Let a project's test and workflow fail well above the error of some `source`. Raises OSError."""
    project, limit = fleet_file.parent, f"{_MARGIN * error:.3g}"
    text = _TEST.format(limit=float(limit), remark=f"Initially {_MARGIN - 1:.0%} above the error of {source}.")
    (project / "tests/test_untaught.py").write_text(text.replace("%", " %"), "utf-8", newline="\n")
    write_ci(project, fleet_file.name, f"--target {float(limit)}", has_chip_job=False)


def reword_readme(project: Path) -> None:
    """Take the classes out of a project's README. Raises OSError."""
    for old, new in _IN_README.items():
        replace_in(project / "README.md", re.escape(old), new)


def write_linear_layer(fleet_file: Path, features: int) -> None:
    """Give boards a linear model. Raises OSError."""
    line = f"layers = [{features}, 1] # a linear model, which suits the tables; [{features}, 32, 1] also learns curves"
    replace_in(fleet_file, r"^(# The network has|layers = ).*", line)


def write_feature_bytes(fleet_file: Path) -> None:
    """Let boards store each feature in two bytes. Raises OSError."""
    replace_in(fleet_file, r"^(?=scaling = )", "feature_bytes = 2 # one byte would round the features too coarsely\n")


def write_ranges(fleet_file: Path, scaling: F32) -> None:
    """State the scaling of the features, [2, F], in place of the measured one. Raises OSError."""
    pairs = "".join(f"  {as_toml(list(range_of(mean, gain)))},\n" for mean, gain in scaling.T.tolist())
    line = f"ranges = [ # wider than the measured scaling, so that no taught row is clipped\n{pairs}]\n"
    replace_in(fleet_file, r"^(?=scaling = )", line)
    replace_in(fleet_file, r"(?<=^scaling = \"data\" # ).*", "the tables, on which the target's scale is measured")
