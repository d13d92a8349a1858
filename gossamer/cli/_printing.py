"""Print tables, notes and warnings for people."""

from __future__ import annotations

import sys
from collections.abc import Container, Sequence

from gossamer.words import aligned


def print_table(
    rows: Sequence[Sequence[str]], *, left: Container[int] = (), least: Sequence[int] = (), gap: int = 2
) -> None:
    """Print cells in columns, as `aligned` lays them out."""
    for line in aligned(rows, left=left, least=least, gap=gap):
        print(line)


def note(text: str) -> None:
    """Print a line to standard error, where it disturbs no program that reads the result."""
    print(f"note: {text}", file=sys.stderr)


def warn(text: str) -> None:
    """Print what is allowed but rarely meant."""
    print(f"warning: {text}", file=sys.stderr)
