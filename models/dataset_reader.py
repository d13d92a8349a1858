"""Read the `Dataset`s of PyTorch and Hugging Face into arrays, without importing either."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.errors import ExperimentError, GossamerError
from gossamer.models.files import is_picture, pixels_of
from gossamer.models.torch_datasets import TorchReader, is_torch_data, refusal

FEATURES_FILE: Final = "features.json"  # In a run's `given/`, it lists the columns that were read from its data sets.


def is_table(value: Any) -> bool:
    """Tell whether a value is a `Dataset` of Hugging Face."""
    return hasattr(value, "column_names") and hasattr(value, "features")


def samples_of(value: Any, shape: tuple[int, ...], given: Path) -> Any:
    """Return the samples of a data set for a run that took them in this `shape`, and anything else as it is.

    `given` is the run's folder of inputs. Raises GossamerError.
    """
    if not (is_table(value) or is_torch_data(value)):
        return value
    try:
        names = json.loads((given / FEATURES_FILE).read_bytes())
    except OSError, ValueError:
        names = []
    reader = DatasetReader({}, channels_first=False)
    try:
        x = reader.samples(value, names)
    except ExperimentError as error:
        raise GossamerError(f"x {error.problems[0].what}", "predict", error.problems[0].mend) from error
    if reader.has_pictures and x.shape[1:] != shape == (x.shape[3], *x.shape[1:3]):
        return x.transpose(0, 3, 1, 2)
    return x


class DatasetReader:
    """Read the columns that [data] names, or else the obvious ones."""

    def __init__(self, data: Mapping[str, Any], channels_first: bool) -> None:
        self._features, self._label = data.get("features"), data.get("label")
        self._others = [data[key] for key in ("split", "group") if isinstance(data.get(key), str)]
        self._channels_first = channels_first
        self.torch = TorchReader()
        self.changes: list[str] = []
        self.features_read: list[str] = []
        self.was_used = self.has_pictures = False

    def pair(self, dataset: Any, key: str) -> Any:
        """Return samples and labels of a data set; anything else as it is."""
        if is_torch_data(dataset):
            return self._of_torch(self.torch.columns(dataset, key), key)
        return self._chosen(*self._of_table(dataset, key), key) if is_table(dataset) else dataset

    def samples(self, dataset: Any, names: list[str]) -> NDArray[Any]:
        """Return the columns with these names, or else the only one that can be the samples."""
        if is_table(dataset):
            columns, kinds = self._of_table(dataset, "x")
        else:
            kinds = _kinds_of(columns := self.torch.columns(dataset, "x"))
        if len(names) < 2 and not (names and names[0] in kinds):
            names = _feature_names(kinds, [_label_name(kinds)])
            if len(names) > 1:  # Nothing tells which of them the run was trained on, or in which order.
                raise refusal("x", f"has the columns {', '.join(names)}", "give the features as an array")
        if missing := [name for name in names if name not in kinds]:
            raise refusal("x", f"has no column {missing[0]!r}", f"the run was trained on {', '.join(names)}")
        return self._side_by_side(columns, names, "x", numbers=True)

    def _of_table(self, dataset: Any, key: str) -> tuple[Any, dict[str, str]]:
        """Return the columns of a data set of Hugging Face, and the names of their types."""
        if not hasattr(dataset, "__len__") or not len(dataset):
            raise refusal(key, "is streamed or empty", "give a Dataset with samples, loaded without streaming=True")
        if dataset.format["type"] not in (None, "custom"):  # a transform counts; formats only differ in images' axes
            dataset = dataset.with_format(None, columns=dataset.format["columns"])
        columns = dataset[:]
        return columns, {name: type(dataset.features.get(name)).__name__ for name in columns}

    def torch_options(self, data: Mapping[str, Any]) -> dict[str, Any]:
        """Return the arrays of [data] that a PyTorch data set in `x` holds."""
        columns = self.torch.columns(data["x"], "x")
        samples = self._of_torch(columns, "x")
        if not isinstance(samples, tuple):
            return {"x": samples}
        if data.get("y") is not None:
            raise refusal("y", "is given, but the Dataset in data.x has labels of its own", "remove it")
        named = [key for key in ("split", "group") if isinstance(data.get(key), str)]
        return {"x": samples[0], "y": samples[1]} | {key: self.column(columns, data[key], "x") for key in named}

    def _of_torch(self, columns: Mapping[str, list[Any]], key: str) -> Any:
        """Return samples and labels, or only the samples if there is nothing else."""
        if len(columns) == 1:
            return self._side_by_side(columns, list(columns), key, numbers=True)
        return self._chosen(columns, _kinds_of(columns), key)

    def _chosen(self, columns: Any, kinds: Mapping[str, str], key: str) -> tuple[NDArray[Any], NDArray[Any]]:
        """Return samples and labels; `kinds` are the columns' types by their names in Hugging Face."""
        self.was_used = True
        label = self._label or _label_name(kinds)
        labels = [label] if isinstance(label, str) else list(label)
        names = self._features or _feature_names(kinds, [*labels, *self._others])
        self.features_read = [names] if isinstance(names, str) else list(names)
        y = self._side_by_side(columns, labels, key)
        return self._side_by_side(columns, self.features_read, key, numbers=True), y

    def column(self, columns: Any, name: str, key: str) -> NDArray[Any]:
        """Return one column as an array."""
        if name not in columns:
            mend = f"it has {', '.join(map(repr, columns))}; name yours in data.features and data.label"
            raise refusal(key, f"has no column {name!r}", mend)
        values = columns[name]
        try:
            if not isinstance(values, list) or not is_picture(values[0]):
                return np.asarray(values)
            pixels = pixels_of(values, self.changes)
        except ValueError as error:
            mend = error.args[1] if len(error.args) > 1 else "give all samples one shape"
            raise refusal(key, f"column {name!r}: {error.args[0]}", mend) from error
        self.has_pictures = True
        return pixels.transpose(0, 3, 1, 2) if self._channels_first else pixels

    def _side_by_side(self, columns: Any, names: list[str], key: str, numbers: bool = False) -> NDArray[Any]:
        arrays = [self.column(columns, name, key) for name in names]
        for name, array in zip(names, arrays, strict=True):
            if numbers and array.dtype.kind not in "biuf":
                raise refusal(key, f"column {name!r} is not numeric", "name the columns to use in data.features")
        if not arrays:
            raise refusal(key, "has no feature columns", "add some")
        if len(arrays) == 1 and (arrays[0].ndim > 1 or not numbers):
            return arrays[0]
        return np.hstack([array.reshape(len(array), -1) for array in arrays])


def _kinds_of(columns: Mapping[str, list[Any]]) -> dict[str, str]:
    return {name: "Image" if is_picture(values[0]) else "Value" for name, values in columns.items()}


def _label_name(kinds: Mapping[str, str]) -> str:
    classes = [name for name, kind in kinds.items() if kind == "ClassLabel"]
    return classes[0] if len(classes) == 1 and "label" not in kinds else "label"


def _feature_names(kinds: Mapping[str, str], others: list[str]) -> list[str]:
    """List the columns that are not among the `others`, or only the pictures among them."""
    rest = [name for name in kinds if name not in others]
    return [name for name in rest if kinds[name] == "Image"] or rest
