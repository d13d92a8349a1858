"""Put numbers into words, and cells into columns."""

from __future__ import annotations

import re
from collections.abc import Container, Sequence
from itertools import zip_longest
from typing import Final

_FORMULA: Final = re.compile(r"(?![-+][0-9.]+$)'*[-+=@]")


def counted(number: int, noun: str, form: str = "") -> str:
    """Return "1 round" or "2 rounds"; `form` is the number's format."""
    return f"{number:{form}} {noun}{'' if number == 1 else 's'}"


def as_cell(name: str) -> str:
    """Put an apostrophe before a name that a spreadsheet would take for a formula. `from_cell` undoes this."""
    return f"'{name}" if _FORMULA.match(name) else name


def from_cell(cell: str) -> str:
    """Return the name that `as_cell` wrote."""
    return cell[1:] if cell.startswith("'") and _FORMULA.match(cell) else cell


def aligned(
    rows: Sequence[Sequence[str]], *, left: Container[int] = (), least: Sequence[int] = (), gap: int = 2
) -> list[str]:
    """Return the lines of a table.

    Cells are flush right, except in the columns that `left` numbers. `least` gives minimum widths, from the left.
    """
    longest = [max(map(len, column)) for column in zip(*rows, strict=True)]
    widths = [max(pair) for pair in zip_longest(longest, least, fillvalue=0)]
    padded = ([(cell.ljust if at in left else cell.rjust)(widths[at]) for at, cell in enumerate(row)] for row in rows)
    return [(" " * gap).join(cells).rstrip() for cells in padded]
