"""Give the arrays of `self` Python's bindings: a name keeps its values when its array is assigned (SPEC.md 14.8).

An assignment binds a new array. The engine still has the one that it gave, the *home*, and gets the present values
there while a verb needs them, and when the call ends.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

Homes = Mapping[str, NDArray[np.float32]]

ASSIGNED_BY: Final = {"compute": ("gradient", "outputs", "logits", "logit_gradient"), "backward": ("gradient",)}
"""The arrays that a verb assigns."""
WITH_HOME: Final = ("w", "targets", *ASSIGNED_BY["compute"])


def assign(rules: Any, name: str, value: Any) -> None:
    """Bind an array of `self` to a copy of a value, with the array's shape and type, unless the value is that array."""
    old = getattr(rules, name)
    if not isinstance(value, np.ndarray) or _place(value) != _place(old):
        new = np.empty(old.shape, old.dtype)
        new[...] = value
        setattr(rules, name, new)


def _place(array: NDArray[Any]) -> tuple[Any, ...]:
    return array.ctypes.data, array.shape, array.strides


@contextmanager
def at_home(rules: Any, homes: Homes, assigned: Collection[str] = ()) -> Iterator[None]:
    """Show the engine the present arrays while a verb runs, and bind those that it has `assigned`."""
    lent = {name: home.copy() for name, home in homes.items() if name in assigned or getattr(rules, name) is not home}
    for name in lent:
        homes[name][...] = getattr(rules, name)
    yield
    for name, old in lent.items():
        if name in assigned:
            setattr(rules, name, homes[name].copy())
        homes[name][...] = old


def return_home(rules: Any, homes: Homes) -> None:
    """Leave the present arrays with the engine, at the end of a call."""
    for name, home in homes.items():
        if (present := getattr(rules, name)) is not home:
            home[...] = present
            setattr(rules, name, home)
