"""What the reader says and looks up."""

from __future__ import annotations

import ast
import builtins
from collections.abc import Sequence
from typing import Any, Final

import numpy as np

from gossamer.rules.declare import TYPE_NAMES, Array
from gossamer.rules.tree import Expr
from gossamer.util.suggestions import did_you_mean, similar_names


class Nothing:
    """The type of `NOTHING`, which stands for a missing value where None is a valid one."""


NOTHING: Final = Nothing()


def type_named(annotation: ast.expr | None, scope: dict[str, Any]) -> str | None:
    """Return the type that an annotation names: "u32", "f32", "bool", "none", "f32[]", ...; None for anything else."""
    match annotation:
        case ast.Subscript(value=array, slice=element) if _named(array, scope) is Array:
            kind = _type_of(_named(element, scope))
            return None if kind in (None, "bool") else f"{kind}[]"
        case None | ast.Constant(value=None):
            return "none"
        case ast.Constant(value=str() as text):
            try:
                return type_named(ast.parse(text, mode="eval").body, scope)
            except SyntaxError:
                return None
    if (found := _named(annotation, scope)) is np.ndarray:
        return "f32[]"
    kind = _type_of(found)
    return None if kind == "u16" else kind


def _named(n: ast.expr, scope: dict[str, Any]) -> Any:
    match n:
        case ast.Name(id=name):
            return scope.get(name, getattr(builtins, name, None))
        case ast.Attribute(value=ast.Name(id=module), attr=name):
            return getattr(scope.get(module), name, None)
    return None


def _type_of(found: Any) -> str | None:
    return {**TYPE_NAMES, int: "u32", np.int32: "u32", float: "f32"}.get(found) if isinstance(found, type) else None


def way_of(ways: Sequence[tuple[str, ...]], arguments: Sequence[Expr]) -> tuple[str, ...] | None:
    """Return the way to call a verb with so many arguments; of several, the one whose arrays are where theirs are."""
    arrays = [one.type.endswith("[]") for one in arguments]
    fitting = [way for way in ways if len(way) == len(arguments)]
    return max(fitting, key=lambda way: [kind.endswith("[]") for kind in way] == arrays, default=None)


def text_of(at: ast.AST) -> str:
    """Return the source of a node for a message, in normalized layout."""
    return ast.unparse(at)


def suggest(name: str, known: Sequence[str], otherwise: str) -> str:
    """Return a "did you mean" hint with the closest known name, or `otherwise` if none is close."""
    return did_you_mean(similar_names(name, known, 0.65), "`") or otherwise


def keyword(n: ast.AST) -> str:
    """Name a statement or operator as its author would, for a message that refuses it."""
    names: dict[type[ast.AST], str] = {
        ast.FunctionDef: "def", ast.ClassDef: "class", ast.AsyncFunctionDef: "async", ast.ImportFrom: "import",
        ast.Try: "try", ast.With: "with", ast.Delete: "del", ast.NotIn: "not in", ast.IsNot: "is not",
        ast.AnnAssign: "declaration without a value", ast.TypeAlias: "type",
    }  # fmt: skip
    return names.get(type(n), type(n).__name__.lower())


def kind_of(n: ast.AST) -> str:
    """Name the kind of an expression, such as "dicts", for a message that refuses it."""
    names: dict[type[ast.AST], str] = {
        ast.Constant: "texts", ast.JoinedStr: "texts", ast.Dict: "dicts", ast.DictComp: "dicts", ast.Set: "sets",
        ast.SetComp: "sets", ast.Lambda: "lambdas", ast.NamedExpr: "assignments within expressions",
        ast.UnaryOp: "unary plus", ast.Starred: "unpacking with *", ast.TemplateStr: "texts",
    }  # fmt: skip
    if isinstance(n, ast.Constant) and not isinstance(n.value, str | bytes):
        return f"`{text_of(n)}`"
    return names.get(type(n), type(n).__name__.lower())
