"""Find the numbers that a rule file can take from other modules, which may change while this process runs."""

from __future__ import annotations

import ast
import sys
from functools import cache

import numpy as np


def imported_numbers(text: str) -> str:
    """Describe the present values of all numbers in the user's modules that a file imports."""
    loaded = [(name, vars(sys.modules[name])) for name in _imported(text) if name in sys.modules]
    return repr(
        [
            (name, key, value)
            for name, members in loaded
            for key, value in members.items()
            if isinstance(value, int | float | np.generic)
        ]
    )


@cache
def _imported(text: str) -> tuple[str, ...]:
    try:
        statements = list(ast.walk(ast.parse(text)))
    except (SyntaxError, ValueError, RecursionError, MemoryError):  # Reading the file reports these.
        return ()
    names: list[str] = []
    for statement in statements:
        if isinstance(statement, ast.Import):
            names += [alias.name for alias in statement.names]
        elif isinstance(statement, ast.ImportFrom) and statement.module:
            names += [statement.module, *(f"{statement.module}.{alias.name}" for alias in statement.names)]
    fixed = {"gossamer", "numpy", *sys.stdlib_module_names}
    return tuple(name for name in names if name.partition(".")[0] not in fixed)
