"""Print tables and notes for people."""

from __future__ import annotations

import sys
from collections.abc import Sequence


def print_table(rows: Sequence[Sequence[str]]) -> None:
    """Print cells in columns, flush right."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        print("  ".join(cell.rjust(width) for cell, width in zip(row, widths, strict=True)))


def note(text: str) -> None:
    """Print a line to standard error, where it disturbs no program that reads the result."""
    print(f"note: {text}", file=sys.stderr)
