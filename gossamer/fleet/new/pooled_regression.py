"""Train a fleet's regression network on the PC, which fits a precise curve far more closely than one burst does.

Boards start from that network if it validates clearly better, unless it then fails on the test rows.
"""

from __future__ import annotations

import warnings
from dataclasses import replace
from typing import TYPE_CHECKING, Final

import numpy as np

from gossamer.fleet.image.regression import answers_to, board_weights
from gossamer.fleet.image.weights_file import BYTES_PER_UNIT, Given
from gossamer.fleet.traces.targets import TARGET, read_rows
from gossamer.spec.fronts import F32

if TYPE_CHECKING:
    from sklearn.neural_network import MLPRegressor

_DECAYS: Final = (1.0, 0.03, 0.001)
_ITERATIONS: Final = 1000
_ROWS_MAX: Final = 3000
_STRETCHES: Final = 20  # Neighbours in a log are alike, so whole stretches are validated.
_FOLDS: Final = 5
_GAIN_MIN: Final = 1.25


def fails_beside(pooled: Given, given: Given, tests: F32) -> bool:
    """Tell whether pooled weights are clearly worse on the test rows, as when these lie beyond the taught ones."""
    return _error(pooled, tests) > _GAIN_MIN * _error(given, tests)


def _error(weights: Given, rows: F32) -> float:
    return float(np.linalg.norm(answers_to(weights, rows) - rows[:, TARGET]))


def pooled_weights(given: Given, taught: F32) -> Given | None:
    """Return better weights for the full rows that boards learned `given` from, if validation clearly finds some.

    The comparison favours the boards, whose weights have seen the validation rows.
    """
    from sklearn.exceptions import ConvergenceWarning  # These imports take a second.
    from sklearn.neural_network import MLPRegressor

    rows = taught[:: 1 + (len(taught) - 1) // _ROWS_MAX]
    is_held = np.arange(len(rows)) * _STRETCHES // len(rows) % _FOLDS == _FOLDS // 2
    mean, gain = given.scaling[:, TARGET].astype(np.float64)
    x, y = read_rows(rows, given.scaling).astype(np.float64), (rows[:, TARGET] - mean) * gain / BYTES_PER_UNIT

    def weights_of(network: MLPRegressor) -> Given:
        layers = [(matrix.T, bias) for matrix, bias in zip(network.coefs_, network.intercepts_, strict=True)]
        return replace(given, weights=board_weights(layers))

    def error(weights: Given) -> float:
        return _error(weights, rows[is_held])

    hidden = given.model["layers"][1:-1]
    options = {"solver": "lbfgs", "max_iter": _ITERATIONS, "tol": 0.0, "warm_start": True, "random_state": 0}
    with warnings.catch_warnings(action="ignore", category=ConvergenceWarning):
        networks = [MLPRegressor(hidden_layer_sizes=hidden, alpha=decay, **options) for decay in _DECAYS]
        best = min((one.fit(x[~is_held], y[~is_held]) for one in networks), key=lambda one: error(weights_of(one)))
        is_better = _GAIN_MIN * error(weights_of(best)) < error(given)
        return weights_of(best.fit(x, y)) if is_better else None
