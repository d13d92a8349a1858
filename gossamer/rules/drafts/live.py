"""Let a run call the very class or attack that a notebook gave it, so that the class shares the notebook's variables.

The run still keeps the class as a file. A study runs that file instead, since its trials must not affect each other.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any, Final

_CLASSES: Final[ContextVar[dict[str, Any] | None]] = ContextVar("classes", default=None)


@contextmanager
def with_live_classes() -> Iterator[None]:
    """Within the block, use the classes that are written as files instead of those files."""
    token = _CLASSES.set({})
    try:
        yield
    finally:
        _CLASSES.reset(token)


def note_written(value: object, text: str) -> None:
    """Remember the class or attack that a file's text stands for."""
    if (classes := _CLASSES.get()) is not None:
        classes[text] = value


def live_object(text: str) -> Any:
    """Return the class or attack that a file's text stands for, if there is one."""
    return (_CLASSES.get() or {}).get(text)
