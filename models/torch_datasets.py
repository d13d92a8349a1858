"""Read the samples of a PyTorch `Dataset` into columns, without importing PyTorch."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import islice
from typing import Any, Final

import numpy as np

from gossamer.errors import ExperimentError, Problem
from gossamer.models.files import BYTES_MAX, is_picture

_STREAM_MAX: Final = 1_000_000  # A data set without a length counts as endless beyond so many samples.
_REREAD: Final = 32  # So many samples are read twice, to find random transforms.
_TAKE_A_PART: Final = "give a part of it, such as torch.utils.data.Subset(dataset, range(10_000))"


def is_torch_data(value: Any) -> bool:
    """Tell whether a value is a `Dataset` or a `DataLoader`."""
    return _is_a(value, "Dataset") or _is_a(value, "DataLoader")


def _is_a(value: Any, name: str) -> bool:
    return any(cls.__name__ == name and cls.__module__.startswith("torch.utils.data") for cls in type(value).__mro__)


class TorchReader:
    """Reads the data sets of one experiment, which share a limit on their size."""

    def __init__(self) -> None:
        self._bytes_left = BYTES_MAX
        self._random: list[str] = []

    def columns(self, dataset: Any, key: str) -> dict[str, list[Any]]:
        """Return the values of each field; those of pairs are called `x` and `label`. Raises ExperimentError."""
        if _is_a(dataset, "DataLoader"):
            raise refusal(key, "is a DataLoader", "give its .dataset, and its batch size as train.batch")
        rows = list(self._checked_rows(dataset, key))
        if not rows:
            raise refusal(key, "is empty", "give a Dataset with samples")
        for first, second in zip(rows, islice(_rows(dataset, key), _REREAD), strict=False):
            if _content(first) != _content(second):
                self._random.append(key)
                break
        return {name: [row[name] for row in rows] for name in rows[0]}

    def warnings(self) -> list[str]:
        """Tell if any data set gave other samples when it was read again."""
        if not self._random:
            return []
        others = f" and {len(self._random) - 1} more" if len(self._random) > 1 else ""
        return [
            f"data.{self._random[0]}{others}: the Dataset is random, but nodes keep one draw of each sample for the "
            "whole run; remove its random transforms, or seed them so that the run can be repeated and resumed"
        ]

    def _checked_rows(self, dataset: Any, key: str) -> Iterator[dict[str, Any]]:
        length = _length(dataset)
        first = None
        for number, row in enumerate(_rows(dataset, key)):
            arrays = {name: np.asarray(value) for name, value in row.items()}
            # Grey pictures may stand among coloured ones.
            shapes = {name: list(array.shape[: 2 if is_picture(row[name]) else None]) for name, array in arrays.items()}
            first = first or shapes
            if shapes != first:
                what = f"sample {number} has the shapes {shapes}, and sample 0 has {first}"
                raise refusal(key, what, "resize or pad all samples to one shape")
            size_bytes = sum(array.nbytes for array in arrays.values())
            if size_bytes * (length - number) > self._bytes_left:
                what = f"has {length:,} samples of {size_bytes:,} bytes, but all data may take {BYTES_MAX:,} at most"
                raise refusal(key, what, _TAKE_A_PART)
            if size_bytes > self._bytes_left or number >= max(length, _STREAM_MAX):
                what = f"has not ended after {number:,} samples"
                raise refusal(key, what, "nodes store their samples, so end its __iter__, as with itertools.islice")
            self._bytes_left -= size_bytes
            yield row


def _length(dataset: Any) -> int:
    """Return the number of samples, or 0 if the data set does not tell."""
    try:
        return len(dataset)
    except TypeError, NotImplementedError:
        return 0


def _rows(dataset: Any, key: str) -> Iterator[dict[str, Any]]:
    if _is_a(dataset, "IterableDataset"):
        items = iter(dataset)
    elif hasattr(dataset, "__len__"):
        items = (dataset[number] for number in range(len(dataset)))
    else:
        raise refusal(key, "has no length", f"define __len__, or {_TAKE_A_PART}")
    for item in items:
        yield {name: _copied(value, key) for name, value in _fields(item, key).items()}


def _fields(item: Any, key: str) -> Mapping[str, Any]:
    if isinstance(item, Mapping):
        return item
    parts = item if isinstance(item, tuple | list) else (item,)
    if len(parts) not in (1, 2):
        raise refusal(key, f"has samples of {len(parts)} parts", "let it return pairs (x, y)")
    return dict(zip(("x", "label"), parts, strict=False))


def _copied(value: Any, key: str) -> Any:
    """Return a picture or an array of its own, since a data set may fill the same buffer again."""
    if is_picture(value):
        return value.copy()
    mend = "let it return tensors that numpy can read, numbers or pictures"
    try:
        array = np.array(value.detach().cpu().numpy() if hasattr(value, "detach") else value)
    except (TypeError, ValueError) as error:
        raise refusal(key, f"has a sample that is not an array: {error}", mend) from error
    if array.dtype.kind == "O":
        raise refusal(key, f"has a sample with a {type(value).__name__}", mend)
    return array


def _content(row: Mapping[str, Any]) -> list[bytes]:
    return [value.tobytes() for value in row.values()]


def refusal(key: str, what: str, mend: str) -> ExperimentError:
    """Return the error for an option of [data]."""
    return ExperimentError([Problem("", f"data.{key}", what, mend)])
