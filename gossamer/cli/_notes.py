"""Print what is worth knowing beside a result."""

from __future__ import annotations

import sys


def note(text: str) -> None:
    """Print a line to standard error, where it disturbs no program that reads the result."""
    print(f"note: {text}", file=sys.stderr)
