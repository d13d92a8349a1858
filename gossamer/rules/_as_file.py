"""Write a class that stands in a notebook's cell, or anywhere, as a file of its own."""

from __future__ import annotations

import ast
import textwrap
from collections.abc import Mapping
from contextlib import suppress
from types import FunctionType, ModuleType
from typing import Any, Final

import numpy as np

from gossamer.rules import declare, functions
from gossamer.rules._reading.classes import _find_text
from gossamer.rules.author import Rules
from gossamer.rules.declare import Declared
from gossamer.rules.errors import RulesError, RulesProblem
from gossamer.rules.program import Role, load

_CONSTANTS: Final = (bool, int, float, str, tuple)

# A class may use these names of `gossamer.rules`.
_LANGUAGE: Final = {
    "Rules": Rules,
    **{name: getattr(declare, name) for name in ("Array", "f32", "kept", "option", "rounds", "scratch", "u16", "u32")},
    **{name: getattr(functions, name) for name in ("below", "exp", "finite", "log", "mul_div", "sqrt", "unit")},
}


def as_file(cls: type[Rules], role: Role = "policy") -> str:
    """Return the source of a rule class as a standalone file.

    It contains the class, its base classes and the constants that they read, but nothing else from their notebook
    cells. Constants have their present values.

    Raises: RulesError if the class has mistakes.
    """
    load(cls, role=role)
    family = [one for one in reversed(cls.__mro__) if issubclass(one, Rules) and one is not Rules]
    methods = [found for one in family if (found := _find_text(one, {}))]
    texts = {found.file: "\n".join(found.source.lines) for found in methods}  # classes without methods stand there, too
    needed: dict[str, str] = {}  # by name: the line that gives it its value
    parts = []
    for one in family:
        found = _find_text(one, {}) or _find_text(one, texts)
        if found is None:
            what = "is defined in a different cell from its methods"
            raise RulesError([RulesProblem(one.__name__, 0, 0, 0, "", what, "put them into one cell, or into a file")])
        lines = found.source.lines[found.node.lineno - 1 : found.node.end_lineno]
        parts.append(textwrap.dedent("\n".join(lines)))
        scope = found.scope or next((near.scope for near in methods if near.file == found.file), {})
        names = {node.id for node in ast.walk(found.node) if isinstance(node, ast.Name)}
        needed |= {name: line for name in sorted(names & scope.keys()) if (line := _line(name, scope[name]))}
    head = "\n".join(needed.values())
    written = _written(head, parts)
    parts = [part + _changes(one, part, written) for one, part in zip(family, parts, strict=True)]
    return _joined(head, parts)


def _joined(head: str, parts: list[str]) -> str:
    return head + "".join(f"\n\n\n{part}" for part in parts) + "\n"


def _written(head: str, parts: list[str]) -> dict[str, Any]:
    """Return the names that the text alone defines. If it cannot run, loading the file will say why."""
    names: dict[str, Any] = {}
    with suppress(Exception):
        exec(_joined(head, parts), names)
    return names


def _changes(cls: type, text: str, written: Mapping[str, Any]) -> str:
    """Return the lines that give a class the values that were assigned to it after its definition.

    Raises: RulesError for a change that cannot be written as a constant.
    """
    if cls.__name__ not in written:
        return ""
    (node,) = ast.parse(text).body
    assert isinstance(node, ast.ClassDef)
    before, now = _members(written[cls.__name__]), _members(cls)
    indent = text.splitlines()[node.body[0].lineno - 1][: node.body[0].col_offset]
    lines = ""
    for name in sorted(before.keys() | now.keys()):
        if _is_same(value := now.get(name), before.get(name)):
            continue
        if not isinstance(value, _CONSTANTS) or not indent.isspace():
            what = f"`{name}` was changed after the class was defined"
            raise RulesError([RulesProblem(cls.__name__, 0, 0, 0, "", what, "change it in the class's text instead")])
        lines += f"\n{indent}{name} = {value!r}"
    return lines


def _members(cls: type) -> dict[str, Any]:
    """Return the constants, fields and methods that a class itself has."""
    plain = {name: value.item() if isinstance(value, np.generic) else value for name, value in vars(cls).items()}
    own = {name: value for name, value in plain.items() if not name.startswith("__")}
    return {name: value for name, value in own.items() if isinstance(value, (*_CONSTANTS, Declared, FunctionType))}


def _is_same(value: Any, written: Any) -> bool:
    if isinstance(value, FunctionType) and isinstance(written, FunctionType):
        return value.__qualname__.endswith(written.__qualname__)
    return repr(value) == repr(written)


def _line(name: str, value: Any) -> str:
    """Return what a file writes to know a name; "" for what a class cannot read anyway."""
    if isinstance(value, ModuleType):
        lines = {"gossamer": "import gossamer.rules", "gossamer.rules": f"from gossamer import rules as {name}"}
        return lines.get(value.__name__, "")
    for offered, meaning in _LANGUAGE.items():
        if meaning is value:
            line = f"from gossamer.rules import {offered}"
            return line if offered == name else f"{line} as {name}"
    if isinstance(value, np.generic):
        value = value.item()
    return f"{name} = {value!r}" if isinstance(value, bool | int | float) else ""
