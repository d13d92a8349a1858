"""Decide by cross-validation whether whole numbers only name classes, as those of rooms do, or measure something."""

from __future__ import annotations

import warnings
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.files import places_of

_Floats = NDArray[np.float64]

_ROWS_PER_VALUE: Final = 5  # A frequent value, such as 0, must not decide alone.
_FOLDS: Final = 5
_TREES: Final = 30
_RECOGNIZED_MIN: Final = 0.4  # This share of the rows must get exactly their value from a classifier.
_ERROR_MAX: Final = 0.85  # An estimate is useful if it leaves at most this share of the mean's error.
_JUMP: Final = 10  # A gap of more than this ends a series of numbers, as between rooms 112 and 201.


def are_codes(x: NDArray[np.float32], values: _Floats) -> bool:
    """Tell whether rows [n, F] reveal their values [n] to a classifier, although the values' sizes mean nothing.

    Each value must occur at least twice. A regression can memorize codes too, so it is tested on values that it has
    never seen, which it can only estimate if they measure something.
    """
    groups = [rows[:: -(-len(rows) // _ROWS_PER_VALUE)] for rows in places_of(values)]
    kept = np.concatenate(groups)
    inputs, values = x[kept].astype(np.float64), values[kept]
    inputs = (inputs - inputs.mean(axis=0)) / np.where(np.ptp(inputs, axis=0) > 0, inputs.std(axis=0), 1)
    held, ranks = np.unique(values, return_inverse=True)

    from sklearn.ensemble import ExtraTreesClassifier, ExtraTreesRegressor  # These imports take a second.
    from sklearn.linear_model import Ridge

    # The rows are sorted by value, so these folds separate the rows of each value.
    with warnings.catch_warnings(action="ignore", category=UserWarning):  # It suspects a regression, as we do.
        answers = _predict(ExtraTreesClassifier(_TREES, random_state=0), inputs, ranks, np.arange(len(kept)) % _FOLDS)
    if np.mean(answers == ranks) < _RECOGNIZED_MIN:
        return False
    models = Ridge(), ExtraTreesRegressor(_TREES, random_state=0)
    error = min(np.abs(_predict(model, inputs, values, ranks % _FOLDS) - values).mean() for model in models)
    return bool(error > _ERROR_MAX * np.abs(_series_means(held)[ranks] - values).mean())


def _predict(model: Any, x: _Floats, y: NDArray[Any], folds: NDArray[np.intp]) -> _Floats:
    """Return the answer to each row from a model that was trained on the other folds."""
    answers = np.zeros(len(y))
    for rows in places_of(folds):
        answers[rows] = model.fit(np.delete(x, rows, axis=0), np.delete(y, rows)).predict(x[rows])
    return answers


def _series_means(held: _Floats) -> _Floats:
    """Return the estimate that a regression has to beat for each of some sorted values.

    That is their mean, unless most are consecutive. Then it is the mean of each series, because rows may reveal the
    floor of a room without saying anything about the rest of its number.
    """
    gaps = np.diff(held)
    if np.median(gaps) > 1:
        return np.full(len(held), held.mean())
    ends = np.flatnonzero(gaps > _JUMP) + 1
    return np.concatenate([np.full(len(series), series.mean()) for series in np.split(held, ends)])
