"""Decide whether labels that are numbers name classes, as those of rooms do, or measure a quantity."""

from __future__ import annotations

import warnings
from collections.abc import Sequence
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models.error_codes import error_codes
from gossamer.models.files.findings import Findings, LabelKind, UnreadableError
from gossamer.models.files.labels import CLASSES_MAX, SINGLES_MAX, label_numbers
from gossamer.models.files.test_rows import comparable, places_of
from gossamer.models.scaling import FLOAT32_MAX

_Floats = NDArray[np.float64]

_WORDS_MAX: Final = 0.1  # Labels count as numbers in spite of this share of words, such as `error`.
_ALWAYS_CLASSES: Final = 8  # So few values are too few to validate a regression on unseen ones.
_USUALLY_CLASSES: Final = 16
_NUMBERED_SHARE: Final = 0.95  # A table may lack a few of the classes that are numbered from 0 or 1.
_SLIPS_MAX: Final = 2  # Among few classes, so many may occur only once by mistake.
_ROWS_PER_VALUE: Final = 5  # A frequent value, such as 0, must not decide alone.
_FOLDS: Final = 5
_TREES: Final = 30
_SPLIT_FEATURES_MAX: Final = 32  # This bounds the time for wide tables.
_CHANCE_DEVIATIONS: Final = 4  # A classifier is of use if it beats chance by so many standard deviations.
_ERROR_MAX: Final = 0.85  # An estimate is useful if it leaves at most this share of the mean's error.
_JUMP: Final = 10  # A gap of more than this ends a series of numbers, as between rooms 112 and 201.
_REGULAR_SHARE: Final = 0.8  # Codes are given out in equal steps, unlike the values of a few persons.


def check_kind(labels: Sequence[Any], x: NDArray[Any], column: str, findings: Findings) -> None:
    """Set `findings.label_kind` for rows [n, F] whose owner has not said that their labels [n] are classes.

    Raises UnreadableError if whole numbers could be read as classes, but that would be wrong or a guess.
    """
    values = label_numbers(labels)
    is_number = ~np.isnan(values)
    if not is_number.any():
        return
    held, counts = np.unique(values[is_number], return_counts=True)
    if (held != np.floor(held)).any() or len(held) > CLASSES_MAX or np.count_nonzero(counts == 1) > SINGLES_MAX:
        findings.label_kind = LabelKind.QUANTITY  # `read_labels` says why these are no classes.
        return
    if is_number.mean() < 1 - _WORDS_MAX:
        return
    values = np.where(np.isin(values, error_codes(values[is_number])), np.nan, values)  # They would spoil a regression.
    held, counts = np.unique(values[~np.isnan(values)], return_counts=True)
    findings.label_kind = _kind_of_whole_numbers(x, values, held, counts)
    if findings.label_kind is not LabelKind.CLASSES:
        verdict = "could be classes or" if findings.label_kind is LabelKind.DOUBTFUL else "behave like"
        numbers = f"{len(held)} different whole numbers from {held[0]:.0f} to {held[-1]:.0f}"
        findings.say(f"label {column!r} has {numbers}, which {verdict} a quantity", findings.remedies.for_label_kind)
        raise UnreadableError


def _kind_of_whole_numbers(x: NDArray[Any], values: _Floats, held: _Floats, counts: NDArray[np.intp]) -> LabelKind:
    """Judge `values` [n], which are NaN for words. `held` are the different ones, which occur `counts` times."""
    is_numbering = held[0] in (0, 1) and len(held) >= _NUMBERED_SHARE * (held[-1] - held[0] + 1)
    are_few = len(held) <= _USUALLY_CLASSES
    if len(held) <= _ALWAYS_CLASSES or (are_few and is_numbering):
        return LabelKind.CLASSES
    validation = _Validation(x, values)
    if are_few:
        is_doubtful = np.count_nonzero(counts == 1) > _SLIPS_MAX or validation.estimates_unseen_values()
        return LabelKind.DOUBTFUL if is_doubtful else LabelKind.CLASSES
    if validation.estimates_unseen_values():
        # Similar classes often have neighbouring numbers.
        return LabelKind.DOUBTFUL if is_numbering and validation.beats_chance() else LabelKind.QUANTITY
    steps = np.unique(np.diff(held), return_counts=True)[1]
    if steps.max() >= _REGULAR_SHARE * steps.sum() and validation.beats_chance():
        return LabelKind.CLASSES
    return LabelKind.DOUBTFUL


class _Validation:
    """Cross-validate a classifier and a regression on a few rows of each value."""

    def __init__(self, x: NDArray[Any], values: _Floats) -> None:
        numbered = np.flatnonzero(~np.isnan(values))
        groups = [rows[:: -(-len(rows) // _ROWS_PER_VALUE)] for rows in places_of(values[numbered])]
        kept = numbered[np.concatenate(groups)]
        # Greater features are refused later.
        self._x = comparable(np.nan_to_num(x[kept].astype(np.float64)).clip(-FLOAT32_MAX, FLOAT32_MAX))
        self._values = values[kept]
        self._held, self._ranks = np.unique(self._values, return_inverse=True)

    def estimates_unseen_values(self) -> bool:
        """Tell whether a regression estimates values that it was not trained on. It could only memorize codes."""
        from sklearn.ensemble import ExtraTreesRegressor  # These imports take a second.
        from sklearn.linear_model import Ridge

        trees = ExtraTreesRegressor(_TREES, max_features=min(self._x.shape[1], _SPLIT_FEATURES_MAX), random_state=0)
        estimates = (self._predict(model, self._values, self._ranks % _FOLDS) for model in (Ridge(), trees))
        most = _ERROR_MAX * np.abs(_series_means(self._held)[self._ranks] - self._values).mean()
        return any(np.abs(estimate - self._values).mean() <= most for estimate in estimates)

    def beats_chance(self) -> bool:
        """Tell whether a classifier gives rows exactly their value clearly more often than chance does."""
        from sklearn.ensemble import ExtraTreesClassifier

        folds = np.arange(len(self._ranks)) % _FOLDS  # The rows are sorted by value, so this separates those of each.
        with warnings.catch_warnings(action="ignore", category=UserWarning):  # It suspects a regression, as we do.
            answers = self._predict(ExtraTreesClassifier(_TREES, random_state=0), self._ranks, folds)
        chance = 1 / len(self._held)
        return bool(np.mean(answers == self._ranks) > chance + _CHANCE_DEVIATIONS * np.sqrt(chance / len(self._ranks)))

    def _predict(self, model: Any, y: NDArray[Any], folds: NDArray[np.intp]) -> _Floats:
        """Return the answer to each row from a model that was trained on the other folds."""
        answers = np.zeros(len(y))
        for rows in places_of(folds):
            answers[rows] = model.fit(np.delete(self._x, rows, axis=0), np.delete(y, rows)).predict(self._x[rows])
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
