"""Write a class that stands in a notebook's cell, or anywhere, as a file of its own."""

from __future__ import annotations

import ast
import textwrap
from types import ModuleType
from typing import Any, Final

import numpy as np

from gossamer.rules import declare, functions
from gossamer.rules._read_class import _find_text
from gossamer.rules.author import Rules
from gossamer.rules.errors import RulesError, RulesProblem
from gossamer.rules.program import Role, load

# A class may use these names of `gossamer.rules`.
_LANGUAGE: Final = {
    "Rules": Rules,
    **{name: getattr(declare, name) for name in ("Array", "f32", "kept", "option", "rounds", "scratch", "u16", "u32")},
    **{name: getattr(functions, name) for name in ("below", "exp", "finite", "log", "mul_div", "sqrt", "unit")},
}


def as_file(cls: type[Rules], role: Role = "policy") -> str:
    """Return the source of a rule class as a standalone file.

    It contains the class, its base classes and the constants that they read, but nothing else from their notebook
    cells.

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
    return "\n".join(needed.values()) + "".join(f"\n\n\n{part}" for part in parts) + "\n"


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
