"""Write a draft that stands in a notebook or a script as a file, with everything that it needs from there."""

from __future__ import annotations

import ast
import base64
import inspect
import io
import linecache
import pickle
import symtable
import sys
import textwrap
from annotationlib import Format, call_evaluate_function
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from enum import Enum
from functools import partial
from operator import attrgetter
from types import FunctionType, MethodType, ModuleType
from typing import Any, Final, TypeAliasType

import gossamer.rules.methods
from gossamer.rules.author import Rules
from gossamer.rules.class_files import _joined, _literal, _members
from gossamer.rules.declare import Array
from gossamer.rules.drafts.live import note_written
from gossamer.rules.drafts.usage import functions_of, is_authors
from gossamer.rules.errors import RulesError, RulesProblem
from gossamer.rules.reading.evaluate import MODULES
from gossamer.rules.reading.values import is_constant

_DOCUMENTED: Final = (gossamer, gossamer.rules, gossamer.rules.methods)


def draft_as_file(cls: type[Rules]) -> str:
    """Return a file with the class, and the functions, classes, imports and present values that it names.

    Raises: RulesError if one of them cannot be written.
    """
    writer = SourceWriter(cls)
    writer.define(cls, {})
    note_written(cls, text := writer.text())
    return text


def function_as_file(function: Callable[..., Any], name: str) -> str:
    """Return such a file in which a function, or any other callable, has this name. Raises RulesError."""
    inner, given = (
        (function.func, (function.args, function.keywords)) if isinstance(function, partial) else (function, None)
    )
    writer = SourceWriter(inner if isinstance(inner, FunctionType) else type(getattr(inner, "__self__", inner)))
    if isinstance(inner, MethodType):
        expression = f"{writer.expression(inner.__self__)}.{inner.__name__}"
    else:
        expression = writer.expression(inner)
    if given:
        writer.imports["import functools"] = None
        expression = f"functools.partial({expression}, *{writer.expression(given[0])}, **{writer.expression(given[1])})"
    if expression != name:
        writer.parts.append(f"{name} = {expression}")
    note_written(function, text := writer.text())
    return text


class SourceWriter:
    """Collects the imports and definitions that some values need. Those from the module of `cls` are written out."""

    def __init__(self, cls: type | FunctionType) -> None:
        self._cls = cls
        self.imports: dict[str, None] = {}  # a set of lines, in their order
        self.parts: list[str] = []
        self._named: set[str] = set()
        self._defined: list[Any] = []
        self._files: dict[str, None] = {}  # or cells, in which functions were found

    def define(self, value: type | FunctionType, around: Mapping[str, Any]) -> None:
        """Add the text of a function or class, after what it needs. `around` has the names of the text that uses it."""
        if any(value is one for one in self._defined):
            return
        self._defined.append(value)
        self._named.add(value.__name__)
        functions = [one for one in functions_of(value) if one.__module__ == value.__module__]
        self._files |= dict.fromkeys(one.__code__.co_filename for one in functions)
        scope = {**getattr(sys.modules.get(value.__module__), "__dict__", {}), **around}
        for function in functions:
            scope |= {**function.__globals__, **dict(_enclosed(function))}
        node, text = self._text(value, functions)
        if isinstance(node, ast.ClassDef) and isinstance(value, type):  # Their names may mean something else by now.
            scope |= {
                n.id: base for n, base in zip(node.bases, value.__bases__, strict=False) if isinstance(n, ast.Name)
            }
            self._named -= {value.__name__} if scope.get(value.__name__, value) in value.__bases__ else set()
        self._add_names_in(text, scope)
        self._named.add(value.__name__)
        self.parts.append(text + "".join(self._present_constants(value, node)))
        for name, member in vars(value).items() if isinstance(value, type) else ():
            method = member.__func__ if isinstance(member, staticmethod | classmethod) else member
            is_routine = inspect.isroutine(method) and callable(method) and not name.startswith("_")
            if is_routine and inspect.unwrap(method) not in functions:
                kind = "" if member is method else type(member).__name__
                self.parts.append(f"{value.__name__}.{name} = {kind}({self._expression('', method, scope)})")

    def text(self) -> str:
        """Return the file."""
        return _joined(list(self.imports), self.parts)

    def expression(self, value: Any) -> str:
        """Return the text of a value, and add what that needs."""
        return self._expression("", value, {})

    def _present_constants(self, value: type | FunctionType, node: ast.AST) -> Iterator[str]:
        """Yield assignments for the numbers and texts of a class that differ from those in its text."""
        written = {}
        for n in node.body if isinstance(node, ast.ClassDef) else ():
            if isinstance(n, ast.Assign | ast.AnnAssign):
                target = n.targets[0] if isinstance(n, ast.Assign) else n.target
                written[ast.unparse(target)] = n.value and ast.unparse(n.value)
        for name, member in _members(value).items() if isinstance(value, type) else ():
            if is_constant(member) and not name.startswith("_") and not hasattr(member, "home"):
                if written.get(name) != (now := _literal(vars(value)[name])):
                    yield f"\n{value.__name__}.{name} = {now}"

    def _text(self, value: type | FunctionType, functions: list[FunctionType]) -> tuple[ast.AST, str]:
        """Find a definition by the code in it. A class without any is looked for near the others."""
        codes = [inspect.unwrap(one).__code__ for one in functions]
        places = [(code.co_filename, code.co_firstlineno) for code in codes]
        with suppress(OSError, TypeError):  # It is in no file.
            places.append((inspect.getfile(value), inspect.getsourcelines(value)[1]))
        cells = [file for file, entry in linecache.cache.items() if len(entry) == 4 and entry[1] is None]
        for file, line in [*places, *((file, 0) for file in reversed([*cells, *self._files]))]:
            lines = linecache.getlines(file)
            with suppress(SyntaxError):
                for n in reversed(list(ast.walk(ast.parse("".join(lines))))):
                    if isinstance(n, ast.ClassDef | ast.FunctionDef) and n.name == value.__name__:
                        first, last = min(one.lineno for one in (n, *n.decorator_list)), n.end_lineno or 0
                        if not line or first <= line <= last:
                            return n, textwrap.dedent("".join(lines[first - 1 : last])).rstrip()
        raise self._refusal(f"the source of `{value.__name__}` cannot be found")

    def _add_names_in(self, text: str, scope: Mapping[str, Any]) -> None:
        """Add the values that a text reads from outside itself."""
        for name in sorted(_free_names(text) & scope.keys()):
            self._name(name, scope[name], scope)

    def _name(self, name: str, value: Any, scope: Mapping[str, Any]) -> None:
        if name in self._named:
            return
        self._named.add(name)
        if isinstance(value, ModuleType):
            self.imports[f"import {value.__name__}" + (f" as {name}" if name != value.__name__ else "")] = None
        elif (expression := self._expression(name, value, scope)) != name:
            self.parts.append(f"{name} = {expression}")

    def _expression(self, name: str, value: Any, scope: Mapping[str, Any]) -> str:
        if value is Array:  # A pickle would name a private module of numpy, which may move.
            self.imports["import gossamer.rules"] = None
            return "gossamer.rules.Array"
        module, own_name = getattr(value, "__module__", None), getattr(value, "__qualname__", "")
        if module not in (self._cls.__module__, "__main__") and _found(module, own_name) is value:
            module = _lasting_home(value.__module__, own_name)
            if "." not in own_name and name.isidentifier():
                self.imports[f"from {module} import {own_name}" + (f" as {name}" if name != own_name else "")] = None
                return name
            self.imports[f"import {module}"] = None
            return f"{module}.{own_name}"
        if isinstance(value, FunctionType) and value.__name__ == "<lambda>":
            return self._lambda(value, scope)
        if isinstance(value, TypeAliasType):
            return self._alias(value, scope)
        if isinstance(inner := inspect.unwrap(value) if callable(value) else value, type | FunctionType):
            self.define(inner, scope)
            return inner.__name__
        if type(value) is dict:
            items = (f"{self._expression('', k, scope)}: {self._expression('', v, scope)}" for k, v in value.items())
            return f"{{{', '.join(items)}}}"
        if is_constant(value):
            return _literal(value)
        if type(value) in (list, tuple):
            return f"{type(value).__name__}([{', '.join(self._expression('', one, scope) for one in value)}])"
        if type(value).__module__ in (self._cls.__module__, "__main__") and hasattr(value, "__dict__"):
            kind = self._expression("", type(value), scope)
            if isinstance(value, Enum):
                return f"{kind}[{value.name!r}]"
            members = self._expression("", vars(value), scope)
            return f"(lambda made: vars(made).update({members}) or made)(object.__new__({kind}))"
        return self._pickled(name, value)

    def _alias(self, alias: TypeAliasType, scope: Mapping[str, Any]) -> str:
        """Add the `type` statement of an alias, with what it names."""
        if alias not in self._defined:
            self._defined.append(alias)
            self._named.add(alias.__name__)
            parameters = ", ".join(one.__name__ for one in alias.__type_params__)
            value = call_evaluate_function(alias.evaluate_value, Format.STRING)
            text = f"type {alias.__name__}{f'[{parameters}]' if parameters else ''} = {value}"
            self._add_names_in(text, scope)
            self.parts.append(text)
        return alias.__name__

    def _lambda(self, function: FunctionType, scope: Mapping[str, Any]) -> str:
        code = function.__code__
        tree = ast.parse("".join(linecache.getlines(code.co_filename)))
        bodies = [(line, column) for line, _, column, _ in code.co_positions() if line and column]
        for n in ast.walk(tree):
            if isinstance(n, ast.Lambda) and n.lineno == code.co_firstlineno and bodies:
                if (n.lineno, n.col_offset) < max(bodies) < (n.end_lineno, n.end_col_offset):  # ty: ignore[unsupported-operator]
                    scope = {**scope, **function.__globals__, **dict(_enclosed(function))}
                    self._add_names_in(text := ast.unparse(n), scope)
                    return f"({text})"
        raise self._refusal("the source of a lambda cannot be found")

    def _pickled(self, name: str, value: Any) -> str:
        pickler = _Pickler(file := io.BytesIO())
        try:
            pickler.dump(value)
        except Exception as error:
            raise self._refusal(f"`{name or type(value).__name__}` cannot be copied: {error}") from error
        if b"__main__" in (content := file.getvalue()):
            raise self._refusal(f"`{name or type(value).__name__}` holds an instance of a class from the notebook")
        self.imports |= dict.fromkeys(f"import {module}" for module in ("pickle", *pickler.modules))
        return f'pickle.loads(base64.b64decode("{base64.b64encode(content).decode()}"))'

    def _refusal(self, what: str) -> RulesError:
        mend = "create it in the class's __init__, or put the class into a file"
        return RulesError([RulesProblem(self._cls.__name__, 0, 0, 0, "", what, mend)])


class _Pickler(pickle.Pickler):
    """Note the user's modules that a pickle needs. A study copies only those that the file is seen to import."""

    modules: tuple[str, ...] = ()

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, type | FunctionType) and (module := sys.modules.get(value.__module__)):
            self.modules += (value.__module__,) if is_authors(module) else ()
        return NotImplemented


def _lasting_home(module: str, dotted: str) -> str:
    """Return the documented package that offers a name, so that a stored file survives a move of its own module.

    The modules of the rules language never move. They stay in the text, whose hash names a study's finished trials.
    """
    if module in MODULES or not module.startswith("gossamer."):
        return module
    name = dotted.partition(".")[0]
    offering = (package for package in _DOCUMENTED if name in package.__all__)
    return next((one.__name__ for one in offering if getattr(one, name) is _found(module, name)), module)


def _found(module: str | None, dotted: str) -> Any:
    with suppress(AttributeError, KeyError):
        return attrgetter(dotted)(sys.modules[module or ""])
    return ...


def _enclosed(function: FunctionType) -> Iterator[tuple[str, Any]]:
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # The variable has no value yet.
            yield name, cell.cell_contents


def _free_names(text: str) -> set[str]:
    """Return the names that a text reads from outside itself."""
    tables, names = [symtable.symtable(text, "", "exec")], set()
    while tables:
        table = tables.pop()
        tables += table.get_children()
        is_class = table.get_type() == "class"  # There, `beta = beta` reads the outer name.
        names |= {
            one.get_name() for one in table.get_symbols() if one.is_referenced() and (one.is_global() or is_class)
        }
    return names
