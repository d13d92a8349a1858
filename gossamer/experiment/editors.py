"""Tell the JSON Schemas the form of strings that our own validators check. Validation ignores these notes."""

from __future__ import annotations

from typing import Final

from pydantic import WithJsonSchema


def checked_as(pattern: str) -> WithJsonSchema:
    """Describe a string that matches `pattern` as a whole."""
    return WithJsonSchema({"type": "string", "pattern": f"^({pattern})$"})


_IN_FILE: Final = r".+\.py:[A-Za-z_]\w*"  # FILE.py:NAME
IN_FILE: Final = checked_as(_IN_FILE)
NAMED_OR_IN_FILE: Final = checked_as(rf"[a-z_]+|{_IN_FILE}")
