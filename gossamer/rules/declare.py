"""What an author says of a class of rules: its options, and what it remembers."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Final, TypeVar

import numpy as np
from numpy.typing import NDArray

u16 = np.uint16
"""A 16-bit unsigned integer: `numpy.uint16`."""
u32 = np.uint32
"""A 32-bit unsigned integer: `numpy.uint32`."""
f32 = np.float32
"""A 32-bit float: `numpy.float32`."""
_Element = TypeVar("_Element", bound=np.generic)
Array = NDArray[_Element]
"""The type of a helper's argument that is an array: `Array[f32]`, `Array[u32]` or `Array[u16]`."""

TYPE_NAMES: Final[dict[Any, str]] = {u16: "u16", u32: "u32", np.int32: "i32", f32: "f32", bool: "bool"}
ROUNDS_MAX: Final = 8  # in one `rounds` option

type Fields = dict[str, NDArray[Any]]  # The values of a node's kept fields, by name.
Size = int | str | tuple[int | str, ...] | None


@dataclass(frozen=True)
class Declared:
    """One name of a class: `home` is "option", "kept" or "scratch"; `size` is None for a single value."""

    home: str
    type: Any
    value: Any = 0
    size: Size = None
    low: float | None = None
    high: float | None = None
    metric: bool = False


def option(type: Any, value: Any, low: float | None = None, high: float | None = None) -> Any:
    """Declare an option that experiments can set: an int, u32, f32 or bool, with its default, minimum and maximum."""
    is_natural = type is int and low is not None and low >= 0
    return Declared("option", u32 if is_natural else _stored(type), value, None, low, high)


def rounds(*fractions: float) -> Any:
    """Declare an option of up to 8 fractions of the experiment's length. Rules see an array of round numbers."""
    return Declared("option", u32, fractions, ROUNDS_MAX)


def kept(type: Any, value: Any = 0, size: Size = None, *, metric: bool = False) -> Any:
    """Declare state that persists across rounds and in checkpoints: a value, or an array of `size` such values.

    `size` is a number, or sums and products of numbers, options, "peers", "nodes", "layers" and "parameters", such as
    "2 * peers + 1". A pair of sizes, such as ("peers", "parameters"), gives rows and columns. "peers" is the number of
    this node's peers, and such an array is reset when they change. If the class uses `sender` or `heard`, it also
    counts the nodes that only send to this one, on a directed graph. A single value with `metric` is recorded after
    each round, as a column of the run's metrics.
    """
    return Declared("kept", _stored(type), value or _zero(type), size, metric=metric)


def scratch(type: Any, size: Size = None) -> Any:
    """Declare a temporary array, which is zero at the start of each round. `size` is as for `kept`."""
    return Declared("scratch", _stored(type), _zero(type), size)


def _stored(type: Any) -> Any:
    return np.int32 if type is int else f32 if type is float else type


def _zero(type: Any) -> Any:
    return False if type is bool else 0
