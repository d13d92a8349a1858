"""Join the fields that the nodes' rules keep into arrays whose last axis is the node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.rules.declare import Fields


class KeptFields(Mapping[str, NDArray[Any]]):
    """Read-only copies of the fields of all nodes, by name."""

    def __init__(self, nodes: Sequence[Fields]) -> None:
        names = dict.fromkeys(name for fields in nodes for name in fields)
        self._arrays = {name: _joined([fields.get(name) for fields in nodes]) for name in names}

    def __getitem__(self, name: str) -> NDArray[Any]:
        if name not in self._arrays:
            known = f"they keep {', '.join(self._arrays)}" if self._arrays else "only rules classes have such fields"
            raise KeyError(f"the nodes keep no field {name!r}; {known}")
        return self._arrays[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._arrays)

    def __len__(self) -> int:
        return len(self._arrays)

    def __repr__(self) -> str:
        return repr(self._arrays)


def _joined(arrays: Sequence[NDArray[Any] | None]) -> NDArray[Any]:
    """Stack arrays that may differ in shape, or be missing, and pad them with zeros."""
    given = {node: array for node, array in enumerate(arrays) if array is not None}
    rank = max(array.ndim for array in given.values())
    given = {node: np.array(array, ndmin=rank, copy=None) for node, array in given.items()}
    shape = [max(sides) for sides in zip(*(array.shape for array in given.values()), strict=True)]
    kind = np.result_type(*{array.dtype for array in given.values()})
    joined = np.zeros((len(arrays), *shape), np.int64 if kind.kind in "iu" else kind)
    for node, array in given.items():
        joined[node : node + 1, *(slice(0, side) for side in array.shape)] = array
    joined.setflags(write=False)
    return np.moveaxis(joined, 0, -1)
