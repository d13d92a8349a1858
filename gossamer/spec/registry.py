"""Find the class that implements a member of an enumeration, so that the member is its only registration."""

from __future__ import annotations

from enum import IntEnum
from importlib import import_module


def implementation[Base](base: type[Base], member: IntEnum) -> type[Base]:
    """Return the subclass of `base` for a member: that of LOG_MEL is `LogMel` in `log_mel.py` of the base's package."""
    module = import_module(f"{base.__module__}.{member.name.lower()}")
    found: type[Base] = getattr(module, member.name.title().replace("_", ""))
    return found
