"""Spell a class as releases up to 0.27 read it, which is what its hash is made of (SPEC.md 14.7).

Whole numbers had no sign then, so the reader chose floats or added checks wherever one might be negative. Runs, images
and fleets identify a class by the hash of that tree. It is only a name: nothing lowers or runs it.
"""

from __future__ import annotations

import ast
from collections.abc import Sequence
from typing import Any

from numpy.typing import NDArray

from gossamer.rules import tree
from gossamer.rules.operations import Form, form_of, is_array
from gossamer.rules.reading.typer import Typer, python_name
from gossamer.rules.tree import Expr


class ReleasedTyper(Typer):
    """Make the choices of those releases for one method."""

    keeps_integers = False

    def __init__(self, function: ast.FunctionDef) -> None:
        super().__init__()
        self._differences = _differences(function)

    def integer(self, at: ast.AST, number: int) -> Expr:  # noqa: D102
        return tree.Literal("whole", number, at=at)

    def negated(self, at: ast.AST, value: Expr) -> Expr:  # noqa: D102
        if value.type == "whole":
            return tree.Unary("whole", "-", value, at=at)
        if is_array(value):
            return self.elementwise(at, "negative", "f32", self.to_float(value), is_signed=form_of(value).is_signed)
        return super().negated(at, self.settle(value, "f32"))

    def subtracted(self, sides: Sequence[Expr]) -> Sequence[Expr]:  # noqa: D102
        return [self.to_float(side) for side in sides]

    def checked(self, at: ast.AST, name: str, value: Expr) -> Expr:  # noqa: D102, ARG002
        return value

    def wrapping(self, value: Expr) -> Expr:  # noqa: D102
        return value

    def has_sign(self, value: Expr) -> bool:  # noqa: D102
        parts = (part for part in tree.inside(value) if isinstance(part, Expr))
        return not is_array(value) and any(self._may_wrap(part) or _is_difference(part) for part in parts)

    def holds_whole(self, table: NDArray[Any]) -> bool:  # noqa: D102
        return bool(table.min() >= 0 and table.max() < 2**32)

    def passes(self, at: ast.AST, first: Expr, end: Expr, step: int) -> Expr:  # noqa: D102
        span = tree.Binary("u32", "-", tree.Call("u32", "max", (end, first), at=at), first, at=at)
        span = tree.Binary("u32", "+", span, tree.Literal("u32", step - 1, at=at), at=at)
        count = tree.Binary("u32", "//", span, tree.Literal("u32", step, at=at), at=at)
        return tree.Call("u32", "min", (count, end), at=at)

    def _whole_to_float(self, value: Expr) -> Expr:
        if found := self._in_floats(value):
            return found
        if value.type == "u32" and self._may_wrap(value):
            return self.operation(value.at, "checked float", Form("f32"), value)
        return self.elementwise(value.at, "float", "f32", value)

    def to_element(self, value: Expr) -> Expr:  # noqa: D102
        may_be_negative = value.type == "u32" and self._may_be_negative(value)
        return self.operation(value.at, "checked whole", Form("u32"), value) if may_be_negative else value

    def _may_be_negative(self, value: Expr) -> bool:
        match value:
            case tree.Binary(op="+" | "*" | "//", left=a, right=b) | tree.Choice(then=a, other=b):
                return self._may_be_negative(a) or self._may_be_negative(b)
            case tree.Call(name="min" | "max", arguments=arguments):
                return any(map(self._may_be_negative, arguments))
        return self._may_wrap(value) or _is_difference(value)

    def _may_wrap(self, value: Expr) -> bool:
        match value:
            case tree.Local(name=name):
                return python_name(name) in self._differences
            case tree.Binary(op="//", left=left):
                return any(map(_is_difference, tree.inside(left)))
        return False


def _is_difference(piece: tree.Piece) -> bool:
    return isinstance(piece, tree.Binary) and piece.op == "-"


def _differences(function: ast.FunctionDef) -> set[str]:
    """Return the names that may be assigned the result of a subtraction."""
    assignments = [n for n in ast.walk(function) if isinstance(n, ast.Assign | ast.AugAssign | ast.AnnAssign)]
    found: set[str] = set()
    while True:
        before = len(found)
        for statement in assignments:
            parts = list(ast.walk(statement))
            if any(isinstance(n, ast.Sub) or (isinstance(n, ast.Name) and n.id in found) for n in parts):
                found |= {n.id for n in parts if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Store)}
        if len(found) == before:
            return found
