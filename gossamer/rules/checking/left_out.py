"""Find what Python would run of a class, but its translation would silently miss."""

from __future__ import annotations

import ast
from collections.abc import Iterator
from types import FunctionType
from typing import Any, Final

from gossamer.rules.author import Rules
from gossamer.rules.drafts.usage import HOOKS, hooks_of
from gossamer.rules.errors import RulesProblem
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.texts import TEXT, problem_at
from gossamer.rules.table import ENTRIES, VERBS

_CALLED_BY_PYTHON: Final = ("__init__", "__post_init__", "__setattr__", "__getattribute__")


def left_out(read: ReadClass) -> Iterator[RulesProblem]:
    """Yield the methods that are not a plain `def` in a subclass of Rules, and those that Python itself calls."""
    called = {*ENTRIES, *VERBS, *(author.function.name for author in read.authors.values())}
    written = set(_definitions(read))
    if any(hasattr(read.cls, name) for name in HOOKS):
        for name in sorted(hooks_of(read.cls) & HOOKS.keys()):
            fix = "nodes can change their loss through `targets` and `logit_gradient` in see_gradient"
            yield problem_at(read.texts, name, f"`{name}` needs the model as a PyTorch module", fix)
    for owner in read.cls.__mro__:
        for name, member in vars(owner).items() if owner is not Rules and TEXT not in vars(owner) else ():
            member = member.__func__ if isinstance(member, staticmethod | classmethod) else member
            if name in _CALLED_BY_PYTHON and _has_effect(member, name):
                yield problem_at(read.texts, name, f"`{name}` is not translated", "declare fields with kept(...)")
            elif name in called and callable(member) and _place(member, name) not in written:
                what = f"`{name}` of {owner.__name__} is not a plain `def` in the body of a subclass of Rules"
                yield problem_at(read.texts, name, what, "write it there")


def _has_effect(method: Any, name: str) -> bool:
    return isinstance(method, FunctionType) and bool(set(method.__code__.co_names) - {"super", name})


def _definitions(read: ReadClass) -> Iterator[tuple[str, int, str]]:
    """Yield the file, first line and name of each `def` in the classes' bodies."""
    for text in read.texts:
        parsed = ast.walk(ast.parse("\n".join(text.source.lines)))  # The Python form rewrites the reader's tree.
        (body,) = (n.body for n in parsed if isinstance(n, ast.ClassDef) and n.lineno == text.node.lineno)
        for n in body:
            if isinstance(n, ast.FunctionDef):
                yield text.file, min([n.lineno, *(one.lineno for one in n.decorator_list)]), n.name


def _place(method: Any, name: str) -> tuple[str, int, str] | None:
    code = getattr(method, "__code__", None)
    return code and (code.co_filename, code.co_firstlineno, name)
