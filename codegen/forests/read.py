"""Read a forest from a file that scikit-learn's users, XGBoost or LightGBM saved, or from the estimator itself."""

from __future__ import annotations

import warnings
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, Final

from gossamer.codegen.forests.from_lightgbm import read_lightgbm
from gossamer.codegen.forests.from_sklearn import read_estimator
from gossamer.codegen.forests.from_xgboost import check_missing, read_xgboost
from gossamer.codegen.forests.scaling import SCALERS, can_unscale, unscaled
from gossamer.codegen.forests.trees import Forest, ForestError, check_tree, renumbered
from gossamer.codegen.model_file import plain_bytes

PICKLES: Final = (".joblib", ".pkl", ".pickle")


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
    if path.suffix.lower() in PICKLES:
        return Source(str(path), _unpickled(path))
    return Source(str(path), path=path)


def read_forest(source: Source) -> Forest:
    """Return the forest of a source. Raises ForestError."""
    where = source.file
    if source.path is None:
        return _checked(_of_estimator(source.estimator, where), where)
    data, suffix = plain_bytes(source.path, "a .joblib, .json or .txt model"), source.path.suffix.lower()
    if suffix == ".ubj":
        raise ForestError("XGBoost's binary format is not read", where, "save it with save_model('model.json')")
    if suffix == ".json":
        return _checked(read_xgboost(data, where), where)
    try:
        return _checked(read_lightgbm(data.decode(), where), where)
    except UnicodeDecodeError:
        raise ForestError("this is no text", where, "save it again with save_model('model.txt')") from None


def _of_estimator(estimator: Any, where: str) -> Forest:
    """Read an estimator of scikit-learn, XGBoost or LightGBM, also behind scalers or a search for the best."""
    estimator = getattr(estimator, "best_estimator_", estimator)
    if type(estimator).__name__ == "Pipeline":
        return _of_pipeline(estimator, where)
    package = type(estimator).__module__.partition(".")[0]
    if package == "xgboost":
        is_wrapped = hasattr(estimator, "get_booster")
        booster = estimator.get_booster() if is_wrapped else estimator
        forest = read_xgboost(bytes(booster.save_raw("json")), where, of_estimator=is_wrapped)
        check_missing(forest, getattr(estimator, "missing", None), where)
        return forest
    if package == "lightgbm":
        booster = getattr(estimator, "booster_", estimator)
        return read_lightgbm(booster.model_to_string(), where, _labels(estimator))
    return read_estimator(estimator, where)


def _of_pipeline(pipeline: Any, where: str) -> Forest:
    names = [type(step).__name__ for _, step in pipeline.steps]
    mend = f"do it on the device, and save {names[-1]} alone, fitted on what comes of it"
    for name in names[:-1]:
        if name not in SCALERS:
            raise ForestError(f"{name} stands before the trees", where, mend)
    forest = _of_estimator(pipeline.steps[-1][1], where)
    if not can_unscale(forest):
        raise ForestError("its trees take missing values for 0 behind a scaler", where, "train them without the scaler")
    return unscaled(forest, pipeline[:-1].transform) if len(names) > 1 else forest


def _labels(estimator: Any) -> Sequence[Any] | None:
    labels: Sequence[Any] | None = getattr(estimator, "classes_", None)
    return labels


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
            f"scikit-learn {error.original_sklearn_version} saved it, and {error.current_sklearn_version} is here",
            str(path),
            f"pip install scikit-learn=={error.original_sklearn_version}, or fit and save it again",
        ) from None
    except ModuleNotFoundError as error:
        raise ForestError(f"it needs the package {error.name}", str(path), f"pip install {error.name}") from None
    except Exception as error:  # a damaged pickle can raise anything
        what = " ".join(str(error).split()) or type(error).__name__
        raise ForestError(f"it cannot be loaded ({what[:200]})", str(path), "save it again with joblib.dump") from None


def _checked(forest: Forest, where: str) -> Forest:
    """Refuse what could not be a forest. Raises ForestError."""
    if not forest.trees:
        raise ForestError("there are no trees in it", where, "train it before you save it")
    if forest.classes == 1:
        raise ForestError("it knows one class only", where, "train it on samples of two or more")
    trees = [renumbered(tree) for tree in forest.trees]
    for tree in trees:
        check_tree(tree, forest.features, where)
        if not 0 <= tree.output <= forest.outputs - tree.values.shape[1]:
            raise ForestError("a tree belongs to a class that is not there", where, "save the model again")
    return replace(forest, trees=trees)
