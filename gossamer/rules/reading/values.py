"""Write the constants of rule files as JSON, and read them back exactly (docs/experiments/experiment.md)."""

from __future__ import annotations

import base64
import json
from typing import Any, Final

import numpy as np

from gossamer.rules.declare import TYPE_NAMES, Declared

ELEMENTS_MAX: Final = 65_536  # of one constant
_BITS_MAX: Final = 1024
_TYPES: Final = {name: kind for kind, name in TYPE_NAMES.items()}
_DTYPES: Final = ("b1", "i1", "i2", "i4", "i8", "u1", "u2", "u4", "u8", "f2", "f4", "f8")


def is_constant(value: Any) -> bool:
    """Tell whether a value can be stored: a number, a string, a declaration, or a table of up to two dimensions."""
    if isinstance(value, Declared):
        parts = (part for name, part in vars(value).items() if name != "type")
        return isinstance(value.type, type) and value.type in TYPE_NAMES and all(map(is_constant, parts))
    return _elements(value, 2) <= ELEMENTS_MAX


def _elements(value: Any, dimensions: int) -> float:
    """Count the elements of a table; infinity stands for anything else."""
    if isinstance(value, np.ndarray):
        return value.size if value.ndim <= dimensions and value.dtype.kind in "biuf" else np.inf
    if isinstance(value, tuple | list) and dimensions and len(value) <= ELEMENTS_MAX:
        return sum(_elements(item, dimensions - 1) for item in value)
    if isinstance(value, int):
        return 1 if value.bit_length() <= _BITS_MAX else np.inf
    return 1 if isinstance(value, float | str | np.integer | np.floating | np.bool_ | None) else np.inf


def is_same(a: Any, b: Any) -> bool:
    """Tell whether two values are equal constants of the same types. Tuples and lists count as one type."""
    return is_constant(a) and is_constant(b) and json.dumps(encoded(a, False)) == json.dumps(encoded(b, False))


def encoded(value: Any, marks_tuples: bool = True) -> Any:
    """Return a constant in the types of JSON."""
    match value:
        case np.ndarray() | np.number() | np.bool_():
            dtype = f"{value.dtype.kind}{min(value.dtype.itemsize, 8)}"
            content = base64.b64encode(np.asarray(value, f"<{dtype}").tobytes()).decode()
            shape = {"shape": list(value.shape)} if isinstance(value, np.ndarray) else {}
            return {"dtype": dtype, **shape, "base64": content}
        case tuple() | list():
            items = [encoded(item, marks_tuples) for item in value]
            return {"tuple": items} if marks_tuples and isinstance(value, tuple) else items
        case Declared():
            parts = vars(value) | {"type": TYPE_NAMES[value.type]}
            return {"declared": {name: encoded(part, marks_tuples) for name, part in parts.items()}}
    return value


def decoded(given: Any) -> Any:
    """Return the constant that `encoded` wrote. Raises ValueError or TypeError for anything else."""
    match given:
        case {"dtype": str(dtype), "base64": str(content)} if dtype in _DTYPES:
            flat = np.frombuffer(base64.b64decode(content, validate=True), f"<{dtype}").astype(dtype)
            return flat.reshape(given["shape"]) if "shape" in given else flat.reshape(())[()]
        case {"tuple": list(items)}:
            return tuple(map(decoded, items))
        case list():
            return list(map(decoded, given))
        case {"declared": {"home": "option" | "kept" | "scratch", "type": str(kind)} as parts} if kind in _TYPES:
            found = Declared(**{str(name): decoded(part) for name, part in parts.items()} | {"type": _TYPES[kind]})
            if all(isinstance(end, int | float | np.number | None) for end in (found.low, found.high)):
                return found
        case bool() | int() | float() | str() | None:
            return given
    raise ValueError("it is of no known type")
