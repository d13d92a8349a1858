"""Keep the names that users give text, in whatever file they come to stand."""

from __future__ import annotations

import re
from typing import Final

_BREAKS: Final = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]+")
_FORMULA: Final = re.compile(r"[=+\-@\t\r\n]")  # what spreadsheets begin a formula with
_MARKS: Final = re.compile(r"[\\|<`*~]|&(?=#?\w+;)|\](?=[(\[:])|(?<![^\W_])_|_(?![^\W_])")  # in a line of Markdown


def in_line(text: str) -> str:
    """Write a name in one line, without characters that terminals or XML act on."""
    return _BREAKS.sub(" ", text)


def in_markdown(text: str) -> str:
    """Write a name in a line or a table's cell of Markdown."""
    return _MARKS.sub(lambda found: f"\\{found[0]}", in_line(text))


def in_csv(text: str) -> str:
    """Write a name in a cell: spreadsheets take what stands behind an apostrophe as text."""
    return f"'{text}" if _FORMULA.match(text) else text
