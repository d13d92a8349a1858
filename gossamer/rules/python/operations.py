"""Compute the operations on arrays with numpy, with the bits, faults and steps of their C (SPEC.md 14.8)."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.rules.author import Rules, take_steps
from gossamer.rules.bindings import assign
from gossamer.rules.errors import RulesFaultError
from gossamer.rules.limits import ELEMENTS_MAX
from gossamer.rules.python.elements import ELEMENTWISE, where
from gossamer.rules.python.whole import fitted, running_sums, wide

Axes = tuple[bool, ...]
Array = NDArray[Any]

DTYPES: Final = {"f32": np.float32, "u32": np.int64, "u16": np.int64, "bool": np.bool_}
_LENGTH_END: Final = 2**31
_TWO, _NAN = np.float32(2), np.float32(np.nan)


def each(function: Callable[..., Any], axes: Sequence[Axes], *operands: Any) -> Any:
    """Apply a function of elements. Only the axes that are marked are broadcast."""
    lengths: dict[int, int] = {}
    for operand, units in zip(operands, axes, strict=True):
        for axis in range(-len(units), 0):
            if not units[axis] and lengths.setdefault(axis, operand.shape[axis]) != operand.shape[axis]:
                raise RulesFaultError("SHAPE")
    _limit(*lengths.values())
    return function(*operands)


def _limit(*lengths: int) -> None:
    if math.prod(lengths) > ELEMENTS_MAX:
        raise RulesFaultError("STEPS")


# --- numbers ----------------------------------------------------------------------------------------------------------


def slice_end(number: Any) -> int:
    """Return one end of a slice, which may be negative."""
    return int(number)


def back(number: Any) -> int:
    """Return the index `-number`."""
    return -int(number)


def _natural(number: Any) -> int:
    if not 0 <= number < _LENGTH_END:
        raise RulesFaultError("RANGE")
    return int(number)


# --- new arrays and views ---------------------------------------------------------------------------------------------


def same(array: Array) -> Array:
    """Return an array as it is. `array_loops.py` leaves a loop alone that has a call into this module."""
    return array


def not_empty(array: Array) -> Array:
    """Return an array that must have a row."""
    if not len(array):
        raise RulesFaultError("EMPTY")
    return array


def length(array: Array, axis: int | None) -> np.uint32:
    """Return the length of an axis, or the number of elements."""
    return np.uint32(array.size if axis is None else array.shape[axis])


def full(*lengths_and_value: Any) -> Array:
    """Return an array with one value throughout."""
    *lengths, value = lengths_and_value
    _limit(*(shape := [_natural(number) for number in lengths]))
    return np.full(shape, wide(np.asarray(value)))


def arange(first: Any, end: Any) -> Array:
    """Return successive whole numbers."""
    _limit(count := _natural(max(int(end) - int(first), 0)))
    numbers: Array = np.arange(count, dtype=np.int64) + np.int64(first)
    return numbers


def reshape(unknown: int | None, array: Array, *lengths: Any) -> Array:
    """Give an array another shape, in which the length at the position `unknown` follows from the others."""
    shape = [_natural(number) for number in lengths]
    if unknown is not None and 0 not in shape:
        shape.insert(unknown, array.size // math.prod(shape))
    if math.prod(shape) != array.size or (unknown is not None and len(shape) == len(lengths)):
        raise RulesFaultError("SHAPE")
    return array.reshape(shape)


def stored(rules: Rules, array: Array) -> Array:
    """Return an array in memory of its own."""
    take_steps(rules, array.size)
    return np.array(wide(array), order="C")


def joined(rules: Rules, element: str, width: Any, parts: Sequence[Array]) -> Array:
    """Return the rows of several matrices, or with a `width` of None the elements of vectors, one after the other."""
    parts = [part for part in parts if len(part)]
    if len({part.shape[1:] for part in parts}) > 1:
        raise RulesFaultError("SHAPE")
    found = np.concatenate(parts) if parts else np.zeros((0,) if width is None else (0, int(width)))
    return stored(rules, found.astype(DTYPES[element], copy=False))


def listed(rules: Rules, element: str, width: Any, items: Sequence[Any]) -> Array:
    """Return a list of vectors, or with a `width` of None one of numbers, as an array."""
    parts = [np.array(items, DTYPES[element])] if width is None else [item[None] for item in items]
    return joined(rules, element, width, parts)


def appended(rules: Rules, items: Array, item: Any) -> Array:
    """Return a list with one more item."""
    if len(items) and item.shape != items.shape[1:]:
        raise RulesFaultError("SHAPE")
    take_steps(rules, item.size)
    return np.array([*items, item], wide(items).dtype)


def nonzero(rules: Rules, mask: Array) -> Array:
    """Return the indices at which a mask is true."""
    take_steps(rules, len(mask))
    return np.flatnonzero(mask).astype(np.int64)


def _rows(rules: Rules, array: Array, key: Array) -> Array:
    if key.dtype == np.bool_:
        if len(key) != len(array):
            raise RulesFaultError("SHAPE")
        return nonzero(rules, key)
    take_steps(rules, len(key))
    if ((key >= len(array)) | (wide(key) < -len(array))).any():
        raise RulesFaultError("INDEX")
    return key.copy()


def gather(rules: Rules, array: Array, key: Array) -> Any:
    """Return `array[key]` for a mask or an array of indices."""
    return ELEMENTWISE["copy"](array[_rows(rules, array, key)])


# --- assignments ------------------------------------------------------------------------------------------------------


def _check_store(rules: Rules, value: Any, axes: Axes, shape: tuple[int, ...]) -> None:
    if any(not axes[axis] and value.shape[axis] != shape[axis] for axis in range(-len(axes), 0)):
        raise RulesFaultError("SHAPE")
    take_steps(rules, math.prod(shape))


def store(rules: Rules, axes: Axes, value: Any, target: Array) -> None:
    """Do `target[...] = value`."""
    _check_store(rules, value, axes, target.shape)
    value = fitted(value, target) if target.size else target
    # Before it assigns, numpy looks for overlap only in the first axis.
    target[...] = value.copy() if axes and np.may_share_memory(value, target) else value


def rebind(rules: Rules, axes: Axes, value: Any, name: str) -> None:
    """Do `self.name = value`."""
    _check_store(rules, value, axes, (old := getattr(rules, name)).shape)
    assign(rules, name, fitted(value, old) if old.size else value)


def scatter(rules: Rules, axes: Axes, value: Any, array: Array, key: Array) -> None:
    """Do `array[key] = value` for a mask or an array of indices."""
    rows = _rows(rules, array, key)
    _check_store(rules, value, axes, (len(rows), *array.shape[1:]))
    if len(rows):
        array[rows] = np.array(fitted(value, array))


class Checking:
    """An array of whole numbers, to whose single elements only what fits can be assigned."""

    def __init__(self, array: Array) -> None:
        self._array = array

    def __setitem__(self, key: Any, value: Any) -> None:
        self._array[key] = fitted(value, self._array[key])


# --- reductions -------------------------------------------------------------------------------------------------------


def reduce(rules: Rules, name: str, axis: int | None, array: Array, number: Any = 0) -> Any:
    """Apply one of REDUCTIONS. `number` is the `ddof` of a variance, or a quantile."""
    lines = array.reshape(-1) if axis is None else np.moveaxis(array, axis, 0)
    count = len(lines)
    if name == "quantile" and not 0 <= number <= 1:
        raise RulesFaultError("RANGE")
    if name not in ("sum", "mean", "var", "median") and not count:
        raise RulesFaultError("EMPTY")
    if name in ("median", "quantile"):
        _take_sort_steps(rules, array.size, count)
        lines = np.sort(lines, axis=0, kind="stable")
        return _median(lines) if name == "median" else _quantile(lines, number)
    take_steps(rules, array.size * (2 if name == "var" else 1))
    if name == "sum":
        return _sum(lines)
    if name not in ("mean", "var"):
        return _extreme(name, lines)
    mean = _sum(lines) / np.float32(count)
    return mean if name == "mean" else _sum(np.square(lines - mean)) / np.float32(max(count - int(number), 0))


def _sum(lines: Array) -> Any:
    """Add in the order of the indices, beginning with +0."""
    if lines.dtype == np.uint32:  # No array has enough of them to overflow.
        return np.add.reduce(lines, axis=0, dtype=np.int64)
    zero = np.zeros(lines.shape[1:], wide(lines).dtype)[()]
    if lines.dtype != np.float32:
        return running_sums(lines)[-1] if len(lines) else zero
    return np.add.accumulate(lines, axis=0, dtype=lines.dtype)[-1] + zero if len(lines) else zero


def _extreme(name: str, lines: Array) -> Any:
    is_least = name.endswith(("min", "least"))
    keys = lines
    if name.endswith(("least", "greatest")) and lines.dtype == np.float32 and not np.isnan(lines[0]):
        keys = np.where(np.isnan(lines), np.inf if is_least else -np.inf, lines)
    position = keys.argmin(axis=0) if is_least else keys.argmax(axis=0)
    if name.startswith("arg"):
        return position.astype(np.int64)
    return np.take_along_axis(lines, np.expand_dims(position, 0), axis=0)[0]


def _median(lines: Array) -> Any:
    half, is_odd = divmod(len(lines), 2)
    if not len(lines):
        return np.full(lines.shape[1:], _NAN)[()]
    return where(np.isnan(lines[-1]), _NAN, lines[half] if is_odd else (lines[half - 1] + lines[half]) / _TWO)


def _quantile(lines: Array, share: Any) -> Any:
    position = share * np.float32(len(lines) - 1)
    below = min(int(position), len(lines) - 1)
    low, high, rest = lines[below], lines[min(below + 1, len(lines) - 1)], position - np.float32(below)
    return where(np.isnan(lines[-1]), _NAN, low + (high - low) * rest if rest else low)


def cumsum(rules: Rules, array: Array) -> Any:
    """Return the sums up to each element."""
    take_steps(rules, len(array))
    return np.add.accumulate(array) + np.float32(0) if array.dtype == np.float32 else running_sums(array)


def matmul(rules: Rules, left: Array, right: Array) -> Array:
    """Return the product of two matrices."""
    if left.shape[1] != len(right):
        raise RulesFaultError("SHAPE")
    take_steps(rules, left.size * right.shape[1])
    found = np.empty((len(left), right.shape[1]), np.float32)
    for row, factors in zip(found, left, strict=True):
        row[:] = _sum(factors[:, None] * right)
    return found


def sort(rules: Rules, name: str, axis: int | None, array: Array) -> Array:
    """Apply `sort` or `argsort`."""
    _take_sort_steps(rules, array.size, array.shape[axis or 0])
    if name == "argsort":
        return np.argsort(array, axis=axis or 0, kind="stable").astype(np.int64, order="C")
    return np.ascontiguousarray(np.sort(wide(array), axis=axis or 0, kind="stable"))


def _take_sort_steps(rules: Rules, size: int, count: int) -> None:
    take_steps(rules, size * count.bit_length())
