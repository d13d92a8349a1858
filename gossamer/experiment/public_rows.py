"""Tell whether the user has named the rows that a private run may publish.

A run's folder and its exports hold the held-out rows without noise, and the scaling is fitted to them.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from gossamer.errors import ExperimentError, Problem
from gossamer.experiment.data import DataSection
from gossamer.experiment.setup import Setup

PUBLIC_ROWS: Final = "has_public_rows"  # The key under `privacy` in run.json.
PRIVATE_OPTIONS: Final = ("dp_epsilon", "dp_noise")  # Either one in [train] makes the training private.
ARRAYS_PREFIX: Final = "gossamer-private-arrays-"  # It names the temporary folder of arrays from Python.
_DEFAULT_FRACTION: Final = DataSection.model_fields["test_fraction"].default


def public_rows_problem(experiment: Setup, *, has_own_test: bool = False, is_record: bool = False) -> Problem | None:
    """Return why a private run would publish rows that nobody has declared public, if it would.

    `has_own_test` says that the files themselves mark the test rows. `is_record` says that Gossamer wrote the
    experiment with all defaults, so that a default `test_fraction` is no choice of the user.
    """
    data = experiment.data
    if not experiment.train.is_private or data.file is None:
        return None
    if data.score_on == "validation":
        what = "would hold out private rows for validation, which a private run publishes without noise"
        fix = "remove it, or the grid of the study's case that sets it, and choose settings on public data"
        return Problem("", "data.score_on", what, fix)
    is_written = "test_fraction" in data.model_fields_set and not (is_record and has_default_fraction(experiment))
    if is_written or has_own_test or data.test_file is not None or data.split is not None:
        return None
    what = "is not chosen, and a private run publishes its held-out rows without noise, in its folder and its exports"
    fix = (
        "name public rows with data.test_file or data.split (in Python, also data.test), "
        f"or set data.test_fraction = {data.test_fraction:g} if any such part of the rows may be public"
    )
    return Problem("", "data.test_fraction", what, fix)


def check_arrays_exist(data: Any, file: Path) -> None:
    """Raise ExperimentError if the table [data] of a record names the deleted arrays of a private run."""
    match data:
        case {"file": [str(name)] | str(name)} if ARRAYS_PREFIX in name and not (file.parent / name).exists():
            what = "was given in Python, and a private run does not store its samples"
            raise ExperimentError([Problem(str(file), "data", what, "repeat the run from your program")])


def has_default_fraction(experiment: Setup) -> bool:
    """Tell whether `data.test_fraction` has the value that Gossamer fills in."""
    return bool(experiment.data.test_fraction == _DEFAULT_FRACTION)


def records_public_rows(info: Mapping[str, Any]) -> bool:
    """Tell whether a `run.json` is that of a private run whose held-out rows were declared public."""
    return isinstance(privacy := info.get("privacy"), dict) and bool(privacy.get(PUBLIC_ROWS))
