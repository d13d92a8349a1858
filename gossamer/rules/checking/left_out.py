"""Find what Python would run of a class, but its translation would silently miss."""

from __future__ import annotations

import ast
from collections.abc import Collection, Iterator, Sequence
from types import FunctionType
from typing import Any, Final

from gossamer.rules.author import Rules
from gossamer.rules.checking.narrow import narrow_arithmetic
from gossamer.rules.drafts.usage import HOOKS, hooks_of
from gossamer.rules.errors import RulesProblem
from gossamer.rules.reading.classes import ReadClass
from gossamer.rules.reading.texts import TEXT, ClassText, problem_at
from gossamer.rules.table import ENTRIES, VERBS

_WITHOUT_HOOKS: Final = {
    "loss": "nodes can change their loss through `targets` and `logit_gradient` in see_gradient",
    "predict": "nodes predict with `w`, or with the array that `scored` names",
}
_CALLED_BY_PYTHON: Final = ("__init__", "__post_init__", "__setattr__", "__getattribute__")


def left_out(read: ReadClass) -> Iterator[RulesProblem]:
    """Yield where the translation of a class would compute something else than its Python.

    A stored class that has its recorded label is translated nevertheless, as it was when it was stored.
    """
    called = {*ENTRIES, *VERBS, *(author.function.name for author in read.authors.values())}
    written = set(_definitions(read))
    if any(hasattr(read.cls, name) for name in HOOKS):
        yield from hook_problems(read.texts, hooks_of(read.cls))
    yield from narrow_arithmetic(read)
    for owner in read.cls.__mro__:
        for name, member in vars(owner).items() if owner is not Rules and TEXT not in vars(owner) else ():
            member = member.__func__ if isinstance(member, staticmethod | classmethod) else member
            if name in _CALLED_BY_PYTHON and _has_effect(member, name):
                yield problem_at(read.texts, name, f"`{name}` is not translated", "declare fields with kept(...)")
            elif name in called and callable(member) and _place(member, name) not in written:
                what = f"`{name}` of {owner.__name__} is not a plain `def` in the body of a subclass of Rules"
                yield problem_at(read.texts, name, what, "write it there")


def hook_problems(texts: Sequence[ClassText], hooks: Collection[str]) -> Iterator[RulesProblem]:
    """Yield the methods among `hooks` that only the engine `torch` calls."""
    for name, fix in _WITHOUT_HOOKS.items():
        if name in hooks:
            yield problem_at(texts, name, f"`{name}` needs the model as a PyTorch module", fix)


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
