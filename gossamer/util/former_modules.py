"""Run the files of drafts and attacks that name Gossamer's modules as releases up to 0.33.0 called them.

Those releases wrote a notebook's code into run and study folders with imports such as `gossamer.rules._attack_view`,
and with pickles that contain such names. A file's text is part of its hash, so only its syntax tree is changed.
"""

from __future__ import annotations

import ast
import io
import pickle
import re
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from typing import Any, Final, override

# A module that is not listed here has at most lost its underscore.
_MOVED: Final = {
    "gossamer._reader": "gossamer.results.reader",
    "gossamer._study": "gossamer.trials",
    "gossamer.api._try": "gossamer.api.fleet_trial",
    "gossamer.rules._as_file": "gossamer.rules.class_files",
    "gossamer.rules.methods._names": "gossamer.rules.method_names",
    "gossamer.rules.methods._privacy": "gossamer.rules.method_privacy",
}
_PICKLED: Final = "pickle.loads(base64.b64decode("  # as `rules/drafts/as_file.py` writes a value
_MAY_BE_FORMER: Final = re.compile("|".join([r"gossamer[\w.]*\._", *map(re.escape, (*_MOVED, _PICKLED))]))
_UNPICKLE: Final = f"__import__({__name__!r}, fromlist=['unpickle']).unpickle"


def migrated(source: str | bytes, file: Path) -> str | bytes | ast.Module:
    """Return what to compile for a file: its source, or a tree with the same lines and the modules' present names.

    Raises what `ast.parse` does.
    """
    if not _MAY_BE_FORMER.search(source if isinstance(source, str) else source.decode("latin-1")):
        return source
    _migrate(tree := ast.parse(source, file))
    return tree


def present_name(module: str) -> str:
    """Return the name that a module has now."""
    found, *parts = module.split(".")
    if found != "gossamer":
        return module
    for part in parts:
        found = _MOVED.get(name := f"{found}.{part}") or _without_lost_underscore(name)
    return found


def unpickle(content: bytes) -> Any:
    """Load a pickle that may name former modules."""
    return _Unpickler(io.BytesIO(content)).load()


class _Unpickler(pickle.Unpickler):
    @override
    def find_class(self, module: str, name: str) -> Any:
        return super().find_class(present_name(module), name)


def _without_lost_underscore(module: str) -> str:
    package, _, name = module.rpartition(".")
    if not name.startswith("_"):
        return module
    with suppress(ImportError):
        # In a clone, a former package may remain as a folder with only `__pycache__`, which has no origin.
        if (spec := find_spec(module)) and spec.origin:
            return module
    return f"{package}.{name[1:]}"


def _migrate(tree: ast.Module) -> None:
    """Rename the modules in imports and in the dotted names that use them, and let pickles be read by `unpickle`."""
    nodes = list(ast.walk(tree))
    imported = [alias.name for n in nodes if isinstance(n, ast.Import) for alias in n.names]
    imported += [n.module for n in nodes if isinstance(n, ast.ImportFrom) and n.module and not n.level]
    moved = {former: name for former in imported if (name := present_name(former)) != former}
    for n in nodes:
        match n:
            case ast.Import(names=aliases):
                for alias in aliases:
                    alias.name = moved.get(alias.name, alias.name)
            case ast.ImportFrom(module=str(module)) if module in moved:
                n.module = moved[module]
            case ast.Attribute(value=ast.Attribute() as owner) if ast.unparse(owner) in moved:
                n.value = _in_place_of(owner, moved[ast.unparse(owner)])
            case ast.Call(func=ast.Attribute(attr="loads"), keywords=[]) if ast.unparse(n).startswith(_PICKLED):
                n.func = _in_place_of(n.func, _UNPICKLE)


def _in_place_of(old: ast.expr, text: str) -> ast.expr:
    """Parse an expression, and give it the position of another for tracebacks."""
    new = ast.parse(text, mode="eval").body
    for n in ast.walk(new):
        ast.copy_location(n, old)
    return new
