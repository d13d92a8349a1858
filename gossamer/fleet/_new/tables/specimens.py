"""Test on specimens that were not taught, and warn if repeated measurements of the same ones flatter a score."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer._system import quoted
from gossamer._util.text import counted
from gossamer.errors import RunError
from gossamer.fleet._new.tables.samples import Samples
from gossamer.models.files import places_of

_Places = NDArray[np.intp]
_Floats = NDArray[np.float64]

SPECIMENS_MIN: Final = 8  # Fewer do not show how a model does on a new one.
SUSPECTS_MAX: Final = 3  # So many columns of each kind are tried.
_FOLDS: Final = 5
_TREES: Final = 20
_PER_CLASS_MIN: Final = 3  # A class of fewer specimens may vanish with a fold.
_SEEN_MIN: Final = 0.5  # This share of the test rows must be of taught specimens.
_ROWS_MAX: Final = 1500
_ERROR_RATIO: Final = 1.2
_ERROR_RISE: Final = 0.1  # of the target's standard deviation
_ACCURACY_DROP: Final = 0.05
_STANDARD_ERRORS: Final = 2


def hold_out_specimens(samples: Samples) -> tuple[NDArray[np.bool_], str]:
    """Mark all rows of a fifth of the specimens, spread over the classes or targets, and describe them.

    Raises RunError.
    """
    specimens = places_of(samples.specimens[samples.specimen_column])
    values = samples.y if samples.targets is None else samples.targets
    specimens.sort(key=lambda rows: float(np.median(values[rows])))
    is_test, count = np.zeros(len(values), np.bool_), 0
    taught = np.bincount(samples.y)
    for rows in specimens[min(_FOLDS, len(specimens)) // 2 :: _FOLDS]:
        rest = taught - np.bincount(samples.y[rows], minlength=len(taught))
        if rest[samples.y[rows]].all():  # No class may lose its last specimen.
            is_test[rows], taught, count = True, rest, count + 1
    if not count:
        what = f"column {samples.specimen_column!r} has {counted(len(specimens), 'specimen')}, too few to test on one"
        raise RunError(what, "--specimen", f"measure several{'' if samples.target else ' of each class'}")
    return is_test, f"those of {count:,} of the {len(specimens):,} specimens in {samples.specimen_column}"


def specimen_warnings(samples: Samples, taught: _Places, tests: _Places) -> Iterator[str]:
    """Warn if test rows are of taught specimens, and that makes the score look better."""
    if column := samples.specimen_column:
        ids = samples.specimens[column]
        if shared := len(np.intersect1d(ids[taught], ids[tests])):
            yield (
                f"warning: the test files share {counted(shared, 'specimen')} of {column} with the others, so the "
                "score may look better than it is; leave them out, and whole specimens are tested instead"
            )
            return
    taught, tests = (rows[:: -(-len(rows) // _ROWS_MAX)] for rows in (taught, tests))
    for name, ids, rest in _suspects(samples):
        if scores := _flattered(rest, ids, taught, tests):
            fix = (
                f"add --specimen {quoted(name)}"
                if name
                else "number the specimens in a column, and add --specimen COLUMN"
            )
            yield (
                f"warning: the score is probably too good, because rows with the same {name or samples.target} are "
                f"both taught and tested: {scores}. If they are repeated measurements of one specimen, {fix}"
            )
            return


def _suspects(samples: Samples) -> Iterator[tuple[str, NDArray[np.int64], Samples]]:
    """Yield ways to tell specimens apart: the column, each row's specimen, and the samples without that column.

    These are unused columns, features of whole numbers that each have one label, and the target, without a name.
    """
    for name, ids in samples.specimens.items():
        if name != samples.specimen_column:
            yield name, ids, samples
    labels = np.unique(samples.y if samples.targets is None else samples.targets, return_inverse=True)[1]
    numberings = (
        (place, np.unique(values, return_inverse=True)[1])
        for place, values in enumerate(samples.x.T)
        if len(samples.features) > 1 and (values == np.floor(values)).all()
    )
    pure = ((place, ids) for place, ids in numberings if len(np.unique(ids * len(labels) + labels)) == ids.max() + 1)
    for place, ids in islice(pure, SUSPECTS_MAX):
        yield samples.features[place], ids, replace(samples, x=np.delete(samples.x, place, axis=1))
    if samples.target:
        yield "", labels, samples


def _flattered(samples: Samples, ids: NDArray[np.int64], taught: _Places, tests: _Places) -> str | None:
    """Compare the scores of the same test rows with and without their specimens taught. Describe a clear loss."""
    seen = tests[np.isin(ids[tests], ids[taught])]
    if len(seen) < _SEEN_MIN * len(tests):
        return None
    folds = _folds(samples, ids, taught)
    seen = seen[folds[seen] >= 0]
    if len(np.unique(ids[seen])) < SPECIMENS_MIN:
        return None
    losses = _losses(samples, [taught[folds[taught] != fold] for fold in range(_FOLDS)], seen)
    # Every model lacks one fold, so both figures come from as many rows. Each is that of the better kind of model.
    of_own_fold = losses[:, folds[seen], np.arange(len(seen))]
    known, new = (min(both, key=np.mean) for both in ((losses.sum(axis=1) - of_own_fold) / (_FOLDS - 1), of_own_fold))
    rises = np.array([np.mean(new[rows] - known[rows]) for rows in places_of(ids[seen])])
    if rises.mean() <= _STANDARD_ERRORS * rises.std(ddof=1) / np.sqrt(len(rises)):
        return None
    if samples.targets is None:
        text = f"a reference model gets {1 - known.mean():.1%} right, but {1 - new.mean():.1%} without such rows"
        return text if new.mean() - known.mean() > _ACCURACY_DROP else None
    before, after = np.sqrt(known.mean()), np.sqrt(new.mean())
    is_clear = after > max(_ERROR_RATIO * before, before + _ERROR_RISE * samples.targets[taught].std())
    return f"a reference model has an RMSE of {before:.3g}, but {after:.3g} without such rows" if is_clear else None


def _folds(samples: Samples, ids: NDArray[np.int64], taught: _Places) -> NDArray[np.int64]:
    """Return the fold of each row's specimen, or -1 if it is always taught.

    Those are the specimens that no model could do without: the few of a rare class, and the ends of a target's range.
    """
    values = samples.y if samples.targets is None else samples.targets
    specimens = sorted((taught[own] for own in places_of(ids[taught])), key=lambda rows: float(values[rows].mean()))
    if samples.targets is None:
        per_class = np.bincount(np.concatenate([np.unique(samples.y[rows]) for rows in specimens]))
        specimens = [rows for rows in specimens if per_class[samples.y[rows]].min() >= _PER_CLASS_MIN]
    else:
        specimens = specimens[1:-1]
    folds: NDArray[np.int64] = np.full(ids.max() + 1, -1)
    chosen = [ids[rows[0]] for rows in specimens]
    folds[chosen] = np.arange(len(specimens)) % _FOLDS
    return folds[ids]


def _losses(samples: Samples, trainings: list[_Places], tests: _Places) -> _Floats:
    """Return the misses or squared errors [2, trainings, tests] of a forest and of a linear model."""
    from sklearn.ensemble import ExtraTreesClassifier, ExtraTreesRegressor  # These imports take a second.
    from sklearn.linear_model import Ridge, RidgeClassifier
    from sklearn.pipeline import make_pipeline
    from sklearn.preprocessing import StandardScaler

    def losses(model: Any, rows: _Places) -> _Floats:
        model = make_pipeline(StandardScaler(), model)
        x, tested = samples.x[rows].astype(np.float64), samples.x[tests].astype(np.float64)
        if samples.targets is None:
            return np.asarray(model.fit(x, samples.y[rows]).predict(tested) != samples.y[tests], np.float64)
        targets = samples.targets.astype(np.float64)
        mean, spread = targets.mean(), targets.std()  # Trees do not split tiny values.
        answers = mean + spread * model.fit(x, (targets[rows] - mean) / spread).predict(tested)
        return np.asarray(np.square(answers - targets[tests]))

    forest, line = (ExtraTreesRegressor, Ridge) if samples.target else (ExtraTreesClassifier, RidgeClassifier)
    models = forest(_TREES, max_features=min(samples.x.shape[1], _TREES), random_state=0), line()
    return np.array([[losses(model, rows) for rows in trainings] for model in models])
