"""Find the types of a helper from its annotations, and where it has none, from its calls."""

from __future__ import annotations

import ast
from collections.abc import Callable
from typing import Any, NamedTuple

from gossamer.rules.operations import Form
from gossamer.rules.reading.lookup import text_of, type_named

INFERRED = ""  # stands for the type of what has no annotation


class Signature(NamedTuple):
    """The types of a method as they are annotated, such as "f32[]"."""

    result: str
    arguments: tuple[str, ...]
    names: tuple[str, ...] = ()
    defaults: tuple[ast.expr, ...] = ()  # of the last arguments

    def is_complete(self, given: tuple[Form, ...]) -> bool:
        """Tell whether the annotations say all about a call. Otherwise the helper is read anew for its arguments."""
        return self.result != INFERRED and not self.result.endswith("[]") and given == self.forms

    @property
    def forms(self) -> tuple[Form, ...]:
        """The annotated types of the arguments."""
        return tuple(Form(kind[:-2], (False,)) if kind.endswith("[]") else Form(kind) for kind in self.arguments)


def signature_of(
    function: ast.FunctionDef, scope: dict[str, Any], wrong: Callable[[ast.AST, str, str], None]
) -> Signature:
    """Return the annotated types of a helper. One that is reported to `wrong` is "?"."""

    def annotated(annotation: ast.expr | None, refused: tuple[str, ...]) -> str:
        if annotation is None or _is_sequence(annotation):
            return INFERRED
        if (kind := type_named(annotation, scope)) is not None and kind not in refused:
            return kind
        missing = [n.id for n in ast.walk(annotation) if isinstance(n, ast.Name) and n.id not in scope]
        if names := [name for name in missing if name in ("Array", "f32", "u32", "u16")]:
            wrong(annotation, f"`{names[0]}` is not imported", f"add: from gossamer.rules import {', '.join(names)}")
        else:
            fix = "write u32, f32, bool or Array[f32], or leave it out"
            wrong(annotation, f"`{text_of(annotation)}` is not a type that rules support", fix)
        return "?"

    given = function.args.args[1:]
    result = annotated(function.returns, ("u16[]",))
    if result == INFERRED and not any(map(_returns_value, ast.walk(function))):
        result = "none"
    kinds = tuple(annotated(argument.annotation, ("none",)) for argument in given)
    return Signature(result, kinds, tuple(argument.arg for argument in given), tuple(function.args.defaults))


def _is_sequence(annotation: ast.expr) -> bool:
    """Tell whether an annotation is a list or a tuple, whose items get their types as if there were none."""
    kind = annotation.value if isinstance(annotation, ast.Subscript) else annotation
    return isinstance(kind, ast.Name) and kind.id in ("list", "tuple")


def _returns_value(n: ast.AST) -> bool:
    is_none = isinstance(n, ast.Return) and isinstance(n.value, ast.Constant) and n.value.value is None
    return isinstance(n, ast.Return) and n.value is not None and not is_none


def is_number(n: ast.expr) -> bool:
    """Tell whether a default is a literal number or condition."""
    n = n.operand if isinstance(n, ast.UnaryOp) and isinstance(n.op, ast.USub) else n
    return isinstance(n, ast.Constant) and isinstance(n.value, int | float)
