"""Find the source of a class of rules, also in the cell of a notebook."""

from __future__ import annotations

import ast
import inspect
import linecache
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from types import FunctionType
from typing import Any, Final

from gossamer.rules.errors import RulesError, RulesProblem, Source
from gossamer.rules.library import is_in_library
from gossamer.rules.reading.values import is_same

TEXT: Final = "__rules_text__"  # the `ClassText` of a class that was built without running its file


@dataclass(frozen=True)
class Text:
    """A file or a notebook's cell, with the names that it sees."""

    source: Source
    scope: dict[str, Any]
    file: str


@dataclass(frozen=True)
class ClassText(Text):
    """Where one class of the family stands."""

    node: ast.ClassDef


def problem_at(texts: Sequence[ClassText], name: str | None, what: str, mend: str) -> RulesProblem:
    """Return a problem at the line where a member of a class begins, or else the class."""
    for text in texts:
        for statement in text.node.body:
            match statement:
                case ast.Assign(targets=targets):
                    names = {n.id for target in targets for n in ast.walk(target) if isinstance(n, ast.Name)}
                case ast.AnnAssign(target=ast.Name(id=only)) | ast.FunctionDef(name=only):
                    names = {only}
                case _:
                    names = set()
            if name in names:
                return text.source.problem(statement.lineno, what, mend)
    return texts[0].source.problem(texts[0].node.lineno, what, mend)


def called_names(texts: Iterable[ClassText]) -> set[str]:
    """Return the names that methods mention, other than their own; an overridden method counts, too."""
    methods = [n for text in texts for n in text.node.body if isinstance(n, ast.FunctionDef)]
    return {n.attr for one in methods for n in ast.walk(one) if isinstance(n, ast.Attribute) and n.attr != one.name}


def find_text(cls: type, texts: Mapping[str, str]) -> ClassText | None:
    """Find the text of a class by its methods: inspect knows no classes of notebook cells."""
    if isinstance(known := vars(cls).get(TEXT), ClassText):
        return known
    functions = [inspect.unwrap(value) for value in vars(cls).values() if _is_method(value)]
    if not functions:
        if is_in_library(cls.__module__):  # The author's file may have a class of the same name.
            texts = {(file := inspect.getfile(cls)): "".join(linecache.getlines(file))}
        for file, text in texts.items():
            if found := _class_in(text, cls.__name__, None):
                return ClassText(Source.of(Path(file).name, text), {}, file, found)
        return None
    code = functions[0].__code__
    file = code.co_filename
    if file not in texts:
        linecache.checkcache(file)
    text = texts.get(file) or "".join(linecache.getlines(file, functions[0].__globals__))
    shown = Path(file).name if file in texts or Path(file).is_file() else cls.__name__  # of a notebook's cell
    if found := _class_in(text, cls.__name__, code.co_firstlineno):
        return ClassText(Source.of(shown, text), functions[0].__globals__, file, found)
    what = "its source has changed since it was run" if text else "its source cannot be found"
    raise RulesError(
        [RulesProblem(cls.__name__, 0, 0, 0, "", what, "put the class into a file, or run its cell again")]
    )


def hidden_names(cls: type) -> Iterator[tuple[str, str]]:
    """Yield each method and name for which a function around the class hides another value of the file."""
    for method, value in vars(cls).items():
        if _is_method(value) and TEXT not in vars(cls):
            function = inspect.unwrap(value)
            for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
                with suppress(KeyError, ValueError):  # The file has no such name, or the cell is still empty.
                    if not is_same(own := cell.cell_contents, other := function.__globals__[name]) and own is not other:
                        yield method, name


def _is_method(value: Any) -> bool:
    """Tell whether a member is a function, other than one that stands outside any class and was only assigned."""
    function = value.__func__ if isinstance(value, staticmethod) else value
    return isinstance(function, FunctionType) and "." in function.__qualname__


def _class_in(text: str, name: str, line: int | None) -> ast.ClassDef | None:
    """Return the class of a name, the last if there are several; with `line`, the one around it."""
    found = [n for n in ast.walk(ast.parse(text)) if isinstance(n, ast.ClassDef) and n.name == name]
    around = [n for n in found if line is None or n.lineno <= line <= (n.end_lineno or 0)]
    return around[-1] if around else None
