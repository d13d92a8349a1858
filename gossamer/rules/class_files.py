"""Write a class that stands in a notebook's cell, or anywhere, as a file of its own."""

from __future__ import annotations

import ast
import base64
import copy
import math
import sys
import textwrap
from collections.abc import Mapping
from contextlib import suppress
from types import FunctionType, ModuleType, NoneType
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from gossamer.rules import declare, functions
from gossamer.rules.author import Rules
from gossamer.rules.declare import TYPE_NAMES, Declared
from gossamer.rules.errors import RulesError, RulesProblem
from gossamer.rules.library import PACKAGES, is_in_library
from gossamer.rules.program import Role, load
from gossamer.rules.reading.lookup import NOTHING
from gossamer.rules.reading.outside import FunctionText
from gossamer.rules.reading.texts import find_text
from gossamer.rules.reading.values import is_constant, is_same

_CONSTANTS: Final = (bool, int, float, str, tuple, list, np.ndarray, NoneType)
_SPELLED_OUT_MAX: Final = 1024  # elements of a table; the digits of a large one would not fit into a rule file
_LIBRARIES: Final = (math, np, np.linalg)
# The modules that `_literal` names.
_NEEDED_BY_VALUES: Final = {
    "numpy": "import numpy",
    "base64": "import base64",
    "_declare": "from gossamer.rules import declare as _declare",
}

# A class may use these names of `gossamer.rules`.
_LANGUAGE: Final = {
    "Rules": Rules,
    **{name: getattr(declare, name) for name in ("Array", "f32", "kept", "option", "rounds", "scratch", "u16", "u32")},
    **{name: getattr(functions, name) for name in ("below", "exp", "finite", "log", "mul_div", "sqrt", "unit")},
}


def as_file(cls: type[Rules], role: Role = "policy") -> str:
    """Return the source of a rule class as a standalone file.

    It contains the class, its base classes and the constants and tables that they read, but nothing else from their
    notebook cells. Constants have their present values. Built-in methods and schedules, numpy and math are imported.

    Raises: RulesError if the class has mistakes.
    """
    called = load(cls, role=role).read.functions
    rules = [one for one in reversed(cls.__mro__) if issubclass(one, Rules) and one is not Rules]
    family = [one for one in rules if one is cls or not _is_built_in(one)]
    methods = [found for one in family if (found := find_text(one, {}))]
    texts = {found.file: "\n".join(found.source.lines) for found in methods}  # classes without methods stand there, too
    needed: dict[str, str] = {}  # by name: the line that gives it its value
    parts = []
    for one in family:
        found = find_text(one, {}) or find_text(one, texts)
        if found is None and len(family) < len(rules) and set(one.__bases__) <= set(rules):
            parts.append(_without_methods(one, family, needed))  # ty: ignore[invalid-argument-type]
            continue
        if found is None:
            what = "is defined in a different cell from its methods"
            raise RulesError([RulesProblem(one.__name__, 0, 0, 0, "", what, "put them into one cell, or into a file")])
        scope = found.scope or next((near.scope for near in methods if near.file == found.file), {})
        scope = scope or getattr(sys.modules.get(one.__module__), "__dict__", {})
        lines = found.source.lines[found.node.lineno - 1 : found.node.end_lineno]
        parts.append(_with_values(one, textwrap.dedent("\n".join(lines)), scope))
        if len(one.__bases__) == len(found.node.bases):  # `class FedProx(FedProx)` has given that name a new meaning.
            named = zip(found.node.bases, one.__bases__, strict=True)
            scope = scope | {n.id: base for n, base in named if isinstance(n, ast.Name) and _is_built_in(base)}
        names = _names_in(ast.parse(parts[-1])) & scope.keys()
        lines_of = {name: _line(name, scope[name]) for name in sorted(names) if scope[name] is not cls}
        needed |= {name: line for name, line in lines_of.items() if line}
    called = tuple(one for one in called if any(one.scope is found.scope for found in methods))
    for function in called:
        lines_of = {
            name: _line(name, function.scope[name]) for name in sorted(_names_in(function.node) & function.scope.keys())
        }
        needed |= {name: line for name, line in lines_of.items() if line}
    head = [*needed.values(), *(f"\n\n{_definition(function)}" for function in called)]
    written = _written(head, parts)
    parts = [part + _changes(one, part, written) for one, part in zip(family, parts, strict=True)]
    return _joined(head, parts)


def _definition(function: FunctionText) -> str:
    """Return the text of a function, under the name by which it is called."""
    node = function.node
    if node.col_offset or node.name != function.name:
        renamed = copy.copy(node)
        renamed.name = function.name
        return ast.unparse(renamed)
    return "\n".join(function.source.lines[node.lineno - 1 : node.end_lineno])


def _is_built_in(value: Any) -> bool:
    """Tell whether a value is one of the installed methods or schedules."""
    is_class = isinstance(value, type) and is_in_library(value.__module__)
    return is_class and getattr(sys.modules.get(value.__module__), value.__name__, None) is value


def _names_in(node: ast.AST) -> set[str]:
    return {n.id for n in ast.walk(node) if isinstance(n, ast.Name)}


def _without_methods(cls: type, family: list[type], needed: dict[str, str]) -> str:
    """Write a class that only gives a built-in parent other values. Without a method, its cell cannot be found."""
    names = [base.__name__ if base in family else f"_{base.__name__}" for base in cls.__bases__]
    needed |= {name: _line(name, base) for name, base in zip(names, cls.__bases__, strict=True) if base not in family}
    lines = [f"{name} = {_literal(value)}" for name, value in _members(cls).items() if is_constant(value)]
    return "\n    ".join([f"class {cls.__name__}({', '.join(names)}):", *(lines or ["pass"])])


def _with_values(cls: type, text: str, scope: Mapping[str, Any]) -> str:
    """Replace the statements of a class's body that compute with libraries, tables or files by their results."""
    (node,) = ast.parse(text).body
    assert isinstance(node, ast.ClassDef)
    lines, members = text.split("\n"), _members(cls)
    computed = {name for name in _names_in(node) & scope.keys() if not _is_plain(scope[name])}
    replaced: list[tuple[ast.stmt, str]] = []
    for statement in node.body:
        if isinstance(statement, ast.FunctionDef) or not (names := _names_in(statement)) & computed:
            continue
        computed |= names & vars(cls).keys() | (assigned := _assigned(statement))
        kept = [name for name in members if name in assigned and is_constant(members[name])]
        replaced.append((statement, "; ".join(f"{name} = {_literal(members[name])}" for name in kept) or "pass"))
    for statement, new in reversed(replaced):
        first, last = statement.lineno - 1, (statement.end_lineno or 0) - 1
        before, after = lines[first].encode()[: statement.col_offset], lines[last].encode()[statement.end_col_offset :]
        lines[first : last + 1] = [before.decode() + new + after.decode()]
    return "\n".join(lines)


def _assigned(statement: ast.stmt) -> set[str]:
    return {n.id for n in ast.walk(statement) if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Store)}


def _is_plain(value: Any) -> bool:
    """Tell whether a statement that uses a value can stay as it is."""
    if isinstance(value, ModuleType):
        return value is math or value.__name__ in ("gossamer", "gossamer.rules")
    is_rules = isinstance(value, type) and issubclass(value, Rules)
    return is_rules or isinstance(value, int | float) or any(value is one for one in _LANGUAGE.values())


def _joined(head: list[str], parts: list[str]) -> str:
    named = _names_in(ast.parse("\n".join([*head, *parts])))
    imports = [line for name, line in _NEEDED_BY_VALUES.items() if name in named and line not in head]
    return "\n".join([*imports, *head]) + "".join(f"\n\n\n{part}" for part in parts) + "\n"


def _written(head: list[str], parts: list[str]) -> dict[str, Any]:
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
        if _is_same(value := now.get(name, NOTHING), before.get(name, NOTHING)):
            continue
        if not isinstance(value, _CONSTANTS) or not indent.isspace():
            what = f"`{name}` was changed after the class was defined"
            raise RulesError([RulesProblem(cls.__name__, 0, 0, 0, "", what, "change it in the class's text instead")])
        lines += f"\n{indent}{name} = {_literal(value)}"
    return lines


def _members(cls: type) -> dict[str, Any]:
    """Return the constants, fields and methods that a class itself has."""
    plain = {name: value.item() if isinstance(value, np.generic) else value for name, value in vars(cls).items()}
    own = {name: value for name, value in plain.items() if not name.startswith("__")}
    return {name: value for name, value in own.items() if isinstance(value, (*_CONSTANTS, Declared, FunctionType))}


def _is_same(value: Any, written: Any) -> bool:
    if isinstance(value, FunctionType) and isinstance(written, FunctionType):
        return value.__qualname__.endswith(written.__qualname__)
    if is_constant(value):
        return is_same(_plain(value), _plain(written))
    return repr(value) == repr(written)


def _plain(value: Any) -> Any:
    """Return a constant with Python's numbers in place of numpy's, as it is written."""
    if isinstance(value, tuple | list):
        return tuple(map(_plain, value)) if isinstance(value, tuple) else list(map(_plain, value))
    if isinstance(value, Declared):
        return Declared(**{name: _plain(part) for name, part in vars(value).items()})
    return value.item() if isinstance(value, np.generic) else value


def _literal(value: Any) -> str:
    """Return an expression with exactly the value of a constant."""
    match value := _plain(value):
        case np.ndarray() if value.size > _SPELLED_OUT_MAX or not value.size:
            content = base64.b64encode(value.tobytes()).decode()
            return f'numpy.frombuffer(base64.b64decode("{content}"), "{value.dtype.str}").reshape{value.shape}'
        case np.ndarray():
            return f'numpy.array({_literal(value.tolist())}, "{value.dtype}")'
        case tuple() | list() if (table := _as_large_array(value)) is not None:
            return f"{_literal(table)}.tolist()"
        case tuple():
            return f"({', '.join(map(_literal, value))}{',' if len(value) == 1 else ''})"
        case list():
            return f"[{', '.join(map(_literal, value))}]"
        case Declared():
            kind = "bool" if value.type is bool else f"_declare.{TYPE_NAMES[value.type]}"
            parts = (f"{name}={kind if name == 'type' else _literal(part)}" for name, part in vars(value).items())
            return f"_declare.Declared({', '.join(parts)})"
        case float() if not math.isfinite(value):
            return f'float("{value}")'
    return repr(value)


def _as_large_array(items: tuple[Any, ...] | list[Any]) -> NDArray[Any] | None:
    """Return a sequence as an array, if it is large and that array gives it back exactly."""
    with suppress(ValueError):  # Its rows may differ in length.
        if (table := np.array(items)).size > _SPELLED_OUT_MAX and is_same(table.tolist(), items):
            return table if table.dtype.kind in "biuf" else None
    return None


def _line(name: str, value: Any) -> str:
    """Return what a file writes to know a name; "" for what a class cannot read anyway."""
    if isinstance(value, ModuleType):
        module = value.__name__
        if module == "gossamer":
            return "import gossamer.rules"
        if module == "gossamer.rules":
            return f"from gossamer import rules as {name}"
        is_known = module in (*PACKAGES, *(one.__name__ for one in _LIBRARIES)) or is_in_library(module)
        return _as(f"import {module}", module, name) if is_known else ""
    if _is_built_in(value):
        return _as(f"from {value.__module__} import {value.__name__}", value.__name__, name)
    for offered, meaning in _LANGUAGE.items():
        if meaning is value:
            return _as(f"from gossamer.rules import {offered}", offered, name)
    if is_constant(value):
        return f"{name} = {_literal(value)}"
    for library in _LIBRARIES:
        for offered in (name, getattr(value, "__name__", "")):
            if vars(library).get(offered, name) is value:
                return _as(f"from {library.__name__} import {offered}", offered, name)
    return ""


def _as(line: str, offered: str, name: str) -> str:
    return line if offered == name else f"{line} as {name}"
