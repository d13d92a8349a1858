"""Build the classes of a rule file from its text, without running the file.

Run folders and fleet folders keep copies of rule files, and people pass such folders around. Declarations, constants
and the planning methods are evaluated by `evaluate.py`; the methods that a node calls are in the checked language of
rules anyway. Every other statement is skipped, and the names that it would set are `Unknown`.
"""

from __future__ import annotations

import ast
import os
import shlex
from collections import ChainMap
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from types import ModuleType
from typing import Any, Final

from gossamer.rules._reading.classes import SETTINGS, TEXT, ClassText
from gossamer.rules._reading.evaluate import MODULES, Evaluator, Function, NeedsPythonError, Scope, Unknown, is_rules
from gossamer.rules._table import PLANS
from gossamer.rules.author import Rules
from gossamer.rules.errors import RulesError, RulesProblem, Source

TRUST: Final = "GOSSAMER_TRUST"


def is_trusted(path: Path) -> bool:
    """Tell whether the user allows this file to run: GOSSAMER_TRUST lists folders, separated as in PATH."""
    folders = filter(None, os.environ.get(TRUST, "").split(os.pathsep))
    return any(path.is_relative_to(Path(folder).resolve()) for folder in folders)


class UnrunFile:
    """Hold the names that a rule file would define."""

    def __init__(self, path: Path, source: Source, module: ast.Module) -> None:
        self.names: dict[str, Any] = {"__name__": f"rules of {path.stem}"}
        self._path, self._source = path, source
        self._evaluator = Evaluator()
        self._statements(module.body, self.names)

    def needs_python(self, at: ast.AST) -> RulesProblem:
        """Say that a piece of the file has to run, and how to allow that."""
        what = "this needs the file to run as Python, and rule files in a run's or fleet's folder are only read"
        allow = f"{TRUST}={shlex.quote(str(self._path.parent))}"
        return self._source.problem(at, what, f"read the file, and if you trust it, repeat the command with {allow}")

    def missing(self, cls: type[Rules]) -> list[RulesProblem]:
        """Name the unknown values that a class mentions; they may be why it cannot be read."""
        found: list[Any] = []
        for one in cls.__mro__:
            if text := vars(one).get(TEXT):
                found += vars(one).values()
                found += [self.names.get(n.id) for n in ast.walk(text.node) if isinstance(n, ast.Name)]
        return sorted({self.needs_python(value.at) for value in found if isinstance(value, Unknown)})

    def _statements(self, statements: Sequence[ast.stmt], scope: Scope) -> None:
        for n in statements:
            try:
                self._statement(n, scope)
            except NeedsPythonError as error:
                scope.update(dict.fromkeys(_names_set_by(n), Unknown(error.at)))

    def _statement(self, n: ast.stmt, scope: Scope) -> None:
        match n:
            case ast.Import(names=names):
                for alias in names:
                    name = alias.name if alias.asname else alias.name.partition(".")[0]
                    scope[alias.asname or name] = _module(name) or Unknown(n)
            case ast.ImportFrom(module=str(name), names=names, level=0):
                offered = vars(_module(name) or ModuleType(name))
                offered = {key: value for key, value in offered.items() if not key.startswith("_")}
                for alias in names:
                    if alias.name == "*":
                        scope.update(offered)
                    else:
                        scope[alias.asname or alias.name] = offered.get(alias.name, Unknown(n))
            case ast.If(test=test, body=body, orelse=orelse):
                self._statements(body if self._evaluator.value(test, scope) else orelse, scope)
            case ast.FunctionDef(name=name):
                scope[name] = Function(n, self.names)
            case ast.ClassDef(name=name):
                scope[name] = self._class(n)
            case _:
                self._evaluator.assign(n, scope)

    def _class(self, n: ast.ClassDef) -> type:
        bases = tuple(self._evaluator.value(base, self.names) for base in n.bases)
        if n.decorator_list or n.keywords or not all(map(is_rules, bases)):
            raise NeedsPythonError(n)
        members: dict[str, Any] = {}
        self._statements(n.body, ChainMap(members, self.names))
        for name, value in list(members.items()):
            if isinstance(value, Unknown) and name in (*SETTINGS, *PLANS):
                raise NeedsPythonError(value.at)
            if name.startswith("__"):  # Python itself would call or interpret it
                del members[name]
            elif isinstance(value, Function):
                members[name] = self._method(value)
        text = ClassText(self._source, n, self.names, str(self._path))
        try:
            return type(n.name, bases, {**members, TEXT: text})
        except TypeError as error:
            raise NeedsPythonError(n) from error

    def _method(self, function: Function) -> Callable[..., Any]:
        def method(*arguments: Any) -> Any:
            try:
                return Evaluator().call(function, arguments)
            except NeedsPythonError as error:
                raise RulesError([self.needs_python(error.at)]) from error

        vars(method)["evaluated"] = function
        return method


def _module(name: str) -> ModuleType | None:
    """Return a stand-in for a module, with only the names that may be used; None if there are none."""
    inner = {known.removeprefix(f"{name}.").partition(".")[0] for known in MODULES if known.startswith(f"{name}.")}
    if name not in MODULES and not inner:
        return None
    module = ModuleType(name)
    vars(module).update(MODULES.get(name, {}), **{part: _module(f"{name}.{part}") for part in inner})
    return module


def _names_set_by(statement: ast.stmt) -> Iterator[str]:
    """Yield the names whose values a statement may set or change."""
    if isinstance(statement, ast.ClassDef):
        yield statement.name
        return
    for n in ast.walk(statement):
        match n:
            case ast.Name(id=name, ctx=ast.Store() | ast.Del()) | ast.FunctionDef(name=name) | ast.ClassDef(name=name):
                yield name
            case ast.Attribute(value=ast.Name(id=name), ctx=ast.Store() | ast.Del()):
                yield name
            case ast.Subscript(value=ast.Name(id=name), ctx=ast.Store() | ast.Del()):
                yield name
            case ast.Expr(value=ast.Call(func=ast.Attribute(value=ast.Name(id=name), attr="append" | "extend"))):
                yield name
            case ast.alias(name=name, asname=other):
                yield other or name.partition(".")[0]
