"""Compute with ragged lists and stretching axes as their C does (`irregular.py`)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import numpy as np

from gossamer.rules.author import Rules, take_steps
from gossamer.rules.errors import RulesFaultError
from gossamer.rules.irregular import HEADER_BITS, header_cells
from gossamer.rules.python import operations
from gossamer.rules.python.operations import DTYPES, Array, Axes

# --- ragged lists, each a column that has the vectors after their lengths ---------------------------------------------


def column(element: str, vectors: Sequence[Array]) -> Array:
    """Return vectors as a ragged list."""
    parts: list[Array] = [np.zeros(0, DTYPES[element])]
    for vector in vectors:
        if len(vector) >= 2**HEADER_BITS:
            raise RulesFaultError("RANGE")
        bits = len(vector) >> np.arange(HEADER_BITS) & 1
        parts += [np.array(bits if element == "bool" else [len(vector)], parts[0].dtype), vector]
    return np.concatenate(parts)[:, None]


def vectors(rows: Array) -> list[Array]:
    """Return the vectors of a ragged list, as views."""
    found, position, cells = [], 0, header_cells("bool" if rows.dtype == np.bool_ else "")
    while position < len(rows):
        first = position + cells
        position = first + sum(int(cell) << bit for bit, cell in enumerate(rows[position:first, 0]))
        found.append(rows[first:position, 0])
    return found


def listed(rules: Rules, element: str, items: Sequence[Array]) -> Array:
    """Return a new ragged list."""
    return operations.stored(rules, column(element, items))


def appended(rules: Rules, element: str, rows: Array, item: Array) -> Array:
    """Return a ragged list with one more vector."""
    take_steps(rules, len(more := column(element, [item])))
    return np.concatenate([rows, more])


def concatenated(rows: Array) -> Array:
    """Return the elements of all vectors of a ragged list."""
    return np.concatenate(vectors(operations.not_empty(rows)))


def shown(rows: Array) -> Array:
    """Return a ragged list for `print`: as a matrix if it is one, and otherwise as an array of its vectors."""
    found = vectors(rows)
    return np.array(found, rows.dtype if len(set(map(len, found))) < 2 else object)


# --- stretching axes --------------------------------------------------------------------------------------------------


def each(stretches: Sequence[Sequence[int]], function: Any, axes: Sequence[Axes], *operands: Any) -> Any:
    """Apply a function of elements. `stretches` has each operand's axes that are broadcast if their length is 1."""
    units = [_units(*triple) for triple in zip(stretches, axes, operands, strict=True)]
    return operations.each(function, units, *operands)


def store(stretches: Sequence[int], rules: Rules, axes: Axes, value: Array, target: Array) -> None:
    """Do `target[...] = value`."""
    operations.store(rules, _units(stretches, axes, value), value, target)


def rebind(stretches: Sequence[int], rules: Rules, axes: Axes, value: Array, name: str) -> None:
    """Do `self.name = value`."""
    operations.rebind(rules, _units(stretches, axes, value), value, name)


def scatter(stretches: Sequence[int], rules: Rules, axes: Axes, value: Array, array: Array, key: Array) -> None:
    """Do `array[key] = value`."""
    operations.scatter(rules, _units(stretches, axes, value), value, array, key)


def _units(stretches: Sequence[int], axes: Axes, value: Any) -> Axes:
    return tuple(axes[axis] or (axis in stretches and value.shape[axis] == 1) for axis in range(-len(axes), 0))


def open_sum(rules: Rules, name: str, axis: int, rows: Array, *ddof: Any) -> Any:
    """Reduce a list of vectors along its first axis. Of none, the result is a single element."""
    return operations.reduce(rules, name, axis, rows if len(rows) else np.zeros((0, 1), rows.dtype), *ddof)
