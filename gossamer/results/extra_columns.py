"""Hold the columns that only some runs have: the `extra` values of their rows, by name."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from gossamer.util.rows import columns_of, has_column

Values = NDArray[np.float64]


def extra_of(rows: Sequence[Mapping[str, Any]], nodes: int) -> dict[str, Values]:
    """Return the extra values of one round's rows, [N] by name; NaN where a row has none, or none that is finite.

    Raises: ValueError if one is not a number.
    """
    found: dict[str, Values] = {}
    if columns_of(rows) and not has_column(rows, "extra"):
        return found
    try:
        for node, row in enumerate(rows):
            for name, value in row["extra"].items() if "extra" in row else ():
                if name not in found:
                    found[name] = np.full(nodes, np.nan)
                found[name][node] = np.nan if value is None else value
    except (AttributeError, TypeError) as error:
        raise ValueError(f"extra: {error}") from error
    return {name: np.where(np.isinf(values), np.nan, values) for name, values in found.items()}


class ExtraColumns:
    """Collect extra values round by round; a name may first appear in any round."""

    def __init__(self, nodes: int) -> None:
        self._nodes = nodes
        self._rounds = 0
        self._arrays: dict[str, Values] = {}  # with room for more rounds

    def add(self, values: Mapping[str, Values]) -> None:
        """Append a round, as `extra_of` returns it."""
        for name in {**self._arrays, **values}:
            array = self._arrays.get(name, np.zeros((0, self._nodes)))
            if len(array) <= self._rounds:
                array = np.concatenate([array, np.full((self._rounds + 1, self._nodes), np.nan)])
            array[self._rounds] = values.get(name, np.nan)
            self._arrays[name] = array
        self._rounds += 1

    def arrays(self) -> dict[str, Values]:
        """Return [rounds, nodes] by name, in the order of first appearance."""
        return {name: array[: self._rounds] for name, array in self._arrays.items()}


def node_means(values: Values) -> Values:
    """Return the mean of [R, N] over the nodes that have a value, [R]; NaN where none has."""
    known = ~np.isnan(values)
    with np.errstate(invalid="ignore"):
        means: Values = np.where(known, values, 0.0).sum(axis=1) / known.sum(axis=1)
    return means


def is_share(name: str) -> bool:
    """Tell whether a column is shown in per cent."""
    return name == "macro_f1" or name.removeprefix("mean_model_").removeprefix("local_") in ("accuracy", "f1")
