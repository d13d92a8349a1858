"""Walk the dicts, lists and tuples of a message, and convert its PyTorch tensors without importing PyTorch."""

from __future__ import annotations

import sys
from collections import Counter, OrderedDict
from collections.abc import Callable, Hashable, Iterable, Mapping
from typing import Any

import numpy as np

from gossamer.spec.array_message import Array

type Path = tuple[Hashable, ...]  # The keys and indices that lead to a value.


def container_type(value: object) -> type | None:
    """Return the type in which a mapping, list or tuple arrives, or None for anything else."""
    if isinstance(value, tuple) and hasattr(value, "_make"):
        return type(value)
    if isinstance(value, Mapping):
        return next((one for one in (OrderedDict, Counter) if isinstance(value, one)), dict)
    return next((one for one in (list, tuple) if isinstance(value, one)), None)


def filled(kind: Any, items: Iterable[Any]) -> Any:
    """Return a container with these items, which are pairs for a mapping."""
    return kind(dict(items)) if issubclass(kind, dict) else getattr(kind, "_make", kind)(items)


def mapped(message: Any, change: Callable[[Path, Any], Any], path: Path = ()) -> Any:
    """Return a message of the same nesting, with `change(path, value)` for each value that is no container."""
    if (kind := container_type(message)) is None:
        return change(path, message)
    if issubclass(kind, dict):
        return filled(kind, ((key, mapped(one, change, (*path, key))) for key, one in message.items()))
    return filled(kind, (mapped(one, change, (*path, at)) for at, one in enumerate(message)))


def leaves(message: Any) -> dict[Path, Any]:
    """Return the values of a message that are no containers."""
    found: dict[Path, Any] = {}
    mapped(message, found.setdefault)
    return found


def name_of(path: Path) -> str:
    """Name a value of a message for an error, as in `array 1` or `array 1['w']`."""
    first, *others = path or (0,)
    return f"array {first!r}" + "".join(f"[{key!r}]" for key in others)


def is_tensor(value: object) -> bool:
    """Tell whether a value is a PyTorch tensor."""
    return "torch" in sys.modules and isinstance(value, sys.modules["torch"].Tensor)


def has_numbers(value: object) -> bool:
    """Tell whether a value is a number, an array or a tensor."""
    return isinstance(value, np.ndarray | np.number | np.bool_ | int | float | complex) or is_tensor(value)


def as_array(value: Any) -> Array:
    """Return a value as an array, which may share its memory. A tensor's floats of under 32 bits become float32."""
    if not is_tensor(value):
        return np.asarray(value)
    if value.is_complex() and value.itemsize < 8:
        value = value.cfloat()
    elif value.is_floating_point() and value.itemsize < 4:
        value = value.float()
    array: Array = value.numpy(force=True)
    return array


def as_tensor(array: Array, dtype: Any, device: Any) -> Any:
    """Return a writable array as a tensor, which may share its memory."""
    return sys.modules["torch"].from_numpy(array).to(device, dtype)
