"""Read definitions and attribute docstrings from the source, for the JSON Schemas and docs/reference.

Python discards the string that follows an attribute, so these descriptions cost nothing at run time.
"""

from __future__ import annotations

import ast
import inspect
import sys
from collections.abc import Iterator, Sequence
from functools import cache
from itertools import zip_longest
from typing import Any


@cache
def module_tree(name: str) -> ast.Module:
    """Parse a module that has been imported."""
    return ast.parse(inspect.getsource(sys.modules[name]))


def definition(thing: Any) -> ast.ClassDef | ast.FunctionDef | None:
    """Return the source of a top-level class or function of Gossamer; None if it is foreign or made at run time."""
    if not thing.__module__.startswith("gossamer."):
        return None
    nodes = (node for node in module_tree(thing.__module__).body if isinstance(node, ast.ClassDef | ast.FunctionDef))
    return next((node for node in nodes if node.name == thing.__name__), None)


def attributes(body: Sequence[ast.stmt]) -> Iterator[tuple[str, ast.Assign | ast.AnnAssign, str]]:
    """Yield the name, the statement and the docstring of each attribute of a class or module; "" if it has none."""
    for node, following in zip_longest(body, body[1:]):
        match node:
            case ast.AnnAssign(target=ast.Name(id=name)) | ast.Assign(targets=[ast.Name(id=name)]):
                match following:
                    case ast.Expr(value=ast.Constant(value=str(text))):
                        yield name, node, in_one_line(text)
                    case _:
                        yield name, node, ""


def attribute_docstring(name: str, *classes: type) -> str:
    """Return the first docstring that these classes or their bases give an attribute; "" if there is none."""
    bodies = (node.body for cls in classes for base in cls.__mro__ if (node := definition(base)))
    return next((text for body in bodies for found, _, text in attributes(body) if found == name and text), "")


def in_one_line(text: str | None) -> str:
    """Join the lines and paragraphs of a docstring."""
    return " ".join((text or "").split())
