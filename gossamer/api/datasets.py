"""Turn the `Dataset`s of PyTorch and Hugging Face, and flwr-datasets' partitioners, into arrays; none is imported."""

from __future__ import annotations

import warnings
from collections.abc import Iterable, Mapping
from typing import Any

from gossamer.models.dataset_reader import DatasetReader, is_table
from gossamer.models.torch_datasets import is_torch_data, refusal


def without_datasets(
    given: Mapping[str, Any], channels_first: bool, noted: list[str] | None = None, features: list[str] | None = None
) -> dict[str, Any]:
    """Return [data] with pairs of arrays in the place of the data sets in `x`, `shards` and `test`.

    `features` and `label` then name their columns. Warnings for the run's record are added to `noted`, and the
    names of the columns that were read to `features`. Raises: ExperimentError.
    """
    data = dict(given)
    reader = DatasetReader(data, channels_first)
    if "shards" in data:
        data["shards"] = shards = _partitions(data["shards"])
        if isinstance(shards, list):
            if shards and all(isinstance(one, Mapping) and is_table(one.get("train")) for one in shards):
                if all("test" in one for one in shards):  # what train_test_split returns
                    data.setdefault("test", [one["test"] for one in shards])
                shards = [one["train"] for one in shards]
            data["shards"] = [reader.pair(one, f"shards[{number}]") for number, one in enumerate(shards)]
    if is_table(data.get("x")):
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
    if features is not None:
        features += reader.features_read
    if reader.has_pictures:
        data.setdefault("scaling", "bytes")  # also for a model of PyTorch or Keras, which expects 0 to 1
    return {key: value for key, value in data.items() if not (reader.was_used and key in ("features", "label"))}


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
    is_list = isinstance(value, Iterable) and not isinstance(value, str | Mapping) and not is_table(value)
    return list(value) if is_list else value
