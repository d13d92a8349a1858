"""Read and check `scored`, which names the array that a node tests and reports instead of `w` (SPEC.md 14.9)."""

from __future__ import annotations

import inspect
from collections.abc import Collection, Mapping

import numpy as np

from gossamer.rules.declare import Declared


def scored_of(cls: type) -> str | None:
    """Return the name of a class's scored array, if it has one."""
    name = inspect.getattr_static(cls, "scored", None)
    return name if isinstance(name, str) and name != "w" else None


def scored_mistake(
    cls: type, fields: Mapping[str, Declared], read: Collection[str], undeclared: Collection[str] = ()
) -> tuple[str, str] | None:
    """Say what is wrong with `scored`, and the fix.

    `read` are the attributes that the class's methods mention, and `undeclared` those that a draft assigns.
    """
    value = inspect.getattr_static(cls, "scored", None)
    if not isinstance(value, str):
        if same := [name for name, one in fields.items() if one is value and name != "scored"]:
            return "`scored` takes the name of the array", f'write scored = "{same[0]}"'
        if value is None and "scored" in undeclared and "scored" not in read:
            return "`scored` is read before any method runs", 'set it in the body of the class, as in scored = "v"'
        if value is None or "scored" in read or isinstance(value, Declared) or callable(value):
            return None  # The class may use the name for something of its own.
        return f"`scored` takes the name of one kept array, and not {value!r}", 'write a name, as in scored = "v"'
    one = fields.get(value)
    mend = f'declare {value} = kept(f32, 0.0, "parameters")'
    if one is None:
        is_known = value == "w" or (value in undeclared and value.isidentifier())
        arrays = [name for name, other in fields.items() if _unfit(other) is None]
        mend = f"write {' or '.join(map(repr, arrays))}" if arrays else mend
        return None if is_known else (f"`scored` names {value!r}, but the class keeps no such array", mend)
    why = _unfit(one)
    return None if why is None else (f"`{value}` cannot be scored, because {why}", mend)


def _unfit(one: Declared) -> str | None:
    sides = one.size if isinstance(one.size, tuple | list) else (one.size,)
    if one.home != "kept":
        return "it is an option" if one.home == "option" else "a scratch array does not outlast the round"
    if one.type is not np.float32:
        return "a model consists of floats"
    if [str(side).strip() for side in sides] != ["parameters"]:
        return "it is a single number" if one.size is None else f"its size is {one.size!r} instead of the model's"
    if one.value != 0:
        return f"it starts as {one.value!r}, and only zeros show that it has not been filled yet"
    return None
