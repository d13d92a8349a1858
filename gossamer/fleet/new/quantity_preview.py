"""Choose the scaling and the layers of a new project that answers with a number, and try it on the firmware."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import RunError
from gossamer.fleet.config.fleet import Fleet
from gossamer.fleet.config.quantity import PRECISE_FEATURES_MAX, RANGE_NAMES
from gossamer.fleet.image.learned_rows import row_checksum
from gossamer.fleet.image.regression import with_rows
from gossamer.fleet.image.trained_on import by_class, choose_samples, samples_that_fit
from gossamer.fleet.image.weights_file import Given
from gossamer.fleet.new.table_preview import reach_of, try_alone, try_project
from gossamer.fleet.scoring.error_table import all_estimates
from gossamer.fleet.scoring.errors import F64, Estimates, reference_errors
from gossamer.fleet.scoring.score import Score
from gossamer.fleet.traces.targets import (
    TARGET,
    covering,
    range_names,
    ranges_of,
    read_rows,
    stored_inputs,
    stored_rows,
)
from gossamer.models.error_codes import codes_by_column
from gossamer.spec.fronts import F32

_FOLDS: Final = 5
_UNITS: Final = 64
_DECAYS: Final = (0.03, 3.0)
_PRECISE: Final = 0.05  # of the target's spread
_ROUNDING_SHARE: Final = 0.1  # of the error. A shift at a set point does not average out.
_LINEAR_LOSS_MAX: Final = 1.1
_NARROW_GAIN: Final = 0.98  # Clipping must lower the error by more than this, since it can spoil single answers.


def wider_scaling(scaling: F32, taught: F32) -> F32 | None:
    """Return a scaling that clips only the error codes of these full rows, unless it is needless or validates worse."""
    readings = taught.copy()
    for at, codes in codes_by_column(taught[:, :TARGET]).items():
        readings[np.isin(taught[:, at], codes), at] = scaling[0, at]
    wide = covering(scaling, readings)
    if np.array_equal(wide, scaling) or len(taught) < 2 * _FOLDS:
        return None
    return None if _validate(scaling, taught) < _NARROW_GAIN * _validate(wide, taught) else wide


def is_linear(scaling: F32, taught: F32) -> bool:
    """Tell whether a line gives the target so precisely that a hidden layer would only add its own error."""
    if len(taught) < 2 * _FOLDS or (error := _validate(scaling, taught, 0)) > _PRECISE * taught[:, TARGET].std():
        return False
    return error < _LINEAR_LOSS_MAX * _validate(scaling, taught)


def feature_bytes(scaling: F32, taught: F32) -> int:
    """Return 2 if rounding the features to one byte shifts the answers by much, beside the error that a model makes."""
    if len(taught) < 2 * _FOLDS or taught.shape[1] + TARGET > PRECISE_FEATURES_MAX:
        return 1
    exact = _units(read_rows(taught, scaling))
    rounded = _units(stored_inputs(stored_rows(taught, scaling), scaling))
    shift = (rounded - exact) @ _solve(exact, _centred_targets(taught), _DECAYS[0])
    mixed = np.random.RandomState(0).permutation(taught)
    tests, others = np.split(mixed, [len(mixed) // _FOLDS])
    error = min(reference_errors(others, tests).values()), _validate(scaling, mixed)
    return 2 if np.sqrt(np.mean(shift**2)) > _ROUNDING_SHARE * min(error) else 1


def _units(inputs: F32, hidden_units: int = _UNITS) -> F64:
    """Return the inputs of the last layer of a quick stand-in for the boards' network, whose hidden layer is random."""
    random = np.random.RandomState(0)
    weights = random.randn(inputs.shape[1], hidden_units) / np.sqrt(inputs.shape[1])
    return np.column_stack([inputs, (inputs @ weights + random.randn(hidden_units)).clip(0), np.ones(len(inputs))])


def _centred_targets(rows: F32) -> F64:
    return np.asarray(rows[:, TARGET] - rows[:, TARGET].mean(dtype=np.float64), np.float64)


def _solve(units: F64, targets: F64, decay: float) -> F64:
    return np.asarray(np.linalg.solve(units.T @ units + decay * np.eye(units.shape[1]), units.T @ targets), np.float64)


def _validate(scaling: F32, rows: F32, hidden_units: int = _UNITS) -> float:
    """Return the cross-validated error of that stand-in. A fold is a stretch of rows, as those of a log are alike."""
    units, targets = _units(stored_inputs(stored_rows(rows, scaling), scaling), hidden_units), _centred_targets(rows)
    squares = np.zeros(len(_DECAYS))
    for fold in np.array_split(np.arange(len(rows)), _FOLDS):
        x, y = np.delete(units, fold, axis=0), np.delete(targets, fold)
        for at, decay in enumerate(_DECAYS):
            squares[at] += np.sum((units[fold] @ _solve(x, y, decay) - targets[fold]) ** 2)
    return float(np.sqrt(squares.min() / len(rows)))


def quantity_reach(scaling: F32, rows: F32) -> float:
    """Return a `fleet.unknown_beyond` that covers full rows with all sizes of the target."""
    return reach_of(scaling[:, :TARGET], rows[:, :TARGET], ranges_of(stored_rows(rows, scaling)))


def errors_alone(fleet_file: Path) -> Estimates:
    """Return the answers of teachers that do not hear each other. Raises GossamerError."""
    return _answers(fleet_file, try_alone(fleet_file))


def errors_together(fleet_file: Path) -> tuple[Estimates, F32 | None]:
    """Return the untaught board's answers in `fleet try`, and the last result that it took. Raises GossamerError."""
    scores, adopted = try_project(fleet_file)
    return _answers(fleet_file, scores[-1:]), adopted


def _answers(fleet_file: Path, scores: list[Score]) -> Estimates:
    if (estimates := all_estimates(scores)) is None:
        raise RunError("its boards answered no row", str(fleet_file), "`gossamer fleet try` shows why")
    return estimates


def starting_weights(fleet: Fleet, scaling: F32, weights: F32, taught: F32) -> Given:
    """Describe weights that were learned from full rows, and add what boards need to rehearse those."""
    given = with_rows(Given.of_fleet(fleet, scaling, weights), taught, is_complete=True)
    return replace(given, rows=frozenset(row_checksum(row, RANGE_NAMES[0]) for row in taught), is_from_tables=True)


def rehearsed_rows(scaling: F32, taught: F32) -> dict[str, NDArray[np.uint8]]:
    """Return as many of the full rows as an image holds, as boards store them."""
    stored = stored_rows(taught, scaling)
    return choose_samples(by_class(stored, range_names(stored)), samples_that_fit(stored.shape[1]))
