"""Name the Python objects among a study's options, for its file and its tables."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from gossamer.api.given import plain_options
from gossamer.api.models import is_model
from gossamer.errors import GossamerError
from gossamer.experiment import as_toml_line
from gossamer.trials.tables import OBJECT_KEY

_LETTERS_MAX: Final = 48


class Labels:
    """Give each object a label that no other object of its option has."""

    def __init__(self) -> None:
        self._values: dict[str, dict[str, Any]] = {}

    def placeholder(self, key: str, value: Any) -> dict[str, str]:
        """Return what stands for an object in the study's file."""
        own = self._values.setdefault(key, {})
        label = next((label for label, known in own.items() if known is value), None)
        if label is None:
            name = _name(key, value)
            label = name if name and name not in own else f"{name or key.rpartition('.')[2]} {len(own) + 1}"
            own[label] = list(value) if isinstance(value, Iterator) else value
        return {OBJECT_KEY: label}

    def value(self, key: str, label: str) -> Any:
        """Return the object that has a label."""
        return self._values[key][label]


def _name(key: str, value: Any) -> str:
    """Return the name of a class, a function or a model, or a short value itself. Otherwise, it is empty."""
    if callable(value):
        name = getattr(value, "__name__", type(value).__name__ if is_model(value) else "")
        return name if name.isidentifier() else ""
    if "." in key or key == "data":  # Samples must not become a label.
        return ""
    with suppress(GossamerError):
        text = value if isinstance(value, str) else as_toml_line(plain_options({key: value})[key])
        return text.replace('"', "") if len(text) <= _LETTERS_MAX else ""
    return ""
