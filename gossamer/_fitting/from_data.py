"""Make a problem of a data file, a built-in data set, or the table [data] of an experiment."""

from __future__ import annotations

import math
import zipfile
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer import models
from gossamer._exporting._scaling import header_of
from gossamer._fitting.problem import Problem, input_shape
from gossamer._fitting.samples import Samples, derived_seed, hold_out, shuffled
from gossamer._fitting.space import Architecture
from gossamer.errors import ExperimentError, GossamerError, RunError
from gossamer.experiment import DataSection, Experiment, OtherLoader, Tables
from gossamer.experiment._public_rows import PRIVATE_OPTIONS
from gossamer.experiment._trained_scaling import SUFFIX, TrainedScaling
from gossamer.fleet._image.trained_on import TrainedOn
from gossamer.fleet._image.weights_file import Given
from gossamer.models import Dataset, files, partition
from gossamer.models._describing import interface_of
from gossamer.runs.watching import Watcher
from gossamer.spec.nn import I64, Shape

_SHAPES: Final = {  # of built-in sets and of formats
    **dict.fromkeys(("mnist", "mnist_raw"), Shape(28, 28, 1)),
    **dict.fromkeys(("cifar10", "cifar100"), Shape(32, 32, 3)),
    "digits": Shape(8, 8, 1),
    "mnist_1d": Shape(40, 1, 1),
    "basic_motions": Shape(100, 1, 6),
    "japanese_vowels": Shape(29, 1, 12),
}
_STRETCHES: Final = 20  # into which a table of overlapping windows is cut
_ROWS_COMPARED, _CHANGES_MIN = 32, 8
_FEATURE_MAX: Final = 100
_ROWS_OUTLINED: Final = 5000
_FOR_QUANTITY: Final = 'use `gossamer study` with train.task = "regression"'
_REMEDIES: Final = files.Remedies(
    label_place="with --set data.label=NAME",
    or_class_columns="",
    or_file_names="; if each file holds one class, add --set data.label=filename",
    for_fractional_labels=_FOR_QUANTITY,
    for_many_labels=f" For measured values, {_FOR_QUANTITY}",
    for_rare_labels=_FOR_QUANTITY,
    for_label_kind=f"for classes, add --set train.task=classification; for a quantity, {_FOR_QUANTITY}",
    for_several_classes="",
)


class _Loader(OtherLoader):
    """Read [data], and the few other options that matter; the rest of an experiment may be missing."""

    own = {"data": DataSection}

    def load(self, overrides: Sequence[str]) -> tuple[DataSection, Tables]:
        tables = self._tables()
        self._override(tables, overrides)
        for key in self._set:
            if key[0] != "data" and key not in (("model", "input"), ("train", "task")):
                self._note(key, "has no effect on the search", "only data.*, model.input and train.task can be set")
        if isinstance(data := tables.get("data"), dict) and "group" in data:
            data.setdefault("partition", "groups")
        if (task := _option(tables, "train", "task")) not in (None, "classification"):
            self._note(("train", "task"), f"is {task!r}, but fit searches only for classifiers", "use `gossamer study`")
        elif isinstance(data, dict) and isinstance(data.get("label"), list) and len(data["label"]) > 1:
            self._note(("data", "label"), "names several targets, but fit searches only for classifiers", "name one")
        section = self._validate_own(tables, "data")
        checked = self._check_all({} if section is None else {"data": section})["data"]
        assert isinstance(checked, DataSection)
        return checked, tables

    def _tables(self) -> Tables:
        if self._path.suffix == ".toml":
            return self._read()
        self._lines = {}
        if self._path.exists():
            return {"data": {"file": self._path.name}}
        if str(self._path) in models.DATA_SETS:
            return {"data": {"set": str(self._path)}}
        fix = f"name a data file, an experiment, a fleet, or one of the sets {', '.join(models.DATA_SETS)}"
        raise GossamerError("does not exist", str(self._path), fix)


def _option(tables: Tables, section: str, key: str) -> Any:
    table = tables.get(section)
    return table.get(key) if isinstance(table, dict) else None


def data_problem(source: Path, overrides: Sequence[str], seed: int, watcher: Watcher) -> Problem:
    """Read and split the samples. Raises GossamerError."""
    data, tables = _Loader(source).load(overrides)
    if any(_option(tables, "train", key) is not None for key in PRIVATE_OPTIONS):
        what = "asks for private training, but a search trains without noise, and publishes outlines of its samples"
        raise GossamerError(what, str(source), "search on a file of public samples")
    if data.set is None:
        findings = files.Findings(data.files[0], remedies=_REMEDIES, is_task_open=not _option(tables, "train", "task"))
        dataset, problems = files.read_noting(findings, data)
    else:
        dataset, problems = models.load(data.set), []
    if problems or dataset is None:
        raise ExperimentError(problems)
    for note in dataset.notes:
        watcher.warn(f"{dataset.name}: {note}")
    if len(np.unique(dataset.y)) < 2:
        raise GossamerError("all samples have the same label, so there is nothing to learn", dataset.name)
    features = dataset.x.shape[1]
    shape = input_shape(_option(tables, "model", "input"), features, _known_shape(data, features))
    rows, groups, split, span = _related(dataset, watcher)
    if (given_test := _given_test(dataset, data, tables)) is None:
        test, rest = _hold_out(dataset, rows, groups, data.test_fraction, derived_seed(seed, "test"))
    else:
        test, rest = given_test, np.setdiff1d(rows, given_test)
    fraction = data.validation or DataSection().validation
    validation, train = _hold_out(dataset, rest, groups, fraction, derived_seed(seed, "validation"))
    if not len(validation) and given_test is None:  # one cannot choose without them, but can do without a test
        validation, test = test, validation
    if not len(validation):
        needed = "samples" if groups is None else "groups"
        what = f"has too few {needed} to set some aside for validation"
        raise GossamerError(what, dataset.name, f"each class needs at least two {needed} outside the test set")
    samples = Samples(dataset.x, dataset.y, dataset.feature_scale, dataset.feature_offset)
    if (largest := float(np.abs(samples[train[:_ROWS_COMPARED]].real()).max())) > _FEATURE_MAX:
        fix = 'scale them, such as with --set data.scaling="standard"'
        watcher.warn(f"{dataset.name}: features reach {largest:.3g}, but training expects values near 1; {fix}")
    experiment = _experiment(data, features, dataset.classes)
    interface = interface_of(experiment, dataset)
    given, beside = None, {}
    with suppress(RunError):  # a set whose scaling is not recorded
        given = Given.of_experiment(experiment, interface, np.zeros(0, np.float32))
    if given is not None:
        outlined = samples[train[:_ROWS_OUTLINED]]
        given = given.with_outlines_of_inputs(outlined.real(), outlined.y)
        given = replace(given, trained_on=TrainedOn.counting(np.array(given.classes)[dataset.y[train]]))
    if dataset.scaling is not None:
        beside["model_scaling.h"] = header_of("model", interface)
    beside[f"weights{SUFFIX}"] = TrainedScaling(interface).dumps()
    return Problem(
        name=_option(tables, "experiment", "name") or source.name.partition(".")[0],
        linear=Architecture(shape, dataset.classes),
        train=samples[train],
        validation=samples[validation],
        test=samples[test[shuffled(seed, len(test))]] if len(test) else samples[:0],
        split=split,
        independent=max(1, len(validation) // span),
        given=given,
        files=beside,
    )


def _given_test(dataset: Dataset, data: DataSection, tables: Tables) -> I64 | None:
    """Return the test samples of the data or of their experiment, which may later start from the model."""
    if dataset.test is not None:
        return np.flatnonzero(dataset.test)
    seed = _option(tables, "experiment", "seed")
    if type(seed) is int and 0 <= seed < 2**64 and _option(tables, "experiment", "nodes"):
        return partition.split(seed, len(dataset.y), data.test_fraction)[0]
    return None


def _hold_out(dataset: Dataset, rows: I64, groups: I64 | None, fraction: float, seed: int) -> tuple[I64, I64]:
    held, rest = hold_out(dataset.y[rows], None if groups is None else groups[rows], fraction, seed)
    return rows[held], rows[rest]


def _related(dataset: Dataset, watcher: Watcher) -> tuple[I64, I64 | None, str, int]:
    """Return the rows to use, each row's group, the name of that split, and how many rows share a reading."""
    rows = np.arange(len(dataset.y))
    span = _overlap(dataset)
    if dataset.groups is not None:
        return rows, dataset.groups, "by group", span
    if span == 1:
        return rows, None, "at random", span
    watcher.warn(
        f"{dataset.name}: consecutive samples are overlapping windows, so they are split in stretches; "
        "if they come from several recordings or people, name that column with --set data.group=NAME"
    )
    first, last = (at * _STRETCHES // (len(rows) + span) for at in (rows, rows + span - 1))
    return rows[first == last], first, "by stretch of time", span


def _overlap(dataset: Dataset) -> int:
    """Return how many consecutive samples share a reading, if most of the first ones are shifted copies."""
    x = dataset.original_features(slice(_ROWS_COMPARED))
    tolerance = 1e-5 * np.abs(x).max()
    changes = np.abs(np.diff(x[1:], axis=1)) > tolerance  # a constant background matches at any shift
    for shift in range(1, x.shape[1] - _CHANGES_MIN):
        is_copy = (np.abs(x[:-1, shift:] - x[1:, :-shift]) <= tolerance).all(axis=1)
        if 2 * np.count_nonzero(is_copy & (changes[:, :-shift].sum(axis=1) >= _CHANGES_MIN)) >= len(x):
            return math.ceil(len(x[0]) / shift)
    return 1


def _known_shape(data: DataSection, features: int) -> Shape | None:
    """Return the shape of a sample where the source tells it. Two axes are an image if equal, and else a series."""
    axes: tuple[int, ...] = ()
    if data.kind == "idx" and math.isqrt(features) ** 2 == features:
        axes = (math.isqrt(features),) * 2
    elif data.kind == "npz" and zipfile.is_zipfile(data.files[0]):
        with np.load(data.files[0]) as archive:
            axes = archive[data.features[0] if data.features else "x"].shape[1:]
    match axes:
        case (height, width, channels):
            return Shape(height, width, channels)
        case (rows, columns):
            return Shape(rows, columns, 1) if rows == columns else Shape(rows, 1, columns)
    return _SHAPES.get(data.set or data.kind or "")


def _experiment(data: DataSection, features: int, classes: int) -> Experiment:
    """Return the least experiment on these data, for the functions that describe data by their experiment."""
    return Experiment.model_validate(
        {
            "experiment": {"name": "fit", "seed": 1, "nodes": 1, "rounds": 1},
            "data": data,
            "model": {"layers": (features, classes)},
            "train": {"batch": 1, "local_steps": 1, "lr": 1.0},
            "policy": {"name": "local"},
            "topology": {"kind": "full"},
        }
    )
