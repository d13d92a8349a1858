"""Turn the `Dataset`s of PyTorch and Hugging Face, and flwr-datasets' partitioners, into arrays; none is imported."""

from __future__ import annotations

import warnings
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer._api._torch_datasets import TorchReader, is_torch_data, refusal
from gossamer.models.files import is_picture, pixels_of


def without_datasets(given: Mapping[str, Any], channels_first: bool, noted: list[str] | None = None) -> dict[str, Any]:
    """Return [data] with pairs of arrays in the place of the data sets in `x`, `shards` and `test`.

    `features` and `label` then name their columns. Warnings for the run's record are added to `noted`.
    Raises: ExperimentError.
    """
    data = dict(given)
    reader = _Reader(data, channels_first)
    if "shards" in data:
        data["shards"] = shards = _partitions(data["shards"])
        if isinstance(shards, list):
            if shards and all(isinstance(one, Mapping) and _is_dataset(one.get("train")) for one in shards):
                if all("test" in one for one in shards):  # what train_test_split returns
                    data.setdefault("test", [one["test"] for one in shards])
                shards = [one["train"] for one in shards]
            data["shards"] = [reader.pair(one, f"shards[{number}]") for number, one in enumerate(shards)]
    if _is_dataset(data.get("x")):
        table = data["x"]
        data["x"], data["y"] = reader.pair(table, "x")
        for key in ("split", "group"):
            if isinstance(data.get(key), str):
                data[key] = reader.column(table[:], data[key], "x")
    elif is_torch_data(data.get("x")):
        data |= reader.torch_options(data)
    test = data.get("test")
    if isinstance(test, list) or (isinstance(test, tuple) and any(map(is_torch_data, test))):
        data["test"] = [reader.pair(one, f"test[{number}]") for number, one in enumerate(test)]
    elif test is not None:
        data["test"] = reader.pair(test, "test")
    for change in dict.fromkeys(reader.changes):
        warnings.warn(f"an image of the data set {change}", stacklevel=1)
    for text in reader.torch.warnings():
        warnings.warn(text, stacklevel=1)
        if noted is not None:
            noted.append(text)
    if reader.has_pictures:
        data.setdefault("scaling", "bytes")  # also for a model of PyTorch or Keras, which expects 0 to 1
    return {key: value for key, value in data.items() if not (reader.was_used and key in ("features", "label"))}


def _is_dataset(value: Any) -> bool:
    return hasattr(value, "column_names") and hasattr(value, "features")


def _partitions(value: Any) -> Any:
    """List the partitions of a `FederatedDataset`, of a partitioner, or of any iterable."""
    if is_torch_data(value):
        raise refusal("shards", "is a single data set", "give a list with one for each node, or give it as data.x")
    if hasattr(value, "partitioners"):
        value = value.partitioners.get("train", value)
    if hasattr(value, "load_partition") and hasattr(type(value), "num_partitions"):
        try:
            return [value.load_partition(number) for number in range(value.num_partitions)]
        except AttributeError as error:
            raise refusal("shards", f"the partitioner has no partitions: {error}", "assign its .dataset") from error
    is_list = isinstance(value, Iterable) and not isinstance(value, str | Mapping) and not _is_dataset(value)
    return list(value) if is_list else value


class _Reader:
    """Read the columns that [data] names, or else the obvious ones."""

    def __init__(self, data: Mapping[str, Any], channels_first: bool) -> None:
        self._features, self._label = data.get("features"), data.get("label")
        self._others = [data[key] for key in ("split", "group") if isinstance(data.get(key), str)]
        self._channels_first = channels_first
        self.torch = TorchReader()
        self.changes: list[str] = []
        self.was_used = self.has_pictures = False

    def pair(self, dataset: Any, key: str) -> Any:
        """Return samples and labels of a data set; anything else as it is."""
        if is_torch_data(dataset):
            return self._of_torch(self.torch.columns(dataset, key), key)
        if not _is_dataset(dataset):
            return dataset
        if not hasattr(dataset, "__len__") or not len(dataset):
            raise refusal(key, "is streamed or empty", "give a Dataset with samples, loaded without streaming=True")
        if dataset.format["type"] not in (None, "custom"):  # a transform counts; formats only differ in images' axes
            dataset = dataset.with_format(None, columns=dataset.format["columns"])
        columns = dataset[:]
        kinds = {name: type(dataset.features.get(name)).__name__ for name in columns}
        return self._chosen(columns, kinds, key)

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
        kinds = {name: "Image" if is_picture(values[0]) else "Value" for name, values in columns.items()}
        return self._chosen(columns, kinds, key)

    def _chosen(self, columns: Any, kinds: Mapping[str, str], key: str) -> tuple[NDArray[Any], NDArray[Any]]:
        """Return samples and labels; `kinds` are the columns' types by their names in Hugging Face."""
        self.was_used = True
        classes = [name for name, kind in kinds.items() if kind == "ClassLabel"]
        label = self._label or (classes[0] if len(classes) == 1 and "label" not in kinds else "label")
        labels = [label] if isinstance(label, str) else list(label)
        rest = [name for name in kinds if name not in (*labels, *self._others)]
        names = self._features or [name for name in rest if kinds[name] == "Image"] or rest
        y = self._side_by_side(columns, labels, key)
        return self._side_by_side(columns, [names] if isinstance(names, str) else names, key, numbers=True), y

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
