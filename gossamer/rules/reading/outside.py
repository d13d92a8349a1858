"""Find the functions that stand outside a class, and give them and static methods the form of a helper."""

from __future__ import annotations

import ast
import copy
import linecache
from dataclasses import dataclass
from pathlib import Path
from types import FunctionType
from typing import Final

from gossamer.rules.errors import RulesError, Source
from gossamer.rules.limits import too_deep
from gossamer.rules.reading.evaluate import Function
from gossamer.rules.reading.texts import Text

SELF: Final = "#self"  # No author can write this name.


@dataclass(frozen=True)
class FunctionText(Text):
    """Where a function stands. `name` is the one that its callers use."""

    node: ast.FunctionDef
    name: str


def find_function(name: str, caller: Text) -> FunctionText | None:
    """Return the function that a name means in a text; None unless a `def` of the same file or notebook made it.

    Raises: RulesError if its source has changed.
    """
    value, scope = caller.scope.get(name), caller.scope
    if isinstance(value, Function) and value.scope is scope:
        return FunctionText(caller.source, scope, caller.file, value.node, name)
    if not isinstance(value, FunctionType) or value.__globals__ is not scope:
        return None
    code, source = value.__code__, caller.source
    if not code.co_qualname.isidentifier():  # a lambda, a method, or a function within another
        return None
    if (file := code.co_filename) != caller.file:
        shown = Path(file).name if Path(file).is_file() else code.co_name  # of a notebook's cell
        source = Source.of(shown, "".join(linecache.getlines(file, scope)))
    for n in ast.walk(ast.parse("\n".join(source.lines))):
        if isinstance(n, ast.FunctionDef | ast.AsyncFunctionDef) and n.name == code.co_name:
            if min(one.lineno for one in (n, *n.decorator_list)) == code.co_firstlineno:
                return FunctionText(source, scope, file, n, name) if isinstance(n, ast.FunctionDef) else None
    what = f"the source of `{name}` cannot be found, or has changed since it was run"
    raise RulesError([source.problem(0, what, "put the function into the file of the class, or run its cell again")])


def is_static(text: Text, function: ast.FunctionDef) -> bool:
    """Tell whether the only decorator of a method is Python's `staticmethod`."""
    return [*map(ast.unparse, function.decorator_list)] == ["staticmethod"] and "staticmethod" not in text.scope


def as_method(text: Text, function: ast.FunctionDef, *, takes_self: bool = False) -> ast.FunctionDef:
    """Return a copy of a function or a static method whose first argument is the node. Raises RulesError."""
    if problem := too_deep(text.source, function):
        raise RulesError([problem])
    method = copy.deepcopy(function)
    if is_static(text, function):
        method.decorator_list = []
    if not takes_self:
        method.args.args.insert(0, ast.copy_location(ast.arg(SELF), function))
    return method
