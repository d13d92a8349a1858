"""Put numbers into words, and cells into columns."""

from __future__ import annotations

from collections.abc import Container, Sequence
from itertools import zip_longest


def counted(number: int, noun: str, form: str = "") -> str:
    """Return "1 round" or "2 rounds"; `form` is the number's format."""
    return f"{number:{form}} {noun}{'' if number == 1 else 's'}"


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
