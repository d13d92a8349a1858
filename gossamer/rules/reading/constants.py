"""Find the constants that the classes of a rule file read, and give them other values.

A constant has a dotted name: `MIXING`, `Mine.WEIGHTS`, or `module.LIMIT`. A class that inherits from one of the same
name is `Mine'`. The names of a file are those that running it gave, or those that reading it gave.
"""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Mapping, Set
from types import FunctionType, ModuleType
from typing import Any, Final

from gossamer.rules.declare import Declared
from gossamer.rules.reading.classes import SETTINGS
from gossamer.rules.reading.evaluate import StandIn, is_rules
from gossamer.rules.reading.lookup import NOTHING
from gossamer.rules.reading.values import is_constant, is_same

_READ_BY_EXPERIMENTS: Final = (*SETTINGS, "assumes", "policy_defaults", "scored")


def attributes_in(trees: Iterable[ast.AST]) -> set[str]:
    """Return the names under which anything may read a class's constants."""
    found = {n.attr for tree in trees for n in ast.walk(tree) if isinstance(n, ast.Attribute)}
    return found.union(_READ_BY_EXPERIMENTS)


def constants_of(tree: ast.Module, names: Mapping[str, Any], attributes: Set[str]) -> dict[str, Any]:
    """Return the constants outside a file's classes that their methods read, and those within them."""
    found = {name: _outside(name, names) for name in sorted(_read_by_methods(tree, names))}
    for key, cls in _classes(names).items():
        members = vars(cls).items()
        found |= {f"{key}.{name}": one for name, one in members if name in attributes or isinstance(one, Declared)}
    return {name: one for name, one in found.items() if is_constant(one) and "__" not in _starts(name)}


def value_of(name: str, names: Mapping[str, Any]) -> Any:
    """Return the value of a dotted name, or NOTHING."""
    first, _, member = name.partition(".")
    cls = _classes(names).get(first)
    return vars(cls).get(member, NOTHING) if cls and member else _outside(name, names)


def set_constants(values: Mapping[str, Any], names: dict[str, Any]) -> None:
    """Give constants these values. No module is changed: its name gets a stand-in."""
    classes = _classes(names)
    for name, value in values.items():
        first, *inner = name.split(".")
        if is_same(value, value_of(name, names)):
            continue
        if first in classes and inner:
            setattr(classes[first], inner[0], value)
        else:
            names[first] = _with(names.get(first), inner, value)


def _with(holder: Any, path: list[str], value: Any) -> Any:
    if not path:
        return value
    module = holder if isinstance(holder, ModuleType) else ModuleType("stored")
    changed = {path[0]: _with(getattr(module, path[0], None), path[1:], value)}
    return StandIn(module.__name__, changed, lambda name: getattr(module, name))


def _starts(name: str) -> list[str]:
    return [part[:2] for part in name.split(".")]


def _classes(names: Mapping[str, Any]) -> dict[str, type]:
    """Return the rule classes that a file itself defines, also those that only their children still name."""
    family = (one for value in names.values() if is_rules(value) for one in value.__mro__)
    return {
        one.__name__ + "'" * sum(base.__name__ == one.__name__ for base in _own(one.__mro__[1:], names)): one
        for one in _own(family, names)
    }


def _own(classes: Iterable[type], names: Mapping[str, Any]) -> list[type]:
    return [one for one in classes if one.__module__ == names["__name__"]]


def _outside(name: str, names: Mapping[str, Any]) -> Any:
    first, *inner = name.split(".")
    found = names.get(first, NOTHING)
    for part in inner:
        found = getattr(found, part, NOTHING) if isinstance(found, ModuleType) else NOTHING
    return found


def _read_by_methods(tree: ast.Module, names: Mapping[str, Any]) -> set[str]:
    """Return the dotted names that methods take from their file, directly or through its functions."""
    defined = {(n.name, n.lineno): n for n in ast.walk(tree) if isinstance(n, ast.FunctionDef)}
    places = {name: (f.__name__, f.__code__.co_firstlineno) for name, f in names.items() if isinstance(f, FunctionType)}
    functions = {n.name: n for n in tree.body if isinstance(n, ast.FunctionDef)}
    functions |= {name: defined[place] for name, place in places.items() if place in defined}  # under `if`, or renamed
    rules = {cls.__name__ for cls in _classes(names).values()}
    classes = [n for n in ast.walk(tree) if isinstance(n, ast.ClassDef) and n.name in rules]
    waiting = [n for cls in classes for n in cls.body if isinstance(n, ast.FunctionDef)]
    found: set[str] = set()
    while waiting:
        read = set(_read_by(waiting.pop()))
        waiting += [functions[name] for name in (read - found) & functions.keys()]
        found |= read
    return found


def _read_by(function: ast.FunctionDef) -> Iterator[str]:
    nodes = list(ast.walk(function))
    of_comprehensions = {id(one) for n in nodes if isinstance(n, ast.comprehension) for one in ast.walk(n.target)}
    assigned = [n for n in nodes if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Store)]
    own = {n.id for n in assigned if id(n) not in of_comprehensions} | {n.arg for n in nodes if isinstance(n, ast.arg)}
    for n in nodes:
        parts: list[str] = []
        while isinstance(n, ast.Attribute):
            parts.insert(0, n.attr)
            n = n.value
        if isinstance(n, ast.Name) and n.id not in own:
            yield ".".join([n.id, *parts])
