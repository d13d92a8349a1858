"""Guess from a table's first rows which column holds the classes."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Final

from gossamer.models.files import MISSING, is_moment, is_number

_CLASS_NAME: Final = re.compile(r"class(es)?|labels|target|category", re.IGNORECASE)
_REMARK_NAME: Final = re.compile(
    r"(.*[ _])?(remarks?|comments?|notes?|memo|description|info|message|bemerkung(en)?|kommentar)", re.IGNORECASE
)
_WORDS_SHARE: Final = 0.8  # The other cells may be empty or garbled.

Head = Mapping[str, Sequence[str]]  # The first cells of each column.


def remark_columns(head: Head) -> list[str]:
    """Name the columns of text that are named like remarks."""
    return [
        name
        for name, cells in head.items()
        if _REMARK_NAME.fullmatch(name) and 2 * sum(map(is_number, cells)) < len(cells)
    ]


def label_guesses(head: Head, has_owners: bool) -> list[str | None]:
    """Return the columns to try for the classes, in order. None leaves the choice to the reader."""
    if not head or "label" in map(str.casefold, head):
        return [None]
    if named := next(filter(_CLASS_NAME.fullmatch, head), None):
        return [named]
    remarks = remark_columns(head)
    others = [name for name in reversed(list(head)) if name not in remarks]
    texts = sorted((name for name in others if _has_words(head[name])), key=lambda name: _is_free_text(head[name]))
    guesses: list[str | None] = [*(texts or others[:1]), *remarks]
    # The reader would take a text column of persons for the classes.
    return guesses if has_owners else [None, *guesses]


def _has_words(cells: Sequence[str]) -> bool:
    filled = [cell for cell in cells if cell.strip()]
    words = sum(not (is_number(cell) or is_moment(cell)) for cell in filled)
    return words >= _WORDS_SHARE * len(cells) and any(cell.strip().lower() not in MISSING for cell in filled)


def _is_free_text(cells: Sequence[str]) -> bool:
    return 2 * len(set(cells)) > len(cells)
