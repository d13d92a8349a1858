"""Test on persons or specimens that were not trained on, and find out whether their repetition flatters a score."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.models import partition
from gossamer.models.dataset import Mask, Split
from gossamer.models.files.meaning import roles
from gossamer.models.files.test_rows import comparable, places_of

_Places = NDArray[np.intp]
_Floats = NDArray[np.float64]

_FOLDS: Final = 5
SPECIMENS_MIN: Final = 8  # Fewer values of a column without a telling name are rather settings or sites.
_ROUGH_BELOW: Final = 20  # One of fewer tested specimens can be worth over five points.
_TREES: Final = 20
_PER_CLASS_MIN: Final = 3  # A class of fewer specimens may vanish with a fold.
_SEEN_MIN: Final = 0.1  # Below this share of test rows from trained specimens, the score can hardly gain.
_COMPARED_MAX: Final = 200  # The reference models see so many specimens, and `_ROWS_MAX` rows on each side.
_ROWS_MAX: Final = 1500
_NEAREST_MIN: Final = 0.25  # So much more often than by chance, the nearest row must be of the same specimen.
_PURE_SHARE: Final = 0.8  # Specimens tell the label if they explain so much of its variance.
_ERROR_RATIO: Final = 1.2
_ERROR_RISE: Final = 0.1  # In standard deviations of the target.
_ACCURACY_DROP: Final = 0.03
_STANDARD_ERRORS: Final = 2


@dataclass(frozen=True, eq=False)
class Specimens:
    """A way to tell which rows are of the same person or specimen.

    `ids` numbers the specimens from 0, and `values` has each row's class or first target. `noun` names them in the
    plural, and `kind` is that of `roles.kind_of_id` if the column's name calls them persons or specimens.
    """

    noun: str
    ids: NDArray[np.int64]
    values: NDArray[Any]
    has_classes: bool
    kind: str | None = None
    name = "by specimen"

    @property
    def count(self) -> int:
        """Return the number of specimens."""
        return int(self.ids.max()) + 1

    def hold_out(self, among: Mask, fraction: float, seed: int) -> Split:
        """Hold out all rows of a fraction of the specimens, spread over the classes or the target's range.

        No class loses its last specimen, so nothing may be held out.
        """
        specimens = self._sorted(partition.in_random_order(seed, np.flatnonzero(among)))
        classes = self.values.astype(np.intp) if self.has_classes else np.zeros(len(among), np.intp)
        left = np.bincount(classes[among])
        held = np.zeros_like(among)
        tested = np.zeros(len(left), np.bool_)

        def take(rows: _Places) -> None:
            rest = left - np.bincount(classes[rows], minlength=len(left))
            if rest[classes[rows]].all():
                held[rows] = True
                tested[classes[rows]] = True
                left[:] = rest

        # A model cannot know what lies beyond the target's range, so its ends are trained on.
        inner = specimens[1:-1] if not self.has_classes and len(specimens) > 2 else specimens
        count = min(len(inner), max(1, round(fraction * len(specimens))))
        lots = partition.in_random_order(seed, np.arange(len(inner)))
        for stratum in np.array_split(np.arange(len(inner)), count):
            take(inner[stratum[lots[stratum].argmin()]])
        for rows in inner:
            if not tested[classes[rows]].all():
                take(rows)
        taken = len(np.unique(self.ids[held]))
        which = f"all rows of {taken:,} of the {len(specimens):,} {self.noun}"
        if not taken:
            which = f"each of the {len(specimens)} {self.noun} is the only one of its class"
        return Split(
            held, among & ~held, which + (", so the score is rough" if 0 < taken < _ROUGH_BELOW else ""), taken
        )

    def _sorted(self, rows: _Places) -> list[_Places]:
        """Return these rows by specimen, in the order of their mean value. Ties keep the order of their first rows."""
        specimens = sorted(places_of(self.ids[rows]), key=lambda own: (float(self.values[rows[own]].mean()), own[0]))
        return [rows[own] for own in specimens]

    def flatter(self, x: NDArray[Any], is_test: Mask) -> bool:
        """Tell whether a model of features [n, d] does clearly better on these tests for knowing their specimens."""
        if is_test.all() or not is_test.any():
            return False
        is_trained = np.bincount(self.ids[~is_test], minlength=self.count) > 0
        seen_share = float(is_trained[self.ids[is_test]].mean())
        if seen_share < _SEEN_MIN:
            return False
        is_compared = np.isin(self.ids, _thinned(np.unique(self.ids[is_test & is_trained[self.ids]]), _COMPARED_MAX))
        trained, tests = (_thinned(np.flatnonzero(is_compared & own), _ROWS_MAX) for own in (~is_test, is_test))
        folds = self._folds(trained)
        tests = tests[folds[tests] >= 0]
        if len(np.unique(self.ids[tests])) < _PER_CLASS_MIN:
            # Nothing can show that a model learns more than who is who. An ID per class only numbers the classes.
            is_person = self.kind == roles.OWNER or (self.kind is not None and self.count > len(np.unique(self.values)))
            return is_person and self.has_classes and self.tell_label()
        inputs = np.split(comparable(x[np.concatenate([trained, tests])]), [len(trained)])
        nearest = trained[squared_distances(inputs[1], inputs[0]).argmin(axis=1)]
        if not self.kind and np.mean(self.ids[nearest] == self.ids[tests]) < _NEAREST_MIN + 1 / self.count:
            return False  # This spares most tables the models.
        known, new = self._losses(inputs, trained, tests, folds)
        rises = new - known
        if not self.kind and self.count >= SPECIMENS_MIN:  # A few odd values must not make specimens of any column.
            rises = np.array([rises[rows].mean() for rows in places_of(self.ids[tests])])
        if rises.mean() <= _STANDARD_ERRORS * rises.std(ddof=1) / np.sqrt(len(rises)):
            return False
        fresh = new.mean()
        shown = fresh + seen_share * (known.mean() - fresh)
        if self.has_classes:
            return bool(fresh - shown > _ACCURACY_DROP)
        return bool(np.sqrt(fresh) > max(_ERROR_RATIO * np.sqrt(shown), np.sqrt(shown) + _ERROR_RISE))

    def tell_label(self) -> bool:
        """Tell whether the rows of a specimen have nearly the same class or target."""
        values = self.values.astype(np.float64)
        sizes = np.bincount(self.ids)
        within = values - (np.bincount(self.ids, values) / sizes)[self.ids]
        # A specimen with a single row agrees with itself, so it must not count.
        return bool(np.square(within).sum() <= (1 - _PURE_SHARE) * values.var() * (len(values) - len(sizes)))

    def _folds(self, trained: _Places) -> NDArray[np.int64]:
        """Return the fold of each row's specimen, or -1 if every model needs it.

        Those are the few specimens of a rare class, and the ends of a target's range.
        """
        specimens = self._sorted(trained)
        if self.has_classes:
            per_class = np.bincount(np.concatenate([np.unique(self.values[rows]) for rows in specimens]))
            specimens = [rows for rows in specimens if per_class[self.values[rows]].min() >= _PER_CLASS_MIN]
        else:
            specimens = specimens[1:-1]
        folds: NDArray[np.int64] = np.full(self.count, -1)
        folds[[self.ids[rows[0]] for rows in specimens]] = np.arange(len(specimens)) % _FOLDS
        return folds[self.ids]

    def _losses(
        self, inputs: list[_Floats], trained: _Places, tests: _Places, folds: NDArray[np.int64]
    ) -> tuple[_Floats, _Floats]:
        """Return the loss of each test row when its specimen is trained on, and when it is not.

        `inputs` are the features of the rows `trained` and `tests`.
        Every model lacks one fold, so both come from as many rows. Each is that of a forest or of a linear model,
        whichever is better. A loss is a miss, or a squared error in variances of the target.
        """
        from sklearn.ensemble import ExtraTreesClassifier, ExtraTreesRegressor  # These imports take a second.
        from sklearn.linear_model import Ridge, RidgeClassifier

        values = self.values
        if not self.has_classes:
            values = (values - values.mean()) / (values.std() or 1)

        def losses(model: Any, is_used: Mask) -> _Floats:
            answers = model.fit(inputs[0][is_used], values[trained[is_used]]).predict(inputs[1])
            found = answers != values[tests] if self.has_classes else np.square(answers - values[tests])
            return np.asarray(found, np.float64)

        forest, line = (ExtraTreesClassifier, RidgeClassifier) if self.has_classes else (ExtraTreesRegressor, Ridge)
        models = forest(_TREES, max_features=min(inputs[0].shape[1], _TREES), random_state=0), line()
        count = int(folds.max()) + 1
        found = np.array([[losses(one, folds[trained] != fold) for fold in range(count)] for one in models])
        of_own_fold = found[:, folds[tests], np.arange(len(tests))]
        known, new = (min(both, key=np.mean) for both in ((found.sum(axis=1) - of_own_fold) / (count - 1), of_own_fold))
        return known, new  # ty: ignore[invalid-explicit-return]


def is_missing(values: NDArray[Any]) -> Mask:
    """Mark the empty cells of a column of `Raw.aside`."""
    return np.asarray(np.isnan(values) if values.dtype.kind == "f" else values == 0)


def numbered(values: NDArray[Any]) -> NDArray[np.int64]:
    """Number the values of a column of `Raw.aside` as they first occur. Each missing one gets a number of its own."""
    _, first, places = np.unique(values, return_index=True, return_inverse=True)
    return np.unique(np.where(is_missing(values), np.arange(len(values)), first[places]), return_inverse=True)[1]


def squared_distances(x: _Floats, others: _Floats) -> _Floats:
    """Return them for each pair of rows, [len(x), len(others)]."""
    squares: _Floats = np.square(x).sum(axis=1)
    other_squares: _Floats = np.square(others).sum(axis=1)
    products: _Floats = 2 * x @ others.T
    return squares[:, None] + other_squares - products


def _thinned(values: NDArray[Any], most: int) -> NDArray[Any]:
    return np.asarray(values[partition.evenly_spaced(len(values), most)])
