"""Read a forest from a file that scikit-learn's users, XGBoost or LightGBM saved, or from the estimator itself."""

from __future__ import annotations

import warnings
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any, Final

from gossamer.codegen.forests.files import is_pickle, library_of, without_mark
from gossamer.codegen.forests.from_lightgbm import read_lightgbm
from gossamer.codegen.forests.from_sklearn import read_estimator
from gossamer.codegen.forests.from_xgboost import check_missing, read_xgboost
from gossamer.codegen.forests.scaling import SCALERS, can_unscale, transformed, unscaled
from gossamer.codegen.forests.trees import Forest, ForestError, Link, check_tree, renumbered
from gossamer.codegen.formats.model_file import plain_bytes
from gossamer.util.installing import pip_install

_FEATURES_MOST: Final = 1 << 22


@dataclass(frozen=True, eq=False)
class Source:
    """Hold where a forest comes from: a fitted estimator, or the file of another library."""

    file: str  # its name, for messages
    estimator: Any = None
    path: Path | None = None


def open_source(model: Any) -> Source:
    """Take a fitted estimator or the path of a file. A pickle runs what its maker put into it. Raises ForestError."""
    if not isinstance(model, str | Path):
        return Source(type(model).__name__, model)
    path = Path(model)
    if is_pickle(path):
        return Source(str(path), _unpickled(path))
    return Source(str(path), path=path)


def read_forest(source: Source) -> Forest:
    """Return the forest of a source. Raises ForestError."""
    where = source.file
    if source.path is None:
        return _checked(_of_estimator(source.estimator, where), where)
    package, data = read_file(source.path)
    if package == "xgboost":
        return _checked(read_xgboost(data, where), where)
    return _checked(read_lightgbm(data.decode(errors="replace"), where), where)


def read_file(path: Path) -> tuple[str, bytes]:
    """Return the package that saved a file, and its bytes. Raises ModelError, ForestError."""
    data = without_mark(plain_bytes(path, "a model of scikit-learn, XGBoost or LightGBM"))
    return library_of(data, str(path)), data


def unwrapped(estimator: Any) -> tuple[list[Any], Any]:
    """Return the steps before the trees and the estimator that has them, out of pipelines and searches for the best."""
    estimator = getattr(estimator, "best_estimator_", estimator)
    if type(estimator).__name__ != "Pipeline":
        return [], estimator
    *steps, last = (step for _, step in estimator.steps)
    inner, last = unwrapped(last)
    return [step for step in steps if step not in (None, "passthrough")] + inner, last


def _of_estimator(estimator: Any, where: str) -> Forest:
    """Read an estimator of scikit-learn, XGBoost or LightGBM, also behind scalers or a search for the best."""
    steps, last = unwrapped(estimator)
    for name in (type(step).__name__ for step in steps):
        if name not in SCALERS:
            mend = f"do that step on the device, and save {type(last).__name__} alone, fitted on the step's output"
            raise ForestError(f"{name} is not supported before the trees", where, mend)
    forest = _of_trees(last, where)
    if not steps:
        return forest
    if any(getattr(step, "n_features_in_", None) != forest.features for step in steps):
        raise ForestError("a scaler is not fitted to the features of the trees", where, "fit the whole pipeline")
    if not can_unscale(forest):
        raise ForestError("it treats 0 as a missing value after a scaler", where, "train it without the scaler")
    return unscaled(forest, partial(transformed, steps))


def _of_trees(estimator: Any, where: str) -> Forest:
    package = type(estimator).__module__.partition(".")[0]
    if package not in ("xgboost", "lightgbm"):
        return read_estimator(estimator, where)
    is_wrapped = hasattr(estimator, "__sklearn_is_fitted__")
    if is_wrapped and not estimator.__sklearn_is_fitted__():
        raise ForestError(f"this {type(estimator).__name__} is not fitted", where, "call its fit() and save it again")
    if not is_wrapped and type(estimator).__name__ != "Booster":
        raise ForestError(f"this is {package}'s {type(estimator).__name__}", where, "save one booster or estimator")
    if package == "xgboost":
        booster = estimator.get_booster() if is_wrapped else estimator
        forest = read_xgboost(bytes(booster.save_raw("json")), where, of_estimator=is_wrapped)
        check_missing(forest, getattr(estimator, "missing", None), where)
    else:
        booster = estimator.booster_ if is_wrapped else estimator
        forest = read_lightgbm(booster.model_to_string(), where, getattr(estimator, "classes_", None))
    return _as_predicted(forest, estimator, where) if is_wrapped else forest


def _as_predicted(forest: Forest, estimator: Any, where: str) -> Forest:
    """Give classes where a classifier does and numbers where a regressor does, whatever the objective."""
    has_classes = hasattr(estimator, "predict_proba")
    if forest.link is Link.SIGMOID:
        return replace(forest, classes=2 * has_classes, labels=forest.labels if has_classes else None)
    if has_classes != bool(forest.classes):
        wanted = "classes" if has_classes else "numbers"
        what = f"this {type(estimator).__name__} has an objective that is not for {wanted}"
        raise ForestError(what, where, "train it with the default objective")
    return forest


def _unpickled(path: Path) -> Any:
    """Return what joblib or pickle saved, which may run any code. Raises ForestError."""
    import joblib
    from sklearn.exceptions import InconsistentVersionWarning

    plain_bytes(path, "a .joblib file")  # say what is wrong with it as a file
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("error", InconsistentVersionWarning)
            return joblib.load(path)
    except InconsistentVersionWarning as error:
        raise ForestError(
            f"scikit-learn {error.original_sklearn_version} saved it, but {error.current_sklearn_version} is installed",
            str(path),
            pip_install(f"scikit-learn=={error.original_sklearn_version}") + ", or fit and save it again",
        ) from None
    except ModuleNotFoundError as error:
        raise ForestError(f"it needs the package {error.name}", str(path), pip_install(str(error.name))) from None
    except Exception as error:  # a damaged pickle can raise anything
        what = " ".join(str(error).split()) or type(error).__name__
        mend = (
            "call export_forest in the program that made it" if "__main__" in what else "save it again with joblib.dump"
        )
        raise ForestError(f"it cannot be loaded ({what[:200]})", str(path), mend) from None


def _checked(forest: Forest, where: str) -> Forest:
    """Refuse what could not be a forest. Raises ForestError."""
    if not forest.trees:
        raise ForestError("there are no trees in it", where, "train it before you save it")
    if not 0 < forest.features <= _FEATURES_MOST:
        raise ForestError(f"it has {forest.features:,} features", where, "no microcontroller holds such a sample")
    if forest.classes == 1:
        raise ForestError("it was trained on only one class", where, "train it on samples of two or more")
    if forest.outputs > 1 and forest.outputs != forest.classes:
        raise ForestError(
            f"its objective does not turn its {forest.outputs} sums into classes", where, "train with a built-in one"
        )
    trees = [renumbered(tree) for tree in forest.trees]
    for tree in trees:
        check_tree(tree, forest.features, where)
        if not 0 <= tree.output <= forest.outputs - tree.values.shape[1]:
            raise ForestError("a tree belongs to a class that does not exist", where, "save the model again")
    return replace(forest, trees=trees)
