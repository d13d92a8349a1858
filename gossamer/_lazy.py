"""Let a package offer names from its private modules to Gossamer's other packages.

A name from a module that the package loads anyway is simply imported in its `__init__.py`. The others are imported
there under `if TYPE_CHECKING:`, where mypy and editors follow them. At run time each of those is imported when it is
asked for, so that nobody pays for the modules, or needs the optional dependencies, behind the other names.
A name that is not in `__all__` is not supported API. New code imports such a name from the module that defines it.
"""

from __future__ import annotations

import ast
from functools import cache
from pathlib import Path
from typing import Any


@cache
def shared_names(file: Path) -> dict[str, tuple[str, str]]:
    """Return the module and the original name of each name that a file imports under `if TYPE_CHECKING:`."""
    found: dict[str, tuple[str, str]] = {}
    for block in ast.parse(file.read_bytes()).body:
        if isinstance(block, ast.If) and ast.unparse(block.test) == "TYPE_CHECKING":
            for line in block.body:
                if isinstance(line, ast.ImportFrom) and line.module:
                    found |= {one.asname or one.name: (line.module, one.name) for one in line.names}
    return found


def share_lazily(package: dict[str, Any]) -> None:
    """Give a package's globals a `__getattr__` for its shared names. One that it already has gets all other names."""
    fallback = package.get("__getattr__")

    def find(name: str) -> Any:
        if home := shared_names(Path(package["__file__"])).get(name):
            module, original = home
            try:
                return getattr(__import__(module, fromlist=[original]), original)
            except AttributeError as error:  # Python would hide it, and say that the package lacks the name
                raise ImportError(f"cannot import {original!r} from {module!r}") from error
        if fallback is None:
            raise AttributeError(f"module {package['__name__']!r} has no attribute {name!r}")
        return fallback(name)

    package["__getattr__"] = find
