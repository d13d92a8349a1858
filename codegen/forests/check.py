"""Compare a forest's C, run on this machine, with what the library that trained it predicts."""

from __future__ import annotations

import importlib
import json
import re
import tempfile
import warnings
import zipfile
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.codegen.forests.emit import emit_forest
from gossamer.codegen.forests.program import ForestProgram
from gossamer.codegen.forests.read import Source, read_file, unwrapped
from gossamer.codegen.forests.scaling import transformed
from gossamer.codegen.forests.splits import Input
from gossamer.codegen.forests.trees import ForestError
from gossamer.codegen.inspection.check import Outcome
from gossamer.native import FIRMWARE, shared_library
from gossamer.util.installing import pip_install
from gossamer.util.packed import check_unpacked, unpacked_bytes

Array = NDArray[Any]
_SEED: Final = 20_240
_MISSING: Final = 0.05
_TIE: Final = 1e-6  # classes that are nearer to each other are told apart by the library's rounding alone
_FAR: Final = 1e-5  # of the greatest value; libraries add up float32 in another order


@dataclass(frozen=True, eq=False)
class Answers:
    """Hold predictions: classes [n] and their probabilities [n, classes], or only numbers [n]."""

    numbers: Array
    classes: Array | None = None
    usual: Array | None = None  # beside counted votes: the classes of the library's own predict


Library = Callable[[Array], Answers]


def read_features(path: Path, program: ForestProgram) -> Array:
    """Return x of an .npz as the C function takes it. Raises ForestError."""
    mend = "save it as numpy.savez(FILE, x=features), one row per sample"
    check_unpacked(unpacked_bytes(path), path)
    try:
        with np.load(path, allow_pickle=False) as stored:
            x = np.asarray(stored["x"])
    except KeyError:
        raise ForestError("has no x", str(path), mend) from None
    except TypeError:  # a bare array
        raise ForestError("is not an .npz file", str(path), mend) from None
    except (OSError, ValueError, EOFError, zipfile.BadZipFile) as error:
        raise ForestError(f"cannot be read: {error}", str(path), mend) from None
    wanted, count = program.settings.input, program.forest.features
    if not x.ndim or not len(x):
        raise ForestError("x has no samples", str(path), mend)
    if x.dtype.kind not in "biuf" or x.reshape(len(x), -1).shape[1] != count:
        raise ForestError(f"x is {x.dtype} of {x.shape}, the model takes {count} numbers per sample", str(path), mend)
    x = x.reshape(len(x), -1)
    with np.errstate(invalid="ignore", over="ignore"):
        found = x.astype(wanted.value)
    if wanted is not Input.FLOAT32 and not np.array_equal(found.astype(np.float64), x.astype(np.float64)):
        raise ForestError(f"x has numbers that {wanted} cannot hold", str(path), "leave out --input")
    return found


def draw_features(program: ForestProgram, count: int) -> Array:
    """Draw samples from the thresholds of each feature and the numbers right behind them, where mistakes would show."""
    forest, wanted = program.forest, program.settings.input
    draw = np.random.default_rng(_SEED)
    x = draw.normal(size=(count, forest.features)).astype(np.float32)
    for feature in range(forest.features):
        given = np.unique(np.concatenate([tree.threshold[tree.feature == feature] for tree in forest.trees]))
        given = given[np.isfinite(given)]
        if len(given):
            near = np.concatenate([given, np.nextafter(given, np.float32(np.inf)), given + np.float32(1)])
            x[:, feature] = draw.choice(near, count)
    if wanted is Input.FLOAT32:
        if forest.takes_missing:
            x[draw.random(x.shape) < _MISSING] = np.nan
        return x
    limits = np.iinfo(wanted.value)
    return np.clip(np.floor(x), limits.min, limits.max).astype(wanted.value)


def run_forest(program: ForestProgram, x: Array) -> Answers:
    """Compile the C for this machine and run it over samples [n, features]. Raises BuildError."""
    forest, name = program.forest, program.settings.name
    x = np.ascontiguousarray(x, program.settings.input.value)
    cdef = f"{'int' if forest.classes else 'float'} {name}_predict(void *x);"
    if forest.classes:
        cdef += f"void {name}_proba(void *x, void *out);"
    with tempfile.TemporaryDirectory() as folder:
        for file, text in emit_forest(program).items():
            (Path(folder) / file).write_text(text, "utf-8", newline="\n")
        source = Path(folder) / f"{name}.c"
        # `base` lets the rest be forgotten; a forest needs nothing of it. No flag changes a result.
        ffi, library = shared_library(name, [source], cdef, ["-O1"], base=[FIRMWARE / "node/base/gs_err.c"])
    samples = [ffi.cast("void *", row.ctypes.data) for row in x]
    predict = getattr(library, f"{name}_predict")
    found = np.array([predict(sample) for sample in samples])
    if not forest.classes:
        return Answers(found)
    shares = np.zeros((len(x), forest.classes), np.float32)
    for sample, row in zip(samples, shares, strict=True):
        getattr(library, f"{name}_proba")(sample, ffi.cast("void *", row.ctypes.data))
    return Answers(shares, found)


def find_library(source: Source, *, votes: bool = False) -> Library:
    """Return what predicts as the library does: from samples [n, features] to answers. Raises ForestError.

    With `votes` it counts what the trees of a random forest predict, each asked by itself.
    """
    if votes:
        return partial(_ask_trees, source.estimator)
    if source.path is None:
        is_booster = type(source.estimator).__name__ == "Booster"
        return partial(_ask_booster if is_booster else _ask_estimator, source.estimator)
    package, data = read_file(source.path)
    try:
        library = importlib.import_module(package)
    except ImportError:
        what = f"--check needs {package}, which is not installed"
        raise ForestError(what, source.file, pip_install(package)) from None
    return partial(_ask_file, library, data, source.file)


def _ask_file(library: Any, data: bytes, where: str, x: Array) -> Answers:
    """Load a file no sooner than this: the libraries crash on damage that our readers refuse."""
    try:
        if library.__name__ == "xgboost":  # of a path it would go by the ending
            booster = library.Booster(model_file=bytearray(data))
        else:  # it survives neither the line ends of Windows, nor damage to the notes behind the trees
            trees, end, _ = data.decode(errors="replace").replace("\r\n", "\n").partition("\nend of trees\n")
            booster = library.Booster(model_str=trees + end)
    except Exception as error:  # each has errors of its own
        what = f"{library.__name__} {library.__version__} cannot load it: {_said(error)[:200]}"
        raise ForestError(what, where, "save it again, or install the version that saved it") from None
    return _ask_booster(booster, x)


def _said(error: Exception) -> str:
    return str(error).partition("\n")[0].rstrip(".")


def _ask_booster(booster: Any, x: Array) -> Answers:
    return _ask_xgboost(booster, x) if hasattr(booster, "save_raw") else _ask_lightgbm(booster, x)


def _ask_estimator(estimator: Any, x: Array) -> Answers:
    if not hasattr(estimator, "predict_proba"):
        return Answers(np.asarray(estimator.predict(x)))
    labels = np.asarray(estimator.classes_)
    order = np.argsort(labels)
    found = np.asarray(estimator.predict(x.copy()))  # a scaler may work in place
    # With multi:softprob of two classes XGBoost gives a column for each.
    classes = found.argmax(axis=1) if found.ndim == 2 else order[np.searchsorted(labels, found, sorter=order)]
    return Answers(np.asarray(estimator.predict_proba(x)), classes)


def _ask_trees(estimator: Any, x: Array) -> Answers:
    usual = _ask_estimator(estimator, x.copy())
    scalers, forest = unwrapped(estimator)
    x = transformed(scalers, x)
    counts: Array = np.zeros(usual.numbers.shape)
    trees = getattr(forest, "estimators_", [forest])
    for tree in trees:
        counts[np.arange(len(x)), tree.predict_proba(x).argmax(axis=1)] += 1
    return Answers(counts / len(trees), counts.argmax(axis=1), usual.classes)


def _ask_lightgbm(booster: Any, x: Array) -> Answers:
    is_class = bool(
        re.search("^objective=(binary|multiclass) ", booster.model_to_string(num_iteration=1), re.MULTILINE)
    )
    return _answers(booster.predict(x.astype(np.float64)), is_class)


def _ask_xgboost(booster: Any, x: Array) -> Answers:
    last = 0  # all rounds; the scikit-learn interface stops at the best one, if it looked for it
    if booster.attr("scikit_learn") is not None and booster.attr("best_iteration") is not None:
        last = booster.best_iteration + 1
    objective = json.loads(booster.save_config())["learner"]["objective"]["name"]
    samples = importlib.import_module("xgboost").DMatrix(x)
    predict = partial(booster.predict, samples, iteration_range=(0, last), validate_features=False)  # x has no names
    found = predict()
    if objective == "multi:softmax":
        shares = predict(output_margin=True)
        shares = np.exp(shares - shares.max(axis=1, keepdims=True))
        return Answers(shares / shares.sum(axis=1, keepdims=True), found.astype(int))
    return _answers(found, objective in ("binary:logistic", "multi:softprob"))


def _answers(found: Array, is_class: bool) -> Answers:
    if not is_class:
        return Answers(found)
    shares = np.stack([1 - found, found], axis=1) if found.ndim == 1 else found
    return Answers(shares, shares.argmax(axis=1))


def ask(library: Library, x: Array, where: str) -> Answers:
    """Return what the library predicts. Raises ForestError: it takes no such samples."""
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", UserWarning)  # that the features have no names here
            return library(x.astype(np.float32))
    except ValueError as error:
        what = f"the library refuses these samples: {_said(error)}"
        raise ForestError(what, where, "leave such samples out") from None


def check_forest(program: ForestProgram, theirs: Answers, x: Array) -> Outcome:
    """Compare all predictions with the library's: classes must be equal, numbers close. Raises BuildError."""
    ours = run_forest(program, x)
    where, lines, ties = program.file, [], 0
    if ours.classes is not None and theirs.classes is not None:
        different = np.flatnonzero(ours.classes != theirs.classes)
        shares = [theirs.numbers[different, classes[different]] for classes in (ours.classes, theirs.classes)]
        is_tie = (np.abs(shares[0] - shares[1]) < _TIE) & (theirs.usual is None)  # counts are not rounded
        ties, different = int(is_tie.sum()), different[~is_tie]
        if len(different):
            first = int(different[0])
            lines.append(
                f"{where}: {len(different):,} of {len(x):,} classes differ; sample {first} is class "
                f"{ours.classes[first]}, the library has {theirs.classes[first]}"
            )
    apart = np.abs(ours.numbers.astype(np.float64) - theirs.numbers)
    greatest = max(1.0, float(np.abs(theirs.numbers).max()))
    if not apart.max() <= _FAR * greatest:
        lines.append(f"{where}: a prediction is {apart.max():.3g} away from the library's")
    if lines:
        return Outcome(False, len(x), tuple(lines))
    if theirs.usual is not None:
        changed = np.count_nonzero(ours.classes != theirs.usual)
        equal = (
            f"{len(x):,} samples: classes equal, shares within {apart.max():.1g} of the votes of the library's trees"
        )
        return Outcome(True, len(x), (equal, f"{changed:,} of them get another class from the library's predict"))
    what = "classes equal, probabilities" if ours.classes is not None else "predictions"
    if ties:
        what = f"classes equal but for {ties:,} ties of two equally probable ones, probabilities"
    return Outcome(True, len(x), (f"{len(x):,} samples: {what} within {apart.max():.1g} of the library's",))
