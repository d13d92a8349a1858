"""Build the classes of a rule file from its text, without running the file.

Run folders and fleet folders keep copies of rule files, and people pass such folders around. Declarations, constants
and the planning methods are evaluated by `evaluate.py`; the methods that a node calls are in the checked language of
rules anyway. Every other statement is skipped, and the names that it would set are `Unknown`, unless their
values are stored with the copy (`stored.py`). The files of built-in parents are read in the same way.
"""

from __future__ import annotations

import ast
import linecache
import os
import shlex
from collections import ChainMap
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import numpy as np

from gossamer.rules.author import Rules
from gossamer.rules.errors import RulesError, RulesProblem, Source
from gossamer.rules.reading.classes import SETTINGS
from gossamer.rules.reading.constants import set_constants
from gossamer.rules.reading.evaluate import CLASS, Evaluator, Function, NeedsPythonError, Scope, Unknown, is_rules
from gossamer.rules.reading.modules import Modules
from gossamer.rules.reading.stored import OWN, Stored
from gossamer.rules.reading.texts import TEXT, ClassText
from gossamer.rules.table import PLANS

TRUST: Final = "GOSSAMER_TRUST"
_CHANGE_OWNER: Final = ("append", "clear", "extend", "fill", "insert", "pop", "remove", "reverse", "sort")
_CHANGE_ARGUMENT: Final = ("copyto", "fill_diagonal", "put", "shuffle")


def is_trusted(path: Path) -> bool:
    """Tell whether the user allows this file to run: GOSSAMER_TRUST lists folders, separated as in PATH."""
    folders = filter(None, os.environ.get(TRUST, "").split(os.pathsep))
    return any(path.is_relative_to(Path(folder).resolve()) for folder in folders)


def trusting(path: Path) -> str:
    """Say how to allow a file to run."""
    return f"read the file, and if you trust it, repeat the command with {TRUST}={shlex.quote(str(path.parent))}"


class UnrunFiles:
    """Read a rule file, and the files of the built-in classes that it imports."""

    def __init__(self, path: Path, stored: Stored) -> None:
        self.files: dict[str, UnrunFile] = {}  # by module, or `OWN`
        self.modules = Modules(stored.parents, self._read_parent)
        self._path, self._stored = path, stored

    def read(self, text: str, tree: ast.Module) -> dict[str, Any]:
        """Return the names that the rule file would define."""
        names = {"__name__": f"rules of {self._path.stem}"}
        self._read(OWN, UnrunFile(self, str(self._path), self._path.name, text, tree, names))
        return names

    def _read_parent(self, module: str, text: str, names: dict[str, Any]) -> None:
        file = f"{self._path}#{module}"  # Tracebacks must not show the installed file, whose lines may have changed.
        linecache.cache[file] = len(text), None, text.splitlines(keepends=True), file
        shown = f"{module.rpartition('.')[2]}.py"
        self._read(module, UnrunFile(self, file, shown, text, ast.parse(text, shown), names))

    def _read(self, module: str, file: UnrunFile) -> None:
        self.files[module] = file
        file.read(self._stored.values.get(module, {}))

    def needs_python(self, at: ast.AST) -> RulesProblem:
        """Say that a piece of the file has to run, and how to allow that."""
        what = "this needs the file to run as Python, and rule files in a run's or fleet's folder are only read"
        holding = (file for file in self.files.values() if any(n is at for n in ast.walk(file.tree)))
        source = next(holding, next(iter(self.files.values()))).source
        return source.problem(at, what, trusting(self._path))

    def missing(self, cls: type[Rules]) -> list[RulesProblem]:
        """Name the unknown values that a class mentions; they may be why it cannot be read."""
        found: list[Any] = []
        for one in cls.__mro__:
            if text := vars(one).get(TEXT):
                found += vars(one).values()
                found += _mentioned(text.node, text.scope)
        return sorted({self.needs_python(value.at) for value in found if isinstance(value, Unknown)})


class UnrunFile:
    """Hold the names that one file would define."""

    def __init__(
        self, files: UnrunFiles, file: str, shown: str, text: str, tree: ast.Module, names: dict[str, Any]
    ) -> None:
        self.text, self.source, self.tree, self.names = text, Source.of(shown, text), tree, names
        self.members: dict[str, Any] = {}  # by dotted name, also of the classes that cannot be built
        self.relied_on: set[str] = set()  # the stored constants without which a class would be unknown
        self._files, self._file = files, file
        self._settled: Mapping[str, Any] = {}
        self._evaluator = Evaluator()

    def read(self, values: Mapping[str, Any]) -> None:
        """Go through the text, and then give the stored constants their values; `...` is one that is yet to come."""
        self._settled = {name.replace("'", ""): name for name in values}
        self._statements(self.tree.body, self.names)
        set_constants({name: value for name, value in values.items() if value is not ...}, self.names)

    def _is_stored(self, name: str) -> bool:
        if name in self._settled:
            self.relied_on.add(self._settled[name])
        return name in self._settled

    def _statements(self, statements: Sequence[ast.stmt], scope: Scope) -> None:
        for n in statements:
            self._evaluator.begin_statement()
            try:
                self._statement(n, scope)
            except NeedsPythonError as error:
                names = [name for name in _names_set_by(n) if "." not in name or not self._is_stored(name)]
                scope.update({name.partition(".")[0]: Unknown(error.at) for name in names})
                for name in _tables_changed_by(n):
                    if isinstance(table := scope.get(name), tuple | np.ndarray):
                        scope[name] = Unknown(error.at, table)

    def _statement(self, n: ast.stmt, scope: Scope) -> None:
        modules = self._files.modules
        match n:
            case ast.Import(names=names):
                for alias in names:
                    name = alias.name if alias.asname else alias.name.partition(".")[0]
                    modules.find(alias.name)  # A parent is stored even if the file does not use it.
                    scope[alias.asname or name] = modules.find(name) or Unknown(n)
            case ast.ImportFrom(module=str(name), names=names, level=0):
                for alias in names:
                    if alias.name == "*":
                        scope.update(modules.everything_in(name))
                    else:
                        module = None if alias.name.startswith("__") else modules.find(name)
                        found = getattr(module, alias.name, Unknown(n)) if module else Unknown(n)
                        scope[alias.asname or alias.name] = found
            case ast.If(test=test, body=body, orelse=orelse):
                self._statements(body if self._evaluator.value(test, scope) else orelse, scope)
            case ast.FunctionDef(name=name):
                scope[name] = Function(n, self.names)
            case ast.ClassDef(name=name):
                scope[name] = self._class(n)
            case _:
                self._evaluator.assign(n, scope)

    def _class(self, n: ast.ClassDef) -> type:
        members: dict[str, Any] = {}
        self._statements(n.body, ChainMap(members, self.names))
        self.members |= {f"{n.name}.{name}": value for name, value in members.items()}
        self._evaluator.begin_statement()
        bases = tuple(self._evaluator.value(base, self.names) for base in n.bases)
        if n.decorator_list or n.keywords or not all(map(is_rules, bases)):
            raise NeedsPythonError(n)
        of_methods: Scope = ChainMap({}, self.names)
        for name, value in list(members.items()):
            is_needed = name in (*SETTINGS, *PLANS, "scored")
            if isinstance(value, Unknown) and is_needed and not self._is_stored(f"{n.name}.{name}"):
                raise NeedsPythonError(value.at)
            if name.startswith("__"):  # Python itself would call or interpret it
                del members[name]
            elif isinstance(value, Function):
                members[name] = self._method(Function(value.node, of_methods) if value.node in n.body else value)
        text = ClassText(self.source, self.names, self._file, n)
        try:
            cls = of_methods[CLASS] = type(n.name, bases, {**members, TEXT: text, "__module__": self.names["__name__"]})
        except TypeError as error:
            raise NeedsPythonError(n) from error
        return cls

    def _method(self, function: Function) -> Callable[..., Any]:
        def method(*arguments: Any) -> Any:
            try:
                return Evaluator().call(function, arguments)
            except NeedsPythonError as error:
                raise RulesError([self._files.needs_python(error.at)]) from error

        vars(method)["evaluated"] = function
        return method


def _mentioned(node: ast.AST, scope: Mapping[str, Any]) -> list[Any]:
    """Return the values of the names in a text, and of those in the functions that it names."""
    found: dict[str, Any] = {}
    waiting = [node]
    while waiting:
        new = {n.id: scope.get(n.id) for n in ast.walk(waiting.pop()) if isinstance(n, ast.Name) and n.id not in found}
        waiting += [value.node for value in new.values() if isinstance(value, Function)]
        found |= new
    return list(found.values())


def _names_set_by(statement: ast.stmt) -> Iterator[str]:
    """Yield the names whose values a statement may set or change; `name.attribute` where it sets one of these."""
    if isinstance(statement, ast.ClassDef):
        yield statement.name
        return
    for n in ast.walk(statement):
        match n:
            case ast.Name(id=name, ctx=ast.Store() | ast.Del()) | ast.FunctionDef(name=name) | ast.ClassDef(name=name):
                yield name
            case ast.Attribute(value=ast.Name(id=name), attr=attribute, ctx=ast.Store() | ast.Del()):
                yield f"{name}.{attribute}"
            case ast.Subscript(value=ast.Name(id=name), ctx=ast.Store() | ast.Del()):
                yield name
            case ast.Expr(value=ast.Call(func=ast.Attribute(value=ast.Name(id=name), attr="append" | "extend"))):
                yield name
            case ast.alias(name=name, asname=other):
                yield other or name.partition(".")[0]


def _tables_changed_by(statement: ast.stmt) -> Iterator[str]:
    """Yield the names of further tables that a statement visibly changes in place."""
    for n in ast.walk(statement):
        match n:
            case ast.Subscript(value=changed, ctx=ast.Store() | ast.Del()):
                yield from _holder(changed)
            case ast.Call(func=ast.Attribute(value=changed, attr=name)) if name in _CHANGE_OWNER:
                yield from _holder(changed)
            case ast.Call(func=ast.Attribute(attr=name) | ast.Name(id=name), args=[changed, *_]):
                yield from _holder(changed) if name in _CHANGE_ARGUMENT else ()


def _holder(n: ast.expr) -> list[str]:
    """Return the name of the table of which an expression is a part, if it has one."""
    while isinstance(n, ast.Subscript):
        n = n.value
    return [n.id] if isinstance(n, ast.Name) else []
