"""Find the modules that lie beside a rule file and that it imports."""

from __future__ import annotations

import ast
import linecache
from functools import cache
from pathlib import Path


def sibling_texts(path: Path, text: str) -> dict[Path, str]:
    """Return the text of each such module, also of those that they import. A package counts with all its files."""
    found: dict[Path, str] = {}
    waiting = list(_imported_names(text))
    while waiting:
        named = path.parent / waiting.pop()
        files = sorted(named.rglob("*.py")) if (named / "__init__.py").is_file() else [named.with_suffix(".py")]
        for file in files:
            if file != path and file not in found and file.is_file():
                linecache.checkcache(str(file))  # A study puts its copies of the modules into this cache.
                found[file] = "".join(linecache.getlines(str(file)))
                waiting += _imported_names(found[file])
    return dict(sorted(found.items()))


def sibling_names(path: Path, text: str) -> list[str]:
    """Return the dotted names of those modules."""
    files = (file.relative_to(path.parent).with_suffix("") for file in sibling_texts(path, text))
    return [".".join(file.parts).removesuffix(".__init__") for file in files]


@cache
def _imported_names(text: str) -> tuple[str, ...]:
    try:
        statements = list(ast.walk(ast.parse(text)))
    except SyntaxError, ValueError, RecursionError, MemoryError:  # Running the file reports these.
        return ()
    names = [alias.name for one in statements if isinstance(one, ast.Import) for alias in one.names]
    names += [one.module for one in statements if isinstance(one, ast.ImportFrom) and one.module and not one.level]
    for one in statements:
        match one:
            case ast.Call(func=ast.Name(id=called) | ast.Attribute(attr=called), args=[ast.Constant(str(name)), *_]):
                names += [name] if called in ("import_module", "__import__") else []
    return tuple(filter(str.isidentifier, {name.partition(".")[0] for name in names} - {"gossamer"}))
