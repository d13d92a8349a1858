"""Migrate the Python files that earlier releases stored, if they name modules or classes that Gossamer no longer has.

Releases up to 0.33.0 wrote a notebook's code into run and study folders with imports such as
`gossamer.rules._attack_view`, and with pickles that contain such names. Up to 0.34.0, a rule class could inherit from
the classes that `gossamer/rules/former_parents.py` restores. A file's text has a digest, so only its tree is changed.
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

FORMER_PARENTS: Final = "gossamer.rules.former_parents"
GIST: Final = "gossamer.rules.gist"

# A module that is not listed here has at most lost its underscore.
_MOVED: Final = {
    "gossamer._reader": "gossamer.results.reader",
    "gossamer._study": "gossamer.trials",
    "gossamer.api._try": "gossamer.api.fleet_trial",
    "gossamer.rules._as_file": "gossamer.rules.class_files",
    "gossamer.rules.methods._names": "gossamer.rules.method_names",
    "gossamer.rules.methods._privacy": "gossamer.rules.method_privacy",
    "gossamer.rules.rates": FORMER_PARENTS,
    "gossamer.rules.released_gist": FORMER_PARENTS,
}
# These modules still exist. They count as moved only in a file that needs one of the names that they have lost.
_LOST: Final = {
    GIST: "GistRules NOT_PACKED draw_places is_drawn place segment_at sharpen sum_of_p",
    "gossamer.rules.policies": (
        "Gist BALANCED EQUAL PENDING UPDATE VERIFIED WEIGHT WITH_REPLACEMENT WITHOUT_REPLACEMENT"
    ),
}
_PICKLED: Final = "pickle.loads(base64.b64decode("  # as `rules/drafts/as_file.py` writes a value
_MAY_BE_FORMER: Final = re.compile(
    "|".join([r"gossamer[\w.]*\._|\b(gist|policies|rates|released_gist)\b", *map(re.escape, (*_MOVED, _PICKLED))])
)
_UNPICKLE: Final = f"__import__({__name__!r}, fromlist=['unpickle']).unpickle"


def migrated(source: str | bytes, file: Path, *, has_former_gist: bool = False) -> str | bytes | ast.Module:
    """Return what to compile for a file: its source, or a tree with the same lines and the modules' present names.

    With `has_former_gist`, `Gist` is that of 0.34.0 even if the file needs none of its lost names.
    Raises what `ast.parse` does.
    """
    if not _MAY_BE_FORMER.search(source if isinstance(source, str) else source.decode("latin-1")):
        return source
    _migrate(tree := ast.parse(source, file), has_former_gist)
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


def _needed_names(nodes: list[ast.AST]) -> set[str]:
    """Return the names that a file takes from modules, and the members that its classes expect of their parents."""
    needed, used, methods, fields = set(), set(), set(), set()
    for n in nodes:
        match n:
            case ast.alias(name=name) | ast.Name(id=name) | ast.Attribute(attr=name) if name[0].isupper():
                needed.add(name)
            case ast.Attribute(value=ast.Call(func=ast.Name(id="super")), attr=name):
                needed.add(name)
            case ast.Attribute(value=ast.Name(id="self"), attr=name, ctx=context):
                (fields if isinstance(context, ast.Store) else used).add(name)
            case ast.ClassDef(body=body):
                methods |= {one.name for one in body if isinstance(one, ast.FunctionDef)}
                assignments = (one for one in body if isinstance(one, ast.Assign | ast.AnnAssign))
                fields |= {x.id for one in assignments for x in ast.walk(one) if isinstance(x, ast.Name)}
    return needed | ((used - fields) ^ methods)  # A method that the file never calls overrides one.


def _migrate(tree: ast.Module, has_former_gist: bool) -> None:
    """Rename the modules in imports and in the dotted names that use them, and let pickles be read by `unpickle`."""
    nodes = list(ast.walk(tree))
    imported = [alias.name for n in nodes if isinstance(n, ast.Import) for alias in n.names]
    froms = [n for n in nodes if isinstance(n, ast.ImportFrom) and n.module and not n.level]
    imported += [str(n.module) for n in froms]
    imported += [f"{n.module}.{alias.name}" for n in froms if n.module == "gossamer.rules" for alias in n.names]
    moved = {former: name for former in imported if (name := present_name(former)) != former}
    needed = _needed_names(nodes)
    if has_former_gist and "Gist" in needed:
        moved[GIST] = FORMER_PARENTS
    moved |= {module: FORMER_PARENTS for module, lost in _LOST.items() if needed.intersection(lost.split())}
    for n in nodes:
        match n:
            case ast.Import(names=aliases):
                for alias in aliases:
                    alias.name = moved.get(alias.name, alias.name)
            case ast.ImportFrom(module=str(module)) if module in moved:
                n.module = moved[module]
            case ast.ImportFrom(module="gossamer.rules", names=aliases):
                for alias in aliases:
                    if moved.get(f"gossamer.rules.{alias.name}") == FORMER_PARENTS:
                        alias.name, alias.asname = "former_parents", alias.asname or alias.name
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
